//! Keys at work. Nothing is left behind but the operations of several parts, which end with the application.

use std::sync::Arc;

use strongroom_base::Secret;
use strongroom_hsm_api::application::{self as api, Purpose};
use strongroom_hsm_api::attribute::class;
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::mechanism::{Mechanism, Parameter, uses};

use super::Visit;
use crate::authorization::{Act, check_mechanism, check_wrapping, decide};
use crate::disclosure::{Oracle, check_call, check_integrity};
use crate::hsm::Hsm;
use crate::jobs::Ask;
use crate::material::Material;
use crate::mechanisms::multipart::Running;
use crate::mechanisms::wrapping::{self, Wrapping};
use crate::mechanisms::{self, encryption, signature};

impl Visit<'_> {
    /// Authorizes an encryption, decryption, signature or verification, and opens the key.
    fn key_for(
        &self,
        act: Act,
        key: u64,
        mechanism: &Mechanism,
        parameter: &Parameter<'_>,
        data: &[u8],
    ) -> Result<Arc<Material>, ErrorCode> {
        let object = self.object(key);
        let allowed = decide(self, act, object.as_deref())?;
        check_mechanism(allowed.object(), mechanism.number)?;
        mechanism.check_key_type(allowed.object().key_type())?;
        check_call(
            self.caller,
            allowed.object(),
            act,
            mechanism,
            parameter,
            data,
        )?;
        self.open.vault.open(&self.open.cluster.tokens, &allowed)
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
        _: &Visit<'_>,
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
        visit: &Visit<'_>,
        command: &api::Encrypt<'_>,
    ) -> Result<api::Data, ErrorCode> {
        check_length(command.data)?;
        let mechanism = mechanisms::find(command.mechanism, uses::ENCRYPT)?;
        let (parameter, data) = (&command.parameter, command.data);
        let key = visit.key_for(Act::Encrypt, command.key, mechanism, parameter, data)?;
        let data = encryption::encrypt(mechanism, parameter, &key, data, &*self.random)?;
        Ok(api::Data { data })
    }

    pub(super) fn decrypt(
        &self,
        visit: &Visit<'_>,
        command: &api::Decrypt<'_>,
    ) -> Result<api::Data, ErrorCode> {
        let mechanism = mechanisms::find(command.mechanism, uses::DECRYPT)?;
        let (parameter, data) = (&command.parameter, command.data);
        let key = visit.key_for(Act::Decrypt, command.key, mechanism, parameter, data)?;
        let data = encryption::decrypt(mechanism, parameter, &key, data)?;
        Ok(api::Data { data })
    }

    pub(super) fn sign(
        &self,
        visit: &Visit<'_>,
        command: &api::Sign<'_>,
    ) -> Result<api::Data, ErrorCode> {
        check_length(command.data)?;
        let mechanism = mechanisms::find(command.mechanism, uses::SIGN)?;
        let (parameter, data) = (&command.parameter, command.data);
        let key = visit.key_for(Act::Sign, command.key, mechanism, parameter, data)?;
        let data = signature::sign(mechanism, parameter, &key, data)?;
        Ok(api::Data { data })
    }

    pub(super) fn verify(
        &self,
        visit: &Visit<'_>,
        command: &api::Verify<'_>,
    ) -> Result<(), ErrorCode> {
        check_length(command.data)?;
        let mechanism = mechanisms::find(command.mechanism, uses::VERIFY)?;
        let (parameter, data) = (&command.parameter, command.data);
        let key = visit.key_for(Act::Verify, command.key, mechanism, parameter, data)?;
        signature::verify(mechanism, parameter, &key, data, command.signature)
    }

    /// The audit log tells of each key that leaves, before it does.
    pub(super) fn wrap_key(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::WrapKey<'_>,
    ) -> Result<(), ErrorCode> {
        let mechanism = mechanisms::find(command.mechanism, uses::WRAP)?;
        let (wrapping, payload) = (visit.object(command.wrapping), visit.object(command.key));
        let wraps = decide(visit, Act::Wrap, wrapping.as_deref())?;
        let wrapped = decide(visit, Act::BeWrapped, payload.as_deref())?;
        check_mechanism(wraps.object(), command.mechanism)?;
        check_wrapping(wraps.object(), wrapped.object())?;
        check_integrity(visit.caller, wraps.object(), mechanism, &command.parameter)?;
        if wraps.object().class() == class::SECRET_KEY {
            check_call(
                visit.caller,
                wraps.object(),
                Act::Wrap,
                mechanism,
                &command.parameter,
                &[],
            )?;
        }
        let (vault, tokens) = (&visit.open.vault, &visit.open.cluster.tokens);
        let key = vault.open(tokens, &wrapped)?;
        let (parameter, random) = (&command.parameter, &*self.random);
        let data = if wraps.object().class() == class::PUBLIC_KEY {
            let wrapping = Wrapping::Public(wraps.object());
            wrapping::wrap(mechanism, parameter, &wrapping, &key, random)?
        } else {
            let material = vault.open(tokens, &wraps)?;
            let wrapping = Wrapping::Secret(&material);
            wrapping::wrap(mechanism, parameter, &wrapping, &key, random)?
        };
        let event = visit.happened("CN_WRAP_KEY", command.key);
        self.store(visit, ask, Vec::new(), event, api::Data { data });
        Ok(())
    }

    pub(super) fn begin(
        &self,
        visit: &Visit<'_>,
        command: &api::InitOperation<'_>,
    ) -> Result<api::OperationStarted, ErrorCode> {
        let (act, used_for) = match command.purpose {
            Purpose::Encrypt => (Act::Encrypt, uses::ENCRYPT),
            Purpose::Decrypt => (Act::Decrypt, uses::DECRYPT),
            Purpose::Sign => (Act::Sign, uses::SIGN),
            Purpose::Verify => (Act::Verify, uses::VERIFY),
        };
        let mechanism = mechanisms::find(command.mechanism, used_for)?;
        let parameter = &command.parameter;
        let key = visit.key_for(act, command.key, mechanism, parameter, &[])?;
        self.room.check_for_operation()?;
        let running = Running::begin(command.purpose, mechanism, parameter, &key, &*self.random)?;
        let oracle = Oracle::of(act, mechanism, parameter, &[]);
        let operation =
            visit.begin_operation(running, act, oracle, command.mechanism, command.key)?;
        Ok(api::OperationStarted { operation })
    }
}
