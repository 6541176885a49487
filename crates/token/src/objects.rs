//! Finds, inspects and generates keys, and decrypts with them.

use cryptoki::context::Function;
use cryptoki::error::{Error, RvError};
use cryptoki::mechanism::Mechanism;
use cryptoki::object::{Attribute, AttributeType, KeyType, ObjectClass, ObjectHandle};
use strongroom_base::Secret;
use strongroom_crypto::rsa;
use strongroom_crypto::signature::Curve;
use strongroom_token_api::refusal::Code;

use crate::fault::{Fault, Result};
use crate::token::Context;

/// The most objects that a search returns. More than one of a class is already an error.
const MATCHES_MAX: usize = 4;
const RSA_EXPONENT: [u8; 3] = [1, 0, 1];

/// The kind of a new key.
#[derive(Clone, Copy)]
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

/// Returns the token objects of `classes` that have all of `attributes`.
pub(crate) fn find(
    context: &Context<'_>,
    classes: &[ObjectClass],
    attributes: &[Attribute],
) -> Result<Vec<ObjectHandle>> {
    let mut found = Vec::new();
    for class in classes {
        let mut template = vec![Attribute::Token(true), Attribute::Class(*class)];
        template.extend_from_slice(attributes);
        for object in context.session.iter_objects(&template)?.take(MATCHES_MAX) {
            found.push(object?);
        }
    }
    // After a logout, and with some modules after the token's removal, a search succeeds but
    // misses the private objects.
    context.login.check(context.session)?;
    Ok(found)
}

/// Returns an attribute, or `None` if the object lacks or hides it.
pub(crate) fn read(
    context: &Context<'_>,
    object: ObjectHandle,
    name: AttributeType,
) -> Result<Option<Attribute>> {
    Ok(context.session.get_attributes(object, &[name])?.pop())
}

/// Returns whether an object has an attribute with this value.
pub(crate) fn has(context: &Context<'_>, object: ObjectHandle, wanted: Attribute) -> Result<bool> {
    Ok(read(context, object, wanted.attribute_type())? == Some(wanted))
}

/// Refuses a key whose value can leave the token.
pub(crate) fn require_confined(context: &Context<'_>, key: ObjectHandle) -> Result<()> {
    let is_confined = has(context, key, Attribute::Sensitive(true))?
        && has(context, key, Attribute::Extractable(false))?;
    is_confined.then_some(()).ok_or(Code::KeyExtractable.into())
}

/// Returns the public key of a public or private RSA key.
pub(crate) fn rsa_public_key(context: &Context<'_>, key: ObjectHandle) -> Result<rsa::PublicKey> {
    let unsuitable = || Code::KeyUnsuitable.because("an RSA key must have 2,048 to 8,192 bits");
    let Some(Attribute::Modulus(modulus)) = read(context, key, AttributeType::Modulus)? else {
        return Err(unsuitable().into());
    };
    // A private key need not have the exponent. Every caller tests the result against the token.
    let exponent = match read(context, key, AttributeType::PublicExponent)? {
        Some(Attribute::PublicExponent(exponent)) if !exponent.is_empty() => exponent,
        _ => RSA_EXPONENT.to_vec(),
    };
    Ok(rsa::PublicKey::from_numbers(&modulus, &exponent).map_err(|_| unsuitable())?)
}

/// Generates a key that needs a login and cannot leave the token. It is destroyed again unless it
/// passes `test`.
pub(crate) fn generate<T>(
    context: &Context<'_>,
    kind: Kind,
    (id, label): (&[u8], &[u8]),
    test: impl FnOnce(&Generated) -> Result<T>,
) -> Result<T> {
    let common = [
        Attribute::Token(true),
        Attribute::Id(id.to_vec()),
        Attribute::Label(label.to_vec()),
    ];
    let generate = || generate_objects(context, kind, &common);
    let generated = context.watchdog.watch_generation(generate)?;
    let result = require_confined(context, generated.key).and_then(|()| test(&generated));
    if result.is_err() {
        for object in [generated.key].into_iter().chain(generated.public) {
            if let Err(error) = context.session.destroy_object(object) {
                let cause = Fault::from(error).into_refusal().detail;
                let label = String::from_utf8_lossy(label);
                tracing::warn!(
                    ?label,
                    cause,
                    "cannot destroy an unusable key; it stays in the token"
                );
            }
        }
    }
    result
}

/// Decrypts in one part.
pub(crate) fn decrypt(
    context: &Context<'_>,
    mechanism: &Mechanism<'_>,
    key: ObjectHandle,
    data: &[u8],
) -> Result<Secret<Vec<u8>>> {
    use RvError::*;
    match context.session.decrypt(mechanism, key, data) {
        Ok(plaintext) => Ok(Secret::new(plaintext)),
        Err(Error::Pkcs11(
            DataInvalid
            | DataLenRange
            | EncryptedDataInvalid
            | EncryptedDataLenRange
            | SignatureInvalid,
            _,
        )) => Err(Code::CiphertextInvalid.into()),
        // SoftHSM 2.6 reports a wrong tag as CKR_GENERAL_ERROR. That must not cost everyone's login.
        Err(Error::Pkcs11(
            FunctionFailed | GeneralError | UnknownErrorCode(_) | VendorDefined(_),
            Function::Decrypt,
        )) => {
            context.login.check(context.session)?;
            Err(Code::CiphertextInvalid.into())
        }
        Err(error) => Err(error.into()),
    }
}

/// Every use is named, because the defaults of many tokens allow all of them.
fn generate_objects(context: &Context<'_>, kind: Kind, common: &[Attribute]) -> Result<Generated> {
    let is_for_signing = matches!(kind, Kind::RsaSigning(_) | Kind::EcSigning(_));
    let mut private = common.to_vec();
    private.extend([
        Attribute::Private(true),
        Attribute::Sensitive(true),
        Attribute::Extractable(false),
        Attribute::Sign(is_for_signing),
        Attribute::Decrypt(!is_for_signing),
        Attribute::Unwrap(false),
        Attribute::Derive(false),
    ]);
    let public_uses = [
        Attribute::Verify(is_for_signing),
        Attribute::Encrypt(!is_for_signing),
        Attribute::Wrap(false),
    ];
    let mut public = [common, &public_uses].concat();
    let mechanism = match kind {
        Kind::Aes256 => {
            private.extend(public_uses);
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
            public.push(Attribute::ModulusBits(
                cryptoki_sys::CK_ULONG::from(bits).into(),
            ));
            public.push(Attribute::PublicExponent(RSA_EXPONENT.to_vec()));
            Mechanism::RsaPkcsKeyPairGen
        }
        Kind::EcSigning(curve) => {
            public.push(Attribute::EcParams(curve.parameters().to_vec()));
            Mechanism::EccKeyPairGen
        }
    };
    let (public, key) = context
        .session
        .generate_key_pair(&mechanism, &public, &private)?;
    let public = Some(public);
    Ok(Generated { key, public })
}
