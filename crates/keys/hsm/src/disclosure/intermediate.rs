//! Guards for two-step mechanisms whose first step is also available alone. Its result is protected
//! like any new key, and must also be unable to perform the second step without the template.

use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{self as ckm, Family, Mechanism, Parameter};

use super::chose_mechanisms;
use crate::authorization::{Caller, check_mechanism};
use crate::objects::template::merge;
use crate::objects::{ATTRIBUTES_LENGTH_MAX, Object, locks};

/// An internal flag: the key may be the temporary AES key of a `CKM_RSA_AES_KEY_WRAP` result.
pub(crate) const POSSIBLE_TRANSPORT_KEY: u32 = 0x8000_5307;
/// An internal flag: the key is the result of HKDF's extract step under a protective template.
const PSEUDORANDOM_KEY: u32 = 0x8000_5308;

/// Restricts the template of an HKDF pseudorandom key, from which the expand step or HMAC would
/// compute the keys that `imposed` protects.
pub(crate) fn restrict_extracted(
    template: &mut AttributeSet,
    imposed: Attributes<'_>,
    parameter: &Parameter<'_>,
) -> Result<(), ErrorCode> {
    let Parameter::Hkdf {
        expands: false,
        hash,
        ..
    } = *parameter
    else {
        return Ok(());
    };
    if !locks::is_protective(imposed) {
        return Ok(());
    }
    inherit(template, cka::DERIVE_TEMPLATE, imposed)?;
    let is_prf = |row: &Mechanism| row.family == Family::Hmac && row.hash == Some(hash);
    let number = |row: &Mechanism| u64::from(row.number).to_be_bytes();
    let given = template.get(cka::ALLOWED_MECHANISMS).unwrap_or_default();
    if given.is_empty() {
        let others = ckm::TABLE.iter().filter(|row| !is_prf(row));
        template.set(
            cka::ALLOWED_MECHANISMS,
            others.flat_map(number).collect::<Vec<u8>>(),
        );
    } else if imposed.get(cka::ALLOWED_MECHANISMS).is_none()
        && ckm::TABLE
            .iter()
            .any(|row| is_prf(row) && given.as_chunks().0.contains(&number(row)))
    {
        return Err(ErrorCode::TemplateInconsistent);
    }
    Ok(())
}

/// Marks a derived key for [`check_wrappable`] if [`restrict_extracted`] has restricted it.
pub(crate) fn mark_extracted(
    key: Object,
    imposed: Attributes<'_>,
    parameter: &Parameter<'_>,
) -> Result<Object, ErrorCode> {
    let is_extract_only = matches!(parameter, Parameter::Hkdf { expands: false, .. });
    if !is_extract_only || !locks::is_protective(imposed) {
        return Ok(key);
    }
    let mut set = AttributeSet::from_attributes(key.attributes());
    set.set_flag(PSEUDORANDOM_KEY, true);
    key.with(&set)
}

/// Restricts a key unwrapped with RSA-OAEP if it could be the first half of a key wrapped with RSA
/// and AES, whose second half it would decrypt.
pub(crate) fn restrict_unwrapped(
    caller: Caller,
    set: &mut AttributeSet,
    unwrapping: &Object,
    mechanism: &Mechanism,
) -> Result<(), ErrorCode> {
    let imposed = unwrapping.attributes().template(cka::UNWRAP_TEMPLATE);
    if mechanism.family == Family::RsaOaep
        && matches!(set.number(cka::VALUE_LEN), Some(16 | 24 | 32))
        && locks::is_protective(imposed)
        && !unwrapping.flag(cka::DECRYPT)
        && !chose_mechanisms(caller, unwrapping)
        && check_mechanism(unwrapping, ckm::RSA_AES_KEY_WRAP).is_ok()
    {
        inherit(set, cka::UNWRAP_TEMPLATE, imposed)?;
        set.set_flag(POSSIBLE_TRANSPORT_KEY, true);
    }
    Ok(())
}

/// Checks that `key` is not a restricted intermediate key. A wrapped key has no attributes, so
/// unwrapping it again would remove the restrictions.
///
/// # Errors
/// [`ErrorCode::KeyNotWrappable`] if it is one.
pub(crate) fn check_wrappable(key: &Object) -> Result<(), ErrorCode> {
    if key.flag(POSSIBLE_TRANSPORT_KEY) || key.flag(PSEUDORANDOM_KEY) {
        return Err(ErrorCode::KeyNotWrappable);
    }
    Ok(())
}

/// Adds `imposed` to the template in attribute `number`.
fn inherit(set: &mut AttributeSet, number: u32, imposed: Attributes<'_>) -> Result<(), ErrorCode> {
    let own = Attributes::from_encoded(set.get(number).unwrap_or_default());
    let merged = merge(imposed, own)?;
    // Two templates together can exceed the longest value that can be encoded.
    if merged.len() > ATTRIBUTES_LENGTH_MAX {
        return Err(ErrorCode::DeviceMemory);
    }
    set.set(number, merged);
    Ok(())
}

#[cfg(test)]
mod tests;
