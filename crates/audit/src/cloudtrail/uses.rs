//! Reduces an event to who used which key, secret or parameter.

use minicbor::{Decode, Encode};
use strongroom_aws::ssm::BATCH_MEMBER;

use super::Event;
use crate::synonyms::texts;

/// A successful call on a resource, apart from its time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct Use {
    /// The unique ID of the user or role whose permissions it used, or else the caller's account.
    #[n(0)]
    pub principal_id: String,
    /// The ARN of that principal, the name of a service, or the ID of another account.
    #[n(1)]
    pub principal: String,
    /// The action, such as `kms:Decrypt`.
    #[n(2)]
    pub action: String,
    /// The ARN of the resource.
    #[n(3)]
    pub resource: String,
}

impl Event<'_> {
    /// Returns one use for each key, secret or parameter of a successful call.
    pub fn uses(&self) -> Vec<Use> {
        let record = self.record;
        if !self.is_success()
            || !matches!(record.service.as_str(), "kms" | "secretsmanager" | "ssm")
        {
            return Vec::new();
        }
        let (principal_id, principal) = self.holder();
        let batch = texts(record.additional.as_ref(), &[BATCH_MEMBER]);
        let resources = self
            .resources()
            .map(|(index, resource)| (index, resource.arn.clone()));
        resources
            .chain(batch.into_iter().enumerate())
            .map(|(index, resource)| {
                let operation = match (record.operation.as_str(), index) {
                    ("ReEncrypt", 0) => "ReEncryptFrom",
                    ("ReEncrypt", _) => "ReEncryptTo",
                    (operation, _) => operation,
                };
                Use {
                    principal_id: principal_id.to_owned(),
                    principal: principal.to_owned(),
                    action: format!("{}:{operation}", record.service),
                    resource,
                }
            })
            .collect()
    }

    fn holder(&self) -> (&str, &str) {
        let Some(identity) = self.identity() else {
            return (self.record.account.as_str(), self.record.account.as_str());
        };
        let session = identity.session.as_ref();
        if let Some(issuer) = session.and_then(|session| session.federated_by.as_ref()) {
            return (&issuer.principal_id, &issuer.arn);
        }
        let role = session.and_then(|session| session.role.as_deref());
        let id = identity.principal_id.split(':').next().unwrap_or_default();
        (id, role.unwrap_or(&identity.arn))
    }
}
