//! The statement of what pruning removed (docs/reference/formats.md). It is the content of an audit
//! record, so the chain binds it to one place in one log.
//!
//! INVARIANT: a statement counts only if a checkpoint in its own segment covers it. A server signs
//! whatever it finds at the end of the log when it starts, but it starts in a new segment.

use std::collections::HashSet;
use std::io::{self, Read};

use jiff::Timestamp;
use strongroom_base::{UnixMillis, hex};

use super::{Checkpoint, CheckpointKeyId, Header, Link, LogError, LogReader, PayloadKind};
use crate::{IdentityKind, Record, Value};

const SERVICE: &str = "strongroom";
const VERSION: &str = "1";

/// States that all segments of a log before one are removed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Statement {
    /// The ID of the log.
    pub writer: [u8; 16],
    /// The first segment that is kept.
    pub segment: u64,
    /// The number of records before it.
    pub sequence: u64,
    /// The last link before it.
    pub link: Link,
    /// The latest time of a record that this pruning removes, if it removes any.
    pub newest: Option<UnixMillis>,
    /// The setting or command that caused it.
    pub reason: String,
    /// The first fault in the removed part of the log, which an operator accepted.
    pub fault: Option<String>,
}

impl Statement {
    /// The operation of its record.
    pub const OPERATION: &'static str = "PruneAuditLog";

    /// Returns the value for [`Record::details`].
    pub fn to_details(&self) -> Value {
        let newest = self
            .newest
            .and_then(|time| Timestamp::from_millisecond(time.0).ok());
        let members = [
            ("version", Some(VERSION.to_owned())),
            ("logId", Some(hex::encode(&self.writer))),
            ("firstKeptSegment", Some(self.segment.to_string())),
            ("firstKeptRecord", Some(self.sequence.to_string())),
            ("lastRemovedLink", Some(hex::encode(&self.link))),
            ("newestRemovedTime", newest.map(|time| format!("{time:.3}"))),
            ("reason", Some(self.reason.clone())),
            ("acceptedFault", self.fault.clone()),
        ];
        let present = members
            .into_iter()
            .filter_map(|(name, text)| Some((name.to_owned(), Value::Text(text?))));
        Value::Object(present.collect())
    }

    /// Returns the statement in `record`, or `None` for another record or version.
    pub fn of(record: &Record) -> Option<Self> {
        let is_pruning = record.operation == Self::OPERATION
            && record.service == SERVICE
            && record.identity.kind == IdentityKind::Internal;
        let details = record.details.as_ref().filter(|_| is_pruning)?;
        let text = |name: &str| details.get(name).and_then(Value::as_text);
        if text("version")? != VERSION {
            return None;
        }
        let newest = text("newestRemovedTime").map(str::parse::<Timestamp>);
        let newest = newest.transpose().ok()?;
        Some(Self {
            writer: hex::decode_lower(text("logId")?)?,
            segment: text("firstKeptSegment")?.parse().ok()?,
            sequence: text("firstKeptRecord")?.parse().ok()?,
            link: hex::decode_lower(text("lastRemovedLink")?)?,
            newest: newest.map(|time| UnixMillis(time.as_millisecond())),
            reason: text("reason")?.to_owned(),
            fault: text("acceptedFault").map(str::to_owned),
        })
    }

    /// Returns whether it explains the beginning of a log with these `headers`, oldest first. It
    /// must name one of them, which is not the first if the pruning was interrupted.
    pub fn explains(&self, headers: &[Header]) -> bool {
        let index = headers.partition_point(|header| header.segment < self.segment);
        headers.get(index).is_some_and(|kept| {
            kept.writer == self.writer
                && kept.segment == self.segment
                && kept.sequence == self.sequence
                && kept.previous == self.link
        })
    }
}

/// Returns whether `segment` holds a signed statement that explains the beginning of a log with
/// these `headers`. `keys` returns a public key as a DER SubjectPublicKeyInfo.
///
/// # Errors
/// Those of `segment`.
pub fn holds_statement(
    segment: impl Read,
    headers: &[Header],
    keys: &dyn Fn(&CheckpointKeyId) -> Option<Vec<u8>>,
) -> io::Result<bool> {
    let explains = |payload: &[u8]| {
        let statement = Record::decode(payload).ok();
        let statement = statement.as_ref().and_then(Statement::of);
        statement.is_some_and(|statement| statement.explains(headers))
    };
    let is_authentic = |checkpoint: &Checkpoint| {
        keys(&checkpoint.key).is_some_and(|key| checkpoint.verify(&key).is_ok())
    };
    // The links of the statement and of the records after it. Each depends on the statement.
    let mut links = HashSet::<Link>::new();
    for frame in LogReader::new(segment) {
        let frame = match frame {
            Ok(frame) => frame,
            Err(LogError::Read(error)) => return Err(error),
            Err(LogError::Torn { .. } | LogError::Damaged { .. }) => break,
        };
        match PayloadKind::of(&frame.payload) {
            Some(PayloadKind::Record) if !links.is_empty() || explains(&frame.payload) => {
                links.insert(frame.link);
            }
            Some(PayloadKind::Checkpoint) => {
                let checkpoint = Checkpoint::from_bytes(&frame.payload);
                if checkpoint.is_ok_and(|it| links.contains(&it.link) && is_authentic(&it)) {
                    return Ok(true);
                }
            }
            Some(PayloadKind::Header) => links.clear(),
            Some(PayloadKind::Record | PayloadKind::Dictionary) | None => {}
        }
    }
    Ok(false)
}
