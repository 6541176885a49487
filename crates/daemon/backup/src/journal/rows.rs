//! Reads the records that journals have written, without restoring them.

use std::sync::Arc;

use strongroom_base::UnixMillis;
use strongroom_store::{Change, Row, SealedStore};

use super::archive::Archive;
use super::fault::{Fault, Flaw};
use super::file::JournalFile;
use crate::schedule::{Series, Target};

/// The selected rows of one file. A restore up to that file has them.
pub struct Written<T> {
    /// The name of the journal.
    pub journal: String,
    /// The number of the file.
    pub file: u64,
    /// When it was made.
    pub time: UnixMillis,
    /// The values that the caller made of its rows and intents.
    pub values: Vec<T>,
}

/// Gives `take` what `select` makes of the rows in each journal file of `domain`, the oldest first.
/// Returns why any files or journals were skipped. Blocks.
pub fn read_rows<T, E>(
    target: &Arc<dyn Target>,
    domain: [u8; 16],
    keys: &SealedStore,
    select: fn(&SealedStore, Row<'_>) -> Option<T>,
    mut take: impl FnMut(Written<T>) -> Result<(), E>,
) -> Result<Vec<String>, E> {
    let first = Archive::new(
        target,
        Series {
            domain,
            history: None,
        },
    );
    let others = match first.others() {
        Ok(others) => others,
        Err(error) => return Ok(vec![format!("{target}: {error}")]),
    };
    let mut skipped = Vec::new();
    for archive in [first].iter().chain(&others) {
        let numbers = archive.numbers(1).unwrap_or_else(|fault| {
            skipped.push(format!("{}: {fault}", archive.name));
            Vec::new()
        });
        let mut open = archive.reader();
        for number in numbers {
            match open(number).and_then(|source| read_file(archive, number, source, keys, select)) {
                Ok(written) => take(written)?,
                // Retention has removed it since it was listed.
                Err(Fault::File(_, Flaw::Missing)) => {}
                Err(fault @ Fault::File(..)) => skipped.push(fault.to_string()),
                Err(fault) => {
                    skipped.push(format!("{}: {fault}", archive.name));
                    break;
                }
            }
        }
    }
    Ok(skipped)
}

fn read_file<T>(
    archive: &Archive,
    number: u64,
    source: impl std::io::Read,
    keys: &SealedStore,
    select: fn(&SealedStore, Row<'_>) -> Option<T>,
) -> Result<Written<T>, Fault> {
    let mut values = Vec::new();
    let file = JournalFile::read_with_rows(source, &mut |row| values.extend(select(keys, row)))
        .map_err(|fault| Fault::of_file(&archive.path(number), fault))?;
    let intents = file
        .id
        .verify(keys, file.root())
        .ok_or_else(|| archive.flawed(number, Flaw::Forged))?;
    for write in intents.iter().flat_map(|intent| &intent.writes) {
        if let (Change::Put(value), Some(version)) = (&write.change, write.expect.next_version()) {
            values.extend(select(
                keys,
                Row {
                    key: &write.key,
                    version,
                    value,
                },
            ));
        }
    }
    Ok(Written {
        journal: archive.name.clone(),
        file: number,
        time: file.summary.made,
        values,
    })
}
