//! Ends sessions, which are not stored, by their sources (docs/design/authorization.md, "Sessions
//! and revocation").
//!
//! A token names each [`Source`] of its session. Every end of a source gets a *mark* that is higher
//! than all before it, and a token carries the highest mark at its start. A session has ended if one
//! of its sources has a higher mark. Unlike a cut-off time, that holds whatever the clocks say.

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

/// The range of the marks of all sources.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct MarksRecord {
    /// The mark of the last end.
    #[n(0)]
    latest: Millis,
    /// The highest mark whose record was deleted. A session that began before that end should have
    /// expired, and is refused in case a wrong clock or a stale standby has given it more time.
    #[n(1)]
    forgotten: Millis,
}

/// The last end of a source's sessions.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct EndedSourceRecord {
    /// See [`SessionSource::name`].
    #[n(0)]
    name: String,
    /// It is derived from the time, so that marks keep growing after a backup is restored.
    #[n(1)]
    mark: Millis,
    /// The system time of the end. No decision on a request depends on it.
    #[n(2)]
    ended: Millis,
    /// When all sessions that it ends have expired.
    #[n(3)]
    expires: Millis,
    /// The rights whose sessions remain valid, each with the earliest mark that those sessions may
    /// have.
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

    /// Reads it for a change, which also repairs it if it is damaged.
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

    /// Ends all sessions of `source`, except those that it started with a right in `kept`. That set
    /// may have at most [`KEPT_RIGHTS_MAX`] entries.
    pub fn except(source: Source<'_>, kept: BTreeSet<String>) -> Self {
        let name = source.name();
        Self { name, kept }
    }

    fn stage(&self, state: &State, changes: Changes, mark: Millis) -> Result<Changes, Failure> {
        let name = store_name(&self.name);
        let (expect, before) = state.records.read_replaceable::<EndedSourceRecord>(&name)?;
        // INVARIANT: a right that returns revives no session. A damaged record may have ended any.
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

/// Adds `ends` to `changes`, at most once. The store must be [able](is_possible) to hold them.
///
/// A session that starts during that commit can get the new mark while a cache still has its right.
/// The caller must prevent that, or else call [`end`] afterwards.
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

/// Returns whether sessions can be ended by their sources. Version 0.7.0 would ignore that.
pub fn is_possible(records: &Repository) -> Result<bool, Failure> {
    Ok(records.version()? >= StoreVersion::V5)
}

/// Ends sessions on all nodes. Call it after the change that prevents new ones, if it [is
/// possible](is_possible).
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

/// Returns whether the last end of `source` covered a session that it started with `right` at the
/// system time `started`. It serves reports, which have no token.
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

/// Returns the mark of the last end of `source`, until the sessions that it has ended have expired.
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
    // A development server advances the time of deletions, but not that of sessions.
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
            // A source was ended meanwhile. The next round deletes the others.
            Ok(()) | Err(Failure::Conflict) => {}
            Err(failure) => return Err(failure),
        }
    }
    Ok(())
}

/// Remembers that a session was valid, so that its requests read no record until a source ends.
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
        // INVARIANT: read before the records, because a commit raises it after they have changed.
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
    // INVARIANT: read last, so that it covers a record that was deleted meanwhile.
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
