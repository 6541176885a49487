//! The stored form of a trail.

use minicbor::{Decode, Encode};
use strongroom_audit::cloudtrail::Event;
use strongroom_base::id::{AccountId, Region};
use strongroom_core::storage::records::{Millis, TagRecord, text};

use super::{AdvancedSelectorRecord, SelectorRecord};

/// A trail.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct TrailRecord {
    /// The account it belongs to.
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    /// The Region it was created in.
    #[cbor(n(1), with = "text")]
    pub home: Region,
    /// Its name.
    #[n(2)]
    pub name: String,
    /// When it was created.
    #[n(3)]
    pub created: Millis,
    /// The bucket it delivers to.
    #[n(4)]
    pub bucket: String,
    /// The key prefix of its objects, without the trailing slash.
    #[n(5)]
    pub prefix: Option<String>,
    /// Whether it delivers the events of every Region.
    #[n(6)]
    pub is_multi_region: bool,
    /// Whether it delivers the events of global services.
    #[n(7)]
    pub includes_global_events: bool,
    /// Whether it delivers digests.
    #[n(8)]
    pub validates_logs: bool,
    /// Its basic event selectors. A trail without any selectors delivers all management events.
    #[n(9)]
    pub selectors: Vec<SelectorRecord>,
    /// Its tags, in the order they were added.
    #[n(10)]
    pub tags: Vec<TagRecord>,
    /// Whether it delivers.
    #[n(11)]
    pub is_logging: bool,
    /// When it was last started.
    #[n(12)]
    pub started: Option<Millis>,
    /// When it was last stopped.
    #[n(13)]
    pub stopped: Option<Millis>,
    /// Its advanced event selectors, which replace the basic ones.
    #[n(14)]
    pub advanced_selectors: Option<Vec<AdvancedSelectorRecord>>,
    /// The ARN of the KMS key that encrypts its log files and digests.
    #[n(15)]
    pub kms_key: Option<String>,
    /// RecursiveLogging: whether it logs the calls that deliver its files. The default is true.
    #[n(16)]
    pub recursive_logging: Option<bool>,
}

impl TrailRecord {
    /// Returns the key prefix that all of its log files and digests share.
    pub fn folder(&self) -> String {
        match &self.prefix {
            Some(prefix) => format!("{prefix}/AWSLogs/{}/", self.account),
            None => format!("AWSLogs/{}/", self.account),
        }
    }

    /// Returns whether any of its selectors matches `event`.
    pub fn selects(&self, event: &Event<'_>) -> bool {
        let read_only = event.is_read_only();
        match (&self.advanced_selectors, event.object_arn()) {
            (Some(advanced), _) => advanced.iter().any(|selector| selector.matches(event)),
            (None, Some(arn)) => self
                .selectors
                .iter()
                .any(|selector| selector.matches_object(arn, read_only)),
            (None, None) => self.wants(&event.source(), read_only),
        }
    }

    /// Returns whether it is logging and has a selector for data events.
    pub fn logs_data_events(&self) -> bool {
        let mut basic = self.selectors.iter();
        let mut advanced = self.advanced_selectors.iter().flatten();
        self.is_logging
            && (basic.any(|selector| selector.data_resources.is_some())
                || advanced.any(AdvancedSelectorRecord::is_for_data))
    }

    /// Returns whether its basic selectors match a management event of this source.
    fn wants(&self, source: &str, read_only: bool) -> bool {
        let mut selectors = self.selectors.iter();
        self.selectors.is_empty() || selectors.any(|selector| selector.wants(source, read_only))
    }

    /// Returns whether it delivers the events of `region`. `is_global` marks an event of a global
    /// service.
    pub fn covers(&self, region: &Region, is_global: bool) -> bool {
        let is_within = self.is_multi_region || self.home == *region;
        is_within && (self.includes_global_events || !is_global)
    }
}

#[cfg(test)]
mod tests;
