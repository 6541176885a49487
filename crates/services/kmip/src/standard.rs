//! Names and numbers of KMIP 1.4.

/// Attribute names (§3).
pub(crate) mod name {
    pub(crate) const ACTIVATION_DATE: &str = "Activation Date";
    pub(crate) const ALWAYS_SENSITIVE: &str = "Always Sensitive";
    pub(crate) const CERTIFICATE_LENGTH: &str = "Certificate Length";
    pub(crate) const CERTIFICATE_TYPE: &str = "Certificate Type";
    pub(crate) const COMPROMISE_DATE: &str = "Compromise Date";
    pub(crate) const COMPROMISE_OCCURRENCE_DATE: &str = "Compromise Occurrence Date";
    pub(crate) const ALGORITHM: &str = "Cryptographic Algorithm";
    pub(crate) const LENGTH: &str = "Cryptographic Length";
    pub(crate) const PARAMETERS: &str = "Cryptographic Parameters";
    pub(crate) const USAGE_MASK: &str = "Cryptographic Usage Mask";
    pub(crate) const DEACTIVATION_DATE: &str = "Deactivation Date";
    pub(crate) const DIGEST: &str = "Digest";
    pub(crate) const EXTRACTABLE: &str = "Extractable";
    pub(crate) const INITIAL_DATE: &str = "Initial Date";
    pub(crate) const LAST_CHANGE_DATE: &str = "Last Change Date";
    pub(crate) const LINK: &str = "Link";
    pub(crate) const NAME: &str = "Name";
    pub(crate) const NEVER_EXTRACTABLE: &str = "Never Extractable";
    pub(crate) const OBJECT_TYPE: &str = "Object Type";
    pub(crate) const ORIGINAL_CREATION_DATE: &str = "Original Creation Date";
    pub(crate) const PROCESS_START_DATE: &str = "Process Start Date";
    pub(crate) const PROTECT_STOP_DATE: &str = "Protect Stop Date";
    pub(crate) const REVOCATION_REASON: &str = "Revocation Reason";
    pub(crate) const SENSITIVE: &str = "Sensitive";
    pub(crate) const STATE: &str = "State";
    pub(crate) const STORAGE_STATUS_MASK: &str = "Storage Status Mask";
    pub(crate) const UNIQUE_IDENTIFIER: &str = "Unique Identifier";
}

/// Tags of fields in attributes (§9.1.3.1).
pub(crate) mod tag {
    pub(crate) const BLOCK_CIPHER_MODE: u32 = 0x42_0011;
    pub(crate) const ALGORITHM: u32 = 0x42_0028;
    pub(crate) const DIGEST_VALUE: u32 = 0x42_0035;
    pub(crate) const HASHING_ALGORITHM: u32 = 0x42_0038;
    pub(crate) const KEY_FORMAT_TYPE: u32 = 0x42_0042;
    pub(crate) const LINK_TYPE: u32 = 0x42_004B;
    pub(crate) const LINKED_OBJECT: u32 = 0x42_004C;
    pub(crate) const NAME_TYPE: u32 = 0x42_0054;
    pub(crate) const NAME_VALUE: u32 = 0x42_0055;
    pub(crate) const PADDING_METHOD: u32 = 0x42_005F;
    pub(crate) const REVOCATION_MESSAGE: u32 = 0x42_0080;
    pub(crate) const REVOCATION_REASON_CODE: u32 = 0x42_0082;
    pub(crate) const RANDOM_IV: u32 = 0x42_00C5;
    pub(crate) const IV_LENGTH: u32 = 0x42_00CD;
    pub(crate) const TAG_LENGTH: u32 = 0x42_00CE;
}

// Enumerations (§9.1.3.2).
pub(crate) const ALGORITHM_AES: i64 = 3;
pub(crate) const ALGORITHM_RSA: i64 = 4;
pub(crate) const CERTIFICATE_X_509: i64 = 1;
pub(crate) const FORMAT_RAW: i64 = 1;
pub(crate) const FORMAT_OPAQUE: i64 = 2;
pub(crate) const FORMAT_PKCS_1: i64 = 3;
pub(crate) const FORMAT_PKCS_8: i64 = 4;
pub(crate) const FORMAT_X_509: i64 = 5;
pub(crate) const FORMAT_EC_PRIVATE_KEY: i64 = 6;
pub(crate) const FORMAT_TRANSPARENT_SYMMETRIC_KEY: i64 = 7;
pub(crate) const MODE_CBC: i64 = 1;
pub(crate) const MODE_GCM: i64 = 9;
pub(crate) const PADDING_NONE: i64 = 1;
pub(crate) const PADDING_PKCS5: i64 = 3;
pub(crate) const REASON_UNSPECIFIED: i64 = 1;
pub(crate) const REASON_KEY_COMPROMISE: i64 = 2;
pub(crate) const REASON_CA_COMPROMISE: i64 = 3;
pub(crate) const TYPE_CERTIFICATE: i64 = 1;
pub(crate) const TYPE_SYMMETRIC_KEY: i64 = 2;
pub(crate) const TYPE_PUBLIC_KEY: i64 = 3;
pub(crate) const TYPE_PRIVATE_KEY: i64 = 4;
pub(crate) const TYPE_SECRET_DATA: i64 = 7;
pub(crate) const TYPE_OPAQUE_OBJECT: i64 = 8;
pub(crate) const HASH_SHA_256: u32 = 6;
pub(crate) const LINK_PUBLIC_KEY: u32 = 0x102;
pub(crate) const LINK_PRIVATE_KEY: u32 = 0x103;
pub(crate) const NAME_TYPE_TEXT: u32 = 1;

// Bit masks (§9.1.3.3).
pub(crate) const STORAGE_ONLINE: i32 = 1;
pub(crate) const USAGE_ENCRYPT: i32 = 4;
pub(crate) const USAGE_DECRYPT: i32 = 8;
