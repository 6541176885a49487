//! Keys come to be: made here, unwrapped, derived, or agreed on.

use std::sync::Arc;

use strongroom_base::Secret;
use strongroom_crypto::cipher::BLOCK_BYTES;
use strongroom_crypto::ml_kem;
use strongroom_hsm_api::application as api;
use strongroom_hsm_api::attribute::{self as cka, AttributeSet, Attributes, class, key_type};
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::mechanism::{self as ckm, Family, Parameter, uses};

use super::Visit;
use crate::authorization::{Act, check_mechanism, decide};
use crate::disclosure::{Oracle, check_integrity, intermediate};
use crate::hsm::Hsm;
use crate::jobs::Ask;
use crate::material::{self, Material};
use crate::mechanisms::{self, derivation, generation, wrapping};
use crate::objects::template::{self, Origin, Sort, merge};
use crate::objects::{Object, locks};

/// A key that the caller may use as an input of a new key.
struct Source {
    object: Arc<Object>,
    material: Arc<Material>,
}

impl Visit<'_> {
    /// Authorizes and opens an input key, whether the command or a parameter names it.
    fn source(&self, act: Act, handle: u64, mechanism: u32) -> Result<Source, ErrorCode> {
        let object = self.object(handle);
        let allowed = decide(self, act, object.as_deref())?;
        check_mechanism(allowed.object(), mechanism)?;
        let material = self.open.vault.open(&self.open.cluster.tokens, &allowed)?;
        let object = object.ok_or(ErrorCode::KeyHandleInvalid)?;
        Ok(Source { object, material })
    }
}

impl Source {
    fn template(&self, number: u32) -> Attributes<'_> {
        self.object.attributes().template(number)
    }
}

impl Hsm {
    pub(super) fn generate_key(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::GenerateKey<'_>,
    ) -> Result<(), ErrorCode> {
        let template = command.template;
        let mechanism = mechanisms::find(command.mechanism, uses::GENERATE)?;
        let made = generation::type_of(mechanism, template).ok_or(ErrorCode::MechanismInvalid)?;
        let sort = Sort::made(template, class::SECRET_KEY, made)?;
        let origin = Origin::Generated(command.mechanism);
        let mut set = template::complete(template, sort, origin)?;
        let key = generation::secret(sort.key_type, template, &*self.random)?;
        key.describe(&mut set)?;
        let made = self.make(visit, &set, Some(&key))?;
        let snapshot = made.snapshot();
        self.keep(visit, ask, "CN_GENERATE_KEY", vec![made], snapshot)
    }

    pub(super) fn generate_key_pair(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::GenerateKeyPair<'_>,
    ) -> Result<(), ErrorCode> {
        let mechanism = mechanisms::find(command.mechanism, uses::GENERATE_KEY_PAIR)?;
        let made = generation::type_of(mechanism, command.public);
        let made = made.ok_or(ErrorCode::MechanismInvalid)?;
        let origin = Origin::Generated(command.mechanism);
        let complete = |template, class| {
            let sort = Sort::made(template, class, made)?;
            template::complete(template, sort, origin)
        };
        let mut public = complete(command.public, class::PUBLIC_KEY)?;
        let mut private = complete(command.private, class::PRIVATE_KEY)?;
        visit.owner_of(&private)?;
        let pair = generation::pair(mechanism, command.public, &self.rsa_pairs(command.public))?;
        pair.describe_public(&mut public)?;
        pair.describe(&mut private)?;
        let public = self.make(visit, &public, None)?;
        let private = self.make(visit, &private, Some(&pair))?;
        let reply = api::KeyPair {
            public: public.snapshot(),
            private: private.snapshot(),
        };
        let made = vec![private, public];
        self.keep(visit, ask, "CN_GENERATE_KEY_PAIR", made, reply)
    }

