//! The later parts of multi-part operations. Each part is authorized again, so an operation never
//! outlives its login, its key or the permission to use the key.

use strongroom_hsm_api::application::{self as api, Service};
use strongroom_hsm_api::error::ErrorCode;

use super::Visit;
use crate::authorization::{Act, Asker, Caller, check_mechanism, decide};
use crate::disclosure::Oracle;
use crate::hsm::Hsm;
use crate::mechanisms::multipart::Running;
use crate::operations::Operation;

/// The caller of a later part. Approvals and context-specific logins cover a whole operation, and
/// were consumed when it began.
struct Continuing(Caller);

impl Asker for Continuing {
    fn caller(&self) -> Caller {
        self.0
    }

    fn use_approval(&self, _: Service, _: u64, _: u8) -> Result<(), ErrorCode> {
        Ok(())
    }

    fn use_reauthentication(&self, _: u64) -> Result<(), ErrorCode> {
        Ok(())
    }
}

impl Visit<'_> {
    /// Registers an operation that was authorized as `act` on `key`, and returns its id.
    pub(super) fn begin_operation(
        &self,
        running: Running,
        act: Act,
        oracle: Oracle,
        mechanism: u32,
        key: u64,
    ) -> Result<u32, ErrorCode> {
        let operation = Operation {
            running,
            act,
            oracle,
            mechanism,
            key,
        };
        let application = self.application;
        application.during(self.epoch, || application.operations.begin(operation))
    }

    fn authorize_part(&self, operation: &Operation) -> Result<(), ErrorCode> {
        let key = self.object(operation.key);
        let allowed = decide(&Continuing(self.caller), operation.act, key.as_deref())?;
        check_mechanism(allowed.object(), operation.mechanism)?;
        operation.oracle.check(self.caller, allowed.object())
    }
}

impl Hsm {
    pub(super) fn update(
        &self,
        visit: &Visit<'_>,
        command: &api::UpdateOperation<'_>,
    ) -> Result<api::Data, ErrorCode> {
        let operations = &visit.application.operations;
        let data = operations.update(command.operation, |operation| {
            visit.authorize_part(operation)?;
            if command.data.len() > api::DATA_LENGTH_MAX {
                return Err(ErrorCode::DataLengthRange);
            }
            operation.running.go_on(&self.room, command.data)
        })?;
        Ok(api::Data { data })
    }

    pub(super) fn finish(
        &self,
        visit: &Visit<'_>,
        command: &api::FinishOperation<'_>,
    ) -> Result<api::Data, ErrorCode> {
        let operation = visit.application.operations.remove(command.operation)?;
        visit.authorize_part(&operation)?;
        let data = operation.running.finish(command.signature)?;
        Ok(api::Data { data })
    }

    pub(super) fn cancel(
        &self,
        visit: &Visit<'_>,
        command: &api::CancelOperation,
    ) -> Result<(), ErrorCode> {
        let operations = &visit.application.operations;
        operations.remove(command.operation).map(drop)
    }
}
