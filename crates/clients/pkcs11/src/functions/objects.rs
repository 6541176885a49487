//! Object management (§5.7). Attributes are always read from the HSM, because other applications
//! may change them.

use cryptoki_sys::{
    CK_OBJECT_HANDLE, CK_ULONG, CKR_ATTRIBUTE_SENSITIVE, CKR_ATTRIBUTE_TYPE_INVALID,
    CKR_KEY_INDIGESTIBLE,
};
use strongroom_base::Secret;
use strongroom_crypto::der;
use strongroom_crypto::hash::Hash;
use strongroom_key_protocol::application as api;
use strongroom_key_protocol::attribute::{self as cka, Attributes, class};

use crate::error::{Result, Rv};
use crate::handles;
use crate::output::ulong;
use crate::session::Session;
use crate::template::{self, Attribute, NativeValue};

/// Implements C_CreateObject.
///
/// # Errors
/// `CKR_SESSION_READ_ONLY`, or an error of [`template::encode`].
pub(crate) fn create(session: &Session, template: &[Attribute<'_>]) -> Result<CK_OBJECT_HANDLE> {
    let template = template::encode(template)?;
    let template = Attributes::from_encoded(template.expose());
    let is_token = template.flag(cka::TOKEN) == Some(true);
    session.check_write_access(is_token)?;
    let created = session.slot.call(&api::CreateObject { template })?;
    Ok(session.register(&created))
}

/// Implements C_CopyObject.
///
/// # Errors
/// `CKR_OBJECT_HANDLE_INVALID`, `CKR_SESSION_READ_ONLY`, or an error of [`template::encode`].
pub(crate) fn copy(
    session: &Session,
    object: u64,
    template: &[Attribute<'_>],
) -> Result<CK_OBJECT_HANDLE> {
    let template = template::encode(template)?;
    let template = Attributes::from_encoded(template.expose());
    let original = session.slot.attributes(object)?;
    let is_token = template
        .flag(cka::TOKEN)
        .or_else(|| Attributes::from_encoded(&original).flag(cka::TOKEN));
    let is_token = is_token == Some(true);
    session.check_write_access(is_token)?;
    let created = session.slot.call(&api::CopyObject { object, template })?;
    Ok(session.register(&created))
}

/// Implements C_DestroyObject.
///
/// # Errors
/// `CKR_OBJECT_HANDLE_INVALID` or `CKR_SESSION_READ_ONLY`.
pub(crate) fn destroy(session: &Session, object: u64) -> Result<()> {
    require_writable(session, object)?;
    session.slot.call(&api::DestroyObject { object })?;
    session.slot.cache.remove(object);
    handles::release(session.slot.id, object);
    let mut state = session.state();
    state.objects.retain(|handle| *handle != object);
    state.undelivered_wrap = None;
    Ok(())
}

/// Refuses to change a token object in a read-only session.
fn require_writable(session: &Session, object: u64) -> Result<()> {
    if session.is_read_write {
        return Ok(());
    }
    let attributes = session.slot.attributes(object)?;
    session.check_write_access(Attributes::from_encoded(&attributes).flag(cka::TOKEN) == Some(true))
}

/// Implements C_GetObjectSize. The size is that of the encoded attributes.
///
/// # Errors
/// `CKR_OBJECT_HANDLE_INVALID`.
pub(crate) fn size(session: &Session, object: u64) -> Result<CK_ULONG> {
    Ok(ulong(session.slot.attributes(object)?.len()))
}

/// Implements C_SetAttributeValue.
///
/// # Errors
/// `CKR_OBJECT_HANDLE_INVALID`, `CKR_SESSION_READ_ONLY`, or an error of [`template::encode`].
pub(crate) fn set_attributes(
    session: &Session,
    object: u64,
    template: &[Attribute<'_>],
) -> Result<()> {
    require_writable(session, object)?;
    session.state().undelivered_wrap = None;
    let template = template::encode(template)?;
    let template = Attributes::from_encoded(template.expose());
    let changed = session
        .slot
        .call(&api::SetAttributes { object, template })?;
    session.slot.cache.insert(&changed);
    Ok(())
}

/// Implements C_GetAttributeValue (§5.7.5). Each attribute yields its value,
/// `CKR_ATTRIBUTE_SENSITIVE` or `CKR_ATTRIBUTE_TYPE_INVALID`.
///
/// # Errors
/// `CKR_OBJECT_HANDLE_INVALID`.
pub(crate) fn get_attributes(
    session: &Session,
    object: u64,
    types: impl Iterator<Item = CK_ULONG>,
) -> Result<Vec<Result<NativeValue>>> {
    let attributes = session.slot.attributes(object)?;
    let attributes = Attributes::from_encoded(&attributes);
    let mut secret = None;
    let values = types.map(|number| {
        let number = u32::try_from(number).unwrap_or(u32::MAX);
        if number == cka::EC_POINT
            && let Some(point) = point_of_private_key(attributes)
        {
            return Ok(template::to_native(number, &point));
        }
        let source = match is_secret(number, attributes) {
            true => {
                Attributes::from_encoded(reveal(session, object, attributes, &mut secret)?.expose())
            }
            false => attributes,
        };
        match source.get(number) {
            Some(value) => Ok(template::to_native(number, value)),
            None => default_of(object, attributes, number)
                .map(|value| template::to_native(number, &value))
                .ok_or(Rv(CKR_ATTRIBUTE_TYPE_INVALID)),
        }
    });
    Ok(values.collect())
}

/// Returns `CKA_EC_POINT` of a private key, which AWS CloudHSM also has. Without it, OpenSSL takes
/// the point of any public key with the same `CKA_ID`, even an empty one. A stored point is not
/// used, because earlier releases did not compare it with the key.
fn point_of_private_key(key: Attributes<'_>) -> Option<Vec<u8>> {
    if key.number(cka::CLASS) != Some(class::PRIVATE_KEY) || key.get(cka::EC_PARAMS).is_none() {
        return None;
    }
    let point = der::subject_public_key(key.get(cka::PUBLIC_KEY_INFO)?).ok()?;
    Some(der::element(der::OCTET_STRING, &[point]))
}

/// Returns the value of an attribute that was never set.
fn default_of(object: u64, attributes: Attributes<'_>, number: u32) -> Option<Vec<u8>> {
    if number == cka::CHECK_VALUE && attributes.number(cka::CLASS) == Some(class::CERTIFICATE) {
        let mut digest = Hash::Sha1.digest(attributes.get(cka::VALUE).unwrap_or_default());
        digest.truncate(3);
        return Some(digest);
    }
    attributes.default_of(object, number)
}

/// Returns the secret attributes of an extractable, non-sensitive key. They are fetched once and
/// cached in `secret`.
fn reveal<'s>(
    session: &Session,
    key: u64,
    attributes: Attributes<'_>,
    secret: &'s mut Option<Secret<Vec<u8>>>,
) -> Result<&'s Secret<Vec<u8>>> {
    let is_sensitive = attributes.flag(cka::SENSITIVE) == Some(true);
    if is_sensitive || attributes.flag(cka::EXTRACTABLE) != Some(true) {
        return Err(Rv(CKR_ATTRIBUTE_SENSITIVE));
    }
    match secret {
        Some(secret) => Ok(secret),
        empty => {
            let revealed = session.slot.call(&api::RevealKey { key })?;
            Ok(empty.insert(revealed.attributes))
        }
    }
}

/// Returns the value of a secret key, for C_DigestKey.
///
/// # Errors
/// `CKR_KEY_HANDLE_INVALID`, or `CKR_KEY_INDIGESTIBLE` unless it is an extractable, non-sensitive
/// secret key.
pub(crate) fn reveal_secret(session: &Session, key: u64) -> Result<Secret<Vec<u8>>> {
    let attributes = session.slot.key_attributes(key)?;
    let attributes = Attributes::from_encoded(&attributes);
    if attributes.number(cka::CLASS) != Some(class::SECRET_KEY) {
        return Err(Rv(CKR_KEY_INDIGESTIBLE));
    }
    let mut secret = None;
    let revealed = reveal(session, key, attributes, &mut secret).map_err(|error| match error {
        Rv(CKR_ATTRIBUTE_SENSITIVE) => Rv(CKR_KEY_INDIGESTIBLE),
        other => other,
    })?;
    let value = Attributes::from_encoded(revealed.expose()).get(cka::VALUE);
    let value = value.ok_or(Rv(CKR_KEY_INDIGESTIBLE))?;
    Ok(value.to_vec().into())
}

fn is_secret(number: u32, attributes: Attributes<'_>) -> bool {
    let class = attributes.number(cka::CLASS);
    let is_secret_key = matches!(class, Some(class::PRIVATE_KEY | class::SECRET_KEY));
    let is_material = matches!(
        number,
        cka::VALUE
            | cka::SEED
            | cka::PRIVATE_EXPONENT
            | cka::PRIME_1
            | cka::PRIME_2
            | cka::EXPONENT_1
            | cka::EXPONENT_2
            | cka::COEFFICIENT
    );
    is_secret_key && is_material
}
