//! Commands that need a passphrase or shares, because access to the admin socket is not enough.
//! The operator's command encrypts the secret to the key process, which alone verifies it.

use strongroom_base::hex;
use strongroom_core::key_process::CallError;
use strongroom_core::kms::Kms;
use strongroom_crypto::digest::sha256;
use strongroom_hsm_api::Code;
use strongroom_hsm_api::command::{NewChallenge, VerifyProof};
use strongroom_hsm_api::wire::{self, Field};

use crate::operators::admin::Answer;
use crate::server::Server;

/// Returns a message of the key process as the admin socket carries it.
pub fn to_hex<'a>(message: &impl Field<'a>) -> String {
    hex::encode(&wire::encode(message))
}

/// Reverses [`to_hex`].
pub fn from_hex<T: for<'a> Field<'a>>(text: &str) -> Option<T> {
    wire::decode(&hex::decode(text)?).ok()
}

/// Issues the challenge for one proof.
pub(super) async fn challenge(server: &Server) -> Answer {
    let Some(kms) = server.kms() else {
        return sealed();
    };
    match kms.key_process.call(&NewChallenge {}).await {
        Ok(challenge) => Answer::Challenge {
            challenge: to_hex(&challenge),
        },
        Err(error) => refusal(error),
    }
}

/// Verifies that `proof` was made for `request`, which must describe everything that the operator
/// asks for. Returns the name of the slot that it opened.
pub(super) async fn verify(kms: &Kms, request: &[u8], proof: &str) -> Result<String, CallError> {
    let command = VerifyProof {
        request: &sha256(&[request]),
        proof: from_hex(proof).ok_or(CallError::Refused(Code::Malformed))?,
    };
    Ok(kms.key_process.call(&command).await?.slot)
}

/// Explains why the key process did not accept a command with a secret.
pub(super) fn refusal(error: CallError) -> Answer {
    let reason = match error {
        CallError::Refused(Code::TooFewShares) => return Answer::TooFewShares,
        CallError::Refused(code) => code.to_string(),
        error => error.to_string(),
    };
    Answer::Refused { reason }
}

pub(super) fn sealed() -> Answer {
    let reason = "the server is sealed; run `strongroom unseal` first".to_owned();
    Answer::Refused { reason }
}
