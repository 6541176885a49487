//! Finds the expired segments. It remembers each segment that it reads, so a round with nothing to
//! prune reads none.

use std::collections::BTreeMap;
use std::io;

use strongroom_audit::retention::{Age, Cutoff, Summary};

use super::files::{SegmentFile, blocking};

/// The most segments that are remembered: a terabyte of full ones.
const SUMMARIES_MAX: usize = 65_536;

/// The summaries of the oldest segments, each with the length that it describes.
#[derive(Default)]
pub(super) struct Survey(BTreeMap<u64, (u64, Summary)>);

impl Survey {
    /// Returns how many of the oldest `files` have expired.
    pub(super) async fn count_expired(
        &mut self,
        files: &[SegmentFile],
        cutoff: Cutoff,
    ) -> io::Result<usize> {
        let mut count = 0;
        for (index, file) in files.iter().enumerate() {
            // A segment only gains newer records, so if its known summary has not expired, it need
            // not be read again.
            let known = self.0.get(&file.number).map(|(_, known)| known.age(cutoff));
            if known == Some(Age::Current) {
                break;
            }
            let summary = self.summary(file).await?;
            let is_next_and_closed = count > 0 && count == index && index + 1 < files.len();
            match summary.age(cutoff) {
                Age::Current => break,
                Age::Expired => count = index + 1,
                // A crash can leave a segment without a header. The log cannot begin with such a
                // segment, so it is removed with the expired segments before it.
                Age::Undated if summary.records == 0 && is_next_and_closed => count = index + 1,
                Age::Undated => {}
            }
        }
        Ok(count)
    }

    /// Returns the summary of the first of `files` that has records.
    pub(super) async fn first_with_records(
        &mut self,
        files: &[SegmentFile],
    ) -> io::Result<Option<Summary>> {
        for file in files {
            let summary = self.summary(file).await?;
            if summary.records > 0 {
                return Ok(Some(summary));
            }
        }
        Ok(None)
    }

    /// Forgets the segments before `number`.
    pub(super) fn forget_before(&mut self, number: u64) {
        self.0 = self.0.split_off(&number);
    }

    async fn summary(&mut self, file: &SegmentFile) -> io::Result<Summary> {
        if let Some((length, summary)) = self.0.get(&file.number)
            && *length == file.length
        {
            return Ok(*summary);
        }
        let owned = file.clone();
        let summary = blocking(move || owned.summarize()).await?;
        self.0.insert(file.number, (file.length, summary));
        if self.0.len() > SUMMARIES_MAX {
            self.0.pop_last();
        }
        Ok(summary)
    }
}
