//! Commands that need a passphrase or shares, because access to the admin socket is not enough.
//! The operator's command encrypts the secret to the key process, which alone verifies it.

use std::sync::Arc;

use strongroom_base::hex;
use strongroom_core::domain::DomainError;
use strongroom_core::key_process::CallError;
use strongroom_core::unsealed::Core;
use strongroom_crypto::digest::sha256;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::{NewChallenge, VerifyProof};
use strongroom_key_protocol::wire::{self, Field};

use strongroom_server::server::Server;

use crate::refusal::Refusal;

/// Returns a message of the key process as the admin socket carries it.
pub fn to_hex<'a>(message: &impl Field<'a>) -> String {
    hex::encode(&wire::encode(message))
}

/// Reverses [`to_hex`].
pub fn from_hex<T: for<'a> Field<'a>>(text: &str) -> Option<T> {
    wire::decode(&hex::decode(text)?).ok()
}

/// Issues the challenge for one proof.
pub(super) async fn challenge(server: &Server) -> Result<String, Refusal> {
    let core = unsealed(server)?;
    Ok(to_hex(&core.key_process.call(&NewChallenge {}).await?))
}

/// Verifies that `proof` was made for `request`, which must describe everything that the operator
/// asks for. Returns the name of the slot that it opened.
pub(super) async fn verify(core: &Core, request: &[u8], proof: &str) -> Result<String, CallError> {
    let command = VerifyProof {
        request: &sha256(&[request]),
        proof: from_hex(proof).ok_or(CallError::Refused(Code::Malformed))?,
    };
    Ok(core.key_process.call(&command).await?.slot)
}

pub(super) fn unsealed(server: &Server) -> Result<Arc<Core>, Refusal> {
    let sealed = || Refusal::Refused(DomainError::Sealed.to_string());
    server.core().ok_or_else(sealed)
}
