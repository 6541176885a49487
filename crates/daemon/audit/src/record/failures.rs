//! The events of the server whose details say that they failed. Older records store them as
//! successes, so writers and readers both derive the outcome here.

use super::{IdentityKind, Outcome, Record};

/// Begins the detail `slotKeys` of a tamper alarm that left a slot usable.
pub const NOT_DESTROYED: &str = "not all destroyed";

/// The responses of an HSM, which are PKCS#11 return values, with their codes and messages.
const HSM_ERRORS: [(u16, &str, &str); 5] = [
    (0xa0, "PinIncorrect", "The user name or password is wrong."),
    (0xa4, "PinLocked", "The user is locked out."),
    (0xc0, "SignatureInvalid", "The MFA signature is wrong."),
    (0x101, "UserNotLoggedIn", "The login is no longer valid."),
    (
        0x8004,
        "MfaRequired",
        "The password is right, and the login awaits its second factor.",
    ),
];

/// Returns the code and the message of a failure.
type Rule = fn(&Record) -> Option<(&str, String)>;

impl Record {
    /// Replaces a success by the failure that the details describe, if they do.
    #[must_use]
    pub fn with_derived_outcome(mut self) -> Self {
        if self.identity.kind == IdentityKind::Internal
            && self.outcome == Outcome::Success
            && let Some((code, message)) =
                rule(&self.service, &self.operation).and_then(|rule| rule(&self))
        {
            let code = code.to_owned();
            self.outcome = Outcome::Exception { code, message };
        }
        self
    }

    fn detail(&self, name: &str) -> Option<&str> {
        self.details.as_ref()?.get(name)?.as_text()
    }
}

/// Returns whether a stored success of this operation can be a failure.
pub(crate) fn has_derived_outcome(service: &str, operation: &str) -> bool {
    rule(service, operation).is_some()
}

fn rule(service: &str, operation: &str) -> Option<Rule> {
    Some(match (service, operation) {
        ("cloudhsm", _) => hsm_failure,
        ("secretsmanager", "RotationAbandoned" | "RotationFailed" | "TestRotationFailed") => {
            |record| {
                let reason = record.detail("reason").unwrap_or_default();
                Some((&record.operation, reason.to_owned()))
            }
        }
        ("strongroom", "TamperAlarm") => |record| {
            let slots = record.detail("slotKeys")?;
            slots
                .starts_with(NOT_DESTROYED)
                .then(|| ("SlotsNotDestroyed", slots.to_owned()))
        },
        ("strongroom", "BeginSealHold") => {
            |record| Some(("HoldNotStored", record.detail("error")?.to_owned()))
        }
        _ => return None,
    })
}

fn hsm_failure(record: &Record) -> Option<(&str, String)> {
    let response: u16 = record.detail("response")?.parse().ok()?;
    match HSM_ERRORS.iter().find(|(known, ..)| *known == response) {
        Some((_, code, message)) => Some((code, (*message).to_owned())),
        None if response == 0 => None,
        None => Some(("HsmError", format!("The HSM returned {response:#x}."))),
    }
}
