//! `key unwrap`.

use std::io::{self, IsTerminal};

use clap::ValueEnum;
use strongroom_key_protocol::application as api;
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes, class, key_type};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{self as ckm, GCM_IV_BYTES};

use super::sharing::{self, Sharing};
use super::wrap_algorithm::{Algorithm, Bytes, WrapMechanism, hexadecimal};
use crate::approvals::Approval;
use crate::arguments::{Data, Filter};
use crate::filter;
use crate::key_info::{Key, OneKey, note_check_value};
use crate::response::{CommandError, CommandResult, Response};
use crate::session::Session;
use crate::template::{self, Setting};

/// The key arguments of `key unwrap`.
#[derive(clap::Args)]
pub(crate) struct UnwrapKeys {
    /// Selects the unwrapping key
    #[command(flatten)]
    filter: Filter,
    #[command(flatten)]
    data: Data,
    /// The type and class of the wrapped key
    #[arg(long, value_enum)]
    key_type_class: KeyTypeClass,
    /// A label for the new key
    #[arg(long)]
    label: String,
    /// Attributes of the new key, such as encrypt=true decrypt=true
    #[arg(long, num_args = 1.., value_name = "NAME=VALUE")]
    attributes: Vec<Setting>,
    /// Create a session key, which is deleted when the session ends
    #[arg(long)]
    session: bool,
    #[command(flatten)]
    sharing: Sharing,
    #[command(flatten)]
    approval: Approval,
}

#[derive(clap::Args)]
pub(crate) struct Iv {
    /// The IV that the key was wrapped with, in hexadecimal
    #[arg(long, value_parser = hexadecimal)]
    iv: Bytes,
}

/// The key types that AWS's CLI can unwrap.
#[derive(Clone, Copy, ValueEnum)]
pub(crate) enum KeyTypeClass {
    Aes,
    Des3,
    EcPrivate,
    GenericSecret,
    RsaPrivate,
}

pub(super) type Unwrap = Algorithm<UnwrapKeys, Iv>;

impl Unwrap {
    pub(super) fn run(&self, session: &mut Session) -> CommandResult {
        match self {
            Self::AesGcm { gcm, iv, keys } => keys.unwrap(
                session,
                &WrapMechanism::gcm(gcm, &iv.iv.0),
                &keys.data.read()?,
            ),
            Self::CloudhsmAesGcm { gcm, keys } => {
                let data = keys.data.read()?;
                let parts = data.split_at_checked(GCM_IV_BYTES);
                let (iv, wrapped) = parts
                    .ok_or_else(|| CommandError::new("The data is too short for a wrapped key"))?;
                keys.unwrap(session, &WrapMechanism::gcm(gcm, iv), wrapped)
            }
            Self::AesNoPad { keys } => keys.unwrap_without_parameter(session, ckm::AES_KEY_WRAP),
            Self::AesPkcs5Pad { keys } => {
                keys.unwrap_without_parameter(session, ckm::AES_KEY_WRAP_PKCS7)
            }
            Self::AesZeroPad { keys } => {
                keys.unwrap_without_parameter(session, ckm::AES_KEY_WRAP_KWP)
            }
            Self::RsaAes { oaep, keys } => {
                keys.unwrap(session, &WrapMechanism::rsa_aes(oaep), &keys.data.read()?)
            }
            Self::RsaOaep { oaep, keys } => {
                keys.unwrap(session, &WrapMechanism::oaep(oaep), &keys.data.read()?)
            }
            Self::RsaPkcs { keys } => keys.unwrap_without_parameter(session, ckm::RSA_PKCS),
        }
    }
}

impl UnwrapKeys {
    fn unwrap_without_parameter(&self, session: &mut Session, mechanism: u32) -> CommandResult {
        self.unwrap(
            session,
            &WrapMechanism::plain(mechanism),
            &self.data.read()?,
        )
    }

    fn unwrap(
        &self,
        session: &mut Session,
        mechanism: &WrapMechanism<'_>,
        wrapped: &[u8],
    ) -> CommandResult {
        if wrapped.len() > api::DATA_LENGTH_MAX {
            return Err(CommandError::new("The data is too long for a wrapped key"));
        }
        let (class, key_type) = match self.key_type_class {
            KeyTypeClass::Aes => (class::SECRET_KEY, key_type::AES),
            KeyTypeClass::GenericSecret => (class::SECRET_KEY, key_type::GENERIC_SECRET),
            KeyTypeClass::EcPrivate => (class::PRIVATE_KEY, key_type::EC),
            KeyTypeClass::RsaPrivate => (class::PRIVATE_KEY, key_type::RSA),
            KeyTypeClass::Des3 => {
                return Err(CommandError::new("Keys of type des3 are not supported"));
            }
        };
        let mut template = template::new_key(class, &self.label, self.session, &self.attributes)?;
        template.set_number(cka::KEY_TYPE, key_type);
        self.sharing.add_to(&mut template)?;
        let connection = session.crypto_user()?;
        sharing::check(connection, &template)?;
        let unwrapping = filter::find_one(&connection.hsm, &self.filter.filter)?;
        let created = self.approval.call(
            connection,
            &api::UnwrapKey {
                mechanism: mechanism.number,
                parameter: mechanism.parameter.clone(),
                unwrapping: unwrapping.handle,
                wrapped,
                template: Attributes::from_encoded(&template.encode()),
            },
        );
        let created = created.map_err(|error| match error.code {
            Some(ErrorCode::TemplateInconsistent) => {
                template_conflict(&unwrapping, &template).unwrap_or(error)
            }
            _ => mechanism.explain(&unwrapping, error),
        })?;
        // The response has the value too, and scripts may parse both streams as one document.
        if io::stderr().is_terminal() {
            note_check_value(&created);
        }
        Response::success(&OneKey {
            key: Key::detailed(connection, &created)?,
        })
    }
}

/// Names the attributes in which `requested` contradicts the unwrap template of `key`.
fn template_conflict(key: &api::Object, requested: &AttributeSet) -> Option<CommandError> {
    let required = Attributes::from_encoded(&key.attributes).template(cka::UNWRAP_TEMPLATE);
    let conflicts: Vec<_> = required
        .iter()
        .filter(|(number, value)| requested.get(*number).is_some_and(|other| other != *value))
        .map(|(number, value)| template::describe(number, value))
        .collect();
    (!conflicts.is_empty()).then(|| {
        CommandError::new(format!(
            "The key's unwrap template requires {}: change the arguments to match",
            conflicts.join(", ")
        ))
    })
}
