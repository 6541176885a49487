//! Generates keys, with the first template that the token accepts.
//!
//! INVARIANT: templates differ only in form. Each asks for the same protection, and the key is
//! inspected afterwards.

use cryptoki::mechanism::Mechanism;
use cryptoki::object::{Attribute, KeyType, ObjectClass, ObjectHandle};
use cryptoki_sys::CK_ULONG;
use strongroom_crypto::signature::Curve;
use strongroom_token_api::refusal::Code;
use strongroom_token_api::uri;

use crate::fault::{Fault, Result};
use crate::objects::{self, RSA_EXPONENT};
use crate::return_codes::{self, Class};
use crate::token::Context;

/// This module computes PKCS#1 v1.5 signatures with `TPM2_RSA_Decrypt`.
const TPM2_PKCS11: &[u8] = b"tpm2-software.github.io";

/// An attribute that permits an operation, and its value.
type Use = (fn(bool) -> Attribute, bool);

/// The kind of a key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Aes256,
    /// With the length of the modulus in bits.
    RsaDecryption(u16),
    RsaSigning(u16),
    EcSigning(Curve),
}

/// The objects of a new key.
pub(crate) struct Generated {
    /// The secret or private key.
    pub key: ObjectHandle,
    pub public: Option<ObjectHandle>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Template {
    /// Names every use of the secret or private key, because many tokens allow all by default. The
    /// public key is only read, and tpm2-pkcs11 fails if it is told to verify or encrypt.
    Usual,
    /// Also names the class and type of a pair, and the uses of its public key.
    Complete,
    /// Names only the allowed uses, for tokens that refuse the attributes of features they lack.
    Minimal,
}

/// Generates a key that needs a login and cannot be read, with the first of `labels` that the token
/// accepts. It is destroyed again unless it passes `test`.
pub(crate) fn generate<T>(
    context: &Context<'_>,
    kind: Kind,
    (id, labels): (&[u8], &[&[u8]]),
    test: impl FnOnce(&Generated) -> Result<T>,
) -> Result<T> {
    let mut unexplained = None;
    let result = try_templates(context, kind, (id, labels), test, &mut unexplained);
    // An overloaded token must not look as if it lacked this kind of key.
    result.map_err(|fault| unexplained.filter(|_| !fault.ends_login()).unwrap_or(fault))
}

/// Leaves the first failure with a vague code in `unexplained`.
fn try_templates<T>(
    context: &Context<'_>,
    kind: Kind,
    (id, labels): (&[u8], &[&[u8]]),
    test: impl FnOnce(&Generated) -> Result<T>,
    unexplained: &mut Option<Fault>,
) -> Result<T> {
    // The URI of a slot may have the ID of another key, which must not be destroyed.
    let classes = [objects::KEY_CLASSES, &[ObjectClass::PUBLIC_KEY]].concat();
    let is_id_unused = objects::find(context, &classes, &[Attribute::Id(id.to_vec())])?.is_empty();
    let mut refusal = Code::Unsupported.into();
    for template in [Template::Usual, Template::Complete, Template::Minimal] {
        for label in labels {
            let common = [
                Attribute::Token(true),
                Attribute::Id(id.to_vec()),
                Attribute::Label(label.to_vec()),
            ];
            let generate = || generate_objects(context, kind, template, &common);
            match context.watchdog.watch_generation(generate) {
                Ok(generated) => {
                    return inspect(context, kind, template, generated.key)
                        .and_then(|()| test(&generated))
                        .inspect_err(|_| discard(context, &generated, label));
                }
                Err(fault)
                    if matches!(
                        fault.class(),
                        Some(Class::InvalidTemplate | Class::InvalidData)
                    ) =>
                {
                    refusal = fault.with_code(Code::Unsupported);
                    let (label_bytes, cause) = (label.len(), &refusal.detail);
                    tracing::info!(
                        ?template,
                        label_bytes,
                        cause,
                        "the token refused a template"
                    );
                }
                Err(fault) if is_id_unused && fault.class() == Some(Class::Unexplained) => {
                    let cause = fault.rv().map(return_codes::name);
                    tracing::info!(?template, cause, "the token failed with a template");
                    unexplained.get_or_insert(fault);
                    // The key may exist although the call failed.
                    context.watchdog.renew();
                    objects::destroy(context, id)?;
                }
                Err(fault) => return Err(fault),
            }
        }
    }
    Err(Fault::Refused(refusal))
}

impl Kind {
    /// Returns each use of the secret or private key, and whether it is allowed.
    fn uses(self, context: &Context<'_>) -> Vec<Use> {
        let signs = self.is_for_signing();
        let manufacturer = context
            .login
            .description
            .get(uri::Attribute::LibraryManufacturer);
        let signs_by_decrypting =
            matches!(self, Self::RsaSigning(_)) && manufacturer == Some(TPM2_PKCS11);
        let mut uses: Vec<Use> = vec![
            (Attribute::Sign, signs),
            (Attribute::Decrypt, !signs || signs_by_decrypting),
            (Attribute::Unwrap, false),
            (Attribute::Derive, false),
        ];
        if self == Self::Aes256 {
            uses.push((Attribute::Encrypt, true));
            uses.push((Attribute::Verify, false));
            uses.push((Attribute::Wrap, false));
        }
        uses
    }

