//! Revokes sessions (docs/design/authorization.md, "Sessions and revocation"). Sessions are not
//! stored, so they are ended through their *sources*: the access keys, users, roles and providers
//! from which they derive.
//!
//! A session token names each [`Source`] of its session. Whenever a source's sessions are ended,
//! the source gets a *mark*: a number that is higher than all earlier marks. A token carries the
//! highest mark that existed when its session began. The session has ended if one of its sources
//! has a higher mark. Unlike a comparison with a cut-off time, this works even if clocks are wrong.
//!
//! A token also names the *right* that each source used to start the next session of the chain,
//! such as the ID of the role that it assumed. An *end* is one revocation of a source's sessions.
//! It can *keep* some rights: the sessions that were started with those rights stay valid.

pub mod earlier;
mod sources;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_base::UnixMillis;
use strongroom_store::{Cursor, Expect, Name, StoreVersion, Table};

use crate::failure::Failure;
use crate::state::State;
use crate::storage::records::{Millis, SessionRecord, records};
use crate::storage::repository::{Changes, Repository};
use crate::storage::scan;
use crate::storage::session_source::{SessionSource, SessionSources};
use earlier::EndedSessionsRecord;
pub use sources::{FEDERATION, OWN_SESSION, Source, sources_for};

/// STS API, GetSessionToken: the longest session of any kind.
pub const SESSION_MAX: Duration = Duration::from_secs(36 * 60 * 60);
/// STS API, AssumeRole: the longest session of a role.
pub const ROLE_SESSION_MAX: Duration = Duration::from_secs(12 * 60 * 60);
/// The maximum number of rights whose sessions survive the end of one source. It bounds the size of
/// a record.
pub const KEPT_RIGHTS_MAX: usize = 4096;
/// Covers the differences between the clocks of nodes.
const CLOCK_MARGIN: Duration = Duration::from_secs(5 * 60);
const NO_MARK: Millis = Millis(0);
const RECORDS_PER_COMMIT: usize = 64;
const COMMIT_ATTEMPTS: usize = 8;
const REVISION_GROUP: &str = "ended sources";
/// Sets these records apart from the others in their table.
const NAME_PREFIX: &[u8] = b"sources";

/// The two marks that apply to all sources: the latest, and the highest whose record was deleted.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct MarksRecord {
    /// The mark of the most recent end of any source. New sessions carry it.
    #[n(0)]
    latest: Millis,
    /// The highest mark whose record was deleted. A record is deleted when the sessions that began
    /// before its mark should all have expired. Sessions with a lower mark are refused, in case a
    /// wrong clock or a stale standby has given them more time.
    #[n(1)]
    forgotten: Millis,
}

/// The last end of a source's sessions.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct EndedSourceRecord {
    /// The source, by a name that is unique across all accounts ([`SessionSource::name`]).
    #[n(0)]
    name: String,
    /// The mark of this end. It is derived from the time, so that marks keep growing even after an
    /// older backup is restored.
    #[n(1)]
    mark: Millis,
    /// The system time of the end. No decision on a request depends on it.
    #[n(2)]
    ended: Millis,
    /// The time by which all ended sessions have expired, so that this record can be deleted.
    #[n(3)]
    expires: Millis,
    /// The rights that this end keeps.
    ///
    /// A session that was started with one of them stays valid if its mark is at least the value
    /// here. A session with a lower mark was revoked by an earlier end.
    #[n(4)]
    kept: BTreeMap<String, Millis>,
}

records!(EndedSessionsRecord, EndedSourceRecord, MarksRecord);

impl MarksRecord {
    const INITIAL: Self = Self {
        latest: NO_MARK,
        forgotten: NO_MARK,
    };

    fn name() -> Name {
        Name::new(Table::EndedSessions, &[b"marks".as_slice()])
    }

    fn read(records: &Repository) -> Result<Self, Failure> {
        let stored = records.read::<Self>(&Self::name())?;
        Ok(stored.map_or(Self::INITIAL, |stored| stored.record))
    }

    /// Reads the record in order to replace it. A damaged record reads as the initial one, so the
    /// change repairs it.
    fn read_for_change(records: &Repository) -> Result<(Expect, Self), Failure> {
        let (expect, marks) = records.read_replaceable::<Self>(&Self::name())?;
        Ok((expect, marks.unwrap_or(Self::INITIAL)))
    }

