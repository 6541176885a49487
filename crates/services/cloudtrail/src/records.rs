//! Stored trails, and the progress of their delivery. The two are separate records, so that a change
//! of one never conflicts with a change of the other.

mod selectors;
mod trails;

use minicbor::{Decode, Encode};
use strongroom_base::id::{AccountId, Region};
use strongroom_core::audit::log::LogPosition;
use strongroom_core::storage::records::{Millis, records, text};

use crate::copies::registry::Registry;

pub use selectors::{
    AdvancedSelectorRecord, EventField, FieldSelectorRecord, PatternsRecord, ReadWrite,
    SelectorRecord,
};
pub use trails::TrailRecord;

/// How far the delivery of a trail is with the events of one Region.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct TrailDeliveryRecord {
    /// The account of the trail.
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    /// The home Region of the trail.
    #[cbor(n(1), with = "text")]
    pub home: Region,
    /// The name of the trail.
    #[n(2)]
    pub trail: String,
    /// The Region whose events these are.
    #[cbor(n(3), with = "text")]
    pub region: Region,
    /// Up to where everything is delivered.
    #[n(4)]
    pub position: LogPositionRecord,
    /// The step that was begun and is not yet known to be done.
    #[n(5)]
    pub planned: Option<DeliveryStepRecord>,
    /// The digest that is being collected; only while the trail validates logs.
    #[n(6)]
    pub digest: Option<DigestRecord>,
    /// When a file was last delivered.
    #[n(7)]
    pub delivered: Option<Millis>,
    /// When delivery was last tried.
    #[n(8)]
    pub attempted: Option<Millis>,
    /// Why it failed, if it did; as GetTrailStatus tells it.
    #[n(9)]
    pub error: Option<String>,
    /// When a digest was last delivered.
    #[n(10)]
    pub digest_delivered: Option<Millis>,
    /// Why the delivery of a digest failed, if it did; as GetTrailStatus tells it.
    #[n(11)]
    pub digest_error: Option<String>,
    /// The logs of a cluster's nodes; absent until a node has written the record.
    #[n(12)]
    pub logs: Option<LogsRecord>,
}

/// The audit logs from which a trail is delivered.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct LogsRecord {
    /// The log that `position`, `planned` and `attempted` of the delivery refer to.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub current: [u8; 16],
    /// The others, the longest unused first.
    #[n(1)]
    pub others: Vec<LogProgressRecord>,
}

/// How far one log is delivered, with the meanings that [`TrailDeliveryRecord`] gives.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct LogProgressRecord {
    /// The log; absent for that of the server that became the cluster's first node.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub log: Option<[u8; 16]>,
    #[n(1)]
    pub position: LogPositionRecord,
    #[n(2)]
    pub planned: Option<DeliveryStepRecord>,
    #[n(3)]
    pub attempted: Option<Millis>,
}

/// How far the stream of all events to the syslog receiver is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct StreamRecord {
    /// Up to where the receiver took everything.
    #[n(0)]
    pub position: LogPositionRecord,
    /// The server's log at that time. Earlier versions name none.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub log: Option<[u8; 16]>,
}

/// A place in the hot log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub(crate) struct LogPositionRecord {
    /// The number of the segment.
    #[n(0)]
    pub segment: u64,
    /// Bytes from its start.
    #[n(1)]
    pub offset: u64,
}

impl From<LogPositionRecord> for LogPosition {
    fn from(LogPositionRecord { segment, offset }: LogPositionRecord) -> Self {
        Self { segment, offset }
    }
}

impl From<LogPosition> for LogPositionRecord {
    fn from(LogPosition { segment, offset }: LogPosition) -> Self {
        Self { segment, offset }
    }
}

/// A step of delivery, stored before anything of it is put, so that after a crash the same is put again.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct DeliveryStepRecord {
    /// Up to where it delivers.
    #[n(0)]
    pub to: LogPositionRecord,
    /// The time in the names of its files.
    #[n(1)]
    pub time: Millis,
    /// What makes the names of its files unique, 16 letters and digits.
    #[n(2)]
    pub suffix: String,
}

/// A digest that is being collected.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct DigestRecord {
    /// When its period began.
    #[n(0)]
    pub since: Millis,
    /// The digest before it; none of the first.
    #[n(1)]
    pub previous: Option<PreviousDigestRecord>,
    /// The files that were delivered since, oldest first.
    #[n(2)]
    pub files: Vec<DeliveredFileRecord>,
}

/// A digest that was delivered, as the next one refers to it.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct PreviousDigestRecord {
    /// Its bucket.
    #[n(0)]
    pub bucket: String,
    /// Its key.
    #[n(1)]
    pub key: String,
    /// SHA-256 of its uncompressed bytes.
    #[cbor(n(2), with = "minicbor::bytes")]
    pub hash: [u8; 32],
    /// Its signature.
    #[cbor(n(3), with = "minicbor::bytes")]
    pub signature: Vec<u8>,
}

/// A file that was delivered, as a digest lists it.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct DeliveredFileRecord {
    /// Its bucket.
    #[n(0)]
    pub bucket: String,
    /// Its key.
    #[n(1)]
    pub key: String,
    /// SHA-256 of its uncompressed bytes.
    #[cbor(n(2), with = "minicbor::bytes")]
    pub hash: [u8; 32],
    /// The time of its newest event.
    #[n(3)]
    pub newest: Millis,
    /// The time of its oldest event.
    #[n(4)]
    pub oldest: Millis,
}

records!(TrailRecord, TrailDeliveryRecord, StreamRecord, Registry);

#[cfg(test)]
mod tests;
