//! Key attributes under the names that AWS's CloudHSM CLI displays and filters by. Some map
//! directly to PKCS#11 attributes; others are computed, or exist only for certain key types.

use serde::{Serialize, Serializer};
use strongroom_base::hex;
use strongroom_crypto::der;
use strongroom_crypto::legacy_digest::Sha1;
use strongroom_crypto::signature::Curve;
use strongroom_key_protocol::attribute::{self as cka, Attributes, class, key_type};

#[cfg(test)]
mod tests;

/// All attribute names, including those that only some key types have.
pub(super) const NAMES: &[&str] = &[
    "key-type",
    "label",
    "id",
    "check-value",
    "class",
    "encrypt",
    "decrypt",
    "token",
    "always-sensitive",
    "derive",
    "destroyable",
    "extractable",
    "local",
    "modifiable",
    "never-extractable",
    "private",
    "mldsa-algorithm",
    "sensitive",
    "sign",
    "trusted",
    "unwrap",
    "verify",
    "wrap",
    "wrap-with-trusted",
    "key-length-bytes",
    "public-exponent",
    "modulus",
    "modulus-size-bits",
    "ec-point",
    "curve",
];

/// The length of a key check value.
const CHECK_VALUE_BYTES: usize = 3;

/// The value of an attribute.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub(super) enum Value {
    Flag(bool),
    Number(u64),
    Text(String),
    /// `0x` followed by hexadecimal digits, or an empty string for no bytes.
    Bytes(String),
}

/// The attributes of a key, in display order.
pub(super) struct KeyAttributes(Vec<(&'static str, Value)>);

impl KeyAttributes {
    /// Returns the value of the attribute `name`.
    pub(super) fn get(&self, name: &str) -> Option<&Value> {
        let found = self.0.iter().find(|(known, _)| *known == name);
        found.map(|(_, value)| value)
    }

    /// Returns the only attribute that admins can see.
    pub(super) fn trusted(is_trusted: bool) -> Self {
        Self(vec![("trusted", Value::Flag(is_trusted))])
    }

    /// Keeps only the label.
    pub(super) fn label(self) -> Self {
        let label = self.0.into_iter().filter(|(name, _)| *name == "label");
        Self(label.collect())
    }
}

impl Serialize for KeyAttributes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(name, value)| (name, value)))
    }
}

impl Value {
    fn bytes(bytes: &[u8]) -> Self {
        Self::Bytes(match bytes {
            [] => String::new(),
            _ => format!("0x{}", hex::encode(bytes)),
        })
    }

    /// Returns whether `text`, from a filter, denotes this value.
    pub(super) fn matches(&self, input: &str) -> bool {
        match self {
            Self::Flag(flag) => input.parse() == Ok(*flag),
            Self::Number(number) => parse_number(input) == Some(*number),
            Self::Text(text) => text == input,
            Self::Bytes(text) => {
                let digits = |text: &str| text.trim_start_matches("0x").to_ascii_lowercase();
                digits(text) == digits(input)
            }
        }
    }
}

/// Parses a decimal number, or a hexadecimal one that starts with `0x`.
pub(super) fn parse_number(text: &str) -> Option<u64> {
    match text.strip_prefix("0x") {
        Some(digits) if !digits.starts_with('+') => u64::from_str_radix(digits, 16).ok(),
        Some(_) => None,
        None => text.parse().ok(),
    }
}

