//! Key generation, unwrapping, derivation and encapsulation.

use std::sync::Arc;

use strongroom_base::Secret;
use strongroom_crypto::cipher::BLOCK_BYTES;
use strongroom_crypto::ml_kem;
use strongroom_key_protocol::application as api;
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes, class, key_type};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{self as ckm, Family, Parameter, uses};

use super::RequestContext;
use crate::authorization::{Action, authorize, check_mechanism};
use crate::disclosure::{Oracle, check_integrity, intermediate};
use crate::hsm::Hsm;
use crate::jobs::PendingReply;
use crate::material::{self, Material};
use crate::mechanisms::{self, derivation, generation, wrapping};
use crate::objects::template::{self, ObjectType, Origin, merge};
use crate::objects::{Object, locks};

/// A key that the caller may use as an input of a new key.
struct Source {
    object: Arc<Object>,
    material: Arc<Material>,
}

impl RequestContext<'_> {
    /// Authorizes and opens an input key, whether the command or a parameter names it.
    fn source(&self, action: Action, handle: u64, mechanism: u32) -> Result<Source, ErrorCode> {
        let object = self.object(handle);
        let authorized = authorize(self, action, object.as_deref())?;
        check_mechanism(authorized.object(), mechanism)?;
        let material = self
            .state
            .vault
            .open(&self.state.keys.material, &authorized)?;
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
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::GenerateKey<'_>,
    ) -> Result<(), ErrorCode> {
        let template = command.template;
        let mechanism = mechanisms::find(context.mode(), command.mechanism, uses::GENERATE)?;
        let key_type =
            generation::type_of(mechanism, template).ok_or(ErrorCode::MechanismInvalid)?;
        let object_type = ObjectType::for_mechanism(template, class::SECRET_KEY, key_type)?;
        let origin = Origin::Generated(command.mechanism);
        let mut set = template::complete(template, object_type, origin)?;
        let key = generation::secret(object_type.key_type, template, &*self.random)?;
        key.describe(&mut set)?;
        let created = self.new_object(context, &set, Some(&key))?;
        let created = created.with_new_material();
        let snapshot = created.snapshot();
        self.commit_new(context, pending, "CN_GENERATE_KEY", vec![created], snapshot)
    }

    pub(super) fn generate_key_pair(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::GenerateKeyPair<'_>,
    ) -> Result<(), ErrorCode> {
        let mechanism =
            mechanisms::find(context.mode(), command.mechanism, uses::GENERATE_KEY_PAIR)?;
        let key_type = generation::type_of(mechanism, command.public);
        let key_type = key_type.ok_or(ErrorCode::MechanismInvalid)?;
        let origin = Origin::Generated(command.mechanism);
        let complete = |template, class| {
            let object_type = ObjectType::for_mechanism(template, class, key_type)?;
            template::complete(template, object_type, origin)
        };
        let mut public = complete(command.public, class::PUBLIC_KEY)?;
        let mut private = complete(command.private, class::PRIVATE_KEY)?;
        context.owner_of(&private)?;
        let pair = generation::pair(mechanism, command.public, &self.rsa_pairs(command.public))?;
        pair.describe_public(&mut public)?;
        pair.describe(&mut private)?;
        let public = self.new_object(context, &public, None)?;
        let private = self.new_object(context, &private, Some(&pair))?;
        let private = private.with_new_material();
        let reply = api::KeyPair {
            public: public.snapshot(),
            private: private.snapshot(),
        };
        let created = vec![private, public];
        self.commit_new(context, pending, "CN_GENERATE_KEY_PAIR", created, reply)
    }

    pub(super) fn unwrap_key(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::UnwrapKey<'_>,
    ) -> Result<(), ErrorCode> {
        let mechanism = context.mechanism(
            command.mechanism,
            uses::UNWRAP,
            Action::Unwrap,
            command.unwrapping,
        )?;
        let (parameter, wrapped) = (&command.parameter, command.wrapped);
        let source = context.source(Action::Unwrap, command.unwrapping, command.mechanism)?;
        check_integrity(context.caller, &source.object, mechanism, parameter)?;
        Oracle::classify(Action::Unwrap, mechanism, parameter, wrapped)
            .check(context.caller, &source.object)?;
        let imposed = source.template(cka::UNWRAP_TEMPLATE);
        let template = merge(imposed, command.template)?;
        let template = Attributes::from_encoded(&template);
        let object_type = ObjectType::from_template(template)?;
        let mut set = template::complete(template, object_type, Origin::Unwrapped)?;
        locks::lock_denied_usages(&mut set, imposed);
        // A length of the caller's choice would reveal whether a hidden key ends in zeros. The
        // user who unwrapped a transport key may have added one to its template.
        let is_transport_key = source.object.flag(intermediate::POSSIBLE_TRANSPORT_KEY);
        let length = match imposed == Attributes::empty() {
            true => template.number(cka::VALUE_LEN),
            false if is_transport_key => None,
            false => imposed.number(cka::VALUE_LEN),
        };
        let length = length.and_then(|length| usize::try_from(length).ok());
        let key = wrapping::unwrap(
            mechanism,
            parameter,
            &source.material,
            wrapped,
            object_type,
            length,
        )?;
        key.describe(&mut set)?;
        intermediate::restrict_unwrapped(context.caller, &mut set, &source.object, mechanism)?;
        let created = self.new_object(context, &set, Some(&key))?;
        let snapshot = created.snapshot();
        self.commit_new(context, pending, "CN_UNWRAP_KEY", vec![created], snapshot)
    }

    pub(super) fn derive_key(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::DeriveKey<'_>,
    ) -> Result<(), ErrorCode> {
        let mechanism = context.mechanism(
            command.mechanism,
            uses::DERIVE,
            Action::Derive,
            command.base,
        )?;
        let source = |handle| context.source(Action::Derive, handle, command.mechanism);
        let base = source(command.base)?;
        if mechanism.family == Family::AesDerive && base.object.key_type() != key_type::AES {
            return Err(ErrorCode::KeyTypeInconsistent);
        }
        Oracle::classify(Action::Derive, mechanism, &command.parameter, &[])
            .check(context.caller, &base.object)?;
        let salt = match command.parameter {
            Parameter::Hkdf { salt_key, .. } if salt_key != 0 => Some(source(salt_key)?),
            _ => None,
        };
        let salt_template = salt.as_ref().map_or(Attributes::empty(), |salt| {
            salt.template(cka::DERIVE_TEMPLATE)
        });
        let imposed = merge(base.template(cka::DERIVE_TEMPLATE), salt_template)?;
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
            requested_type(template),
            template,
        )?;
        // After a block that the caller knows, a partial one could be searched byte by byte.
        if mechanism.family == Family::AesDerive
            && locks::is_protective(imposed)
            && !bytes.expose().len().is_multiple_of(BLOCK_BYTES)
        {
            return Err(ErrorCode::KeySizeRange);
        }
        let created = match command.mechanism {
            ckm::HKDF_DATA => self.new_data_object(context, template, bytes.expose())?,
            _ => self.new_secret_key(
                context,
                template,
                imposed,
                Origin::Derived(&base.object),
                bytes,
            )?,
        };
        let sources = std::iter::once(&base).chain(&salt);
        let created = intermediate::mark_extracted(created, imposed, &command.parameter)?
            .made_from(sources.map(|source| &*source.object));
        let snapshot = created.snapshot();
        self.commit_new(context, pending, "CN_DERIVE_KEY", vec![created], snapshot)
    }

    pub(super) fn encapsulate_key(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::EncapsulateKey<'_>,
    ) -> Result<(), ErrorCode> {
        context.mechanism(
            command.mechanism,
            uses::ENCAPSULATE,
            Action::Encapsulate,
            command.public,
        )?;
        let object = context.object(command.public);
        let authorized = authorize(context, Action::Encapsulate, object.as_deref())?;
        check_mechanism(authorized.object(), command.mechanism)?;
        context.user_id()?;
        let (secret, ciphertext) = encapsulate(authorized.object())?;
        let secret = derivation::keep_first(secret, command.template)?;
        // The secret is fresh, so no other key's template restricts it.
        let created = self.new_secret_key(
            context,
            command.template,
            Attributes::empty(),
            Origin::Unwrapped,
            secret,
        )?;
        let created = created.with_new_material();
        let reply = api::Encapsulated {
            key: created.snapshot(),
            ciphertext,
        };
        self.commit_new(context, pending, "CN_DERIVE_KEY", vec![created], reply)
    }

    pub(super) fn decapsulate_key(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::DecapsulateKey<'_>,
    ) -> Result<(), ErrorCode> {
        context.mechanism(
            command.mechanism,
            uses::DECAPSULATE,
            Action::Decapsulate,
            command.private,
        )?;
        let source = context.source(Action::Decapsulate, command.private, command.mechanism)?;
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
        let secret = derivation::keep_first(secret, template)?;
        let created = self.new_secret_key(context, template, imposed, Origin::Unwrapped, secret)?;
        let created = created.made_from([&*source.object]);
        let snapshot = created.snapshot();
        self.commit_new(context, pending, "CN_DERIVE_KEY", vec![created], snapshot)
    }

    /// Creates a data object with a derived value. A template that hides derived keys refuses
    /// this, because data objects have neither CKA_SENSITIVE nor CKA_EXTRACTABLE.
    fn new_data_object(
        &self,
        context: &RequestContext<'_>,
        template: Attributes<'_>,
        value: &[u8],
    ) -> Result<Object, ErrorCode> {
        let object_type = ObjectType::for_mechanism(template, class::DATA, cka::UNAVAILABLE)?;
        let mut given = AttributeSet::from_attributes(template);
        given.take(cka::VALUE_LEN);
        given.set_flag(cka::PRIVATE, template.flag(cka::PRIVATE).unwrap_or(true));
        let origin = Origin::Generated(ckm::HKDF_DATA);
        let mut set = template::complete(
            Attributes::from_encoded(&given.encode()),
            object_type,
            origin,
        )?;
        set.set(cka::VALUE, value);
        self.new_object(context, &set, None)
    }

    /// Creates a derived secret key. `imposed` is the part of `template` from the input keys.
    fn new_secret_key(
        &self,
        context: &RequestContext<'_>,
        template: Attributes<'_>,
        imposed: Attributes<'_>,
        origin: Origin<'_>,
        bytes: Secret<Vec<u8>>,
    ) -> Result<Object, ErrorCode> {
        let object_type =
            ObjectType::for_mechanism(template, class::SECRET_KEY, requested_type(template))?;
        let mut set: AttributeSet = template::complete(template, object_type, origin)?;
        locks::lock_denied_usages(&mut set, imposed);
        let is_short = bytes.expose().len() < derivation::HIDDEN_KEY_BYTES_MIN;
        let key = Material::from_secret(object_type.key_type, bytes);
        // The key type in the template does not allow this length.
        let key = key.map_err(|_| ErrorCode::TemplateInconsistent)?;
        let is_unreadable = set.flag(cka::SENSITIVE) || !set.flag(cka::EXTRACTABLE);
        if is_short && is_unreadable {
            return Err(ErrorCode::KeySizeRange);
        }
        key.describe(&mut set)?;
        self.new_object(context, &set, Some(&key))
    }
}

fn requested_type(template: Attributes<'_>) -> u64 {
    let requested = template.number(cka::KEY_TYPE);
    requested.unwrap_or(key_type::GENERIC_SECRET)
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
    let created = ml_kem::encapsulate_to(size, key);
    let (secret, ciphertext) = created.map_err(|_| ErrorCode::PublicKeyInvalid)?;
    Ok((secret.expose().to_vec().into(), ciphertext))
}
