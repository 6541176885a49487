//! Changes a secret only if nobody else has. PutSecretValue has no condition, but
//! UpdateSecretVersionStage has: it moves a label only away from the version that the caller names.

use serde_json::{Value, json};

use super::{CURRENT, Content, Secrets, with_version};
use crate::BoxError;
use crate::json::{items, text};

/// A version that is written without a label would become the current one.
const TEMPORARY_LABEL: &str = "strongroom-change";

/// A version that [`Secrets::replace`] has stored.
pub(crate) struct Stored {
    /// Its ARN, Name and VersionId.
    pub(crate) response: Value,
    /// False if another writer was first.
    pub(crate) is_current: bool,
}

impl Secrets {
    /// Stores a version, and makes it the current one if that is still `expected`. Returns `None` if
    /// the secret does not exist.
    pub(crate) fn replace(
        &mut self,
        name: &str,
        expected: Option<&str>,
        content: &Content,
    ) -> Result<Option<Stored>, BoxError> {
        let input = with_version(json!({ "VersionStages": [TEMPORARY_LABEL] }), None, content);
        let Some(response) = self.find("PutSecretValue", name, input)? else {
            return Ok(None);
        };
        let id = text(&response, "VersionId");
        // The label goes first, so that no failure follows the change. Another writer may have taken it.
        self.move_label(name, TEMPORARY_LABEL, id, None)
            .map_err(|error| {
                format!("{error}\n  your change is stored as version {id}, but may not be current")
            })?;
        let is_current = match expected {
            Some(expected) => self.move_label(name, CURRENT, expected, Some(id))?,
            None => has_label(&response, CURRENT),
        };
        let response = json!({ "ARN": text(&response, "ARN"), "Name": text(&response, "Name"), "VersionId": id });
        Ok(Some(Stored {
            response,
            is_current,
        }))
    }

    /// Creates a secret. Returns `None` if another writer was first.
    pub(crate) fn create(
        &mut self,
        name: &str,
        key: Option<&str>,
        content: &Content,
    ) -> Result<Option<Value>, BoxError> {
        if name.starts_with("arn:") {
            return Err("no secret has this ARN; to create one, pass a name".into());
        }
        let input = with_version(json!({ "KmsKeyId": key }), None, content);
        self.call_unless("ResourceExistsException", "CreateSecret", name, input)
    }

    /// Moves or removes a label. Returns false if the version `from` no longer has it.
    pub(crate) fn move_label(
        &mut self,
        name: &str,
        label: &str,
        from: &str,
        to: Option<&str>,
    ) -> Result<bool, BoxError> {
        let input =
            json!({ "VersionStage": label, "RemoveFromVersionId": from, "MoveToVersionId": to });
        let moved = self.call_unless(
            "InvalidParameterException",
            "UpdateSecretVersionStage",
            name,
            input,
        )?;
        Ok(moved.is_some())
    }
}

pub(crate) fn has_label(version: &Value, label: &str) -> bool {
    items(version, "VersionStages")
        .iter()
        .any(|own| own == label)
}
