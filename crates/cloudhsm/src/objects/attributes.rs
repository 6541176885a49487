//! The table of attributes (PKCS#11 3.1 §4): which objects have them, when they are given, and how they may change.

use strongroom_hsm_api::attribute::{self as cka, class, key_type};

/// Classes of objects, as a set.
const DATA: u8 = 1;
const CERTIFICATE: u8 = 2;
const PUBLIC: u8 = 4;
const PRIVATE: u8 = 8;
const SECRET: u8 = 16;
const KEYS: u8 = PUBLIC | PRIVATE | SECRET;
const HIDDEN: u8 = PRIVATE | SECRET;
const ALL: u8 = DATA | CERTIFICATE | KEYS;

/// When a template may have an attribute.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Given {
    /// Whenever an object is made.
    Always,
    /// When an object is made of what the application has: it says what the object is.
    Created,
    /// When the HSM makes the key: it says which.
    Made,
    /// Never: the HSM sets it.
    Never,
}

/// How an attribute of an object may change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    /// Not at all.
    Never,
    /// In any way.
    Freely,
    /// From false to true.
    On,
    /// From true to false.
    Off,
    /// From missing to any value.
    Once,
}

/// What an attribute is when nobody says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Default {
    /// Missing.
    Missing,
    /// Nothing, of no length.
    Empty,
    /// False, or zero.
    Off,
    /// True.
    On,
    /// True of private keys, and of secret keys that last.
    OnOfPrivateAndTokens,
    /// True of session objects.
    OnOfSessions,
    /// True of private and secret keys.
    OnOfHidden,
    /// True if keys of this type can be used so.
    IfUsable,
}

/// A row of the table.
pub(crate) struct Row {
    pub(crate) number: u32,
    classes: u8,
    pub(crate) given: Given,
    pub(crate) change: Change,
    pub(crate) default: Default,
}

const fn row(number: u32, classes: u8, given: Given, change: Change, default: Default) -> Row {
    Row {
        number,
        classes,
        given,
        change,
        default,
    }
}