/// Converts a key's PKCS#11 attributes for display.
pub(super) fn display(key: Attributes<'_>) -> KeyAttributes {
    let class = key.number(cka::CLASS).unwrap_or_default();
    let is_public = class == class::PUBLIC_KEY;
    let flag = |number| Value::Flag(key.flag(number) == Some(true));
    let text = |number| {
        let bytes = key.get(number).unwrap_or_default();
        Value::Text(String::from_utf8_lossy(bytes).into_owned())
    };
    let mut displayed = vec![
        ("key-type", Value::Text(type_name(key).to_owned())),
        ("label", text(cka::LABEL)),
        ("id", Value::bytes(key.get(cka::ID).unwrap_or_default())),
    ];
    displayed.extend(check_value(key).map(|value| ("check-value", value)));
    displayed.extend([
        ("class", Value::Text(class_name(class).to_owned())),
        ("encrypt", flag(cka::ENCRYPT)),
        ("decrypt", flag(cka::DECRYPT)),
        ("token", flag(cka::TOKEN)),
        ("always-sensitive", flag(cka::ALWAYS_SENSITIVE)),
        ("derive", flag(cka::DERIVE)),
        ("destroyable", flag(cka::DESTROYABLE)),
        // AWS displays public keys as private and extractable, although every user can see them.
        ("extractable", true_if(is_public, flag(cka::EXTRACTABLE))),
        ("local", flag(cka::LOCAL)),
        ("modifiable", flag(cka::MODIFIABLE)),
        ("never-extractable", flag(cka::NEVER_EXTRACTABLE)),
        ("private", true_if(is_public, flag(cka::PRIVATE))),
    ]);
    displayed
        .extend(ml_dsa_name(key).map(|name| ("mldsa-algorithm", Value::Text(name.to_owned()))));
    displayed.extend([
        ("sensitive", flag(cka::SENSITIVE)),
        ("sign", flag(cka::SIGN)),
        ("trusted", flag(cka::TRUSTED)),
        ("unwrap", flag(cka::UNWRAP)),
        ("verify", flag(cka::VERIFY)),
        ("wrap", flag(cka::WRAP)),
        ("wrap-with-trusted", flag(cka::WRAP_WITH_TRUSTED)),
        ("key-length-bytes", Value::Number(length(key, is_public))),
    ]);
    if let Some(modulus) = key.get(cka::MODULUS) {
        let exponent = key.get(cka::PUBLIC_EXPONENT).unwrap_or_default();
        displayed.extend([
            ("public-exponent", Value::bytes(exponent)),
            ("modulus", Value::bytes(modulus)),
            ("modulus-size-bits", Value::Number(bits(modulus))),
        ]);
    }
    if key.get(cka::EC_PARAMS).is_some() {
        let point = key
            .get(cka::PUBLIC_KEY_INFO)
            .and_then(|info| der::subject_public_key(info).ok());
        displayed.extend([
            ("ec-point", Value::bytes(point.unwrap_or_default())),
            ("curve", Value::Text(curve_name(key).to_owned())),
        ]);
    }
    KeyAttributes(displayed)
}

fn true_if(always: bool, value: Value) -> Value {
    match always {
        true => Value::Flag(true),
        false => value,
    }
}

fn bits(number: &[u8]) -> u64 {
    (number.len() as u64).saturating_mul(8)
}

fn type_name(key: Attributes<'_>) -> &'static str {
    match key.number(cka::KEY_TYPE) {
        Some(key_type::AES) => "aes",
        Some(key_type::RSA) => "rsa",
        // AWS distinguishes Ed25519 keys only by their curve.
        Some(key_type::EC | key_type::EC_EDWARDS | key_type::EC_MONTGOMERY) => "ec",
        Some(key_type::ML_DSA) => "ml-dsa",
        Some(key_type::ML_KEM) => "ml-kem",
        _ => "generic-secret",
    }
}

fn class_name(class: u64) -> &'static str {
    match class {
        class::PUBLIC_KEY => "public-key",
        class::PRIVATE_KEY => "private-key",
        _ => "secret-key",
    }
}

/// The supported curves by name; `None` is Ed25519. If a curve has two names, the first is
/// displayed.
pub(super) const CURVES: &[(&str, Option<Curve>)] = &[
    ("secp224r1", Some(Curve::P224)),
    ("secp256r1", Some(Curve::P256)),
    ("prime256v1", Some(Curve::P256)),
    ("secp384r1", Some(Curve::P384)),
    ("secp521r1", Some(Curve::P521)),
    ("secp256k1", Some(Curve::Secp256k1)),
    ("ed25519", None),
];

