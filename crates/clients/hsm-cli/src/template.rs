//! Builds PKCS#11 templates from `NAME=VALUE` arguments, with AWS's defaults for omitted
//! attributes.

use std::str::FromStr;

use strongroom_base::hex;
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, class};

use super::response::CommandError;

#[cfg(test)]
mod tests;

/// Bits for sets of key classes.
const PUBLIC: u8 = 1;
const PRIVATE: u8 = 2;
const SECRET: u8 = 4;
const NON_PUBLIC: u8 = PRIVATE | SECRET;
const ALL: u8 = PUBLIC | NON_PUBLIC;
const NONE: u8 = 0;

/// The boolean attributes: name, PKCS#11 type, the classes that have the attribute, and the classes
/// in which it defaults to true.
const FLAGS: &[(&str, u32, u8, u8)] = &[
    ("token", cka::TOKEN, ALL, ALL),
    // Public keys are visible to all users.
    ("private", cka::PRIVATE, ALL, NON_PUBLIC),
    ("modifiable", cka::MODIFIABLE, ALL, ALL),
    ("destroyable", cka::DESTROYABLE, ALL, ALL),
    ("sensitive", cka::SENSITIVE, NON_PUBLIC, NON_PUBLIC),
    ("extractable", cka::EXTRACTABLE, NON_PUBLIC, NON_PUBLIC),
    ("encrypt", cka::ENCRYPT, PUBLIC | SECRET, NONE),
    ("decrypt", cka::DECRYPT, NON_PUBLIC, NONE),
    ("sign", cka::SIGN, NON_PUBLIC, SECRET),
    ("verify", cka::VERIFY, PUBLIC | SECRET, SECRET),
    ("wrap", cka::WRAP, PUBLIC | SECRET, NONE),
    ("unwrap", cka::UNWRAP, NON_PUBLIC, NONE),
    ("derive", cka::DERIVE, ALL, NONE),
    (
        "wrap-with-trusted",
        cka::WRAP_WITH_TRUSTED,
        NON_PUBLIC,
        NONE,
    ),
];

/// The attributes whose values are templates.
const TEMPLATES: &[(&str, u32)] = &[
    ("wrap-template", cka::WRAP_TEMPLATE),
    ("unwrap-template", cka::UNWRAP_TEMPLATE),
];

/// A `NAME=VALUE` argument.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Setting {
    name: String,
    value: String,
}

impl Setting {
    /// Returns the setting `name=true`.
    pub(super) fn enabled(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            value: true.to_string(),
        }
    }
}

impl FromStr for Setting {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (name, value) = text.split_once('=').ok_or("expected NAME=VALUE")?;
        Ok(Self {
            name: name.to_owned(),
            value: value.to_owned(),
        })
    }
}

/// Returns the template of a new key of `class`, without its type, size or key material.
pub(super) fn new_key(
    class: u64,
    label: &str,
    is_session: bool,
    settings: &[Setting],
) -> Result<AttributeSet, CommandError> {
    let mut set = AttributeSet::default();
    for (_, number, classes, true_for) in FLAGS {
        if classes & bit(class) != 0 {
            set.set_flag(*number, true_for & bit(class) != 0);
        }
    }
    set.set_number(cka::CLASS, class);
    set.set(cka::LABEL, label.as_bytes());
    for setting in settings {
        let (number, value) = encode(class, &setting.name, &setting.value)?;
        // As in AWS's CLI, an attribute that the class lacks may be set to false.
        if let Some(number) = number {
            set.set(number, value);
        }
    }
    if is_session {
        set.set_flag(cka::TOKEN, false);
    }
    Ok(set)
}

/// Returns the template that changes one attribute of a key of `class`.
pub(super) fn change(
    class: u64,
    name: &str,
    values: &[String],
) -> Result<AttributeSet, CommandError> {
    let mut set = AttributeSet::default();
    if let Some((_, number)) = TEMPLATES.iter().find(|(known, _)| *known == name) {
        set.set(*number, nested(values)?.encode());
        return Ok(set);
    }
    let value = match values {
        [value] => value,
        _ => {
            return Err(CommandError::new(format!(
                "The attribute {name} takes exactly one value"
            )));
        }
    };
    if let (Some(number), value) = encode(class, name, value)? {
        set.set(number, value);
    }
    Ok(set)
}

/// Parses a wrap template, which wrapped keys must match, or an unwrap template, which unwrapped
/// keys receive.
fn nested(values: &[String]) -> Result<AttributeSet, CommandError> {
    let mut set = AttributeSet::default();
    for text in values.iter().flat_map(|value| value.split_whitespace()) {
        let setting = Setting::from_str(text).map_err(CommandError::new)?;
        // The template may apply to any class. A key that lacks the attribute does not match it.
        let encoded = [class::SECRET_KEY, class::PUBLIC_KEY]
            .map(|class| encode(class, &setting.name, &setting.value));
        let [secret, public] = encoded;
        if let (Some(number), value) = secret.or(public)? {
            set.set(number, value);
        }
    }
    Ok(set)
}

/// Returns the PKCS#11 type and encoded value of an attribute. The type is `None` if the class
/// lacks the attribute and the value is false.
fn encode(class: u64, name: &str, value: &str) -> Result<(Option<u32>, Vec<u8>), CommandError> {
    match name {
        "label" => return Ok((Some(cka::LABEL), value.into())),
        "id" => {
            let digits = value.trim_start_matches("0x");
            let id = hex::decode(digits);
            let id = id.ok_or_else(|| {
                CommandError::new("The id must be 0x followed by hexadecimal digits")
            })?;
            return Ok((Some(cka::ID), id));
        }
        _ => {}
    }
    let flag = FLAGS.iter().find(|(known, ..)| *known == name);
    let (_, number, classes, _) =
        flag.ok_or_else(|| CommandError::new(format!("The attribute {name} cannot be set")))?;
    let flag: bool = value
        .parse()
        .map_err(|_| CommandError::new(format!("The attribute {name} must be true or false")))?;
    match (classes & bit(class) != 0, flag) {
        (true, _) => Ok((Some(*number), vec![u8::from(flag)])),
        (false, false) => Ok((None, Vec::new())),
        (false, true) => Err(CommandError::new(format!(
            "Attribute {name} cannot be set to the value true for keys of this class"
        ))),
    }
}

/// Formats an encoded attribute as the argument that sets it.
pub(super) fn describe(number: u32, value: &[u8]) -> String {
    let flag = FLAGS.iter().find(|(_, known, ..)| *known == number);
    match (flag, number) {
        (Some((name, ..)), _) => format!("{name}={}", value != [0]),
        (None, cka::LABEL) => format!("label={}", String::from_utf8_lossy(value)),
        (None, cka::ID) => format!("id=0x{}", hex::encode(value)),
        (None, cka::CLASS | cka::KEY_TYPE) => "another --key-type-class".to_owned(),
        (None, _) => format!("another value of the attribute {number:#x}"),
    }
}

fn bit(class: u64) -> u8 {
    match class {
        class::PUBLIC_KEY => PUBLIC,
        class::PRIVATE_KEY => PRIVATE,
        _ => SECRET,
    }
}
