//! Finds, inspects and destroys keys.

use cryptoki::object::{Attribute, AttributeType, ObjectClass, ObjectHandle};
use strongroom_crypto::rsa;
use strongroom_token_api::refusal::Code;
use strongroom_token_api::uri::{self, Uri};

use crate::fault::{Fault, Result};
use crate::token::Context;

pub(crate) const KEY_CLASSES: &[ObjectClass] = &[ObjectClass::SECRET_KEY, ObjectClass::PRIVATE_KEY];
pub(crate) const RSA_EXPONENT: [u8; 3] = [1, 0, 1];
/// Begins the `CKA_ID` of a generated sealing key, unless its URI has an `id`.
pub(crate) const SEAL_ID_PREFIX: &[u8] = b"srseal1:";
/// The most objects that a search returns for one class.
const MATCHES_MAX: usize = 64;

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

/// Refuses a key whose value can leave the token, except under a wrapping key if that is allowed.
pub(crate) fn require_confined(context: &Context<'_>, key: ObjectHandle) -> Result<()> {
    let is_confined = has(context, key, Attribute::Sensitive(true))?
        && (context.settings.allows_wrapped_export
            || has(context, key, Attribute::Extractable(false))?);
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

/// Returns the secret and private keys that a URI names in this token.
pub(crate) fn search(context: &Context<'_>, uri: &Uri) -> Result<Vec<ObjectHandle>> {
    if context.login.require_match(uri).is_err() {
        return Ok(Vec::new());
    }
    let classes: &[_] = match uri.get(uri::Attribute::Type) {
        Some(b"secret-key") => &[ObjectClass::SECRET_KEY],
        Some(_) => &[ObjectClass::PRIVATE_KEY],
        None => KEY_CLASSES,
    };
    find(context, classes, &attributes_of(uri))
}

/// Returns the key that a URI names. It refuses several keys, and the URI of another token.
pub(crate) fn find_one(context: &Context<'_>, uri: &Uri) -> Result<Option<ObjectHandle>> {
    context.login.require_match(uri)?;
    match search(context, uri)?.as_slice() {
        [] => Ok(None),
        [key] => Ok(Some(*key)),
        _ => Err(Code::KeyAmbiguous.because(uri).into()),
    }
}

/// Returns the label and the ID in a URI.
pub(crate) fn attributes_of(uri: &Uri) -> Vec<Attribute> {
    let value = |name| uri.get(name).map(<[u8]>::to_vec);
    let label = value(uri::Attribute::Object).map(Attribute::Label);
    let id = value(uri::Attribute::Id).map(Attribute::Id);
    label.into_iter().chain(id).collect()
}

/// Returns the `CKA_ID` of an object, which may be empty.
pub(crate) fn id(context: &Context<'_>, object: ObjectHandle) -> Result<Vec<u8>> {
    Ok(match read(context, object, AttributeType::Id)? {
        Some(Attribute::Id(id)) => id,
        _ => Vec::new(),
    })
}

/// Destroys the keys with this `CKA_ID`, and returns whether there were any.
pub(crate) fn destroy(context: &Context<'_>, id: &[u8]) -> Result<bool> {
    let mut has_found = false;
    // Some tokens destroy a public key with its private key, so each class has its own search.
    for class in [KEY_CLASSES, &[ObjectClass::PUBLIC_KEY]].concat() {
        for object in find(context, &[class], &[Attribute::Id(id.to_vec())])? {
            context.session.destroy_object(object)?;
            has_found = true;
        }
    }
    Ok(has_found)
}

pub(crate) fn unsuitable(reason: &str) -> Fault {
    Code::KeyUnsuitable.because(reason).into()
}