fn curve(key: Attributes<'_>) -> Option<Curve> {
    Curve::of_parameters(key.get(cka::EC_PARAMS)?)
}

fn curve_name(key: Attributes<'_>) -> &'static str {
    if key.number(cka::KEY_TYPE) == Some(key_type::EC_MONTGOMERY) {
        return "x25519";
    }
    if matches!(
        key.get(cka::EC_PARAMS),
        Some(b"\x13\x0aedwards448" | strongroom_crypto::ed448::OID)
    ) {
        return "ed448";
    }
    let curve = curve(key);
    let found = CURVES.iter().find(|(_, known)| *known == curve);
    found.map_or("", |(name, _)| name)
}

/// The ML-DSA parameter sets with their public and private key lengths (FIPS 204, table 2).
const ML_DSA: [(&str, u64, u64); 3] = [
    ("ML-DSA-44", 1312, 2560),
    ("ML-DSA-65", 1952, 4032),
    ("ML-DSA-87", 2592, 4896),
];

fn ml_dsa(key: Attributes<'_>) -> Option<&'static (&'static str, u64, u64)> {
    let set = key.number(cka::PARAMETER_SET);
    let set = set.filter(|_| key.number(cka::KEY_TYPE) == Some(key_type::ML_DSA))?;
    ML_DSA.get(usize::try_from(set).ok()?.checked_sub(1)?)
}

fn ml_dsa_name(key: Attributes<'_>) -> Option<&'static str> {
    ml_dsa(key).map(|(name, ..)| *name)
}

/// Returns the check value: the HSM's for an AES key, and the first bytes of the public key's SHA-1
/// digest for a key pair. Generic secrets have none.
fn check_value(key: Attributes<'_>) -> Option<Value> {
    if key.number(cka::KEY_TYPE) == Some(key_type::AES) {
        return key.get(cka::CHECK_VALUE).map(Value::bytes);
    }
    let mut digest = Sha1::new();
    digest.update(key.get(cka::PUBLIC_KEY_INFO)?);
    let digest = digest.finish();
    digest.get(..CHECK_VALUE_BYTES).map(Value::bytes)
}

/// Returns the key length as AWS reports it: the raw length of a secret key, and the PKCS #8 length
/// of a private key.
fn length(key: Attributes<'_>, is_public: bool) -> u64 {
    if let Some(length) = key.number(cka::VALUE_LEN) {
        return length;
    }
    if let Some((_, public, private)) = ml_dsa(key) {
        return if is_public { *public } else { *private };
    }
    if let Some(modulus) = key.get(cka::MODULUS) {
        let bytes = modulus.len() as u64;
        return match is_public {
            true => 2 * bytes,
            // An estimate, because the exact length depends on the key: two integers as long as the
            // modulus, five half as long, the public exponent, a version and the DER framing.
            false => 9 * bytes / 2 + 65,
        };
    }
    match (curve(key).map(Curve::bytes), is_public) {
        (Some(bytes), true) => 2 * bytes as u64 + 1,
        (Some(bytes), false) => pkcs8_length(key, bytes),
        (None, true) => 32,
        (None, false) => 48,
    }
}

/// Returns the PKCS #8 length of an EC private key that includes its public key (RFC 5915).
fn pkcs8_length(key: Attributes<'_>, bytes: usize) -> u64 {
    let number = der::element(der::OCTET_STRING, &[&vec![0; bytes]]);
    let point = der::bit_string(&vec![0; 2 * bytes + 1]);
    let point = der::element(der::context_constructed(1), &[&point]);
    let version = der::element(der::INTEGER, &[&[0]]);
    let private = der::sequence(&[&version, &number, &point]);
    let private = der::element(der::OCTET_STRING, &[&private]);
    // The encoded OID id-ecPublicKey has nine bytes.
    let algorithm = der::sequence(&[&[0; 9], key.get(cka::EC_PARAMS).unwrap_or_default()]);
    der::sequence(&[&version, &algorithm, &private]).len() as u64
}
