//! The stored form of parameters. No record implements `Debug`, because values can be plaintext.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use minicbor::{Decode, Encode};
use strongroom_aws::ssm::{ParameterTier, ParameterType};
use strongroom_core::storage::records::{Millis, TagRecord, records};

use crate::name::ParameterName;

pub(crate) const VERSIONS_MAX: i64 = 100;
/// The only data type.
pub(crate) const DATA_TYPE: &str = "text";

/// A parameter with its latest version.
#[derive(Clone, Encode, Decode)]
pub struct ParameterRecord {
    /// Its identity.
    #[n(0)]
    pub name: ParameterName,
    /// Whether its creator wrote a leading slash.
    #[n(1)]
    pub(crate) is_rooted: bool,
    /// Separates its history from that of a deleted parameter with the same name.
    #[cbor(n(2), with = "minicbor::bytes")]
    pub(crate) id: [u8; 16],
    /// The latest version.
    #[n(3)]
    pub latest: Version,
    /// The version of each label.
    #[n(4)]
    pub(crate) labels: BTreeMap<String, i64>,
    /// Its tags.
    #[n(5)]
    pub tags: Vec<TagRecord>,
    /// The encrypted versions, by the ARN of their key.
    #[n(6)]
    pub keys: BTreeMap<String, Vec<i64>>,
    /// A random number for each version, from the oldest. Two histories of the store can give one
    /// version number to different values.
    #[n(7)]
    pub(crate) marks: Vec<u64>,
}

/// Consecutive earlier versions of a parameter.
#[derive(Default, Encode, Decode)]
pub(crate) struct HistoryRecord {
    #[n(0)]
    pub versions: Vec<Version>,
}

/// The result of one PutParameter.
#[derive(Clone, Encode, Decode)]
pub struct Version {
    /// Counts from 1.
    #[n(0)]
    pub number: i64,
    #[n(1)]
    pub(crate) kind: Kind,
    #[n(2)]
    pub(crate) tier: Tier,
    /// The value that a read without decryption returns.
    #[n(3)]
    pub(crate) value: String,
    /// Empty if it has none.
    #[n(4)]
    pub(crate) description: String,
    /// Empty if it has none.
    #[n(5)]
    pub(crate) allowed_pattern: String,
    /// The time of its write.
    #[n(6)]
    pub written: Millis,
    /// The ARN of the caller.
    #[n(7)]
    pub(crate) writer: String,
}

#[derive(Clone, Encode, Decode)]
pub(crate) enum Kind {
    #[n(0)]
    String,
    #[n(1)]
    StringList,
    #[n(2)]
    Secure {
        /// As the client wrote it.
        #[n(0)]
        key_id: String,
        /// The key that it named then.
        #[n(1)]
        key_arn: String,
    },
}

#[derive(Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub(crate) enum Tier {
    #[n(0)]
    Standard,
    #[n(1)]
    Advanced,
}

records!(ParameterRecord, HistoryRecord);

impl ParameterRecord {
    /// Returns the name as its creator wrote it.
    pub fn shown_name(&self) -> String {
        let root = if self.is_rooted { "/" } else { "" };
        format!("{root}{}", self.name.path)
    }

    /// Returns the numbers of its versions.
    pub fn numbers(&self) -> RangeInclusive<i64> {
        (self.latest.number - VERSIONS_MAX + 1).max(1)..=self.latest.number
    }

    /// Returns whether one of its versions is not encrypted.
    pub fn has_plain_version(&self) -> bool {
        self.keys.values().flatten().count() < self.numbers().count()
    }

    /// Returns the ARN of the key of the version that each label names, if it is encrypted.
    pub fn labelled_keys(&self) -> BTreeMap<String, Vec<String>> {
        let keys_of = |number: &i64| {
            let keys = self.keys.iter().filter(|(_, all)| all.contains(number));
            Vec::from_iter(keys.map(|(arn, _)| arn.clone()))
        };
        let labels = self.labels.iter();
        labels
            .map(|(label, number)| (label.clone(), keys_of(number)))
            .collect()
    }

    pub(crate) fn labels_of(&self, number: i64) -> impl Iterator<Item = &str> {
        self.labels
            .iter()
            .filter_map(move |(label, own)| (*own == number).then_some(label.as_str()))
    }
}

impl Version {
    /// Returns the ARN of its KMS key, if it is encrypted.
    pub fn key_arn(&self) -> Option<&str> {
        match &self.kind {
            Kind::Secure { key_arn, .. } => Some(key_arn),
            Kind::String | Kind::StringList => None,
        }
    }

    pub(crate) fn key_id(&self) -> Option<&str> {
        match &self.kind {
            Kind::Secure { key_id, .. } => Some(key_id),
            Kind::String | Kind::StringList => None,
        }
    }
}

impl Kind {
    pub(crate) fn wire(&self) -> ParameterType {
        match self {
            Self::String => ParameterType::String,
            Self::StringList => ParameterType::StringList,
            Self::Secure { .. } => ParameterType::SecureString,
        }
    }
}

impl Tier {
    pub(crate) const fn characters_max(self) -> usize {
        match self {
            Self::Standard => 4096,
            Self::Advanced => 8192,
        }
    }

    pub(crate) fn wire(self) -> ParameterTier {
        match self {
            Self::Standard => ParameterTier::Standard,
            Self::Advanced => ParameterTier::Advanced,
        }
    }
}
