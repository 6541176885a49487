//! Fails a command whose revocation exists only on the server that took it.

use std::process::ExitCode;

use strongroom_http_client::uncopied;

use crate::output;

const CAUSE: &str = "\
strongroom: the change is in effect, but the server could not copy it to its backup journal, so a \
standby does not apply it, and a recovery would undo it
  follow `strongroom status` on the server; if you recover, promote or keep another server's \
history before the change is copied, repeat this command afterwards";

/// Returns the exit status of a command that has finished all its steps with `status`.
pub fn conclude(status: ExitCode) -> ExitCode {
    if !uncopied::take() {
        return status;
    }
    output::note(CAUSE);
    match status == ExitCode::SUCCESS {
        true => ExitCode::FAILURE,
        false => status,
    }
}