    fn is_for_signing(self) -> bool {
        matches!(self, Self::RsaSigning(_) | Self::EcSigning(_))
    }
}

fn inspect(context: &Context<'_>, kind: Kind, template: Template, key: ObjectHandle) -> Result<()> {
    objects::require_confined(context, key)?;
    if context.settings.allows_wrapped_export
        && !objects::has(context, key, Attribute::Extractable(true))?
    {
        let detail = "it generates no exportable keys, so remove --allow-wrapped-export";
        return Err(Code::Unsupported.because(detail).into());
    }
    for (attribute, is_allowed) in kind.uses(context) {
        if template == Template::Minimal
            && !is_allowed
            && objects::has(context, key, attribute(true))?
        {
            let name = attribute(true).attribute_type();
            let detail = format!("it cannot generate a key without {name}");
            return Err(Code::Unsupported.because(detail).into());
        }
    }
    Ok(())
}

fn discard(context: &Context<'_>, generated: &Generated, label: &[u8]) {
    for object in [generated.key].into_iter().chain(generated.public) {
        if let Err(error) = context.session.destroy_object(object) {
            let cause = Fault::from(error).into_refusal().detail;
            let label = String::from_utf8_lossy(label);
            tracing::warn!(
                ?label,
                cause,
                "cannot destroy an unusable key; it may stay in the token"
            );
        }
    }
}

fn generate_objects(
    context: &Context<'_>,
    kind: Kind,
    template: Template,
    common: &[Attribute],
) -> Result<Generated> {
    let (mut private, mut public) = (common.to_vec(), common.to_vec());
    private.extend([
        Attribute::Private(true),
        Attribute::Sensitive(true),
        Attribute::Extractable(context.settings.allows_wrapped_export),
    ]);
    for (attribute, is_allowed) in kind.uses(context) {
        if is_allowed || template != Template::Minimal {
            private.push(attribute(is_allowed));
        }
    }
    let (mechanism, key_type) = match kind {
        Kind::Aes256 => {
            private.extend([
                Attribute::Class(ObjectClass::SECRET_KEY),
                Attribute::KeyType(KeyType::AES),
                Attribute::ValueLen(32.into()),
            ]);
            let key = context
                .session
                .generate_key(&Mechanism::AesKeyGen, &private)?;
            return Ok(Generated { key, public: None });
        }
        Kind::RsaDecryption(bits) | Kind::RsaSigning(bits) => {
            public.push(Attribute::ModulusBits(CK_ULONG::from(bits).into()));
            public.push(Attribute::PublicExponent(RSA_EXPONENT.to_vec()));
            (Mechanism::RsaPkcsKeyPairGen, KeyType::RSA)
        }
        Kind::EcSigning(curve) => {
            public.push(Attribute::EcParams(curve.parameters().to_vec()));
            (Mechanism::EccKeyPairGen, KeyType::EC)
        }
    };
    if template != Template::Minimal {
        public.push(Attribute::Wrap(false));
    }
    if template == Template::Complete {
        private.extend([
            Attribute::Class(ObjectClass::PRIVATE_KEY),
            Attribute::KeyType(key_type),
        ]);
        public.extend([
            Attribute::Class(ObjectClass::PUBLIC_KEY),
            Attribute::KeyType(key_type),
            Attribute::Verify(kind.is_for_signing()),
            Attribute::Encrypt(!kind.is_for_signing()),
        ]);
    }
    let (public, key) = context
        .session
        .generate_key_pair(&mechanism, &public, &private)?;
    let public = Some(public);
    Ok(Generated { key, public })
}