/// Every attribute that an object may have. Key material is not among those that are kept: [`is_secret`].
pub(crate) const TABLE: &[Row] = &[
    row(
        cka::CLASS,
        ALL,
        Given::Always,
        Change::Never,
        Default::Missing,
    ),
    row(cka::TOKEN, ALL, Given::Always, Change::Never, Default::Off),
    row(
        cka::PRIVATE,
        ALL,
        Given::Always,
        Change::Never,
        Default::OnOfHidden,
    ),
    row(
        cka::LABEL,
        ALL,
        Given::Always,
        Change::Freely,
        Default::Empty,
    ),
    row(
        cka::UNIQUE_ID,
        ALL,
        Given::Never,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::MODIFIABLE,
        ALL,
        Given::Always,
        Change::Off,
        Default::On,
    ),
    row(cka::COPYABLE, ALL, Given::Always, Change::Off, Default::On),
    row(
        cka::DESTROYABLE,
        ALL,
        Given::Always,
        Change::Off,
        Default::On,
    ),
    row(
        cka::APPLICATION,
        DATA,
        Given::Always,
        Change::Freely,
        Default::Empty,
    ),
    row(
        cka::OBJECT_ID,
        DATA,
        Given::Always,
        Change::Freely,
        Default::Empty,
    ),
    row(
        cka::CERTIFICATE_TYPE,
        CERTIFICATE,
        Given::Always,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::CERTIFICATE_CATEGORY,
        CERTIFICATE,
        Given::Always,
        Change::Freely,
        Default::Off,
    ),
    row(
        cka::JAVA_MIDP_SECURITY_DOMAIN,
        CERTIFICATE,
        Given::Always,
        Change::Freely,
        Default::Off,
    ),
    row(
        cka::ISSUER,
        CERTIFICATE,
        Given::Always,
        Change::Freely,
        Default::Empty,
    ),
    row(
        cka::SERIAL_NUMBER,
        CERTIFICATE,
        Given::Always,
        Change::Freely,
        Default::Empty,
    ),
    row(
        cka::URL,
        CERTIFICATE,
        Given::Always,
        Change::Never,
        Default::Empty,
    ),
    row(
        cka::HASH_OF_SUBJECT_PUBLIC_KEY,
        CERTIFICATE,
        Given::Always,
        Change::Never,
        Default::Empty,
    ),
    row(
        cka::HASH_OF_ISSUER_PUBLIC_KEY,
        CERTIFICATE,
        Given::Always,
        Change::Never,
        Default::Empty,
    ),
    row(
        cka::NAME_HASH_ALGORITHM,
        CERTIFICATE,
        Given::Always,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::CHECK_VALUE,
        CERTIFICATE | SECRET,
        Given::Always,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::TRUSTED,
        CERTIFICATE | PUBLIC | SECRET,
        Given::Always,
        Change::Never,
        Default::Off,
    ),
    row(
        cka::START_DATE,
        CERTIFICATE | KEYS,
        Given::Always,
        Change::Freely,
        Default::Empty,
    ),
    row(
        cka::END_DATE,
        CERTIFICATE | KEYS,
        Given::Always,
        Change::Freely,
        Default::Empty,
    ),
    row(
        cka::SUBJECT,
        CERTIFICATE | PUBLIC | PRIVATE,
        Given::Always,
        Change::Freely,
        Default::Empty,
    ),
    row(
        cka::ID,
        CERTIFICATE | KEYS,
        Given::Always,
        Change::Freely,
        Default::Empty,
    ),
    row(
        cka::PUBLIC_KEY_INFO,
        CERTIFICATE | PUBLIC | PRIVATE,
        Given::Always,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::KEY_TYPE,
        KEYS,
        Given::Always,
        Change::Never,
        Default::Missing,
    ),
    row(cka::LOCAL, KEYS, Given::Never, Change::Never, Default::Off),
    row(
        cka::KEY_GEN_MECHANISM,
        KEYS,
        Given::Never,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::ALLOWED_MECHANISMS,
        KEYS,
        Given::Always,
        Change::Once,
        Default::Missing,
    ),
    row(
        cka::DERIVE,
        KEYS,
        Given::Always,
        Change::Freely,
        Default::IfUsable,
    ),
    row(
        cka::ENCRYPT,
        PUBLIC | SECRET,
        Given::Always,
        Change::Freely,
        Default::IfUsable,
    ),
    row(
        cka::DECRYPT,
        HIDDEN,
        Given::Always,
        Change::Freely,
        Default::IfUsable,
    ),
    row(
        cka::SIGN,
        HIDDEN,
        Given::Always,
        Change::Freely,
        Default::IfUsable,
    ),
    row(
        cka::SIGN_RECOVER,
        PRIVATE,
        Given::Always,
        Change::Freely,
        Default::Off,
    ),
    row(
        cka::VERIFY,
        PUBLIC | SECRET,
        Given::Always,
        Change::Freely,
        Default::IfUsable,
    ),
    row(
        cka::VERIFY_RECOVER,
        PUBLIC,
        Given::Always,
        Change::Freely,
        Default::Off,
    ),
    row(
        cka::WRAP,
        PUBLIC | SECRET,
        Given::Always,
        Change::Freely,
        Default::IfUsable,
    ),
    row(
        cka::UNWRAP,
        HIDDEN,
        Given::Always,
        Change::Freely,
        Default::IfUsable,
    ),
    row(
        cka::ENCAPSULATE,
        PUBLIC,
        Given::Always,
        Change::Freely,
        Default::IfUsable,
    ),
    row(
        cka::DECAPSULATE,
        PRIVATE,
        Given::Always,
        Change::Freely,
        Default::IfUsable,
    ),
    row(
        cka::SENSITIVE,
        HIDDEN,
        Given::Always,
        Change::On,
        Default::OnOfPrivateAndTokens,
    ),
    row(
        cka::ALWAYS_SENSITIVE,
        HIDDEN,
        Given::Never,
        Change::Never,
        Default::Off,
    ),
    row(
        cka::EXTRACTABLE,
        HIDDEN,
        Given::Always,
        Change::Off,
        Default::OnOfSessions,
    ),
    row(
        cka::NEVER_EXTRACTABLE,
        HIDDEN,
        Given::Never,
        Change::Never,
        Default::Off,
    ),
    row(
        cka::WRAP_WITH_TRUSTED,
        HIDDEN,
        Given::Always,
        Change::On,
        Default::Off,
    ),
    row(
        cka::ALWAYS_AUTHENTICATE,
        PRIVATE,
        Given::Always,
        Change::Never,
        Default::Off,
    ),
    row(
        cka::WRAP_TEMPLATE,
        PUBLIC | SECRET,
        Given::Always,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::UNWRAP_TEMPLATE,
        HIDDEN,
        Given::Always,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::DERIVE_TEMPLATE,
        HIDDEN,
        Given::Always,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::SHARE_WITH,
        HIDDEN,
        Given::Always,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::SHARED_WITH,
        HIDDEN,
        Given::Never,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::LOCKED_ATTRIBUTES,
        HIDDEN,
        Given::Never,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::FORMER_WRAPPING_KEY,
        HIDDEN,
        Given::Never,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::MANAGE_QUORUM,
        HIDDEN,
        Given::Always,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::USE_QUORUM,
        HIDDEN,
        Given::Always,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::MODULUS,
        PUBLIC | PRIVATE,
        Given::Created,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::MODULUS_BITS,
        PUBLIC,
        Given::Made,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::PUBLIC_EXPONENT,
        PUBLIC | PRIVATE,
        Given::Always,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::EC_PARAMS,
        PUBLIC | PRIVATE,
        Given::Always,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::EC_POINT,
        PUBLIC | PRIVATE,
        Given::Created,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::PARAMETER_SET,
        PUBLIC | PRIVATE,
        Given::Always,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::VALUE_LEN,
        SECRET,
        Given::Made,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::VALUE,
        ALL,
        Given::Created,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::SEED,
        PRIVATE,
        Given::Created,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::PRIVATE_EXPONENT,
        PRIVATE,
        Given::Created,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::PRIME_1,
        PRIVATE,
        Given::Created,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::PRIME_2,
        PRIVATE,
        Given::Created,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::EXPONENT_1,
        PRIVATE,
        Given::Created,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::EXPONENT_2,
        PRIVATE,
        Given::Created,
        Change::Never,
        Default::Missing,
    ),
    row(
        cka::COEFFICIENT,
        PRIVATE,
        Given::Created,
        Change::Never,
        Default::Missing,
    ),
];

