//! `key wrap`.

use std::path::PathBuf;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::ValueEnum;
use serde::Serialize;
use strongroom_base::hex;
use strongroom_hsm_api::application as api;
use strongroom_hsm_api::attribute::{self as cka, Attributes, class, key_type};
use strongroom_hsm_api::mechanism::{self as ckm, GCM_IV_BYTES, Oaep, Parameter};

use super::generate::OneKey;
use super::sharing::{self, Sharing};
use super::{Filter, Key, reference};
use crate::commands::cloudhsm::answer::{Answer, Outcome, Refused};
use crate::commands::cloudhsm::approvals;
use crate::commands::cloudhsm::files::{self, Data};
use crate::commands::cloudhsm::filter::{self, Condition};
use crate::commands::cloudhsm::mechanisms::{Hash, Mask};
use crate::commands::cloudhsm::quorum::Approval;
use crate::commands::cloudhsm::session::Session;
use crate::commands::cloudhsm::template::{self, Setting};

/// A key wrapping algorithm. `A` holds the key arguments, and `G` the IV argument of AES-GCM.
#[derive(clap::Subcommand)]
pub(in crate::commands::cloudhsm) enum Algorithm<A: clap::Args, G: clap::Args> {
    /// AES-GCM, with a separate IV
    AesGcm {
        #[command(flatten)]
        gcm: Gcm,
        #[command(flatten)]
        iv: G,
        #[command(flatten)]
        keys: A,
    },
    /// AES key wrap (RFC 3394), for AES keys
    AesNoPad {
        #[command(flatten)]
        keys: A,
    },
    /// AES key wrap with PKCS #5 padding
    AesPkcs5Pad {
        #[command(flatten)]
        keys: A,
    },
    /// AES key wrap with padding (RFC 5649)
    AesZeroPad {
        #[command(flatten)]
        keys: A,
    },
    /// AES-GCM, with the IV in front of the wrapped key
    CloudhsmAesGcm {
        #[command(flatten)]
        gcm: Gcm,
        #[command(flatten)]
        keys: A,
    },
    /// A temporary AES key wraps the key and is itself wrapped with RSA-OAEP; for keys of any
    /// length
    RsaAes {
        #[command(flatten)]
        oaep: OaepHashes,
        #[command(flatten)]
        keys: A,
    },
    /// RSA-OAEP, for short keys
    RsaOaep {
        #[command(flatten)]
        oaep: OaepHashes,
        #[command(flatten)]
        keys: A,
    },
    /// RSA with PKCS #1 v1.5 padding, for short keys
    RsaPkcs {
        #[command(flatten)]
        keys: A,
    },
}

#[derive(clap::Args)]
pub(in crate::commands::cloudhsm) struct Gcm {
    /// The length of the tag: 64, 96, 104, 112, 120 or 128
    #[arg(long)]
    tag_length_bits: u8,
    /// Additional authenticated data, in hexadecimal
    #[arg(long, value_parser = hexadecimal)]
    aad: Option<Bytes>,
}

#[derive(clap::Args)]
pub(in crate::commands::cloudhsm) struct OaepHashes {
    /// The hash function
    #[arg(long, value_enum)]
    hash_function: Hash,
    /// The mask generation function
    #[arg(long, value_enum)]
    mgf: Mask,
}

/// A hexadecimal argument.
#[derive(Clone)]
pub(in crate::commands::cloudhsm) struct Bytes(Vec<u8>);

fn hexadecimal(text: &str) -> Result<Bytes, &'static str> {
    let digits = text.trim_start_matches("0x");
    // Accept an odd number of digits: 0x1 is the byte 0x01.
    let even = match digits.len() % 2 {
        0 => digits.to_owned(),
        _ => format!("0{digits}"),
    };
    hex::decode(&even).map(Bytes).ok_or("expected hexadecimal digits")
}

/// A mechanism with its parameters.
struct Method<'m> {
    mechanism: u32,
    parameter: Parameter<'m>,
}

impl<'m> Method<'m> {
    fn plain(mechanism: u32) -> Self {
        Self {
            mechanism,
            parameter: Parameter::None,
        }
    }

    fn gcm(gcm: &'m Gcm, iv: &'m [u8]) -> Self {
        Self {
            mechanism: ckm::AES_GCM,
            parameter: Parameter::Gcm {
                iv,
                associated: gcm.aad.as_ref().map_or(&[], |aad| aad.0.as_slice()),
                tag_bits: gcm.tag_length_bits,
            },
        }
    }

    /// AES-GCM with an IV that the HSM generates and puts in front of the wrapped key.
    fn gcm_prefixed(gcm: &'m Gcm) -> Self {
        Self {
            mechanism: ckm::AES_GCM,
            parameter: Parameter::GcmPrefixed {
                associated: gcm.aad.as_ref().map_or(&[], |aad| aad.0.as_slice()),
                tag_bits: gcm.tag_length_bits,
            },
        }
    }

