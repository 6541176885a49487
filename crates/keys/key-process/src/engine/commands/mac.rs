//! GenerateMac and VerifyMac. Truncated MACs are not supported, because they are easier to guess.

use strongroom_crypto::hmac::HmacKey;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command as api;
use strongroom_key_protocol::key::Usage;

use super::signing::check_message;
use crate::engine::key::{Form, Key};
use crate::engine::{KeyEngine, Outcome};

impl KeyEngine {
    pub(in crate::engine) fn generate_mac(
        &self,
        command: api::GenerateMac<'_>,
    ) -> Outcome<api::Mac> {
        check_message(command.message)?;
        let key = self.usable_key(command.token, Usage::GenerateVerifyMac)?;
        Ok(api::Mac {
            mac: hmac(&key)?.sign(command.message),
        })
    }

    pub(in crate::engine) fn verify_mac(&self, command: api::VerifyMac<'_>) -> Outcome<()> {
        check_message(command.message)?;
        let key = self.usable_key(command.token, Usage::GenerateVerifyMac)?;
        hmac(&key)?
            .verify(command.message, command.mac)
            .map_err(|_| Code::MacRefused)
    }
}

fn hmac(key: &Key) -> Outcome<&HmacKey> {
    match &key.form {
        Form::Hmac(key) => Ok(key),
        _ => Err(Code::UsageRefused),
    }
}
