//! Finds the end of the log when it is opened. It modifies nothing, and uses only intact frames.

use std::collections::VecDeque;
use std::fs::{File, Metadata};
use std::io;
use std::path::{Path, PathBuf};

use strongroom_audit::log::PayloadKind;
use strongroom_audit::{Chain, Checkpoint, Frame, Header, LogError, Record};

use super::content::{Unfetched, frames};
use super::segments::segments;
use super::{EventIds, LastCheckpoint};

/// The maximum number of a segment's last records whose event IDs are collected, so that the outbox
/// does not add those records again. It far exceeds the number of records that are moved from the
/// outbox at once.
const RECORDS_MAX: usize = 16_384;
/// If the last segment has fewer records than this, the previous segment is read too.
const RECORDS_MIN: usize = 1024;
/// The most segments that are read.
const SEGMENTS_MAX: usize = 2;

/// The end of the log.
#[derive(Default)]
pub(super) struct Ending {
    /// The number of the last segment, or 0 if there is none.
    pub(super) last_number: u64,
    /// The length of that segment, if it is intact and the chain ends with it.
    pub(super) intact_length: Option<u64>,
    /// The state of the chain at its last intact frame, if there is one.
    pub(super) chain: Option<Chain>,
    /// The last checkpoint in the segments that were read.
    pub(super) last_checkpoint: Option<LastCheckpoint>,
    /// The event ids of the last records.
    pub(super) event_ids: EventIds,
    /// The damaged segments among those that were read.
    pub(super) damaged: Vec<(PathBuf, Metadata)>,
}

/// The result of scanning one segment.
#[derive(Default)]
struct Segment {
    frames: usize,
    is_damaged: bool,
    /// Its length, if nothing follows its last intact frame.
    intact_length: Option<u64>,
    chain: Option<Chain>,
    checkpoint: Option<LastCheckpoint>,
    payloads: VecDeque<Vec<u8>>,
}

impl Ending {
    /// Reads the end of the log in `folder`.
    ///
    /// # Errors
    /// If a file cannot be read. Damage is not an error: the chain continues from the last intact
    /// frame before it, and verification reports it.
    pub(super) fn read(folder: &Path) -> io::Result<Self> {
        let mut ending = Self::default();
        let mut read = 0_usize;
        for (number, path) in segments(folder)?.into_iter().rev() {
            ending.last_number = ending.last_number.max(number);
            let segment = match Segment::read(&path) {
                // The content of an evicted segment is only in the backup target. It is not needed
                // here, because its records left the outbox long ago.
                Err(error) if Unfetched::of(&error).is_some() => break,
                read => read?,
            };
            if segment.is_damaged {
                ending.damaged.push((path.clone(), path.metadata()?));
            }
            // A segment is empty if the process ended while creating it.
            if segment.frames == 0 {
                continue;
            }
            if read == 0 {
                ending.chain.clone_from(&segment.chain);
                let is_last = number == ending.last_number && segment.chain.is_some();
                ending.intact_length = segment.intact_length.filter(|_| is_last);
            }
            ending.take(segment);
            read = read.saturating_add(1);
            if read == SEGMENTS_MAX || ending.event_ids.len() >= RECORDS_MIN {
                break;
            }
        }
        Ok(ending)
    }

    fn take(&mut self, segment: Segment) {
        self.last_checkpoint = self.last_checkpoint.or(segment.checkpoint);
        let records = segment.payloads.iter();
        let records = records.filter_map(|payload| Record::decode(payload).ok());
        self.event_ids.extend(records.map(|record| record.event_id));
    }
}

impl Segment {
    fn read(path: &Path) -> io::Result<Self> {
        let mut segment = Self::default();
        // A killed process may have left data only in the page cache. It must be durable before a
        // new segment continues from it, and before the outbox deletes the entries of its records.
        File::open(path)?.sync_all()?;
        let (mut reader, mut is_intact) = (frames(path)?, true);
        for frame in reader.by_ref() {
            is_intact &= frame.is_ok();
            match frame {
                Ok(frame) => segment.take(frame),
                Err(LogError::Read(error)) => return Err(error),
                Err(LogError::Torn { .. }) => {}
                Err(LogError::Damaged { offset, .. }) => {
                    segment.is_damaged = true;
                    tracing::error!(
                        path = %path.display(),
                        offset,
                        "the audit log is damaged; continuing from the last intact record; run `strongroom audit verify`"
                    );
                }
            }
        }
        segment.intact_length = is_intact.then(|| reader.mark().offset());
        Ok(segment)
    }

    fn take(&mut self, frame: Frame) {
        let Frame { payload, link, .. } = frame;
        self.frames = self.frames.saturating_add(1);
        let mut added = 0;
        match PayloadKind::of(&payload) {
            Some(PayloadKind::Header) => self.begin(&payload),
            Some(PayloadKind::Checkpoint) => {
                self.checkpoint = Checkpoint::from_bytes(&payload)
                    .ok()
                    .map(|one| (&one).into());
            }
            Some(PayloadKind::Record) => {
                added = 1;
                self.keep(payload);
            }
            Some(PayloadKind::Dictionary) | None => {}
        }
        self.chain = self.chain.as_ref().map(|chain| {
            let sequence = chain.sequence().saturating_add(added);
            Chain::resume(chain.writer(), sequence, link)
        });
    }

    fn begin(&mut self, payload: &[u8]) {
        let header = Header::from_bytes(payload);
        self.chain = header.map(|one| Chain::resume(one.writer, one.sequence, one.previous));
    }

    fn keep(&mut self, payload: Vec<u8>) {
        if self.payloads.len() == RECORDS_MAX {
            self.payloads.pop_front();
        }
        self.payloads.push_back(payload);
    }
}
