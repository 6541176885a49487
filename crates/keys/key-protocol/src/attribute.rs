//! Object attributes (PKCS#11 3.1 §4): their numbers, their value types, and the encoding of
//! attribute lists for transport and storage. The HSM defines their meaning and who may set them.

use std::collections::BTreeMap;

use crate::wire::{Field, Malformed, Reader};

/// The type of an attribute's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// One byte, 0 or 1.
    Flag,
    /// A big-endian integer of eight bytes.
    Number,
    /// Arbitrary bytes, including text, DER and big integers.
    Bytes,
    /// Empty, or a date of eight digits.
    Date,
    /// A sequence of numbers.
    Numbers,
    /// A list of attributes.
    Template,
}

macro_rules! attributes {
    ($($number:literal $name:ident $kind:ident;)*) => {
        $(
            #[doc = concat!("`CKA_", stringify!($name), "`.")]
            pub const $name: u32 = $number;
        )*

        /// Returns the value type of an attribute, or `None` if it is unknown.
        pub fn kind(number: u32) -> Option<Kind> {
            match number {
                $($number => Some(Kind::$kind),)*
                _ => None,
            }
        }

        /// Returns the name of an attribute without its prefix, for messages.
        pub fn name(number: u32) -> Option<&'static str> {
            match number {
                $($number => Some(stringify!($name)),)*
                _ => None,
            }
        }
    };
}

attributes! {
    0x0000 CLASS Number;
    0x0001 TOKEN Flag;
    0x0002 PRIVATE Flag;
    0x0003 LABEL Bytes;
    0x0004 UNIQUE_ID Bytes;
    0x0010 APPLICATION Bytes;
    0x0011 VALUE Bytes;
    0x0012 OBJECT_ID Bytes;
    0x0080 CERTIFICATE_TYPE Number;
    0x0081 ISSUER Bytes;
    0x0082 SERIAL_NUMBER Bytes;
    0x0086 TRUSTED Flag;
    0x0087 CERTIFICATE_CATEGORY Number;
    0x0088 JAVA_MIDP_SECURITY_DOMAIN Number;
    0x0089 URL Bytes;
    0x008a HASH_OF_SUBJECT_PUBLIC_KEY Bytes;
    0x008b HASH_OF_ISSUER_PUBLIC_KEY Bytes;
    0x008c NAME_HASH_ALGORITHM Number;
    0x0090 CHECK_VALUE Bytes;
    0x0100 KEY_TYPE Number;
    0x0101 SUBJECT Bytes;
    0x0102 ID Bytes;
    0x0103 SENSITIVE Flag;
    0x0104 ENCRYPT Flag;
    0x0105 DECRYPT Flag;
    0x0106 WRAP Flag;
    0x0107 UNWRAP Flag;
    0x0108 SIGN Flag;
    0x0109 SIGN_RECOVER Flag;
    0x010a VERIFY Flag;
    0x010b VERIFY_RECOVER Flag;
    0x010c DERIVE Flag;
    0x0110 START_DATE Date;
    0x0111 END_DATE Date;
    0x0120 MODULUS Bytes;
    0x0121 MODULUS_BITS Number;
    0x0122 PUBLIC_EXPONENT Bytes;
    0x0123 PRIVATE_EXPONENT Bytes;
    0x0124 PRIME_1 Bytes;
    0x0125 PRIME_2 Bytes;
    0x0126 EXPONENT_1 Bytes;
    0x0127 EXPONENT_2 Bytes;
    0x0128 COEFFICIENT Bytes;
    0x0129 PUBLIC_KEY_INFO Bytes;
    0x0161 VALUE_LEN Number;
    0x0162 EXTRACTABLE Flag;
    0x0163 LOCAL Flag;
    0x0164 NEVER_EXTRACTABLE Flag;
    0x0165 ALWAYS_SENSITIVE Flag;
    0x0166 KEY_GEN_MECHANISM Number;
    0x0170 MODIFIABLE Flag;
    0x0171 COPYABLE Flag;
    0x0172 DESTROYABLE Flag;
    0x0180 EC_PARAMS Bytes;
    0x0181 EC_POINT Bytes;
    0x0202 ALWAYS_AUTHENTICATE Flag;
    0x0210 WRAP_WITH_TRUSTED Flag;
    0x0601 PROFILE_ID Number;
    0x061d PARAMETER_SET Number;
    0x0633 ENCAPSULATE Flag;
    0x0634 DECAPSULATE Flag;
    0x0637 SEED Bytes;
    0x4000_0211 WRAP_TEMPLATE Template;
    0x4000_0212 UNWRAP_TEMPLATE Template;
    0x4000_0213 DERIVE_TEMPLATE Template;
    0x4000_0600 ALLOWED_MECHANISMS Numbers;
    0x4000_062a ENCAPSULATE_TEMPLATE Template;
    0x4000_062b DECAPSULATE_TEMPLATE Template;
    // Vendor attributes. SHARE_WITH occurs only in templates, as comma-separated crypto user names.
    0x8000_5301 SHARE_WITH Bytes;
    0x8000_5302 SHARED_WITH Numbers;
    0x8000_5303 MANAGE_QUORUM Number;
    0x8000_5304 USE_QUORUM Number;
    // Set by the HSM: the attributes that the owner may not enable or set.
    0x8000_5305 LOCKED_ATTRIBUTES Numbers;
    // Set by the HSM when WRAP or UNWRAP is cleared: keys may still be wrapped under this one.
    0x8000_5306 FORMER_WRAPPING_KEY Flag;
}

