//! The failure of a message or a batch item.

use crate::version::Version;

/// A Result Reason (§9.1.3.2.29).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reason(pub u32);

#[allow(missing_docs, reason = "the specification defines them")]
impl Reason {
    pub const ITEM_NOT_FOUND: Self = Self(0x01);
    pub const RESPONSE_TOO_LARGE: Self = Self(0x02);
    pub const AUTHENTICATION_NOT_SUCCESSFUL: Self = Self(0x03);
    pub const INVALID_MESSAGE: Self = Self(0x04);
    pub const OPERATION_NOT_SUPPORTED: Self = Self(0x05);
    pub const INVALID_FIELD: Self = Self(0x07);
    pub const FEATURE_NOT_SUPPORTED: Self = Self(0x08);
    pub const PERMISSION_DENIED: Self = Self(0x0C);
    pub const SENSITIVE: Self = Self(0x16);
    pub const NOT_EXTRACTABLE: Self = Self(0x17);
    pub const GENERAL_FAILURE: Self = Self(0x100);

    /// Returns a failure with this reason.
    pub fn because(self, message: impl Into<String>) -> Failure {
        Failure {
            reason: self,
            message: message.into(),
        }
    }

    /// Returns the closest reason that `version` defines.
    pub(crate) fn in_version(self, version: Version) -> Self {
        match self {
            Self::SENSITIVE | Self::NOT_EXTRACTABLE if version < Version::V1_4 => {
                Self::PERMISSION_DENIED
            }
            reason => reason,
        }
    }
}

/// An error for both the client and the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The Result Reason.
    pub reason: Reason,
    /// The Result Message, which never contains key material.
    pub message: String,
}
