//! Buffers the days on which secrets were read. Secrets Manager flushes them to the store, and a
//! serving standby reports them to the main site instead.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use strongroom_base::UnixMillis;

use crate::failure::Failure;
use crate::storage::records::Millis;
use crate::storage::secrets::SecretAttributes;
use crate::threads::sharded::{SHARDS, Sharded};

/// The maximum number of secrets in the buffer. A read that does not fit is dropped, and a later
/// read of the secret records the day.
const SECRETS_MAX: usize = 65_536;
const DAY_MILLIS: i64 = 24 * 60 * 60 * 1000;

/// The day of the last read, by version ID. If the secret has no version with that ID, the entry
/// updates only the day on which the secret as a whole was last read.
pub type Days = BTreeMap<String, Millis>;

type Lookup = Result<Option<Arc<dyn SecretAttributes>>, Failure>;

/// The reads that are not stored yet.
#[derive(Default)]
pub struct SecretReads {
    /// By the ARN of the secret.
    pub days: Sharded<String, Days>,
    has_added: AtomicBool,
}

/// Returns the start of the day of `time`, in UTC.
pub fn day_of(UnixMillis(time): UnixMillis) -> Millis {
    Millis(time - time.rem_euclid(DAY_MILLIS))
}

impl SecretReads {
    /// Notes a read of `version` on `day`, unless a later read is known.
    pub fn note(&self, arn: String, version: &str, day: Millis) {
        let mut shard = self.days.shard(&arn);
        if shard.len() >= SECRETS_MAX / SHARDS {
            return;
        }
        let days = shard.entry(arn).or_default();
        if days.get(version).is_none_or(|known| *known < day) {
            days.insert(version.to_owned(), day);
            self.has_added.store(true, Ordering::Relaxed);
        }
    }

    /// Forgets the buffered reads of `arn` if they still equal `stored`, which means that no read
    /// was added since.
    pub fn forget(&self, arn: &String, stored: &Days) {
        let mut shard = self.days.shard(arn);
        if shard.get(arn) == Some(stored) {
            shard.remove(arn);
        }
    }

    /// Notes the reads of another server.
    pub(crate) fn note_all(&self, reads: &[(String, Days)]) {
        for (arn, days) in reads {
            for (version, day) in days {
                self.note(arn.clone(), version, *day);
            }
        }
    }

    /// Returns whether a read was added since the last call of [`Self::unstored`].
    pub(crate) fn has_added(&self) -> bool {
        self.has_added.load(Ordering::Relaxed)
    }

    /// On a standby, returns the buffered reads that its store does not have yet, and forgets the
    /// other reads. `find` returns the stored secret with an ARN.
    pub(crate) fn unstored(&self, find: impl Fn(&str) -> Lookup) -> Vec<(String, Days)> {
        self.has_added.store(false, Ordering::Relaxed);
        let mut reads = self.days.all();
        reads.retain(|(arn, days)| {
            let is_obsolete = is_obsolete(find(arn), days);
            if is_obsolete {
                self.forget(arn, days);
            }
            !is_obsolete
        });
        reads
    }
}

fn is_obsolete(found: Lookup, days: &Days) -> bool {
    match found {
        Ok(Some(secret)) => days
            .iter()
            .all(|(id, day)| secret.last_read(id) >= Some(*day)),
        Ok(None) => true,
        Err(_) => false,
    }
}
