//! What an HSM tells its service about keys and their uses (docs/design/hsm-uses.md). It includes
//! labels and user names, and never key material, passwords or data.

use crate::wire::List;

/// The number of bytes of a label that leave the HSM.
pub const LABEL_BYTES_MAX: usize = 128;
/// The length of the longest source, which is an IPv6 address.
pub const SOURCE_BYTES_MAX: usize = 39;
/// The source of a local application is this prefix and the number of its Unix user.
pub const LOCAL_USER_PREFIX: &str = "uid:";
/// The source of a custom key store is its ID, which has this prefix.
pub const KEY_STORE_PREFIX: &str = "cks-";
/// Begins the message that names the source of a connection. No TLS record begins with this byte.
pub const ANNOUNCEMENT: u8 = b'@';

/// Returns the message with which the service names the source of a connection that it has opened.
/// It must be the first message. The HSM accepts it from no other process.
pub fn announcement(source: &str) -> Vec<u8> {
    [&[ANNOUNCEMENT], source.as_bytes()].concat()
}

crate::numbers! {
    /// A kind of use.
    KeyUse: u8 {
        /// Encrypting data.
        Encrypt = 1,
        /// Decrypting data.
        Decrypt = 2,
        /// Computing a signature or a MAC.
        Sign = 3,
        /// Verifying a MAC or a signature.
        Verify = 4,
        /// Wrapping another key.
        Wrap = 5,
        /// Unwrapping another key.
        Unwrap = 6,
        /// Deriving another key.
        Derive = 7,
        /// Encapsulating a new key.
        Encapsulate = 8,
        /// Decapsulating a key.
        Decapsulate = 9,
        /// Leaving the HSM: wrapped, as a replica, or in plaintext.
        Export = 10,
        /// Being copied.
        Copy = 11,
        /// Reading the attributes of a key that the caller may not see. It is always denied.
        Read = 12,
    }
    /// A queue of totals. The service takes a bounded number from each, so none delays another.
    UseQueue: u8 {
        /// Allowed uses of token keys that were not used for an hour.
        First = 1,
        /// Other allowed uses.
        Allowed = 2,
        /// Denied uses.
        Denied = 3,
    }
}

impl KeyUse {
    /// Returns its name in audit records.
    pub fn name(self) -> &'static str {
        match self {
            Self::Encrypt => "encrypt",
            Self::Decrypt => "decrypt",
            Self::Sign => "sign",
            Self::Verify => "verify",
            Self::Wrap => "wrap",
            Self::Unwrap => "unwrap",
            Self::Derive => "derive",
            Self::Encapsulate => "encapsulate",
            Self::Decapsulate => "decapsulate",
            Self::Export => "export",
            Self::Copy => "copy",
            Self::Read => "read",
        }
    }
}

impl Total {
    /// Returns whether this total of denied uses is a sum, whose keys and sources are unknown.
    pub fn is_sum(&self) -> bool {
        self.key == 0 && self.source.is_empty()
    }
}

crate::message! {
    /// The reply to TakeUses. Times are in milliseconds since the Unix epoch.
    Uses {
        /// The totals, oldest first.
        totals: List<Total>,
        /// Periods in which the HSM had no room for some uses. Each is reported once.
        overflows: List<Period>,
        /// Every use before this time is in this reply or an earlier one.
        complete_until: i64,
        /// Whether the HSM has stopped serving, runs no command and has no further total.
        is_drained: bool,
    }
    /// The uses of one kind that one user made of one key from one source.
    Total {
        /// The handle of a token key. It is 0 for session keys, and for a sum of denied uses that
        /// had no room for totals of their own.
        key: u64,
        /// The start of the key's label.
        label: Vec<u8>,
        /// The name of the user, or empty without a login.
        user: String,
        /// The kind of use.
        kind: KeyUse,
        /// Where the commands came from. It is empty in a sum of denied uses.
        source: String,
        /// The number of uses.
        count: u64,
        /// The times of the first and the last use.
        period: Period,
    }
    /// Two times, in milliseconds since the Unix epoch.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    Period {
        /// The earlier time.
        first: i64,
        /// The later time.
        last: i64,
    }
    /// The reply to DescribeKeys.
    Keys {
        /// The keys, in the order of their handles.
        keys: List<KeyDescription>,
        /// Whether further keys follow.
        has_more: bool,
        /// Whether enough admins have signing keys to approve changes of users.
        can_admins_approve: bool,
    }
    /// A token key.
    KeyDescription {
        /// The handle.
        handle: u64,
        /// The start of the label.
        label: Vec<u8>,
        /// `CKA_CLASS`.
        class: u64,
        /// `CKA_KEY_TYPE`.
        key_type: u64,
        /// The name of the owner, or empty if that user was deleted.
        owner: String,
        /// The names of the users that the key is shared with.
        sharers: List<String>,
        /// The number of approvals that a use needs, or 0.
        use_quorum: u8,
        /// The number of approvals that management needs, or 0.
        management_quorum: u8,
        /// `CKA_EXTRACTABLE`.
        is_extractable: bool,
    }
}