    fn oaep(hashes: &OaepHashes) -> Self {
        Self {
            mechanism: ckm::RSA_PKCS_OAEP,
            parameter: Parameter::Oaep(hashes.parameter()),
        }
    }

    fn rsa_aes(hashes: &OaepHashes) -> Self {
        Self {
            mechanism: ckm::RSA_AES_KEY_WRAP,
            parameter: Parameter::RsaAes {
                key_bits: 256,
                oaep: hashes.parameter(),
            },
        }
    }
}

impl OaepHashes {
    fn parameter(&self) -> Oaep<'static> {
        Oaep {
            hash: self.hash_function.into(),
            mask: Hash::from(self.mgf).into(),
            label: &[],
        }
    }
}

/// The key arguments of `key wrap`.
#[derive(clap::Args)]
pub(in crate::commands::cloudhsm) struct WrapKeys {
    /// Selects the key to wrap: key-reference=0x…, or one or more attr.NAME=VALUE
    #[arg(long, num_args = 1.., required = true, value_name = "FILTER")]
    payload_filter: Vec<Condition>,
    /// Selects the wrapping key
    #[arg(long, num_args = 1.., required = true, value_name = "FILTER")]
    wrapping_filter: Vec<Condition>,
    /// A file to write the wrapped key to
    #[arg(long, value_name = "FILE")]
    path: Option<PathBuf>,
    /// A signed token file, if the key to wrap requires quorum approval
    #[arg(long, value_name = "FILE")]
    payload_approval: Option<PathBuf>,
    /// A signed token file, if the wrapping key requires quorum approval
    #[arg(long, value_name = "FILE")]
    wrapping_approval: Option<PathBuf>,
}

/// Wrapping takes no IV argument, because the HSM generates the IV.
#[derive(clap::Args)]
pub(in crate::commands::cloudhsm) struct Nothing {}

/// The response for AES algorithms.
#[derive(Serialize)]
struct WrappedByAes {
    payload_key_reference: String,
    wrapping_key_reference: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    iv: Option<String>,
    wrapped_key_data: String,
}

/// The response for RSA algorithms, whose field names AWS writes with hyphens.
#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct WrappedByRsa {
    payload_key_reference: String,
    wrapping_key_reference: String,
    wrapped_key_data: String,
}

/// A wrapped key.
struct Wrapped {
    payload: String,
    wrapping: String,
    data: Vec<u8>,
}

pub(super) type Wrap = Algorithm<WrapKeys, Nothing>;

impl Wrap {
    pub(super) fn run(&self, session: &mut Session) -> Outcome {
        match self {
            Self::AesGcm { gcm, keys, .. } => {
                let mut wrapped = keys.wrap(session, &Method::gcm_prefixed(gcm))?;
                let end = GCM_IV_BYTES.min(wrapped.data.len());
                let iv: Vec<u8> = wrapped.data.drain(..end).collect();
                keys.by_aes(wrapped, Some(format!("0x{}", hex::encode(&iv))))
            }
            Self::CloudhsmAesGcm { gcm, keys } => {
                let wrapped = keys.wrap(session, &Method::gcm_prefixed(gcm))?;
                keys.by_aes(wrapped, None)
            }
            Self::AesNoPad { keys } => {
                let method = Method::plain(ckm::AES_KEY_WRAP);
                keys.by_aes(keys.wrap(session, &method)?, None)
            }
            Self::AesPkcs5Pad { keys } => {
                let method = Method::plain(ckm::AES_KEY_WRAP_PKCS7);
                keys.by_aes(keys.wrap(session, &method)?, None)
            }
            Self::AesZeroPad { keys } => {
                let method = Method::plain(ckm::AES_KEY_WRAP_KWP);
                keys.by_aes(keys.wrap(session, &method)?, None)
            }
            Self::RsaAes { oaep, keys } => keys.by_rsa(keys.wrap(session, &Method::rsa_aes(oaep))?),
            Self::RsaOaep { oaep, keys } => keys.by_rsa(keys.wrap(session, &Method::oaep(oaep))?),
            Self::RsaPkcs { keys } => {
                keys.by_rsa(keys.wrap(session, &Method::plain(ckm::RSA_PKCS))?)
            }
        }
    }
}

impl WrapKeys {
    fn wrap(&self, session: &mut Session, method: &Method<'_>) -> Result<Wrapped, Refused> {
        let connected = session.crypto_user()?;
        let payload = filter::find_one(&connected.hsm, &self.payload_filter)?.handle;
        let wrapping = filter::find_one(&connected.hsm, &self.wrapping_filter)?.handle;
        for approval in [&self.payload_approval, &self.wrapping_approval] {
            approvals::submit(connected, approval.as_deref())?;
        }
        let wrapped = connected.call_as_owner(
            payload,
            &api::WrapKey {
                mechanism: method.mechanism,
                parameter: method.parameter.clone(),
                wrapping,
                key: payload,
            },
        )?;
        Ok(Wrapped {
            payload: reference(payload),
            wrapping: reference(wrapping),
            data: wrapped.data.expose().clone(),
        })
    }

