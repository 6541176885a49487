//! What is wrong with a log, and where. Says what the bytes show, never who did it.

use std::fmt;

use strongroom_base::hex;

use super::{Checkpoint, CheckpointKeyId};

/// The first thing that is wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// The segment's number.
    pub segment: u64,
    /// Where the frame begins, in bytes from the start of the segment.
    pub offset: u64,
    /// The records that are intact before it, so the sequence of the first that is not.
    pub sequence: u64,
    /// The event id of the record that is there, where it can be read.
    pub event_id: Option<String>,
    /// What is wrong.
    pub what: What,
    /// The last checkpoint before it that was right.
    pub after: Option<Checkpoint>,
    /// The checkpoint that shows it: what is wrong came after the one and before the other.
    pub before: Option<Checkpoint>,
}

/// What can be wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum What {
    /// The frame is not the one that was written after those before it.
    Damaged,
    /// The log begins late: segments before it are missing, and no signed statement explains that.
    BeginsLate,
    /// A segment's header stands within it.
    HeaderWithin,
    /// The segment is of another log.
    OtherWriter,
    /// The segment's header states this number.
    OtherSegment(u64),
    /// The segment does not go on where the one before it ended; its header states so many records before it.
    NotContinued(u64),
    /// The frame is of a kind that this program does not know.
    UnknownKind,
    /// A checkpoint is not right.
    Checkpoint(CheckpointFault),
    /// A checkpoint that was kept elsewhere is of another log.
    KeptOfOtherLog,
    /// A checkpoint that was kept elsewhere covers other records.
    KeptDiffers,
    /// A checkpoint that was kept elsewhere covers so many records, more than there are.
    Cut(u64),
}

/// What can be wrong with a checkpoint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CheckpointFault {
    /// It cannot be read.
    Malformed,
    /// It is of another log.
    OtherWriter,
    /// There is no public key of this id.
    UnknownKey(CheckpointKeyId),
    /// Its signature is not valid.
    Signature,
    /// It covers no more than the one before it.
    NotAhead,
    /// It covers records that are not there.
    Ahead,
    /// It covers records too far back.
    Behind,
    /// It covers other records.
    OtherRecords,
    /// The life of the key process that signed it had ended.
    BootEnded,
    /// It was signed before the one before it.
    ClockBack,
}

impl fmt::Display for Fault {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            segment,
            offset,
            sequence,
            what,
            ..
        } = self;
        write!(out, "segment {segment}, byte {offset}, record {sequence}")?;
        if let Some(id) = &self.event_id {
            write!(out, " (event {})", id.escape_debug())?;
        }
        write!(out, ": {what}")?;
        let Some(before) = &self.before else {
            return Ok(());
        };
        let after = self.after.as_ref().map_or(0, |after| after.sequence);
        write!(
            out,
            "; the fault is between the checkpoints at {after} and {} records",
            before.sequence
        )
    }
}

impl fmt::Display for What {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self {
            Self::Damaged => "the frame is damaged or was modified",
            Self::BeginsLate => {
                "the log is incomplete: earlier segments are missing, and no signed statement says that they were pruned"
            }
            Self::HeaderWithin => "the segment contains a misplaced header",
            Self::OtherWriter => "the segment belongs to another log",
            Self::OtherSegment(stated) => {
                return write!(out, "the header belongs to segment {stated}");
            }
            Self::NotContinued(stated) => {
                return write!(
                    out,
                    "the segment does not continue the previous one: its header reports {stated} earlier records"
                );
            }
            Self::UnknownKind => "the frame type is unknown to this version",
            Self::Checkpoint(fault) => return fault.fmt(out),
            Self::KeptOfOtherLog => "the saved checkpoint belongs to another log",
            Self::KeptDiffers => "the saved checkpoint does not match the records",
            Self::Cut(covered) => {
                return write!(
                    out,
                    "the log is truncated: the saved checkpoint covers {covered} records"
                );
            }
        };
        out.write_str(text)
    }
}

impl fmt::Display for CheckpointFault {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Malformed => "the checkpoint is malformed",
            Self::OtherWriter => "the checkpoint belongs to another log",
            Self::UnknownKey(key) => {
                return write!(
                    out,
                    "the checkpoint is signed by key {}, whose public key is not available",
                    hex::encode(key)
                );
            }
            Self::Signature => "the checkpoint's signature is not valid",
            Self::NotAhead => "the checkpoint covers no more records than the previous one",
            Self::Ahead => "the checkpoint covers more records than the log contains",
            Self::Behind => "the checkpoint is too far from the records that it covers",
            Self::OtherRecords => "the checkpoint does not match the records",
            Self::BootEnded => "the checkpoint is signed by a key process that had already exited",
            Self::ClockBack => "the checkpoint's time is earlier than the previous checkpoint's by more than the clock tolerance",
        })
    }
}
