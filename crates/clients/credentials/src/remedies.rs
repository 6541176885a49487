//! The remedies that need no settings, for failed calls and for roles that cannot be assumed.

use std::sync::atomic::{AtomicBool, Ordering};

use crate::shell::quoted;

pub const CHECK_PORT: &str = "use the port of the server's `listen` setting, by default 4599";
pub const CHECK_CLOCKS: &str = "the clocks of this machine and the server differ; compare `date -u` on \
                            both, and correct the wrong one";

static IS_CLIENT_ONLY: AtomicBool = AtomicBool::new(false);

/// Notes that this program lacks the server's commands, so that no remedy names one.
pub fn note_client_only() {
    IS_CLIENT_ONLY.store(true, Ordering::Relaxed);
}

pub fn is_client_only() -> bool {
    IS_CLIENT_ONLY.load(Ordering::Relaxed)
}

pub fn explain_request(id: &str) -> String {
    format!(
        "to see why, an administrator can run: strongroom explain --request {}",
        quoted(id)
    )
}

/// Returns the remedy if a role cannot be assumed for another reason than its token or trust policy.
pub fn after_failed_assumption(code: &str, message: &str) -> Option<&'static str> {
    match code {
        "SignatureDoesNotMatch" if is_about_time(message) => Some(CHECK_CLOCKS),
        "SignatureDoesNotMatch" | "InvalidClientTokenId" | "ExpiredToken" => {
            Some("source_profile or credential_source must give valid credentials of this server")
        }
        _ if code.starts_with("HTTP status 4") => Some(CHECK_PORT),
        _ => None,
    }
}

pub fn is_about_time(message: &str) -> bool {
    message.starts_with("Signature expired") || message.starts_with("Signature not yet current")
}
