//! The later parts of multi-part operations. Each part is authorized again, so an operation never
//! outlives its login, its key or the permission to use the key.

use strongroom_key_protocol::application::{self as api, Service};
use strongroom_key_protocol::error::ErrorCode;

use super::RequestContext;
use crate::authorization::{Action, Caller, Requester, authorize, check_mechanism};
use crate::disclosure::Oracle;
use crate::hsm::Hsm;
use crate::mechanisms::multipart::Multipart;
use crate::operations::Operation;

/// The caller of a later part. Approvals and context-specific logins cover a whole operation, and
/// were consumed when it began.
struct OperationOwner(Caller);

impl Requester for OperationOwner {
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

impl RequestContext<'_> {
    /// Registers an operation that was authorized as `action` on `key`, and returns its id.
    pub(super) fn register_operation(
        &self,
        multipart: Multipart,
        action: Action,
        oracle: Oracle,
        mechanism: u32,
        key: u64,
    ) -> Result<u32, ErrorCode> {
        let operation = Operation {
            multipart,
            action,
            oracle,
            mechanism,
            key,
            is_counted: false,
        };
        let application = self.application;
        application.during(self.epoch, || application.operations.begin(operation))
    }

    fn authorize_part(&self, operation: &mut Operation) -> Result<(), ErrorCode> {
        let key = self.object(operation.key);
        if !std::mem::replace(&mut operation.is_counted, true) {
            self.note_use(operation.action, key.as_deref());
        }
        let authorized = authorize(
            &OperationOwner(self.caller),
            operation.action,
            key.as_deref(),
        )?;
        check_mechanism(authorized.object(), operation.mechanism)?;
        operation.oracle.check(self.caller, authorized.object())
    }
}

impl Hsm {
    pub(super) fn update_operation(
        &self,
        context: &RequestContext<'_>,
        command: &api::UpdateOperation<'_>,
    ) -> Result<api::Data, ErrorCode> {
        let operations = &context.application.operations;
        let data = operations.update(command.operation, |operation| {
            context.authorize_part(operation)?;
            if command.data.len() > api::DATA_LENGTH_MAX {
                return Err(ErrorCode::DataLengthRange);
            }
            operation.multipart.update(&self.budget, command.data)
        })?;
        Ok(api::Data { data })
    }

    pub(super) fn finish_operation(
        &self,
        context: &RequestContext<'_>,
        command: &api::FinishOperation<'_>,
    ) -> Result<api::Data, ErrorCode> {
        let mut operation = context.application.operations.remove(command.operation)?;
        context.authorize_part(&mut operation)?;
        let data = operation.multipart.finish(command.signature)?;
        Ok(api::Data { data })
    }

    pub(super) fn cancel_operation(
        &self,
        context: &RequestContext<'_>,
        command: &api::CancelOperation,
    ) -> Result<(), ErrorCode> {
        let operations = &context.application.operations;
        operations.remove(command.operation).map(drop)
    }
}
