//! The attribute table (PKCS#11 3.1 §4): the objects that have each attribute, when it may be set,
//! and how it may change.

use strongroom_key_protocol::attribute::{self as cka, class, key_type};

/// Object classes, as bits of a set.
const DATA: u8 = 1;
const CERTIFICATE: u8 = 2;
const PUBLIC: u8 = 4;
const PRIVATE: u8 = 8;
const SECRET: u8 = 16;
const KEYS: u8 = PUBLIC | PRIVATE | SECRET;
const PRIVATE_OR_SECRET: u8 = PRIVATE | SECRET;
const ALL: u8 = DATA | CERTIFICATE | KEYS;

/// When the template of a new object may contain an attribute.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Settable {
    /// For any new object.
    Always,
    /// Only when the application supplies the object's value.
    OnCreate,
    /// When the HSM produces the key, to select its size.
    OnGenerate,
    /// Never: the HSM sets it.
    Never,
}

/// How an attribute of an existing object may change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Modifiable {
    Never,
    Always,
    /// Only from false to true.
    ToTrue,
    /// Only from true to false.
    ToFalse,
    /// Only from unset to any value.
    Once,
}

/// The value of an attribute that the template omits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Initial {
    Missing,
    Empty,
    /// False, or zero for a number.
    False,
    True,
    /// True for private keys and for token objects.
    TrueIfPrivateOrToken,
    /// True for session objects.
    TrueIfSession,
    /// True for private and secret keys.
    TrueIfKeyMaterial,
    /// True if a mechanism supports this usage for the key type.
    TrueIfUsable,
}

/// The rules for one attribute.
pub(crate) struct Row {
    pub(crate) number: u32,
    classes: u8,
    pub(crate) settable: Settable,
    pub(crate) modifiable: Modifiable,
    pub(crate) default: Initial,
}

const fn row(
    number: u32,
    classes: u8,
    settable: Settable,
    modifiable: Modifiable,
    default: Initial,
) -> Row {
    Row {
        number,
        classes,
        settable,
        modifiable,
        default,
    }
}