/// `CK_UNAVAILABLE_INFORMATION`.
pub const UNAVAILABLE: u64 = u64::MAX;

/// Values of [`CLASS`].
pub mod class {
    /// `CKO_DATA`.
    pub const DATA: u64 = 0;
    /// `CKO_CERTIFICATE`.
    pub const CERTIFICATE: u64 = 1;
    /// `CKO_PUBLIC_KEY`.
    pub const PUBLIC_KEY: u64 = 2;
    /// `CKO_PRIVATE_KEY`.
    pub const PRIVATE_KEY: u64 = 3;
    /// `CKO_SECRET_KEY`.
    pub const SECRET_KEY: u64 = 4;
    /// `CKO_PROFILE`.
    pub const PROFILE: u64 = 9;
}

/// Values of [`KEY_TYPE`].
pub mod key_type {
    /// `CKK_RSA`.
    pub const RSA: u64 = 0;
    /// `CKK_EC`.
    pub const EC: u64 = 3;
    /// `CKK_GENERIC_SECRET`.
    pub const GENERIC_SECRET: u64 = 0x10;
    /// `CKK_AES`.
    pub const AES: u64 = 0x1f;
    /// `CKK_SHA_1_HMAC`.
    pub const SHA_1_HMAC: u64 = 0x28;
    /// `CKK_SHA256_HMAC`.
    pub const SHA256_HMAC: u64 = 0x2b;
    /// `CKK_SHA384_HMAC`.
    pub const SHA384_HMAC: u64 = 0x2c;
    /// `CKK_SHA512_HMAC`.
    pub const SHA512_HMAC: u64 = 0x2d;
    /// `CKK_SHA224_HMAC`.
    pub const SHA224_HMAC: u64 = 0x2e;
    /// `CKK_EC_EDWARDS`.
    pub const EC_EDWARDS: u64 = 0x40;
    /// `CKK_EC_MONTGOMERY`.
    pub const EC_MONTGOMERY: u64 = 0x41;
    /// `CKK_HKDF`.
    pub const HKDF: u64 = 0x42;
    /// `CKK_ML_KEM`.
    pub const ML_KEM: u64 = 0x49;
    /// `CKK_ML_DSA`.
    pub const ML_DSA: u64 = 0x4a;