    fn stage(&self, changes: Changes, expect: Expect) -> Changes {
        changes
            .put(Self::name(), expect, self)
            .revising(REVISION_GROUP, b"")
    }
}

impl EndedSourceRecord {
    fn admits(&self, source: &SessionSource, mark: Millis) -> bool {
        let earliest = source.right.as_ref().and_then(|right| self.kept.get(right));
        mark >= *earliest.unwrap_or(&self.mark)
    }
}

/// The sessions of one source that are to end.
pub struct End {
    name: String,
    kept: BTreeSet<String>,
}

impl End {
    /// Ends all sessions of `source`.
    pub fn all(source: Source<'_>) -> Self {
        Self::except(source, BTreeSet::new())
    }

    /// Ends all sessions of `source`, except those that `source` started with a right in `kept`.
    /// That set may have at most [`KEPT_RIGHTS_MAX`] entries.
    pub fn except(source: Source<'_>, kept: BTreeSet<String>) -> Self {
        let name = source.name();
        Self { name, kept }
    }

    fn stage(&self, state: &State, changes: Changes, mark: Millis) -> Result<Changes, Failure> {
        let name = store_name(&self.name);
        let (expect, before) = state.records.read_replaceable::<EndedSourceRecord>(&name)?;
        // INVARIANT: sessions that an earlier end has ended stay ended, even if their right has
        // been granted again and is kept now. If the earlier record is damaged, it may have ended
        // any session, so none is kept.
        let earliest = |right: &String| match &before {
            Some(before) => before.kept.get(right).copied().unwrap_or(before.mark),
            None if expect == Expect::Absent => NO_MARK,
            None => mark,
        };
        let kept = self.kept.iter();
        let record = EndedSourceRecord {
            name: self.name.clone(),
            mark,
            ended: state.env.clock.now().into(),
            expires: state.access_time().plus(SESSION_MAX + CLOCK_MARGIN).into(),
            kept: kept.map(|right| (right.clone(), earliest(right))).collect(),
        };
        Ok(changes.put(name, expect, &record))
    }
}

/// Adds `ends` to `changes`. Call it at most once for each commit. The store must be
/// [able](is_possible) to hold them.
///
/// A session that starts during that commit can read the new mark, and still be authorized from a
/// cache that has the revoked right. It would then escape the end. The caller must prevent that, or
/// else call [`end`] after the commit.
pub fn stage(state: &State, changes: Changes, ends: &[End]) -> Result<Changes, Failure> {
    let (expect, mut marks) = MarksRecord::read_for_change(&state.records)?;
    let next = Millis(marks.latest.0.saturating_add(1));
    marks.latest = next.max(state.access_time().into());
    let mut changes = marks.stage(changes, expect);
    for end in ends {
        changes = end.stage(state, changes, marks.latest)?;
    }
    Ok(changes)
}

/// Returns whether sessions can be ended by their sources. That needs stored version 5, because
/// release 0.7.0 would ignore the records and keep accepting the sessions.
pub fn is_possible(records: &Repository) -> Result<bool, Failure> {
    Ok(records.version()? >= StoreVersion::V5)
}

/// Ends sessions on all nodes. Call it only if [`is_possible`] returns true, and after the change
/// that prevents new sessions.
pub async fn end(state: &State, ends: &[End]) -> Result<(), Failure> {
    let rights = ends.iter().map(|end| end.kept.len()).max().unwrap_or(0);
    let count = (KEPT_RIGHTS_MAX / rights.max(1)).clamp(1, RECORDS_PER_COMMIT);
    for chunk in ends.chunks(count) {
        let _guard = state.ending_sessions.lock().await;
        for attempt in 1..=COMMIT_ATTEMPTS {
            let changes = stage(state, Changes::default().using_reserve(), chunk)?;
            match state.records.commit(changes).await {
                Ok(()) => break,
                Err(Failure::Conflict) if attempt < COMMIT_ATTEMPTS => {}
                Err(failure) => return Err(failure),
            }
        }
    }
    Ok(())
}

/// Returns whether the last end of `source` has revoked a session, which `source` started with
/// `right` at the system time `started`. Reports call this. They have no session token and thus no
/// mark, so it compares times instead.
pub fn was_ended(
    records: &Repository,
    source: Source<'_>,
    right: &str,
    started: UnixMillis,
) -> Result<bool, Failure> {
    Ok(read(records, &source.name())?.is_some_and(|record| {
        record.ended >= Millis::from(started) && !record.kept.contains_key(right)
    }))
}