/// Every attribute that an object may have. Those that are [key material](is_secret) are sealed,
/// not stored as attributes.
pub(crate) const TABLE: &[Row] = &[
    row(
        cka::CLASS,
        ALL,
        Settable::Always,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::TOKEN,
        ALL,
        Settable::Always,
        Modifiable::Never,
        Initial::False,
    ),
    row(
        cka::PRIVATE,
        ALL,
        Settable::Always,
        Modifiable::Never,
        Initial::TrueIfKeyMaterial,
    ),
    row(
        cka::LABEL,
        ALL,
        Settable::Always,
        Modifiable::Always,
        Initial::Empty,
    ),
    row(
        cka::UNIQUE_ID,
        ALL,
        Settable::Never,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::MODIFIABLE,
        ALL,
        Settable::Always,
        Modifiable::ToFalse,
        Initial::True,
    ),
    row(
        cka::COPYABLE,
        ALL,
        Settable::Always,
        Modifiable::ToFalse,
        Initial::True,
    ),
    row(
        cka::DESTROYABLE,
        ALL,
        Settable::Always,
        Modifiable::ToFalse,
        Initial::True,
    ),
    row(
        cka::APPLICATION,
        DATA,
        Settable::Always,
        Modifiable::Always,
        Initial::Empty,
    ),
    row(
        cka::OBJECT_ID,
        DATA,
        Settable::Always,
        Modifiable::Always,
        Initial::Empty,
    ),
    row(
        cka::CERTIFICATE_TYPE,
        CERTIFICATE,
        Settable::Always,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::CERTIFICATE_CATEGORY,
        CERTIFICATE,
        Settable::Always,
        Modifiable::Always,
        Initial::False,
    ),
    row(
        cka::JAVA_MIDP_SECURITY_DOMAIN,
        CERTIFICATE,
        Settable::Always,
        Modifiable::Always,
        Initial::False,
    ),
    row(
        cka::ISSUER,
        CERTIFICATE,
        Settable::Always,
        Modifiable::Always,
        Initial::Empty,
    ),
    row(
        cka::SERIAL_NUMBER,
        CERTIFICATE,
        Settable::Always,
        Modifiable::Always,
        Initial::Empty,
    ),
    row(
        cka::URL,
        CERTIFICATE,
        Settable::Always,
        Modifiable::Never,
        Initial::Empty,
    ),
    row(
        cka::HASH_OF_SUBJECT_PUBLIC_KEY,
        CERTIFICATE,
        Settable::Always,
        Modifiable::Never,
        Initial::Empty,
    ),
    row(
        cka::HASH_OF_ISSUER_PUBLIC_KEY,
        CERTIFICATE,
        Settable::Always,
        Modifiable::Never,
        Initial::Empty,
    ),
    row(
        cka::NAME_HASH_ALGORITHM,
        CERTIFICATE,
        Settable::Always,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::CHECK_VALUE,
        CERTIFICATE | SECRET,
        Settable::Always,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::TRUSTED,
        CERTIFICATE | PUBLIC | SECRET,
        Settable::Always,
        Modifiable::Never,
        Initial::False,
    ),
    row(
        cka::START_DATE,
        CERTIFICATE | KEYS,
        Settable::Always,
        Modifiable::Always,
        Initial::Empty,
    ),
    row(
        cka::END_DATE,
        CERTIFICATE | KEYS,
        Settable::Always,
        Modifiable::Always,
        Initial::Empty,
    ),
    row(
        cka::SUBJECT,
        CERTIFICATE | PUBLIC | PRIVATE,
        Settable::Always,
        Modifiable::Always,
        Initial::Empty,
    ),
    row(
        cka::ID,
        CERTIFICATE | KEYS,
        Settable::Always,
        Modifiable::Always,
        Initial::Empty,
    ),
    row(
        cka::PUBLIC_KEY_INFO,
        CERTIFICATE | PUBLIC | PRIVATE,
        Settable::Always,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::KEY_TYPE,
        KEYS,
        Settable::Always,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::LOCAL,
        KEYS,
        Settable::Never,
        Modifiable::Never,
        Initial::False,
    ),
    row(
        cka::KEY_GEN_MECHANISM,
        KEYS,
        Settable::Never,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::ALLOWED_MECHANISMS,
        KEYS,
        Settable::Always,
        Modifiable::Once,
        Initial::Missing,
    ),
    row(
        cka::DERIVE,
        KEYS,
        Settable::Always,
        Modifiable::Always,
        Initial::TrueIfUsable,
    ),
    row(
        cka::ENCRYPT,
        PUBLIC | SECRET,
        Settable::Always,
        Modifiable::Always,
        Initial::TrueIfUsable,
    ),
    row(
        cka::DECRYPT,
        PRIVATE_OR_SECRET,
        Settable::Always,
        Modifiable::Always,
        Initial::TrueIfUsable,
    ),
    row(
        cka::SIGN,
        PRIVATE_OR_SECRET,
        Settable::Always,
        Modifiable::Always,
        Initial::TrueIfUsable,
    ),
    row(
        cka::SIGN_RECOVER,
        PRIVATE,
        Settable::Always,
        Modifiable::Always,
        Initial::False,
    ),
    row(
        cka::VERIFY,
        PUBLIC | SECRET,
        Settable::Always,
        Modifiable::Always,
        Initial::TrueIfUsable,
    ),
    row(
        cka::VERIFY_RECOVER,
        PUBLIC,
        Settable::Always,
        Modifiable::Always,
        Initial::False,
    ),
    row(
        cka::WRAP,
        PUBLIC | SECRET,
        Settable::Always,
        Modifiable::Always,
        Initial::TrueIfUsable,
    ),
    row(
        cka::UNWRAP,
        PRIVATE_OR_SECRET,
        Settable::Always,
        Modifiable::Always,
        Initial::TrueIfUsable,
    ),
    row(
        cka::ENCAPSULATE,
        PUBLIC,
        Settable::Always,
        Modifiable::Always,
        Initial::TrueIfUsable,
    ),
    row(
        cka::DECAPSULATE,
        PRIVATE,
        Settable::Always,
        Modifiable::Always,
        Initial::TrueIfUsable,
    ),
    row(
        cka::SENSITIVE,
        PRIVATE_OR_SECRET,
        Settable::Always,
        Modifiable::ToTrue,
        Initial::TrueIfPrivateOrToken,
    ),
    row(
        cka::ALWAYS_SENSITIVE,
        PRIVATE_OR_SECRET,
        Settable::Never,
        Modifiable::Never,
        Initial::False,
    ),
    row(
        cka::EXTRACTABLE,
        PRIVATE_OR_SECRET,
        Settable::Always,
        Modifiable::ToFalse,
        Initial::TrueIfSession,
    ),
    row(
        cka::NEVER_EXTRACTABLE,
        PRIVATE_OR_SECRET,
        Settable::Never,
        Modifiable::Never,
        Initial::False,
    ),
    row(
        cka::WRAP_WITH_TRUSTED,
        PRIVATE_OR_SECRET,
        Settable::Always,
        Modifiable::ToTrue,
        Initial::False,
    ),
    row(
        cka::ALWAYS_AUTHENTICATE,
        PRIVATE,
        Settable::Always,
        Modifiable::Never,
        Initial::False,
    ),
    row(
        cka::WRAP_TEMPLATE,
        PUBLIC | SECRET,
        Settable::Always,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::UNWRAP_TEMPLATE,
        PRIVATE_OR_SECRET,
        Settable::Always,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::DERIVE_TEMPLATE,
        PRIVATE_OR_SECRET,
        Settable::Always,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::SHARE_WITH,
        PRIVATE_OR_SECRET,
        Settable::Always,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::SHARED_WITH,
        PRIVATE_OR_SECRET,
        Settable::Never,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::LOCKED_ATTRIBUTES,
        PRIVATE_OR_SECRET,
        Settable::Never,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::FORMER_WRAPPING_KEY,
        PRIVATE_OR_SECRET,
        Settable::Never,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::MANAGE_QUORUM,
        PRIVATE_OR_SECRET,
        Settable::Always,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::USE_QUORUM,
        PRIVATE_OR_SECRET,
        Settable::Always,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::MODULUS,
        PUBLIC | PRIVATE,
        Settable::OnCreate,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::MODULUS_BITS,
        PUBLIC,
        Settable::OnGenerate,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::PUBLIC_EXPONENT,
        PUBLIC | PRIVATE,
        Settable::Always,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::EC_PARAMS,
        PUBLIC | PRIVATE,
        Settable::Always,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::EC_POINT,
        PUBLIC | PRIVATE,
        Settable::OnCreate,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::PARAMETER_SET,
        PUBLIC | PRIVATE,
        Settable::Always,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::VALUE_LEN,
        SECRET,
        Settable::OnGenerate,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::VALUE,
        ALL,
        Settable::OnCreate,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::SEED,
        PRIVATE,
        Settable::OnCreate,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::PRIVATE_EXPONENT,
        PRIVATE,
        Settable::OnCreate,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::PRIME_1,
        PRIVATE,
        Settable::OnCreate,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::PRIME_2,
        PRIVATE,
        Settable::OnCreate,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::EXPONENT_1,
        PRIVATE,
        Settable::OnCreate,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::EXPONENT_2,
        PRIVATE,
        Settable::OnCreate,
        Modifiable::Never,
        Initial::Missing,
    ),
    row(
        cka::COEFFICIENT,
        PRIVATE,
        Settable::OnCreate,
        Modifiable::Never,
        Initial::Missing,
    ),
];

