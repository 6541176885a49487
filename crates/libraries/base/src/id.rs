//! Identifiers that cross crate boundaries, each valid by construction.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::Range;
use std::str::FromStr;

use crate::env::Random;
use crate::hex;

/// The length of a UUID's text, in characters (RFC 9562 §4).
const UUID_LENGTH: usize = 36;
/// The offsets of the dashes in a UUID.
const UUID_DASHES: [usize; 4] = [8, 13, 18, 23];
/// The groups of a UUID: the range of their digits among all 32, and their offset in its text.
const UUID_GROUPS: [(Range<usize>, usize); 5] = [
    (0..8, 0),
    (8..12, 9),
    (12..16, 14),
    (16..20, 19),
    (20..32, 24),
];

/// The error for text that is not a valid identifier.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InvalidId;

/// A 12-digit AWS account id.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AccountId([u8; 12]);

impl AccountId {
    /// Returns the twelve digits.
    pub fn as_str(&self) -> &str {
        std::str::from_utf8(&self.0).unwrap_or_default()
    }
}

impl FromStr for AccountId {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        let digits: [u8; 12] = text.as_bytes().try_into().map_err(|_| InvalidId)?;
        if !digits.iter().all(u8::is_ascii_digit) {
            return Err(InvalidId);
        }
        Ok(Self(digits))
    }
}

/// An AWS Region name such as `eu-west-1`: KMS API, RegionType: `^([a-z]+-){2,3}\d+$`, 1 to 32 characters.
// The name is padded with zeros, which no name contains, so the derived order is that of the text.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Region {
    text: [u8; Self::LENGTH_MAX],
    length: u8,
}

impl Region {
    /// The longest name, in characters.
    pub const LENGTH_MAX: usize = 32;

    /// Returns the name.
    pub fn as_str(&self) -> &str {
        let text = self.text.get(..usize::from(self.length));
        std::str::from_utf8(text.unwrap_or_default()).unwrap_or_default()
    }

    /// Returns the Region's partition, as it appears in ARNs.
    pub fn partition(&self) -> &'static str {
        PARTITIONS
            .iter()
            .find(|(prefix, _)| self.text.starts_with(prefix.as_bytes()))
            .map_or("aws", |(_, partition)| partition)
    }
}

impl Hash for Region {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.as_str().hash(state);
    }
}

/// The partitions other than `aws`, by the prefix of their Region names.
const PARTITIONS: &[(&str, &str)] = &[
    ("cn-", "aws-cn"),
    ("us-gov-", "aws-us-gov"),
    ("us-iso-", "aws-iso"),
    ("us-isob-", "aws-iso-b"),
    ("eu-isoe-", "aws-iso-e"),
    ("us-isof-", "aws-iso-f"),
    ("eu-isof-", "aws-iso-f"),
    ("eusc-", "aws-eusc"),
];

impl FromStr for Region {
    type Err = InvalidId;

    fn from_str(name: &str) -> Result<Self, InvalidId> {
        let mut parts = name.as_bytes().rsplit(|byte| *byte == b'-');
        let number = parts.next().unwrap_or_default();
        let is_word = |word: &[u8]| !word.is_empty() && word.iter().all(u8::is_ascii_lowercase);
        let is_valid = !number.is_empty()
            && number.iter().all(u8::is_ascii_digit)
            && (2..=3).contains(&parts.clone().count())
            && parts.all(is_word);
        let mut text = [0; Self::LENGTH_MAX];
        let start = text.get_mut(..name.len()).filter(|_| is_valid);
        start.ok_or(InvalidId)?.copy_from_slice(name.as_bytes());
        let length = u8::try_from(name.len()).map_err(|_| InvalidId)?;
        Ok(Self { text, length })
    }
}

/// A bare KMS key id: a UUID, or `mrk-` and 32 hexadecimal digits for a multi-Region key. Lower case.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct KeyId([u8; UUID_LENGTH]);

/// The prefix of multi-Region key ids. With its 32 digits, such an id is as long as a UUID.
const MULTI_REGION: &str = "mrk-";

impl KeyId {
    /// Generates the id of a single-Region key: a random (version 4) UUID.
    pub fn generate(random: &dyn Random) -> Self {
        Self(uuid_letters(&random_uuid(random)))
    }

