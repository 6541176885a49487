//! How the keys of Vault's transit engine are named and configured in KMS. The Vault listener and
//! the import share these rules.

pub mod versions;

/// The mount whose keys have aliases without a prefix.
pub const DEFAULT_MOUNT: &str = "transit";
/// Begins the tags that hold the settings of a transit key.
pub const TAG_PREFIX: &str = "strongroom:transit-";
/// The description of a key that a Vault client has created.
pub const CREATED_DESCRIPTION: &str = "Created through the Vault API";
/// The tag of a key that needs a context, if its value is `true`.
pub const DERIVED_TAG: &str = "strongroom:transit-derived";
/// The tag of a key that Vault clients may delete, if its value is `true`.
pub const DELETION_ALLOWED_TAG: &str = "strongroom:transit-deletion-allowed";
/// The tag with the oldest version that decrypts and verifies.
pub const MIN_DECRYPTION_VERSION_TAG: &str = "strongroom:transit-min-decryption-version";
/// The tag with the version of a key that is not symmetric, unless that is 1.
pub const VERSION_TAG: &str = "strongroom:transit-version";
/// The start of the KeyMaterialDescription of each version of an imported symmetric key.
pub const MATERIAL_DESCRIPTION: &str = "Vault transit version";
/// The maximum number of versions of an imported key.
pub const VERSIONS_MAX: u32 = 400;

/// Leaves room for the suffix of a version.
const ALIAS_LENGTH_MAX: usize = 240;

/// A type of transit key.
pub struct KeyType {
    /// Its name in Vault.
    pub name: &'static str,
    /// The KeySpec.
    pub spec: &'static str,
    /// The KeyUsage.
    pub usage: &'static str,
}

/// The KeySpec of the keys that encrypt.
pub const SYMMETRIC: &str = "SYMMETRIC_DEFAULT";

/// The supported types. A key reports the first one with its spec.
pub static KEY_TYPES: [KeyType; 10] = [
    key_type("aes256-gcm96", SYMMETRIC, "ENCRYPT_DECRYPT"),
    // Ceph asks for this type. No client sees which cipher protects a ciphertext.
    key_type("chacha20-poly1305", SYMMETRIC, "ENCRYPT_DECRYPT"),
    key_type("ecdsa-p256", "ECC_NIST_P256", "SIGN_VERIFY"),
    key_type("ecdsa-p384", "ECC_NIST_P384", "SIGN_VERIFY"),
    key_type("ecdsa-p521", "ECC_NIST_P521", "SIGN_VERIFY"),
    key_type("ed25519", "ECC_NIST_EDWARDS25519", "SIGN_VERIFY"),
    key_type("rsa-2048", "RSA_2048", "SIGN_VERIFY"),
    key_type("rsa-3072", "RSA_3072", "SIGN_VERIFY"),
    key_type("rsa-4096", "RSA_4096", "SIGN_VERIFY"),
    key_type("hmac", "HMAC_256", "GENERATE_VERIFY_MAC"),
];

/// Returns the start of the aliases of a mount's keys, unless no alias can have it.
pub fn alias_prefix(mount: &str) -> Option<String> {
    match mount {
        DEFAULT_MOUNT => Some("alias/".to_owned()),
        // KMS reserves alias/aws/ and all below it.
        _ if mount.split(['/', '.']).next() == Some("aws") => None,
        _ => {
            let is_valid = mount.split('/').all(is_name);
            is_valid.then(|| ["alias/", &mount.replace('.', "//"), "/"].concat())
        }
    }
}

/// Returns the alias of a key, unless it can have none. An alias has no dots, so each becomes `//`,
/// which no mount and name have otherwise.
pub fn alias(mount: &str, name: &str) -> Option<String> {
    let mut alias = alias_prefix(mount)?;
    alias.push_str(&name.replace('.', "//"));
    let is_valid = is_name(name) && alias.len() <= ALIAS_LENGTH_MAX;
    (is_valid && !alias.starts_with("alias/aws/")).then_some(alias)
}

/// Returns the name of the key that has `alias`, if that is in the mount with `prefix`.
pub fn key_name(prefix: &str, alias: &str) -> Option<String> {
    let name = alias.strip_prefix(prefix)?.replace("//", ".");
    is_name(&name).then_some(name)
}

/// Returns the alias of one version of a key that is not symmetric. Such a KMS key never rotates,
/// so each version is a key of its own.
pub fn version_alias(alias: &str, version: u32) -> String {
    format!("{alias}/-v{version}")
}

/// Returns the alias of the named key, if `alias` has the form of a [`version_alias`].
pub fn named_alias(alias: &str) -> Option<&str> {
    let (named, version) = alias.rsplit_once("/-v")?;
    version.parse::<u32>().is_ok().then_some(named)
}

/// Splits a ciphertext, signature or HMAC of the form `vault:vN:BASE64`.
pub fn split_version(text: &str) -> Option<(u32, &str)> {
    let (digits, rest) = text.strip_prefix("vault:v")?.split_once(':')?;
    let version: u32 = digits.parse().ok().filter(|_| !digits.starts_with('+'))?;
    // Vault's first releases counted from 0.
    Some((version.max(1), rest))
}

fn is_name(name: &str) -> bool {
    let is_word = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
    name.starts_with(is_word)
        && name.ends_with(is_word)
        && name
            .chars()
            .all(|letter| is_word(letter) || matches!(letter, '-' | '.'))
}

const fn key_type(name: &'static str, spec: &'static str, usage: &'static str) -> KeyType {
    KeyType { name, spec, usage }
}
