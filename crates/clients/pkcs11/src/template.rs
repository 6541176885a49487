//! Converts attributes between the caller's representation, which has native `CK_ULONG` values, and
//! the HSM's portable wire format.

use cryptoki_sys::{
    CK_ATTRIBUTE_TYPE, CK_ULONG, CK_UNAVAILABLE_INFORMATION, CKR_ATTRIBUTE_TYPE_INVALID,
    CKR_ATTRIBUTE_VALUE_INVALID, CKR_DEVICE_MEMORY, CKR_TEMPLATE_INCONSISTENT,
};
use strongroom_base::Secret;
use strongroom_key_protocol::application::DATA_LENGTH_MAX;
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes, Kind};

use crate::error::{Result, Rv};
use crate::output::widen;

/// An attribute of a caller's template.
pub(crate) struct Attribute<'a> {
    pub(crate) number: CK_ATTRIBUTE_TYPE,
    pub(crate) value: Value<'a>,
}

/// The value of an [`Attribute`].
pub(crate) enum Value<'a> {
    Bytes(&'a [u8]),
    Template(Vec<Attribute<'a>>),
}

/// Encodes a template for the HSM. The result may contain key material.
///
/// # Errors
/// `CKR_ATTRIBUTE_TYPE_INVALID`, `CKR_ATTRIBUTE_VALUE_INVALID`, `CKR_TEMPLATE_INCONSISTENT` if an
/// attribute has two values, or `CKR_DEVICE_MEMORY` if the template is too large.
pub(crate) fn encode(template: &[Attribute<'_>]) -> Result<Secret<Vec<u8>>> {
    let mut set = AttributeSet::default();
    for attribute in template {
        let number = u32::try_from(attribute.number).ok();
        let number = number.filter(|number| cka::kind(*number).is_some());
        let number = number.ok_or(Rv(CKR_ATTRIBUTE_TYPE_INVALID))?;
        let value = value(number, &attribute.value)?;
        if set.get(number).is_some_and(|other| other != value.expose()) {
            return Err(Rv(CKR_TEMPLATE_INCONSISTENT));
        }
        set.set(number, value.expose().as_slice());
    }
    if set.iter().map(|(_, value)| value.len()).sum::<usize>() > DATA_LENGTH_MAX {
        return Err(Rv(CKR_DEVICE_MEMORY));
    }
    Ok(set.encode().into())
}

fn value(number: u32, value: &Value<'_>) -> Result<Secret<Vec<u8>>> {
    let invalid = Rv(CKR_ATTRIBUTE_VALUE_INVALID);
    let bytes = match (cka::kind(number), value) {
        (Some(Kind::Template), Value::Template(template)) => return encode(template),
        (Some(Kind::Template), _) | (_, Value::Template(_)) | (None, _) => return Err(invalid),
        (Some(_), Value::Bytes(bytes)) => *bytes,
    };
    Ok(match cka::kind(number) {
        Some(Kind::Flag) => match bytes {
            [0] => vec![0],
            [_] => vec![1],
            _ => return Err(invalid),
        },
        Some(Kind::Number) => {
            let (numbers, rest) = bytes.as_chunks();
            match (numbers, rest) {
                ([number], []) => to_wire(*number).to_vec(),
                _ => return Err(invalid),
            }
        }
        Some(Kind::Numbers) => {
            let (numbers, rest) = bytes.as_chunks();
            if !rest.is_empty() {
                return Err(invalid);
            }
            numbers.iter().flat_map(|number| to_wire(*number)).collect()
        }
        Some(Kind::Date) if !matches!(bytes.len(), 0 | 8) => return Err(invalid),
        _ => bytes.to_vec(),
    }
    .into())
}

fn to_wire(number: [u8; size_of::<CK_ULONG>()]) -> [u8; 8] {
    let number = match CK_ULONG::from_ne_bytes(number) {
        CK_UNAVAILABLE_INFORMATION => cka::UNAVAILABLE,
        number => widen(number),
    };
    number.to_be_bytes()
}

/// An attribute's value in the caller's representation.
pub(crate) enum NativeValue {
    Bytes(Secret<Vec<u8>>),
    Template(Vec<(u32, NativeValue)>),
}

/// Converts a value from the HSM's representation. A number that exceeds `CK_ULONG` is unavailable.
pub(crate) fn to_native(number: u32, value: &[u8]) -> NativeValue {
    match cka::kind(number) {
        None | Some(Kind::Flag | Kind::Bytes | Kind::Date) => {
            NativeValue::Bytes(value.to_vec().into())
        }
        Some(Kind::Number | Kind::Numbers) => {
            let (numbers, _) = value.as_chunks::<8>();
            let numbers = numbers.iter().map(|number| {
                let number = u64::from_be_bytes(*number);
                CK_ULONG::try_from(number).unwrap_or(CK_UNAVAILABLE_INFORMATION)
            });
            NativeValue::Bytes(Secret::new(
                numbers.flat_map(CK_ULONG::to_ne_bytes).collect(),
            ))
        }
        Some(Kind::Template) => {
            let entries = Attributes::from_encoded(value).iter();
            NativeValue::Template(
                entries
                    .map(|(number, value)| (number, to_native(number, value)))
                    .collect(),
            )
        }
    }
}
