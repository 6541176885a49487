//! A change that needs approval, and the text in which approvers read it.

use serde_json::{Map, Value};
use strongroom_approval::{Field, Request};
use strongroom_aws::error::KmsException;
use strongroom_base::id::{AccountId, Region};
use strongroom_base::{Random, UnixMillis};

use crate::failure::{Failure, refuse_with};
use crate::storage::records::RowStateRecord;

/// The description of a call that needs approval, from which its approval request is found or
/// created.
pub(super) struct Proposal {
    pub account: AccountId,
    pub region: Region,
    /// The hash of everything that the caller must repeat exactly to use the approval.
    pub binding: [u8; 32],
    pub caller: String,
    pub operation: String,
    pub resource: String,
    pub basis: Vec<RowStateRecord>,
    pub details: Vec<Field>,
    pub summary: String,
    pub arguments: Value,
}

impl Proposal {
    /// Composes the text of the request `id`. Errors: LimitExceededException.
    pub(super) fn compose(
        &self,
        id: &str,
        now: UnixMillis,
        random: &dyn Random,
    ) -> Result<Request, Failure> {
        let mut fields = vec![
            ("Request", id.to_owned()),
            ("Change", self.summary.clone()),
            ("Resource", self.resource.clone()),
        ];
        fields.extend(self.details.iter().cloned());
        let version = self.basis.first().map(|state| state.version.clone());
        fields.extend([
            ("Resource version", version.unwrap_or_default()),
            ("Caller", self.caller.clone()),
            (
                "Operation",
                format!("{} in {}", self.operation, self.region),
            ),
        ]);
        for (name, value) in self.arguments.as_object().into_iter().flatten() {
            let policy = value.as_str().filter(|_| name == "policy");
            match policy.and_then(|text| serde_json::from_str(text).ok()) {
                Some(policy) => fields.extend(policy_fields(&policy)),
                None => fields.push(("Argument", format!("{name} = {value}"))),
            }
        }
        Request::new(&fields, now, random).map_err(|error| {
            let text = format!("This change needs approval, but {error}. Shorten its arguments.");
            refuse_with(KmsException::LimitExceeded, text)
        })
    }
}

/// Gives each statement a line, because nobody can review a policy that is one escaped string.
fn policy_fields(policy: &Map<String, Value>) -> Vec<Field> {
    let mut fields = Vec::new();
    for (name, value) in policy {
        match (name.as_str(), value) {
            ("Statement", Value::Array(statements)) => {
                let line = |statement: &Value| ("Policy statement", statement.to_string());
                fields.extend(statements.iter().map(line));
            }
            _ => fields.push(("Policy", format!("{name} = {value}"))),
        }
    }
    fields
}
