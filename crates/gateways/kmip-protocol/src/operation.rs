//! The operations that the service performs (§9.1.3.2.27).

use crate::version::Version;

/// An operation on objects. Its `Debug` form names both the service's call and the IAM action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the specification defines them")]
pub enum Operation {
    Create = 0x01,
    CreateKeyPair = 0x02,
    Register = 0x03,
    Locate = 0x08,
    Get = 0x0A,
    GetAttributes = 0x0B,
    GetAttributeList = 0x0C,
    AddAttribute = 0x0D,
    ModifyAttribute = 0x0E,
    DeleteAttribute = 0x0F,
    Activate = 0x12,
    Revoke = 0x13,
    Destroy = 0x14,
    Encrypt = 0x1F,
    Decrypt = 0x20,
}

impl Operation {
    /// All operations on objects.
    pub const ALL: [Self; 15] = [
        Self::Create,
        Self::CreateKeyPair,
        Self::Register,
        Self::Locate,
        Self::Get,
        Self::GetAttributes,
        Self::GetAttributeList,
        Self::AddAttribute,
        Self::ModifyAttribute,
        Self::DeleteAttribute,
        Self::Activate,
        Self::Revoke,
        Self::Destroy,
        Self::Encrypt,
        Self::Decrypt,
    ];

    /// Returns the operations that `version` defines.
    pub(crate) fn of(version: Version) -> impl Iterator<Item = Self> {
        Self::ALL.into_iter().filter(move |operation| {
            version >= Version::V1_2 || !matches!(operation, Self::Encrypt | Self::Decrypt)
        })
    }
}
