//! Cryptographic operations with existing keys, and random number generation.

use std::sync::Arc;

use strongroom_base::Secret;
use strongroom_key_protocol::application::{self as api, Purpose};
use strongroom_key_protocol::attribute::class;
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{Mechanism, Parameter, uses};

use super::RequestContext;
use crate::authorization::{Action, authorize, check_mechanism, check_wrapping};
use crate::disclosure::{Oracle, check_call, check_integrity, intermediate};
use crate::hsm::Hsm;
use crate::jobs::PendingReply;
use crate::material::Material;
use crate::mechanisms::multipart::Multipart;
use crate::mechanisms::wrapping::{self, Wrapping};
use crate::mechanisms::{encryption, signature};

impl RequestContext<'_> {
    /// Authorizes an encryption, decryption, signature or verification, and opens the key.
    fn key_for(
        &self,
        action: Action,
        key: u64,
        mechanism: &Mechanism,
        parameter: &Parameter<'_>,
        data: &[u8],
    ) -> Result<Arc<Material>, ErrorCode> {
        let object = self.object(key);
        let authorized = authorize(self, action, object.as_deref())?;
        check_mechanism(authorized.object(), mechanism.number)?;
        mechanism.check_key_type(authorized.object().key_type())?;
        check_call(
            self.caller,
            authorized.object(),
            action,
            mechanism,
            parameter,
            data,
        )?;
        self.state
            .vault
            .open(&self.state.keys.material, &authorized)
    }
}

fn check_length(data: &[u8]) -> Result<(), ErrorCode> {
    if data.len() > api::DATA_LENGTH_MAX {
        return Err(ErrorCode::DataLengthRange);
    }
    Ok(())
}

impl Hsm {
    pub(super) fn generate_random(
        &self,
        _: &RequestContext<'_>,
        command: &api::GenerateRandom,
    ) -> Result<api::Data, ErrorCode> {
        let length = usize::from(command.length);
        if length > api::RANDOM_LENGTH_MAX {
            return Err(ErrorCode::DataLengthRange);
        }
        let mut data = Secret::from(vec![0; length]);
        self.random.fill(data.expose_mut());
        Ok(api::Data { data })
    }

    pub(super) fn encrypt(
        &self,
        context: &RequestContext<'_>,
        command: &api::Encrypt<'_>,
    ) -> Result<api::Data, ErrorCode> {
        check_length(command.data)?;
        let mechanism = context.mechanism(
            command.mechanism,
            uses::ENCRYPT,
            Action::Encrypt,
            command.key,
        )?;
        let (parameter, data) = (&command.parameter, command.data);
        let key = context.key_for(Action::Encrypt, command.key, mechanism, parameter, data)?;
        let data = encryption::encrypt(mechanism, parameter, &key, data, &*self.random)?;
        Ok(api::Data { data })
    }

    pub(super) fn decrypt(
        &self,
        context: &RequestContext<'_>,
        command: &api::Decrypt<'_>,
    ) -> Result<api::Data, ErrorCode> {
        let mechanism = context.mechanism(
            command.mechanism,
            uses::DECRYPT,
            Action::Decrypt,
            command.key,
        )?;
        let (parameter, data) = (&command.parameter, command.data);
        let key = context.key_for(Action::Decrypt, command.key, mechanism, parameter, data)?;
        let data = encryption::decrypt(mechanism, parameter, &key, data)?;
        Ok(api::Data { data })
    }

    pub(super) fn sign(
        &self,
        context: &RequestContext<'_>,
        command: &api::Sign<'_>,
    ) -> Result<api::Data, ErrorCode> {
        check_length(command.data)?;
        let mechanism =
            context.mechanism(command.mechanism, uses::SIGN, Action::Sign, command.key)?;
        let (parameter, data) = (&command.parameter, command.data);
        let key = context.key_for(Action::Sign, command.key, mechanism, parameter, data)?;
        let data = signature::sign(mechanism, parameter, &key, data)?;
        Ok(api::Data { data })
    }

