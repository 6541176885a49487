//! `key wrap`.

use std::path::PathBuf;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Serialize;
use strongroom_base::hex;
use strongroom_base::id::key_reference;
use strongroom_key_protocol::application as api;
use strongroom_key_protocol::mechanism::{self as ckm, GCM_IV_BYTES};

use super::wrap_algorithm::{Algorithm, WrapMechanism};
use crate::approvals::Approval;
use crate::files;
use crate::filter::{self, Condition};
use crate::response::{CommandError, CommandResult, Response};
use crate::session::Session;

/// The key arguments of `key wrap`.
#[derive(clap::Args)]
pub(crate) struct WrapKeys {
    /// Select the key to wrap by key-reference=0x…, or by one or more attr.NAME=VALUE
    #[arg(long, num_args = 1.., required = true, value_name = "FILTER")]
    payload_filter: Vec<Condition>,
    /// Select the wrapping key
    #[arg(long, num_args = 1.., required = true, value_name = "FILTER")]
    wrapping_filter: Vec<Condition>,
    /// A file to write the wrapped key to
    #[arg(long, value_name = "FILE")]
    path: Option<PathBuf>,
    /// A signed token file, if the key to wrap requires quorum approval
    #[arg(long, value_name = "FILE", conflicts_with = "request")]
    payload_approval: Option<PathBuf>,
    /// A signed token file, if the wrapping key requires quorum approval
    #[arg(long, value_name = "FILE", conflicts_with = "request")]
    wrapping_approval: Option<PathBuf>,
    #[command(flatten)]
    approval: Approval,
}

/// Wrapping takes no IV argument, because the HSM generates the IV.
#[derive(clap::Args)]
pub(crate) struct NoIv {}

/// The response for AES algorithms.
#[derive(Serialize)]
struct AesResponse {
    payload_key_reference: String,
    wrapping_key_reference: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    iv: Option<String>,
    wrapped_key_data: String,
}

/// The response for RSA algorithms, whose field names AWS writes with hyphens.
#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct RsaResponse {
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

pub(super) type Wrap = Algorithm<WrapKeys, NoIv>;

impl Wrap {
    pub(super) fn run(&self, session: &mut Session) -> CommandResult {
        match self {
            Self::AesGcm { gcm, keys, .. } => {
                let mut wrapped = keys.wrap(session, &WrapMechanism::gcm_prefixed(gcm))?;
                let end = GCM_IV_BYTES.min(wrapped.data.len());
                let iv: Vec<u8> = wrapped.data.drain(..end).collect();
                keys.aes_response(wrapped, Some(format!("0x{}", hex::encode(&iv))))
            }
            Self::CloudhsmAesGcm { gcm, keys } => {
                let wrapped = keys.wrap(session, &WrapMechanism::gcm_prefixed(gcm))?;
                keys.aes_response(wrapped, None)
            }
            Self::AesNoPad { keys } => {
                let mechanism = WrapMechanism::plain(ckm::AES_KEY_WRAP);
                keys.aes_response(keys.wrap(session, &mechanism)?, None)
            }
            Self::AesPkcs5Pad { keys } => {
                let mechanism = WrapMechanism::plain(ckm::AES_KEY_WRAP_PKCS7);
                keys.aes_response(keys.wrap(session, &mechanism)?, None)
            }
            Self::AesZeroPad { keys } => {
                let mechanism = WrapMechanism::plain(ckm::AES_KEY_WRAP_KWP);
                keys.aes_response(keys.wrap(session, &mechanism)?, None)
            }
            Self::RsaAes { oaep, keys } => {
                keys.rsa_response(keys.wrap(session, &WrapMechanism::rsa_aes(oaep))?)
            }
            Self::RsaOaep { oaep, keys } => {
                keys.rsa_response(keys.wrap(session, &WrapMechanism::oaep(oaep))?)
            }
            Self::RsaPkcs { keys } => {
                keys.rsa_response(keys.wrap(session, &WrapMechanism::plain(ckm::RSA_PKCS))?)
            }
        }
    }
}

impl WrapKeys {
    fn wrap(
        &self,
        session: &mut Session,
        mechanism: &WrapMechanism<'_>,
    ) -> Result<Wrapped, CommandError> {
        let connection = session.crypto_user()?;
        let payload = filter::find_one(&connection.hsm, &self.payload_filter)?.handle;
        let wrapping = filter::find_one(&connection.hsm, &self.wrapping_filter)?;
        let tokens = self.payload_approval.iter().chain(&self.wrapping_approval);
        let approval = self.approval.with_files(tokens);
        // An approval works once, so the result must not be lost.
        if let Some(path) = self.path.as_ref().filter(|_| approval.is_given()) {
            files::check_writable(path)?;
        }
        let wrapped = approval.call_as_owner(
            connection,
            payload,
            &api::WrapKey {
                mechanism: mechanism.number,
                parameter: mechanism.parameter.clone(),
                wrapping: wrapping.handle,
                key: payload,
            },
        );
        let wrapped = wrapped.map_err(|error| mechanism.explain(&wrapping, error))?;
        Ok(Wrapped {
            payload: key_reference(payload),
            wrapping: key_reference(wrapping.handle),
            data: wrapped.data.expose().clone(),
        })
    }

    fn save(&self, data: &[u8]) -> Result<String, CommandError> {
        if let Some(path) = &self.path {
            files::write(path, data)?;
        }
        Ok(STANDARD.encode(data))
    }

    fn aes_response(&self, wrapped: Wrapped, iv: Option<String>) -> CommandResult {
        Response::success(&AesResponse {
            wrapped_key_data: self.save(&wrapped.data)?,
            payload_key_reference: wrapped.payload,
            wrapping_key_reference: wrapped.wrapping,
            iv,
        })
    }

    fn rsa_response(&self, wrapped: Wrapped) -> CommandResult {
        Response::success(&RsaResponse {
            wrapped_key_data: self.save(&wrapped.data)?,
            payload_key_reference: wrapped.payload,
            wrapping_key_reference: wrapped.wrapping,
        })
    }
}
