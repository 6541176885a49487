//! Protocol versions, and the version that introduced each tag and attribute.

use std::fmt;

use crate::tag::Tag;

/// A version of KMIP. The discriminant is the minor version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "the names are the version numbers")]
pub enum Version {
    V1_0,
    V1_1,
    V1_2,
    V1_3,
    V1_4,
}

impl Version {
    /// The supported versions, newest first.
    pub const ALL: [Self; 5] = [Self::V1_4, Self::V1_3, Self::V1_2, Self::V1_1, Self::V1_0];

    /// Returns the major and the minor version.
    pub fn numbers(self) -> (i32, i32) {
        (1, self as i32)
    }

    /// Returns the version that introduced `tag`, or `None` for an extension or an unknown tag.
    pub fn of_tag(tag: Tag) -> Option<Self> {
        // §9.1.3.1: each version continues the numbering of the previous one.
        match tag.0 {
            0x42_0001..=0x42_00A1 => Some(Self::V1_0),
            0x42_00A2..=0x42_00B7 => Some(Self::V1_1),
            0x42_00B8..=0x42_00D3 => Some(Self::V1_2),
            0x42_00D4..=0x42_00F7 => Some(Self::V1_3),
            0x42_00F8..=0x42_0124 => Some(Self::V1_4),
            _ => None,
        }
    }

    /// Returns whether a response of this version may contain `tag`.
    pub fn has_tag(self, tag: Tag) -> bool {
        Self::of_tag(tag).is_none_or(|first| first <= self)
    }

    pub(crate) fn has_attribute(self, name: &str) -> bool {
        let first = match name {
            "Certificate Length"
            | "Digital Signature Algorithm"
            | "Fresh"
            | "X.509 Certificate Identifier"
            | "X.509 Certificate Issuer"
            | "X.509 Certificate Subject" => Self::V1_1,
            "Alternative Name"
            | "Key Value Location"
            | "Key Value Present"
            | "Original Creation Date" => Self::V1_2,
            "Random Number Generator" => Self::V1_3,
            "Always Sensitive"
            | "Comment"
            | "Description"
            | "Extractable"
            | "Never Extractable"
            | "PKCS#12 Friendly Name"
            | "Sensitive" => Self::V1_4,
            _ => Self::V1_0,
        };
        first <= self
    }
}

impl fmt::Display for Version {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (major, minor) = self.numbers();
        write!(out, "{major}.{minor}")
    }
}
