//! Signing secrets (secret access keys), which are revealed only when they are generated, and the
//! scoped SigV4 signing keys that are derived from them.

use strongroom_base::Secret;
use strongroom_crypto::hmac::{HmacSha256, verify_sha1};
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command as api;
use strongroom_key_protocol::key::{Attributes, Origin, Usage};

use crate::engine::key::Form;
use crate::engine::kind::Kind;
use crate::engine::{KeyEngine, Outcome, day, material, owned_by_caller, token};

impl KeyEngine {
    pub(in crate::engine) fn generate_secret(
        &self,
        command: api::GenerateSecret<'_>,
    ) -> Outcome<api::NewSecret> {
        let opened = self.open()?;
        let attributes = of_new_secret(command.attributes, Usage::DeriveSigningKey)?;
        let secret = material::generate_secret_text(&*self.random);
        Ok(api::NewSecret {
            token: token::wrap(&opened.domain, &attributes, secret.expose(), &*self.random),
            secret,
        })
    }

    pub(in crate::engine) fn derive_signing_key(
        &self,
        command: api::DeriveSigningKey<'_>,
    ) -> Outcome<api::SigningKey> {
        // A compromised service must not be able to collect signing keys for future dates.
        if !day::is_near(command.first, self.clock.now()) {
            return Err(Code::UsageRefused);
        }
        let key = self.usable_key(command.token, Usage::DeriveSigningKey)?;
        let Form::SigningSecret(secret) = &key.form else {
            return Err(Code::UsageRefused);
        };
        let labels = [command.first, command.second, command.third, command.fourth];
        Ok(api::SigningKey {
            key: chain(command.prefix, secret, labels),
        })
    }

    /// Verifies the HMAC-SHA1 signature of a presigned S3 URL. It never returns the correct
    /// signature, because a caller that could sign any text could forge other users' URLs.
    pub(in crate::engine) fn verify_link(&self, command: api::VerifyLink<'_>) -> Outcome<()> {
        if command.message.len() > api::MESSAGE_LENGTH_MAX {
            return Err(Code::InputRefused);
        }
        let key = self.usable_key(command.token, Usage::DeriveSigningKey)?;
        let Form::SigningSecret(secret) = &key.form else {
            return Err(Code::UsageRefused);
        };
        let verified = verify_sha1(secret.expose(), command.message, command.signature);
        verified.map_err(|_| Code::SignatureRefused)
    }
}

/// Validates the attributes of a secret that is generated and revealed for `usage` only.
pub(super) fn of_new_secret(attributes: Attributes<'_>, usage: Usage) -> Outcome<Attributes<'_>> {
    let attributes = owned_by_caller(attributes)?;
    if attributes.origin != Origin::Generated {
        return Err(Code::Malformed);
    }
    match attributes.usage == usage && Kind::of(attributes.spec).allows(usage) {
        true => Ok(attributes),
        false => Err(Code::UsageRefused),
    }
}

/// The HMAC-SHA-256 chain of `labels`, starting from `prefix ‖ secret`.
fn chain(prefix: &[u8], secret: &Secret<Vec<u8>>, labels: [&[u8]; 4]) -> Secret<[u8; 32]> {
    let first = Secret::from([prefix, secret.expose()].concat());
    let mut key = HmacSha256::new(first.expose());
    let mut derived = Secret::zeroed();
    for label in labels {
        key.derive(&[label], derived.expose_mut());
        key = HmacSha256::new(derived.expose());
    }
    derived
}
