//! Object management (§5.7). Attributes are always read from the HSM, because other applications
//! may change them.

use std::collections::VecDeque;

use cryptoki_sys::{
    CK_ULONG, CKR_ATTRIBUTE_SENSITIVE, CKR_ATTRIBUTE_TYPE_INVALID, CKR_KEY_HANDLE_INVALID,
    CKR_KEY_INDIGESTIBLE, CKR_OBJECT_HANDLE_INVALID, CKR_OPERATION_ACTIVE,
    CKR_OPERATION_NOT_INITIALIZED,
};
use strongroom_base::Secret;
use strongroom_crypto::hash::Hash;
use strongroom_hsm_api::application as api;
use strongroom_hsm_api::attribute::{self as cka, Attributes, class};

use crate::failure::{Outcome, Rv};
use crate::output::ulong;
use crate::profiles;
use crate::sessions::Session;
use crate::templates::{self, Attribute, Shown};

/// An active object search.
pub(crate) struct Finding {
    template: Secret<Vec<u8>>,
    found: VecDeque<u64>,
    last: u64,
    has_more: bool,
}

/// Implements C_CreateObject.
///
/// # Errors
/// `CKR_SESSION_READ_ONLY`, or an error of [`template::encode`].
pub(crate) fn create(session: &Session, template: &[Attribute<'_>]) -> Outcome<u64> {
    let template = templates::encode(template)?;
    let template = Attributes::from_encoded(template.expose());
    let lasts = template.flag(cka::TOKEN) == Some(true);
    session.require_writing(lasts)?;
    let made = session.slot.call(&api::CreateObject { template })?;
    Ok(session.made(&made))
}

/// Implements C_CopyObject.
///
/// # Errors
/// `CKR_OBJECT_HANDLE_INVALID`, `CKR_SESSION_READ_ONLY`, or an error of [`template::encode`].
pub(crate) fn copy(session: &Session, object: u64, template: &[Attribute<'_>]) -> Outcome<u64> {
    let template = templates::encode(template)?;
    let template = Attributes::from_encoded(template.expose());
    let original = session.slot.attributes(object)?;
    let lasts = template
        .flag(cka::TOKEN)
        .or_else(|| Attributes::from_encoded(&original).flag(cka::TOKEN));
    let lasts = lasts == Some(true);
    session.require_writing(lasts)?;
    let made = session.slot.call(&api::CopyObject { object, template })?;
    Ok(session.made(&made))
}

/// Implements C_DestroyObject.
///
/// # Errors
/// `CKR_OBJECT_HANDLE_INVALID` or `CKR_SESSION_READ_ONLY`.
pub(crate) fn destroy(session: &Session, object: u64) -> Outcome<()> {
    require_writable(session, object)?;
    session.slot.call(&api::DestroyObject { object })?;
    session.slot.cache.remove(object);
    let mut operations = session.operations();
    operations.objects.retain(|made| *made != object);
    Ok(())
}

/// Refuses to change a token object in a read-only session.
fn require_writable(session: &Session, object: u64) -> Outcome<()> {
    if session.can_write {
        return Ok(());
    }
    let attributes = session.slot.attributes(object)?;
    session.require_writing(Attributes::from_encoded(&attributes).flag(cka::TOKEN) == Some(true))
}

/// Implements C_GetObjectSize. The size is that of the encoded attributes.
///
/// # Errors
/// `CKR_OBJECT_HANDLE_INVALID`.
pub(crate) fn size(session: &Session, object: u64) -> Outcome<CK_ULONG> {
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
) -> Outcome<()> {
    require_writable(session, object)?;
    let template = templates::encode(template)?;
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
    wanted: impl Iterator<Item = CK_ULONG>,
) -> Outcome<Vec<Outcome<Shown>>> {
    let attributes = session.slot.attributes(object)?;
    let attributes = Attributes::from_encoded(&attributes);
    let mut secret = None;
    let values = wanted.map(|number| {
        let number = u32::try_from(number).unwrap_or(u32::MAX);
        let source = match is_secret(number, attributes) {
            true => {
                Attributes::from_encoded(reveal(session, object, attributes, &mut secret)?.expose())
            }
            false => attributes,
        };
        match source.get(number) {
            Some(value) => Ok(templates::show(number, value)),
            None => default_of(object, attributes, number)
                .map(|value| templates::show(number, &value))
                .ok_or(Rv(CKR_ATTRIBUTE_TYPE_INVALID)),
        }
    });
    Ok(values.collect())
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
) -> Outcome<&'s Secret<Vec<u8>>> {
    let is_sensitive = attributes.flag(cka::SENSITIVE) == Some(true);
    if is_sensitive || attributes.flag(cka::EXTRACTABLE) != Some(true) {
        return Err(Rv(CKR_ATTRIBUTE_SENSITIVE));
    }
    match secret {
        Some(secret) => Ok(secret),
        nothing => {
            let revealed = session.slot.call(&api::RevealKey { key })?;
            Ok(nothing.insert(revealed.attributes))
        }
    }
}

/// Returns the value of a secret key, for C_DigestKey.
///
/// # Errors
/// `CKR_KEY_HANDLE_INVALID`, or `CKR_KEY_INDIGESTIBLE` unless it is an extractable, non-sensitive
/// secret key.
pub(crate) fn reveal_secret(session: &Session, key: u64) -> Outcome<Secret<Vec<u8>>> {
    let attributes = session.slot.attributes(key).map_err(|error| match error {
        Rv(CKR_OBJECT_HANDLE_INVALID) => Rv(CKR_KEY_HANDLE_INVALID),
        other => other,
    })?;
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
    let is_hidden = matches!(class, Some(class::PRIVATE_KEY | class::SECRET_KEY));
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
    is_hidden && is_material
}

/// Implements C_FindObjectsInit.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE` if the session is already searching.
pub(crate) fn find(session: &Session, template: &[Attribute<'_>]) -> Outcome<()> {
    let mut operations = session.operations();
    if operations.finding.is_some() {
        return Err(Rv(CKR_OPERATION_ACTIVE));
    }
    // A template with an unknown attribute or a malformed value matches no object.
    let template = templates::encode(template);
    let is_possible = template.is_ok();
    let template = template.unwrap_or_else(|_| Vec::new().into());
    let profiles = profiles::find(Attributes::from_encoded(template.expose()));
    let mut finding = Finding {
        template,
        last: 0,
        has_more: is_possible && profiles.is_none(),
        found: profiles.unwrap_or_default().into(),
    };
    // Fetch the first page at once, so that C_FindObjectsInit reports any error.
    finding.go_on(session)?;
    operations.finding = Some(finding);
    Ok(())
}

/// Implements C_FindObjects. Returns the number of handles written to `out`.
///
/// # Errors
/// `CKR_OPERATION_NOT_INITIALIZED`.
pub(crate) fn next(session: &Session, out: &mut [CK_ULONG]) -> Outcome<usize> {
    let mut operations = session.operations();
    let finding = operations.finding.as_mut();
    let finding = finding.ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))?;
    let mut count = 0;
    for place in out {
        if finding.found.is_empty() {
            finding.go_on(session)?;
        }
        let Some(found) = finding.found.pop_front() else {
            break;
        };
        *place = found;
        count += 1;
    }
    Ok(count)
}

/// Implements C_FindObjectsFinal.
///
/// # Errors
/// `CKR_OPERATION_NOT_INITIALIZED`.
pub(crate) fn end_finding(session: &Session) -> Outcome<()> {
    let finding = session.operations().finding.take();
    finding.map(drop).ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))
}

impl Finding {
    fn go_on(&mut self, session: &Session) -> Outcome<()> {
        if !self.has_more {
            return Ok(());
        }
        let page = session.slot.call(&api::FindObjects {
            template: Attributes::from_encoded(self.template.expose()),
            after: self.last,
        })?;
        for object in &page.objects.0 {
            session.slot.cache.insert(object);
            self.found.push_back(object.handle);
            self.last = object.handle;
        }
        self.has_more = page.has_more;
        Ok(())
    }
}
