//! The reset control, which returns a development server to its state after the first start. The
//! audit log is kept, and records the reset.

use strongroom_core::failure::{Cause, Failure};
use strongroom_core::key_process::CallError;
use strongroom_core::request::Running;

use super::{ControlRequest, invalid};
use crate::server::StartError;

/// `POST reset`. When it returns, accounts have only the seeded resources, and calls that were
/// running can no longer change anything. Fails with ValidationException if the seed cannot be
/// applied again.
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
