//! The lifecycle of a key: generation, rewrapping with new attributes, and export of the public
//! key.

use strongroom_key_protocol::Code;
use strongroom_key_protocol::command as api;
use strongroom_key_protocol::key::{Attributes, Origin, Usage};

use crate::engine::kind::Kind;
use crate::engine::{KeyEngine, Outcome, material, owned_by_caller, token};
use crate::keys::rsa_pool::RsaPairs;

impl KeyEngine {
    pub(in crate::engine) fn generate_key(
        &self,
        command: api::GenerateKey<'_>,
        rsa: &RsaPairs<'_>,
    ) -> Outcome<api::NewKey> {
        let opened = self.open()?;
        let attributes = of_new_key(command.attributes, Origin::Generated)?;
        let material =
            material::generate(attributes.spec, &*self.random, rsa).ok_or(Code::UsageRefused)?;
        Ok(self.new_key(&opened.domain, &attributes, &material))
    }

    pub(in crate::engine) fn set_state(&self, command: api::SetState<'_>) -> Outcome<api::Token> {
        self.wrap_again(command.token, |attributes| {
            attributes.state = command.state;
            attributes.version = attributes.version.saturating_add(1);
            Ok(())
        })
    }

    pub(in crate::engine) fn rewrap(&self, command: api::Rewrap<'_>) -> Outcome<api::Token> {
        self.wrap_again(command.token, |_| Ok(()))
    }

    pub(in crate::engine) fn replicate(&self, command: api::Replicate<'_>) -> Outcome<api::Token> {
        self.wrap_again(command.token, |attributes| {
            // A wrapping key is valid only for imports in its original placement (its Region), so
            // it cannot be replicated.
            if attributes.usage == Usage::Unwrap {
                return Err(Code::UsageRefused);
            }
            attributes.placement = command.placement;
            attributes.state = command.state;
            attributes.version = 1;
            Ok(())
        })
    }

    fn wrap_again<'a>(
        &self,
        token: &'a [u8],
        change: impl FnOnce(&mut Attributes<'a>) -> Outcome<()>,
    ) -> Outcome<api::Token> {
        let opened = self.open()?;
        let (header, material) = token::unwrap(&opened.domain, token)?;
        let mut attributes = owned_by_caller(header.attributes)?;
        change(&mut attributes)?;
        if !attributes.is_sound() {
            return Err(Code::Malformed);
        }
        Ok(api::Token {
            token: token::wrap(
                &opened.domain,
                &attributes,
                material.expose(),
                &*self.random,
            ),
        })
    }

    pub(in crate::engine) fn get_public_key(
        &self,
        command: api::GetPublicKey<'_>,
    ) -> Outcome<api::PublicKey> {
        let key = self.key(command.token)?;
        Ok(api::PublicKey {
            der: key.public_key().ok_or(Code::UsageRefused)?,
        })
    }
}

/// Validates the attributes of a new key, whose owner must be the service's session. It refuses
/// wrapping keys, MFA seeds and generated signing secrets, which have their own commands.
pub(super) fn of_new_key(attributes: Attributes<'_>, origin: Origin) -> Outcome<Attributes<'_>> {
    let attributes = owned_by_caller(attributes)?;
    if attributes.origin != origin {
        return Err(Code::Malformed);
    }
    match attributes.usage {
        Usage::Unwrap | Usage::VerifyCode => Err(Code::UsageRefused),
        Usage::DeriveSigningKey if origin == Origin::Generated => Err(Code::UsageRefused),
        // An audit key cannot be imported: if its private key has existed outside this process, its
        // signatures prove nothing about the audit log.
        Usage::SignAudit if origin != Origin::Generated => Err(Code::UsageRefused),
        usage if Kind::of(attributes.spec).allows(usage) => Ok(attributes),
        _ => Err(Code::UsageRefused),
    }
}
