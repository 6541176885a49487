//! What a backup holds in place of the audit log, and the log that a restore begins from it.

use std::io;
use std::path::Path;

use strongroom_audit::log::RESTORE_EVENT;
use strongroom_audit::{Chain, Record, Value};
use strongroom_aws::time::iso8601;
use strongroom_base::{Env, UnixMillis, hex};
use strongroom_core::audit::log::content::StoredSegment;
use strongroom_core::audit::server_events;
use strongroom_core::failure::Failure;
use strongroom_store::replace_file;

use super::segment_name;

/// The name of the file in a backup.
pub(super) const FILE: &str = "audit-omitted";
const TITLE: &str = "strongroom-audit-omitted 1";
const NO_ID: &str = "-";
/// The new log begins this many segments after the omitted one. A standby or a catch-up takes later
/// delivery positions of the original, which must all precede it.
const SEGMENTS_SKIPPED: u64 = 10_000_000;

/// The audit log that a backup omits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OmittedLog {
    /// Its writer ID, unless no segment has a header.
    id: Option<[u8; 16]>,
    /// The number of its last segment.
    last_segment: u64,
}

impl OmittedLog {
    /// Describes the log that has these segments, the newest first.
    pub(super) fn of<'s>(segments: impl Iterator<Item = (u64, &'s Path)>) -> Self {
        let mut segments = segments.peekable();
        Self {
            last_segment: segments.peek().map_or(0, |(number, _)| *number),
            id: segments.find_map(|(_, path)| read_writer(path)),
        }
    }

    /// Describes a log of which only the last segment number is known.
    pub(super) fn up_to(last_segment: u64) -> Self {
        Self {
            id: None,
            last_segment,
        }
    }

    pub(super) fn text(&self) -> String {
        format!("{TITLE} {} {}\n", self.last_segment, self.id_text())
    }

    pub(super) fn parse(content: &[u8]) -> Option<Self> {
        let fields = std::str::from_utf8(content).ok()?.strip_prefix(TITLE)?;
        let (number, id) = fields
            .strip_prefix(' ')?
            .strip_suffix('\n')?
            .split_once(' ')?;
        Some(Self {
            last_segment: number.parse().ok()?,
            id: match id {
                NO_ID => None,
                id => Some(hex::decode_lower(id)?),
            },
        })
    }

    /// Begins a new log in the folder `log`, with a record that names this log and the backup of
    /// the time `made`.
    pub(super) fn begin_successor(
        &self,
        env: &Env,
        log: &Path,
        made: UnixMillis,
    ) -> io::Result<()> {
        // The store holds how far the omitted log was delivered. Delivery would skip every segment
        // with a lower number.
        let number = self.last_segment.saturating_add(SEGMENTS_SKIPPED + 1);
        let record = self.restore_record(env, made);
        let record = record.map_err(|failure| io::Error::other(failure.to_string()))?;
        // A new ID, because checkpoints of the omitted log say nothing about this one.
        let mut chain = Chain::new(env.random_bytes());
        let mut segment = chain.header(number, env.clock.now().0);
        let frame = chain.append(&record);
        segment.extend(frame.map_err(|_| io::Error::other("the first audit record is invalid"))?);
        replace_file(log, &segment_name(number), &segment)
    }

    fn restore_record(&self, env: &Env, made: UnixMillis) -> Result<Vec<u8>, Failure> {
        let details = Value::texts([
            ("backupTime", iso8601(made).as_str()),
            ("omittedLogId", self.id_text().as_str()),
            ("omittedLastSegment", self.last_segment.to_string().as_str()),
        ]);
        server_events::encoded(&Record {
            details: Some(details),
            ..server_events::of_server(env, RESTORE_EVENT)?
        })
    }

    fn id_text(&self) -> String {
        self.id
            .map_or_else(|| NO_ID.to_owned(), |id| hex::encode(&id))
    }
}

fn read_writer(segment: &Path) -> Option<[u8; 16]> {
    Some(StoredSegment::open(segment).ok()?.header().ok()??.writer)
}