/// Returns the mark of the last end of `source`. Returns `None` if there was none, or if its record
/// was deleted because the ended sessions have expired.
pub(crate) fn last_mark(
    records: &Repository,
    source: Source<'_>,
) -> Result<Option<Millis>, Failure> {
    Ok(read(records, &source.name())?.map(|record| record.mark))
}

/// Returns whether a token from before stored version 5 can still be valid.
pub fn may_have_earlier_tokens(records: &Repository) -> Result<bool, Failure> {
    Ok(MarksRecord::read(records)?.forgotten == NO_MARK)
}

/// Deletes the records whose sessions have all expired.
pub async fn forget_expired(state: &State) -> Result<(), Failure> {
    let Some(_lead) = state.lead() else {
        return Ok(());
    };
    // A development server can advance the clock of deletions without advancing that of sessions.
    // The earlier clock counts, so that no record is deleted while its sessions are unexpired.
    let now = Millis::from(state.deletion_time().min(state.access_time()));
    let records = &state.records;
    let list = |after: Option<&Cursor>, limit| {
        let table = Table::EndedSessions;
        let page = records.list_readable::<EndedSourceRecord>(table, &[NAME_PREFIX], after, limit);
        let mut page = page?.with_versions();
        page.records.retain(|stored| stored.record.expires < now);
        Ok(page)
    };
    for chunk in scan::all(list).await?.chunks(RECORDS_PER_COMMIT) {
        let _guard = state.ending_sessions.lock().await;
        let (expect, mut marks) = MarksRecord::read_for_change(records)?;
        let mut changes = Changes::default().using_reserve();
        for stored in chunk {
            marks.forgotten = marks.forgotten.max(stored.record.mark);
            changes = changes.delete(store_name(&stored.record.name), stored.version);
        }
        marks.latest = marks.latest.max(marks.forgotten);
        match records.commit(marks.stage(changes, expect)).await {
            // A conflict means that a source was ended meanwhile. The next round deletes this
            // chunk's records.
            Ok(()) | Err(Failure::Conflict) => {}
            Err(failure) => return Err(failure),
        }
    }
    Ok(())
}

/// Caches that a session was found valid, so that its requests skip the records of its sources
/// until the sessions of any source are ended.
///
/// It holds the revision of those records plus one, or 0 before the first check.
#[derive(Default)]
pub(super) struct Validity(AtomicU64);

impl Validity {
    /// Returns whether a source of `session` has ended since it began.
    pub(super) fn has_ended(
        &self,
        records: &Repository,
        session: &SessionRecord,
    ) -> Result<bool, Failure> {
        if session.sources.is_none() && earlier::has_ended(records, session)? {
            return Ok(true);
        }
        // INVARIANT: the revision is read before the records. A commit raises it only after it has
        // changed them, so a result from old records is never cached under the new revision.
        let revision = records.revision(REVISION_GROUP).wrapping_add(1);
        if self.0.load(Ordering::Relaxed) == revision {
            return Ok(false);
        }
        if have_ended(records, &sources::of(session))? {
            return Ok(true);
        }
        self.0.store(revision, Ordering::Relaxed);
        Ok(false)
    }
}

/// Returns whether the session that has these sources has ended. It uses no cache.
fn have_ended(records: &Repository, sources: &SessionSources) -> Result<bool, Failure> {
    if sources.list.is_empty() {
        return Ok(false);
    }
    for source in &sources.list {
        let record = read(records, &source.name)?;
        if record.is_some_and(|record| !record.admits(source, sources.mark)) {
            return Ok(true);
        }
    }
    // INVARIANT: `forgotten` is read last. If a source's record was deleted during the loop above,
    // `forgotten` then already includes its mark.
    Ok(sources.mark < MarksRecord::read(records)?.forgotten)
}

fn read(records: &Repository, name: &str) -> Result<Option<EndedSourceRecord>, Failure> {
    Ok(records.read(&store_name(name))?.map(|stored| stored.record))
}

fn store_name(name: &str) -> Name {
    Name::new(Table::EndedSessions, &[NAME_PREFIX, name.as_bytes()])
}

#[cfg(test)]
mod tests;