/// Returns the rules for an attribute.
pub(crate) fn find(number: u32) -> Option<&'static Row> {
    TABLE.iter().find(|row| row.number == number)
}

impl Row {
    /// Whether objects of this class and key type have the attribute.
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

    /// Returns the attribute's default value, if it has one.
    pub(crate) fn default_of(
        &self,
        class: u64,
        type_of_key: u64,
        is_token: bool,
    ) -> Option<Vec<u8>> {
        let has_key_material = has_key_material(class);
        let flag = |value: bool| Some(vec![u8::from(value)]);
        match self.default {
            Initial::Missing => None,
            Initial::Empty => Some(Vec::new()),
            Initial::False if cka::kind(self.number) == Some(cka::Kind::Number) => Some(vec![0; 8]),
            Initial::False => flag(false),
            Initial::True => flag(true),
            Initial::TrueIfSession => flag(!is_token),
            Initial::TrueIfPrivateOrToken => flag(is_token || class == class::PRIVATE_KEY),
            Initial::TrueIfKeyMaterial => flag(has_key_material),
            Initial::TrueIfUsable => flag(can_be_used(self.number, type_of_key)),
        }
    }
}

/// Whether objects of this class hold key material.
pub(crate) fn has_key_material(class: u64) -> bool {
    matches!(class, class::PRIVATE_KEY | class::SECRET_KEY)
}

/// Whether an attribute is key material, which is stored sealed and is readable only if the key's
/// other attributes allow it.
pub(crate) fn is_secret(number: u32, class: u64) -> bool {
    match number {
        cka::VALUE => has_key_material(class),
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

/// Whether any mechanism supports the usage attribute `number` for this key type.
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