    /// Generates the id of a multi-Region key: `mrk-` and 32 hexadecimal digits.
    pub fn generate_multi_region(random: &dyn Random) -> Self {
        let digits = hex::encode(&random_uuid(random));
        let letters = MULTI_REGION.bytes().chain(digits.bytes());
        let mut id = [0; UUID_LENGTH];
        for (to, letter) in id.iter_mut().zip(letters) {
            *to = letter;
        }
        Self(id)
    }

    /// Returns whether this is the id of a multi-Region key.
    pub fn is_multi_region(&self) -> bool {
        self.0.starts_with(MULTI_REGION.as_bytes())
    }

    /// Returns the id as clients write it.
    pub fn as_str(&self) -> &str {
        std::str::from_utf8(&self.0).unwrap_or_default()
    }
}

impl FromStr for KeyId {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        let mut id: [u8; UUID_LENGTH] = text.as_bytes().try_into().map_err(|_| InvalidId)?;
        let is_valid = match text.strip_prefix(MULTI_REGION) {
            Some(digits) => digits.bytes().all(|byte| byte.is_ascii_hexdigit()),
            None => is_uuid(&id),
        };
        id.make_ascii_lowercase();
        is_valid.then_some(Self(id)).ok_or(InvalidId)
    }
}

/// Formats the handle of an HSM key as a key reference, as AWS's CloudHSM CLI does.
pub fn key_reference(handle: u64) -> String {
    format!("{handle:#018x}")
}

/// Returns a random UUID (RFC 9562 version 4), as used for request and event ids. Do not use it as
/// a secret.
pub fn uuid(random: &dyn Random) -> String {
    uuid_text(&random_uuid(random))
}

fn random_uuid(random: &dyn Random) -> [u8; 16] {
    let mut bytes = [0; 16];
    random.fill_id(&mut bytes);
    marked(bytes, 0x40)
}

/// Returns the UUID (RFC 9562 version 8) for `bytes`, which are the first bytes of a hash.
pub fn uuid_of_hash(bytes: [u8; 16]) -> String {
    uuid_text(&marked(bytes, 0x80))
}

/// Formats a UUID in lower case.
pub fn uuid_text(bytes: &[u8; 16]) -> String {
    String::from_utf8(uuid_letters(bytes).to_vec()).unwrap_or_default()
}

fn uuid_letters(bytes: &[u8; 16]) -> [u8; UUID_LENGTH] {
    let (mut digits, mut letters) = ([0; 32], [b'-'; UUID_LENGTH]);
    hex::write(bytes, &mut digits);
    for (group, at) in UUID_GROUPS {
        if let (Some(to), Some(from)) = (letters.get_mut(at..at + group.len()), digits.get(group)) {
            to.copy_from_slice(from);
        }
    }
    letters
}

/// Parses a UUID in the form of [`uuid_text`].
pub fn uuid_bytes(text: &str) -> Result<[u8; 16], InvalidId> {
    let text: &[u8; UUID_LENGTH] = text.as_bytes().try_into().map_err(|_| InvalidId)?;
    if !UUID_DASHES.iter().all(|at| text.get(*at) == Some(&b'-')) {
        return Err(InvalidId);
    }
    let mut digits = [0; 32];
    for (group, at) in UUID_GROUPS {
        if let (Some(from), Some(to)) = (text.get(at..at + group.len()), digits.get_mut(group)) {
            to.copy_from_slice(from);
        }
    }
    let mut bytes = [0; 16];
    base16ct::lower::decode(digits, &mut bytes).map_err(|_| InvalidId)?;
    Ok(bytes)
}

/// Sets the version and variant bits (RFC 9562 §4).
fn marked(mut bytes: [u8; 16], marked_version: u8) -> [u8; 16] {
    let [.., version, _, variant, _, _, _, _, _, _, _] = &mut bytes;
    *version = *version & 0x0f | marked_version;
    *variant = *variant & 0x3f | 0x80;
    bytes
}

fn is_uuid(text: &[u8; UUID_LENGTH]) -> bool {
    text.iter().enumerate().all(|(at, byte)| {
        if UUID_DASHES.contains(&at) {
            *byte == b'-'
        } else {
            byte.is_ascii_hexdigit()
        }
    })
}

macro_rules! shown_as_str {
    ($($id:ty),*) => {$(
        impl fmt::Display for $id {
            fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
                out.write_str(self.as_str())
            }
        }

        impl fmt::Debug for $id {
            fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
                out.write_str(self.as_str())
            }
        }
    )*};
}

shown_as_str!(AccountId, Region, KeyId);

#[cfg(test)]
mod tests;