/// The row of an attribute.
pub(crate) fn find(number: u32) -> Option<&'static Row> {
    TABLE.iter().find(|row| row.number == number)
}

impl Row {
    /// Whether objects of this class, and of this type if they are keys, have it.
    pub(crate) fn belongs_to(&self, class: u64, type_of_key: u64) -> bool {
        let class = match class {
            class::DATA => DATA,
            class::CERTIFICATE => CERTIFICATE,
            class::PUBLIC_KEY => PUBLIC,
            class::PRIVATE_KEY => PRIVATE,
            class::SECRET_KEY => SECRET,
            _ => return false,
        };
        if self.classes & class == 0 {
            return false;
        }
        let types: &[u64] = match (self.number, class) {
            (
                cka::MODULUS | cka::MODULUS_BITS | cka::PUBLIC_EXPONENT | cka::PRIVATE_EXPONENT,
                _,
            ) => &[key_type::RSA],
            (
                cka::PRIME_1 | cka::PRIME_2 | cka::EXPONENT_1 | cka::EXPONENT_2 | cka::COEFFICIENT,
                _,
            ) => &[key_type::RSA],
            (cka::EC_PARAMS | cka::EC_POINT, _) => {
                &[key_type::EC, key_type::EC_EDWARDS, key_type::EC_MONTGOMERY]
            }
            (cka::PARAMETER_SET | cka::SEED, _) => &[key_type::ML_DSA, key_type::ML_KEM],
            (cka::VALUE, PUBLIC) => &[key_type::ML_DSA, key_type::ML_KEM],
            (cka::VALUE, PRIVATE) => &[
                key_type::EC,
                key_type::EC_EDWARDS,
                key_type::EC_MONTGOMERY,
                key_type::ML_DSA,
                key_type::ML_KEM,
            ],
            _ => return true,
        };
        types.contains(&type_of_key)
    }

    /// What it is when nobody says.
    pub(crate) fn default_of(
        &self,
        class: u64,
        type_of_key: u64,
        is_token: bool,
    ) -> Option<Vec<u8>> {
        let is_hidden = is_hidden(class);
        let flag = |value: bool| Some(vec![u8::from(value)]);
        match self.default {
            Default::Missing => None,
            Default::Empty => Some(Vec::new()),
            Default::Off if cka::kind(self.number) == Some(cka::Kind::Number) => Some(vec![0; 8]),
            Default::Off => flag(false),
            Default::On => flag(true),
            Default::OnOfSessions => flag(!is_token),
            Default::OnOfPrivateAndTokens => flag(is_token || class == class::PRIVATE_KEY),
            Default::OnOfHidden => flag(is_hidden),
            Default::IfUsable => flag(can_be_used(self.number, type_of_key)),
        }
    }
}

/// Whether objects of this class hold key material.
pub(crate) fn is_hidden(class: u64) -> bool {
    matches!(class, class::PRIVATE_KEY | class::SECRET_KEY)
}

/// Whether an attribute is key material: it is kept sealed, and shown only if the key's other attributes allow it.
pub(crate) fn is_secret(number: u32, class: u64) -> bool {
    match number {
        cka::VALUE => is_hidden(class),
        cka::SEED
        | cka::PRIVATE_EXPONENT
        | cka::PRIME_1
        | cka::PRIME_2
        | cka::EXPONENT_1
        | cka::EXPONENT_2
        | cka::COEFFICIENT => true,
        _ => false,
    }
}

/// Whether there is a mechanism for keys of this type that the attribute permits.
fn can_be_used(number: u32, type_of_key: u64) -> bool {
    match number {
        cka::SIGN | cka::VERIFY => !matches!(
            type_of_key,
            key_type::ML_KEM | key_type::HKDF | key_type::EC_MONTGOMERY
        ),
        cka::ENCRYPT | cka::DECRYPT | cka::WRAP | cka::UNWRAP => {
            matches!(type_of_key, key_type::RSA | key_type::AES)
        }
        cka::DERIVE => matches!(
            type_of_key,
            key_type::EC | key_type::EC_MONTGOMERY | key_type::GENERIC_SECRET | key_type::HKDF
        ),
        cka::ENCAPSULATE | cka::DECAPSULATE => type_of_key == key_type::ML_KEM,
        _ => false,
    }
}
