//! Which backup a data folder was restored from, so that going back to it is one step that names it. The file only names
//! the backup: whether the store is genuine, and older than its anchor, the key process tells.

use std::io;
use std::path::Path;

use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
use strongroom_store::{read_file, replace_file};

use super::Summary;

/// The file, in the data folder.
const FILE: &str = "restored";
const FILE_BYTES_MAX: u64 = 256;
const TITLE: &str = "strongroom-restored 1";

/// The backup that a data folder was made of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Origin {
    made: UnixMillis,
    epoch: u32,
    sequence: u64,
}

impl Origin {
    pub(super) fn of(summary: &Summary) -> Self {
        Self {
            made: summary.made,
            epoch: summary.position.epoch,
            sequence: summary.position.sequence,
        }
    }

    /// That of the data folder `data`; none when it was not restored.
    ///
    /// # Errors
    /// Those of the file, and `InvalidData` when this version did not write it.
    pub fn read(data: &Path) -> io::Result<Option<Self>> {
        let Some(bytes) = read_file(&data.join(FILE), FILE_BYTES_MAX)? else {
            return Ok(None);
        };
        let origin = std::str::from_utf8(&bytes).ok().and_then(parse);
        origin.map(Some).ok_or(io::ErrorKind::InvalidData.into())
    }

    pub(super) fn write(&self, data: &Path) -> io::Result<()> {
        replace_file(data, FILE, self.text().as_bytes())
    }

    fn text(&self) -> String {
        let Self {
            made: UnixMillis(made),
            epoch,
            sequence,
        } = self;
        format!("{TITLE} {made} {epoch} {sequence}\n")
    }

    /// When the backup was made, in ISO 8601: what it is called.
    pub fn name(&self) -> String {
        iso8601(self.made)
    }

    /// Whether the store is still where it was in the backup.
    pub fn is_at(&self, epoch: u32, sequence: u64) -> bool {
        (self.epoch, self.sequence) == (epoch, sequence)
    }
}

fn parse(text: &str) -> Option<Origin> {
    let numbers = text.strip_prefix(TITLE)?.strip_suffix('\n')?;
    let mut numbers = numbers.strip_prefix(' ')?.split(' ');
    let origin = Origin {
        made: UnixMillis(numbers.next()?.parse().ok()?),
        epoch: numbers.next()?.parse().ok()?,
        sequence: numbers.next()?.parse().ok()?,
    };
    numbers.next().is_none().then_some(origin)
}
