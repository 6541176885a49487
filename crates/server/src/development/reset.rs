//! Reset: a development server becomes what it was after its first start. The audit log goes on, and tells of it.

use strongroom_core::failure::{Cause, Failure};
use strongroom_core::key_process::CallError;
use strongroom_core::request::Running;

use super::{ControlRequest, invalid};
use crate::server::StartError;

/// `POST reset`. When it answers, no account has anything but what the seed gives it, and calls that were under way change
/// nothing any more. Errors: ValidationException, when the seed cannot be applied again.
pub(crate) fn reset<'r>(request: &'r ControlRequest<'r>) -> Running<'r> {
    Box::pin(async move {
        let server = request.server.ok_or(CallError::Lost)?;
        server.reset().await.map_err(failure)?;
        Ok(b"{}".to_vec())
    })
}

fn failure(error: StartError) -> Failure {
    tracing::error!(%error, "the reset failed");
    match error {
        StartError::Records(failure) => failure,
        StartError::Seed(error) => invalid(error).into(),
        _ => Cause::Task("resetting the server").into(),
    }
}