    /// Whether keys of this type are unstructured bytes.
    pub fn is_plain_secret(key_type: u64) -> bool {
        matches!(
            key_type,
            GENERIC_SECRET
                | HKDF
                | SHA_1_HMAC
                | SHA224_HMAC
                | SHA256_HMAC
                | SHA384_HMAC
                | SHA512_HMAC
        )
    }
}

/// An encoded attribute list. Each entry is number (u32), length (u16) and value, in strictly
/// ascending order of number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Attributes<'a>(&'a [u8]);

impl<'a> Attributes<'a> {
    /// Validates an encoded attribute list. Unknown attributes are accepted with any value, so that
    /// the HSM can report them.
    ///
    /// # Errors
    /// [`Malformed`] if the entries are out of order or a value has the wrong type.
    pub fn read(bytes: &'a [u8]) -> Result<Self, Malformed> {
        check(bytes, DEPTH_MAX)?;
        Ok(Self(bytes))
    }

    /// Wraps bytes that are already validated or were encoded locally. Invalid bytes are safe, but
    /// hide the attributes that follow them.
    pub const fn from_encoded(bytes: &'a [u8]) -> Self {
        Self(bytes)
    }

    /// Returns an empty list.
    pub const fn empty() -> Self {
        Self(&[])
    }

    /// Returns the encoded bytes.
    pub fn bytes(&self) -> &'a [u8] {
        self.0
    }

    /// Iterates over numbers and values, in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = (u32, &'a [u8])> + use<'a> {
        let mut reader = Reader::new(self.0);
        std::iter::from_fn(move || Some((reader.field().ok()?, reader.field().ok()?)))
    }

    /// Returns the value of an attribute.
    pub fn get(&self, number: u32) -> Option<&'a [u8]> {
        self.iter()
            .take_while(|(found, _)| *found <= number)
            .find_map(|(found, value)| (found == number).then_some(value))
    }

    /// Returns the value of a boolean attribute.
    pub fn flag(&self, number: u32) -> Option<bool> {
        self.get(number).map(|value| value == [1])
    }

    /// Returns the value of a numeric attribute.
    pub fn number(&self, number: u32) -> Option<u64> {
        self.get(number)?.try_into().ok().map(u64::from_be_bytes)
    }

    /// Whether the list of numbers in attribute `number` contains `wanted`; `None` without a list.
    pub fn list_contains(&self, number: u32, wanted: u32) -> Option<bool> {
        let (numbers, _) = self.get(number)?.as_chunks();
        Some(numbers.contains(&u64::from(wanted).to_be_bytes()))
    }

    /// The nested template in attribute `number`; empty if it is not set.
    pub fn template(&self, number: u32) -> Self {
        Self(self.get(number).unwrap_or_default())
    }

    /// The standard's default for an attribute that the object `handle` has but does not store.
    pub fn default_of(&self, handle: u64, number: u32) -> Option<Vec<u8>> {
        use class::{CERTIFICATE, DATA, PRIVATE_KEY, PUBLIC_KEY, SECRET_KEY};
        /// `CKM_SHA_1`.
        const SHA_1: u64 = 0x220;
        match (number, self.number(CLASS)?) {
            (UNIQUE_ID, _) => Some(format!("{handle:016x}").into_bytes()),
            (NAME_HASH_ALGORITHM, CERTIFICATE) => Some(SHA_1.to_be_bytes().to_vec()),
            (ALLOWED_MECHANISMS, PUBLIC_KEY | PRIVATE_KEY | SECRET_KEY)
            | (WRAP_TEMPLATE, PUBLIC_KEY | SECRET_KEY)
            | (UNWRAP_TEMPLATE | DERIVE_TEMPLATE, PRIVATE_KEY | SECRET_KEY)
            | (ENCAPSULATE_TEMPLATE, PUBLIC_KEY)
            | (DECAPSULATE_TEMPLATE, PRIVATE_KEY)
            | (PUBLIC_KEY_INFO, CERTIFICATE)
            | (VALUE, DATA | CERTIFICATE) => Some(Vec::new()),
            _ => None,
        }
    }
}

