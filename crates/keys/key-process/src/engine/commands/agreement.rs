//! DeriveSharedSecret and MultiplyPoint.

use strongroom_key_protocol::Code;
use strongroom_key_protocol::command as api;
use strongroom_key_protocol::key::Usage;

use crate::engine::key::Form;
use crate::engine::recipient::Recipient;
use crate::engine::{KeyEngine, Outcome};

impl KeyEngine {
    pub(in crate::engine) fn derive_shared_secret(
        &self,
        command: api::DeriveSharedSecret<'_>,
    ) -> Outcome<api::Plaintext> {
        let key = self.usable_key(command.token, Usage::KeyAgreement)?;
        let recipient = Recipient::read(command.recipient)?;
        let secret = match &key.form {
            Form::Ec(pair) => pair.agree(command.public),
            Form::Sm2(pair) => pair.agree(command.public),
            _ => return Err(Code::UsageRefused),
        }
        .map_err(|_| Code::PublicKeyRefused)?;
        Ok(api::Plaintext {
            plaintext: recipient.address(secret)?,
        })
    }

    pub(in crate::engine) fn multiply_point(
        &self,
        command: api::MultiplyPoint<'_>,
    ) -> Outcome<api::Plaintext> {
        let key = self.usable_key(command.token, Usage::KeyAgreement)?;
        let Form::Ec(pair) = &key.form else {
            return Err(Code::UsageRefused);
        };
        let product = pair.multiply(command.public);
        Ok(api::Plaintext {
            plaintext: product.map_err(|_| Code::PublicKeyRefused)?,
        })
    }
}