    pub(super) fn verify(
        &self,
        context: &RequestContext<'_>,
        command: &api::Verify<'_>,
    ) -> Result<(), ErrorCode> {
        check_length(command.data)?;
        let mechanism =
            context.mechanism(command.mechanism, uses::VERIFY, Action::Verify, command.key)?;
        let (parameter, data) = (&command.parameter, command.data);
        let key = context.key_for(Action::Verify, command.key, mechanism, parameter, data)?;
        signature::verify(mechanism, parameter, &key, data, command.signature)
    }

    /// Wraps a key. The reply waits until the audit event is durable, unless the key is transient.
    /// Those keys are too many for that, and are only counted.
    pub(super) fn wrap_key(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::WrapKey<'_>,
    ) -> Result<(), ErrorCode> {
        let mechanism = context.mechanism(
            command.mechanism,
            uses::WRAP,
            Action::BeWrapped,
            command.key,
        )?;
        let (wrapping, payload) = (
            context.object(command.wrapping),
            context.object(command.key),
        );
        let wraps = authorize(context, Action::Wrap, wrapping.as_deref())?;
        let wrapped = authorize(context, Action::BeWrapped, payload.as_deref())?;
        check_mechanism(wraps.object(), command.mechanism)?;
        check_wrapping(wraps.object(), wrapped.object())?;
        intermediate::check_wrappable(wrapped.object())?;
        check_integrity(
            context.caller,
            wraps.object(),
            mechanism,
            &command.parameter,
        )?;
        if wraps.object().class() == class::SECRET_KEY {
            check_call(
                context.caller,
                wraps.object(),
                Action::Wrap,
                mechanism,
                &command.parameter,
                &[],
            )?;
        }
        let (vault, sealing_key) = (&context.state.vault, &context.state.keys.material);
        let key = vault.open(sealing_key, &wrapped)?;
        let (parameter, random) = (&command.parameter, &*self.random);
        let data = if wraps.object().class() == class::PUBLIC_KEY {
            let wrapping = Wrapping::Public(wraps.object());
            wrapping::wrap(mechanism, parameter, &wrapping, &key, random)?
        } else {
            let material = vault.open(sealing_key, &wraps)?;
            let wrapping = Wrapping::Secret(&material);
            wrapping::wrap(mechanism, parameter, &wrapping, &key, random)?
        };
        if wrapped.object().is_transient() && !context.is_approved() {
            pending.connection.reply(pending.id, Ok(api::Data { data }));
            return Ok(());
        }
        let event = context.audit_event("CN_WRAP_KEY", command.key);
        self.commit(context, pending, Vec::new(), event, api::Data { data });
        Ok(())
    }

    pub(super) fn init_operation(
        &self,
        context: &RequestContext<'_>,
        command: &api::InitOperation<'_>,
    ) -> Result<api::OperationStarted, ErrorCode> {
        let (action, required_use) = match command.purpose {
            Purpose::Encrypt => (Action::Encrypt, uses::ENCRYPT),
            Purpose::Decrypt => (Action::Decrypt, uses::DECRYPT),
            Purpose::Sign => (Action::Sign, uses::SIGN),
            Purpose::Verify => (Action::Verify, uses::VERIFY),
        };
        let mechanism = context.mechanism(command.mechanism, required_use, action, command.key)?;
        let parameter = &command.parameter;
        let key = context.key_for(action, command.key, mechanism, parameter, &[])?;
        self.budget.check_for_operation()?;
        let multipart = Multipart::new(command.purpose, mechanism, parameter, &key, &*self.random)?;
        let oracle = Oracle::classify(action, mechanism, parameter, &[]);
        let operation = context.register_operation(
            multipart,
            action,
            oracle,
            command.mechanism,
            command.key,
        )?;
        // The use counts with its first part. The library also begins operations only to learn
        // whether they are allowed.
        context.requested_uses.clear();
        Ok(api::OperationStarted { operation })
    }
}