    pub(super) fn unwrap_key(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::UnwrapKey<'_>,
    ) -> Result<(), ErrorCode> {
        let mechanism = mechanisms::find(command.mechanism, uses::UNWRAP)?;
        let (parameter, wrapped) = (&command.parameter, command.wrapped);
        let source = visit.source(Act::Unwrap, command.unwrapping, command.mechanism)?;
        check_integrity(visit.caller, &source.object, mechanism, parameter)?;
        Oracle::of(Act::Unwrap, mechanism, parameter, wrapped)
            .check(visit.caller, &source.object)?;
        let imposed = source.template(cka::UNWRAP_TEMPLATE);
        let template = merge(imposed, command.template)?;
        let template = Attributes::from_encoded(&template);
        let sort = Sort::of(template)?;
        let mut set = template::complete(template, sort, Origin::Unwrapped)?;
        locks::lock_denied_usages(&mut set, imposed);
        // A length of the caller's choice would reveal whether a hidden key ends in zeros.
        let length = match imposed == Attributes::empty() {
            true => template.number(cka::VALUE_LEN),
            false => imposed.number(cka::VALUE_LEN),
        };
        let length = length.and_then(|length| usize::try_from(length).ok());
        let key = wrapping::unwrap(
            mechanism,
            parameter,
            &source.material,
            wrapped,
            sort,
            length,
        )?;
        key.describe(&mut set)?;
        intermediate::restrict_unwrapped(&mut set, &source.object, mechanism)?;
        let made = self.make(visit, &set, Some(&key))?;
        let snapshot = made.snapshot();
        self.keep(visit, ask, "CN_UNWRAP_KEY", vec![made], snapshot)
    }

    pub(super) fn derive_key(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::DeriveKey<'_>,
    ) -> Result<(), ErrorCode> {
        let mechanism = mechanisms::find(command.mechanism, uses::DERIVE)?;
        let source = |handle| visit.source(Act::Derive, handle, command.mechanism);
        let base = source(command.base)?;
        if mechanism.family == Family::AesDerive && base.object.key_type() != key_type::AES {
            return Err(ErrorCode::KeyTypeInconsistent);
        }
        Oracle::of(Act::Derive, mechanism, &command.parameter, &[])
            .check(visit.caller, &base.object)?;
        let salt = match command.parameter {
            Parameter::Hkdf { salt_key, .. } if salt_key != 0 => Some(source(salt_key)?),
            _ => None,
        };
        let of_salt = salt.as_ref().map_or(Attributes::empty(), |salt| {
            salt.template(cka::DERIVE_TEMPLATE)
        });
        let imposed = merge(base.template(cka::DERIVE_TEMPLATE), of_salt)?;
        let imposed = Attributes::from_encoded(&imposed);
        let template = merge(imposed, command.template)?;
        let mut template = AttributeSet::from_attributes(Attributes::from_encoded(&template));
        intermediate::restrict_extracted(&mut template, imposed, &command.parameter)?;
        let template = template.encode();
        let template = Attributes::from_encoded(&template);
        let bytes = derivation::derive(
            mechanism,
            &command.parameter,
            &base.material,
            salt.as_ref().map(|salt| &*salt.material),
            wanted_type(template),
            template,
        )?;
        // After a block that the caller knows, a partial one could be searched byte by byte.
        if mechanism.family == Family::AesDerive
            && locks::is_protective(imposed)
            && !bytes.expose().len().is_multiple_of(BLOCK_BYTES)
        {
            return Err(ErrorCode::KeySizeRange);
        }
        let made = match command.mechanism {
            ckm::HKDF_DATA => self.make_data(visit, template, bytes.expose())?,
            _ => self.make_secret(
                visit,
                template,
                imposed,
                Origin::Derived(&base.object),
                bytes,
            )?,
        };
        let snapshot = made.snapshot();
        self.keep(visit, ask, "CN_DERIVE_KEY", vec![made], snapshot)
    }

    pub(super) fn encapsulate_key(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::EncapsulateKey<'_>,
    ) -> Result<(), ErrorCode> {
        mechanisms::find(command.mechanism, uses::ENCAPSULATE)?;
        let object = visit.object(command.public);
        let allowed = decide(visit, Act::Encapsulate, object.as_deref())?;
        check_mechanism(allowed.object(), command.mechanism)?;
        visit.user_id()?;
        let (secret, ciphertext) = encapsulate(allowed.object())?;
        let secret = derivation::first(secret, command.template)?;
        // The secret is nobody's before: it is as sensitive as the template says.
        let made = self.make_secret(
            visit,
            command.template,
            Attributes::empty(),
            Origin::Unwrapped,
            secret,
        )?;
        let reply = api::Encapsulated {
            key: made.snapshot(),
            ciphertext,
        };
        self.keep(visit, ask, "CN_DERIVE_KEY", vec![made], reply)
    }