    fn save(&self, data: &[u8]) -> Result<String, Refused> {
        if let Some(path) = &self.path {
            files::write(path, data)?;
        }
        Ok(STANDARD.encode(data))
    }

    fn by_aes(&self, wrapped: Wrapped, iv: Option<String>) -> Outcome {
        Answer::of(&WrappedByAes {
            wrapped_key_data: self.save(&wrapped.data)?,
            payload_key_reference: wrapped.payload,
            wrapping_key_reference: wrapped.wrapping,
            iv,
        })
    }

    fn by_rsa(&self, wrapped: Wrapped) -> Outcome {
        Answer::of(&WrappedByRsa {
            wrapped_key_data: self.save(&wrapped.data)?,
            payload_key_reference: wrapped.payload,
            wrapping_key_reference: wrapped.wrapping,
        })
    }
}

/// The key arguments of `key unwrap`.
#[derive(clap::Args)]
pub(in crate::commands::cloudhsm) struct UnwrapKeys {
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
pub(in crate::commands::cloudhsm) struct Iv {
    /// The IV that the key was wrapped with, in hexadecimal
    #[arg(long, value_parser = hexadecimal)]
    iv: Bytes,
}

/// The key types that AWS's CLI can unwrap.
#[derive(Clone, Copy, ValueEnum)]
pub(in crate::commands::cloudhsm) enum KeyTypeClass {
    Aes,
    Des3,
    EcPrivate,
    GenericSecret,
    RsaPrivate,
}

pub(super) type Unwrap = Algorithm<UnwrapKeys, Iv>;

impl Unwrap {
    pub(super) fn run(&self, session: &mut Session) -> Outcome {
        match self {
            Self::AesGcm { gcm, iv, keys } => {
                keys.unwrap(session, &Method::gcm(gcm, &iv.iv.0), &keys.data.read()?)
            }
            Self::CloudhsmAesGcm { gcm, keys } => {
                let data = keys.data.read()?;
                let parts = data.split_at_checked(GCM_IV_BYTES);
                let (iv, wrapped) = parts
                    .ok_or_else(|| Refused::new("The data is too short for a wrapped key"))?;
                keys.unwrap(session, &Method::gcm(gcm, iv), wrapped)
            }
            Self::AesNoPad { keys } => keys.plainly(session, ckm::AES_KEY_WRAP),
            Self::AesPkcs5Pad { keys } => keys.plainly(session, ckm::AES_KEY_WRAP_PKCS7),
            Self::AesZeroPad { keys } => keys.plainly(session, ckm::AES_KEY_WRAP_KWP),
            Self::RsaAes { oaep, keys } => {
                keys.unwrap(session, &Method::rsa_aes(oaep), &keys.data.read()?)
            }
            Self::RsaOaep { oaep, keys } => {
                keys.unwrap(session, &Method::oaep(oaep), &keys.data.read()?)
            }
            Self::RsaPkcs { keys } => keys.plainly(session, ckm::RSA_PKCS),
        }
    }
}

impl UnwrapKeys {
    fn plainly(&self, session: &mut Session, mechanism: u32) -> Outcome {
        self.unwrap(session, &Method::plain(mechanism), &self.data.read()?)
    }

    fn unwrap(&self, session: &mut Session, method: &Method<'_>, wrapped: &[u8]) -> Outcome {
        if wrapped.len() > api::DATA_LENGTH_MAX {
            return Err(Refused::new("The data is too long for a wrapped key"));
        }
        let (class, key_type) = match self.key_type_class {
            KeyTypeClass::Aes => (class::SECRET_KEY, key_type::AES),
            KeyTypeClass::GenericSecret => (class::SECRET_KEY, key_type::GENERIC_SECRET),
            KeyTypeClass::EcPrivate => (class::PRIVATE_KEY, key_type::EC),
            KeyTypeClass::RsaPrivate => (class::PRIVATE_KEY, key_type::RSA),
            KeyTypeClass::Des3 => {
                return Err(Refused::new("Keys of type des3 are not supported"));
            }
        };
        let mut template = template::new_key(class, &self.label, self.session, &self.attributes)?;
        template.set_number(cka::KEY_TYPE, key_type);
        self.sharing.describe(&mut template)?;
        let connected = session.crypto_user()?;
        sharing::check(connected, &template)?;
        let unwrapping = filter::find_one(&connected.hsm, &self.filter.filter)?.handle;
        self.approval.hand_over(connected)?;
        let made = connected.call(&api::UnwrapKey {
            mechanism: method.mechanism,
            parameter: method.parameter.clone(),
            unwrapping,
            wrapped,
            template: Attributes::from_encoded(&template.encode()),
        })?;
        Answer::of(&OneKey {
            key: Key::whole(connected, &made)?,
        })
    }
}
