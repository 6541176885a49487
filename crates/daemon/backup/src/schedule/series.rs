//! The backups of one series in a target: how the next is added, and which ones are surplus.

use std::io::{self, BufReader, Read};
use std::time::Duration;

use strongroom_store::BackupFault;

use super::fault::Fault;
use super::name::{Name, Series};
use super::source::Source;
use super::target::Target;
use crate::reading::{self, NotRead};
use crate::schedule::status::distance;

/// Returns a verified backup that follows the one numbered `last_number`.
///
/// If an earlier round has stored one within `interval`, but could not verify or record it, no
/// other is made: retries must not fill the target or displace older backups.
pub(super) fn produce(
    target: &dyn Target,
    series: &Series,
    source: &Source,
    last_number: u64,
    interval: Duration,
) -> Result<Name, Fault> {
    let newest = target
        .list(series)
        .map_err(Fault::Target)?
        .into_iter()
        .max();
    let name = match newest {
        Some(name)
            if name.number() > last_number && distance(name.time(), source.made) < interval =>
        {
            name
        }
        newest => {
            // A full disk may have kept earlier backups from being recorded.
            let number = newest.map_or(0, |name| name.number()).max(last_number);
            let name = Name::new(series, number.saturating_add(1), source.made);
            target.sweep(series);
            target.store(&name, source)?;
            name
        }
    };
    match verify(&name, target.open(&name).map_err(Fault::Unread)?) {
        Ok(()) => Ok(name),
        Err(NotRead::Backup(BackupFault::Read(error))) => Err(Fault::Unread(error)),
        // It is intact for the version that made it.
        Err(error @ NotRead::Backup(BackupFault::Newer { .. })) => Err(Fault::Damaged(error)),
        Err(error) => {
            if let Err(error) = target.remove(&name) {
                tracing::warn!(%error, backup = name.as_str(), "cannot remove a damaged backup");
            }
            Err(Fault::Damaged(error))
        }
    }
}

/// Returns the backups to remove so that `keep` remain up to `verified`, the oldest first.
pub(super) fn surplus(target: &dyn Target, verified: &Name, keep: usize) -> io::Result<Vec<Name>> {
    let mut names = target.list(verified.series())?;
    names.sort();
    names.dedup();
    // If the verified backup has gone, all others stay.
    let count = names.binary_search(verified).map_or(0, |index| index + 1);
    names.truncate(count.saturating_sub(keep.max(1)));
    Ok(names)
}

/// Checks that `stored` is a whole backup, and the one called `name`.
pub(crate) fn verify(name: &Name, stored: impl Read) -> Result<(), NotRead> {
    let summary = reading::read(BufReader::new(stored), &mut |_, _| {})?;
    name.describes(&summary)
        .then_some(())
        .ok_or(NotRead::Strange)
}

#[cfg(test)]
mod tests;