    pub(super) fn decapsulate_key(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::DecapsulateKey<'_>,
    ) -> Result<(), ErrorCode> {
        mechanisms::find(command.mechanism, uses::DECAPSULATE)?;
        let source = visit.source(Act::Decapsulate, command.private, command.mechanism)?;
        // Decapsulation resembles both unwrapping and derivation, so both templates bind it.
        let imposed = merge(
            source.template(cka::UNWRAP_TEMPLATE),
            source.template(cka::DERIVE_TEMPLATE),
        )?;
        let imposed = Attributes::from_encoded(&imposed);
        let template = merge(imposed, command.template)?;
        let template = Attributes::from_encoded(&template);
        let Material::MlKem(pair) = &*source.material else {
            return Err(ErrorCode::KeyTypeInconsistent);
        };
        let secret = pair
            .decapsulate(command.ciphertext)
            .map_err(|_| ErrorCode::WrappedKeyLengthRange)?;
        let secret = secret.expose().to_vec().into();
        let secret = derivation::first(secret, template)?;
        let made = self.make_secret(visit, template, imposed, Origin::Unwrapped, secret)?;
        let snapshot = made.snapshot();
        self.keep(visit, ask, "CN_DERIVE_KEY", vec![made], snapshot)
    }

    /// Creates a data object with a derived value. A template that hides derived keys refuses
    /// this, because data objects have neither CKA_SENSITIVE nor CKA_EXTRACTABLE.
    fn make_data(
        &self,
        visit: &Visit<'_>,
        template: Attributes<'_>,
        value: &[u8],
    ) -> Result<Object, ErrorCode> {
        let sort = Sort::made(template, class::DATA, cka::UNAVAILABLE)?;
        let mut given = AttributeSet::from_attributes(template);
        given.take(cka::VALUE_LEN);
        given.set_flag(cka::PRIVATE, template.flag(cka::PRIVATE).unwrap_or(true));
        let origin = Origin::Generated(ckm::HKDF_DATA);
        let mut set = template::complete(Attributes::from_encoded(&given.encode()), sort, origin)?;
        set.set(cka::VALUE, value);
        self.make(visit, &set, None)
    }

    /// Creates a derived secret key. `imposed` is the part of `template` from the input keys.
    fn make_secret(
        &self,
        visit: &Visit<'_>,
        template: Attributes<'_>,
        imposed: Attributes<'_>,
        origin: Origin<'_>,
        bytes: Secret<Vec<u8>>,
    ) -> Result<Object, ErrorCode> {
        let sort = Sort::made(template, class::SECRET_KEY, wanted_type(template))?;
        let mut set: AttributeSet = template::complete(template, sort, origin)?;
        locks::lock_denied_usages(&mut set, imposed);
        let is_short = bytes.expose().len() < derivation::HIDDEN_KEY_BYTES_MIN;
        let key = Material::of_secret(sort.key_type, bytes);
        // The template chose the type, and so the length.
        let key = key.map_err(|_| ErrorCode::TemplateInconsistent)?;
        let is_hidden = set.flag(cka::SENSITIVE) || !set.flag(cka::EXTRACTABLE);
        if is_short && is_hidden {
            return Err(ErrorCode::KeySizeRange);
        }
        key.describe(&mut set)?;
        self.make(visit, &set, Some(&key))
    }
}

fn wanted_type(template: Attributes<'_>) -> u64 {
    let wanted = template.number(cka::KEY_TYPE);
    wanted.unwrap_or(key_type::GENERIC_SECRET)
}

fn encapsulate(public: &Object) -> Result<(Secret<Vec<u8>>, Vec<u8>), ErrorCode> {
    if public.key_type() != key_type::ML_KEM {
        return Err(ErrorCode::KeyTypeInconsistent);
    }
    let size = material::ml_kem_size(public.number(cka::PARAMETER_SET));
    let key = public.attributes().get(cka::VALUE);
    let (Some(size), Some(key)) = (size, key) else {
        return Err(ErrorCode::GeneralError);
    };
    let made = ml_kem::encapsulate_to(size, key);
    let (secret, ciphertext) = made.map_err(|_| ErrorCode::PublicKeyInvalid)?;
    Ok((secret.expose().to_vec().into(), ciphertext))
}
