//! The words for users, keys, mechanisms and attributes, in requests and in the audit log. None of
//! them shows key material or a caller's data.

use strongroom_base::hex;
use strongroom_key_protocol::application::Role;
use strongroom_key_protocol::attribute::{self as cka, Attributes, Kind, class, key_type};
use strongroom_key_protocol::mechanism::{self as ckm, Oaep, Parameter};

use crate::objects::Object;
use crate::objects::attributes::is_secret;
use crate::users::User;

/// The longest text that is shown whole, in bytes.
const TEXT_BYTES_MAX: usize = 256;
/// The longest binary value that is shown, in bytes.
const BINARY_BYTES_MAX: usize = 64;

pub(crate) fn user(role: Role, name: &str) -> String {
    match role {
        Role::Admin => format!("admin {name}"),
        Role::CryptoUser => format!("crypto user {name}"),
    }
}

pub(crate) fn signing_key(user: &User) -> String {
    match &user.mfa_key {
        Some(key) => format!("{}, so this user can approve", key.public.fingerprint()),
        None => "none, so this user cannot approve".to_owned(),
    }
}

pub(crate) fn yes_or_no(value: bool) -> &'static str {
    if value { "yes" } else { "no" }
}

pub(crate) fn label(key: &Object) -> String {
    text(key.attributes().get(cka::LABEL).unwrap_or_default())
}

pub(crate) fn mechanism(number: u32, parameter: &Parameter<'_>) -> String {
    let name = mechanism_name(number.into());
    match parameter {
        Parameter::None => name,
        Parameter::Pss { hash, mask, salt } => {
            format!("{name} with {hash:?}, MGF1 with {mask:?}, and a salt of {salt} bytes")
        }
        Parameter::Oaep(Oaep { hash, mask, .. })
        | Parameter::RsaAes {
            oaep: Oaep { hash, mask, .. },
            ..
        } => format!("{name} with {hash:?}, and MGF1 with {mask:?}"),
        Parameter::Gcm { tag_bits, .. } | Parameter::GcmPrefixed { tag_bits, .. } => {
            format!("{name} with a tag of {tag_bits} bits")
        }
        _ => format!("{name} with parameters that are not shown"),
    }
}

/// Returns `name = value` for each attribute. Those of a nested template have its name as a prefix.
pub(crate) fn attributes(template: Attributes<'_>) -> Vec<String> {
    let mut lines = Vec::new();
    for (number, value) in template.iter() {
        let name = cka::name(number).map_or_else(
            || format!("{number:#x}"),
            |name| name.to_ascii_lowercase().replace('_', "-"),
        );
        if cka::kind(number) == Some(Kind::Template) && !value.is_empty() {
            let nested = attributes(Attributes::from_encoded(value)).into_iter();
            lines.extend(nested.map(|line| format!("{name}.{line}")));
        } else {
            lines.push(format!("{name} = {}", attribute_value(number, value)));
        }
    }
    lines
}

/// Joins lines for the audit log. The values must be [escaped](strongroom_approval::escape), and
/// their semicolons are escaped in the same way, so that no value can add a field.
pub(crate) fn in_one_line<'f>(fields: impl Iterator<Item = (&'f str, &'f str)>) -> String {
    let fields = fields.map(|(name, value)| format!("{name}: {}", value.replace(';', r"\u{3b}")));
    fields.collect::<Vec<_>>().join("; ")
}

fn attribute_value(number: u32, value: &[u8]) -> String {
    let numbers = value.as_chunks::<8>().0.iter();
    let numbers = numbers.map(|number| u64::from_be_bytes(*number));
    match cka::kind(number) {
        Some(Kind::Flag) => (value == [1]).to_string(),
        Some(Kind::Number | Kind::Numbers) => {
            let words: Vec<_> = numbers.map(|value| number_value(number, value)).collect();
            words.join(", ")
        }
        _ if matches!(
            number,
            cka::LABEL | cka::SHARE_WITH | cka::START_DATE | cka::END_DATE
        ) =>
        {
            text(value)
        }
        Some(_) if !is_secret(number, class::SECRET_KEY) && value.len() <= BINARY_BYTES_MAX => {
            format!("0x{}", hex::encode(value))
        }
        _ => format!("{} bytes, not shown", value.len()),
    }
}

fn number_value(attribute: u32, value: u64) -> String {
    let name = match (attribute, value) {
        (cka::ALLOWED_MECHANISMS, _) => return mechanism_name(value),
        (cka::CLASS, class::SECRET_KEY) => "secret-key",
        (cka::CLASS, class::PRIVATE_KEY) => "private-key",
        (cka::CLASS, class::PUBLIC_KEY) => "public-key",
        (cka::KEY_TYPE, key_type::AES) => "aes",
        (cka::KEY_TYPE, key_type::GENERIC_SECRET) => "generic-secret",
        (cka::KEY_TYPE, key_type::RSA) => "rsa",
        (cka::KEY_TYPE, key_type::EC) => "ec",
        _ => return value.to_string(),
    };
    name.to_owned()
}

fn mechanism_name(number: u64) -> String {
    match u32::try_from(number).ok().and_then(ckm::find) {
        Some(mechanism) => format!("CKM_{}", mechanism.name),
        None => format!("{number:#x}"),
    }
}

pub(crate) fn text(value: &[u8]) -> String {
    match value.split_at_checked(TEXT_BYTES_MAX) {
        Some((start, [_, ..])) => {
            format!(
                "{}... ({} bytes)",
                String::from_utf8_lossy(start),
                value.len()
            )
        }
        _ => String::from_utf8_lossy(value).into_owned(),
    }
}