impl<'a> Field<'a> for Attributes<'a> {
    fn read(reader: &mut Reader<'a>) -> Result<Self, Malformed> {
        Attributes::read(reader.field()?)
    }

    fn write(&self, out: &mut Vec<u8>) {
        self.0.write(out);
    }
}

/// A nested template may not contain another, because that has no meaning.
const DEPTH_MAX: u8 = 1;

fn check(bytes: &[u8], depth: u8) -> Result<(), Malformed> {
    let mut reader = Reader::new(bytes);
    let mut previous = None;
    while reader.end().is_err() {
        let number: u32 = reader.field()?;
        let value: &[u8] = reader.field()?;
        if previous.is_some_and(|previous| previous >= number)
            || !has_valid_type(number, value, depth)
        {
            return Err(Malformed);
        }
        previous = Some(number);
    }
    Ok(())
}

/// Whether `value` has the type of the attribute `number`.
fn has_valid_type(number: u32, value: &[u8], depth: u8) -> bool {
    match kind(number) {
        Some(Kind::Flag) => matches!(value, [0 | 1]),
        Some(Kind::Number) => value.len() == size_of::<u64>(),
        Some(Kind::Date) => matches!(value.len(), 0 | 8),
        Some(Kind::Numbers) => value.len().is_multiple_of(size_of::<u64>()),
        Some(Kind::Template) => depth
            .checked_sub(1)
            .is_some_and(|depth| check(value, depth).is_ok()),
        Some(Kind::Bytes) | None => true,
    }
}

/// A mutable set of attributes.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct AttributeSet(BTreeMap<u32, Vec<u8>>);

impl AttributeSet {
    /// Copies `attributes`.
    pub fn from_attributes(attributes: Attributes<'_>) -> Self {
        let copied = attributes
            .iter()
            .map(|(number, value)| (number, value.to_vec()));
        Self(copied.collect())
    }

    /// Sets an attribute.
    pub fn set(&mut self, number: u32, value: impl Into<Vec<u8>>) {
        self.0.insert(number, value.into());
    }

    /// Sets a boolean attribute.
    pub fn set_flag(&mut self, number: u32, value: bool) {
        self.set(number, [u8::from(value)]);
    }

    /// Sets a numeric attribute.
    pub fn set_number(&mut self, number: u32, value: u64) {
        self.set(number, value.to_be_bytes());
    }

    /// Removes an attribute and returns its value.
    pub fn take(&mut self, number: u32) -> Option<Vec<u8>> {
        self.0.remove(&number)
    }

    /// Returns the value of an attribute.
    pub fn get(&self, number: u32) -> Option<&[u8]> {
        self.0.get(&number).map(Vec::as_slice)
    }

    /// Returns the value of a boolean attribute, or false if it is missing.
    pub fn flag(&self, number: u32) -> bool {
        self.get(number) == Some(&[1])
    }

    /// Returns the value of a numeric attribute.
    pub fn number(&self, number: u32) -> Option<u64> {
        self.get(number)?.try_into().ok().map(u64::from_be_bytes)
    }

    /// Iterates over numbers and values, in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = (u32, &[u8])> {
        self.0
            .iter()
            .map(|(number, value)| (*number, value.as_slice()))
    }

    /// Encodes the set for [`Attributes::read`].
    pub fn encode(&self) -> Vec<u8> {
        let length = self.0.values().map(|value| value.len() + 6).sum();
        let mut out = Vec::with_capacity(length);
        for (number, value) in &self.0 {
            number.write(&mut out);
            value.write(&mut out);
        }
        out
    }
}
