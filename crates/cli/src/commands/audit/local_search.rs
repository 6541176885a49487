//! Searches the logs in a data folder, without the store or the index.

use std::collections::{HashMap, HashSet};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use strongroom_audit::Record;
use strongroom_audit::cloudtrail::{self, Event, Filter, SessionQuery, started_session};
use strongroom_backup::serving::has_served;
use strongroom_base::id::Region;
use strongroom_base::{Env, UnixMillis};
use strongroom_cli_client::commands::audit::source::Coverage;
use strongroom_core::audit::server_events::ends_restore;
use strongroom_core::kms::standbys;
use strongroom_core::state::hold::MARKER_FILE;
use strongroom_service_cloudtrail::copies::registry::EXPIRED;
use strongroom_service_cloudtrail::search::{Gap, Scope};

use super::{copies, segments};
use crate::Failed;

/// The most event IDs that are remembered. Duplicates are close together.
const SEEN_MAX: usize = 1 << 20;

/// The most sessions that are followed.
const SESSIONS_MAX: usize = 1 << 20;

/// The other nodes whose logs are searched.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OtherNodes {
    None,
    Former,
    All,
}

/// Finds the earliest start of the unattributed sessions that made calls in the period.
#[derive(Default)]
struct Origins {
    /// The start of the chain of each chained session, by access key ID.
    chains: HashMap<String, UnixMillis>,
    earliest: Option<UnixMillis>,
}

impl Origins {
    fn note(&mut self, filter: &Filter, period: &RangeInclusive<UnixMillis>, record: &Record) {
        if filter.principal.is_none() || record.identity.session.is_none() {
            return;
        }
        let Some(start) = cloudtrail::events(record)
            .first()
            .and_then(|event| filter.unattributed_since(event))
        else {
            return;
        };
        let origin = *self
            .chains
            .get(&record.identity.access_key_id)
            .unwrap_or(&start);
        if let Some(id) = started_session(record)
            && self.chains.len() < SESSIONS_MAX
        {
            self.chains.insert(id.to_owned(), origin);
        }
        if period.contains(&record.time) {
            self.earliest = Some(
                self.earliest
                    .map_or(origin, |earliest| earliest.min(origin)),
            );
        }
    }
}

/// Passes each record with matching events to `take`, log by log, oldest first.
pub(super) fn search(
    data: &Path,
    others: OtherNodes,
    mut filter: Filter,
    region: Option<&Region>,
    period: &RangeInclusive<UnixMillis>,
    mut take: impl FnMut(&Record, &[Event<'_>]) -> Result<(), Failed>,
) -> Result<Coverage, Failed> {
    let (mut listed, mut coverage) = (Vec::new(), Coverage::default());
    let logs = if others == OtherNodes::None && !filter.needs_synonyms() {
        Vec::new()
    } else {
        copies::logs(data)?
    };
    // A name can have been given on any node.
    let (mut linking, mut pruned_before) = (Vec::new(), None);
    // The end of the last gap.
    let mut lost_before = None;
    for log in &logs {
        let is_searched =
            others == OtherNodes::All || others == OtherNodes::Former && log.ended.is_some();
        if !is_searched && !filter.needs_synonyms() {
            continue;
        }
        let segments = copies::segments(data, log)?;
        let start = match log.first {
            EXPIRED => log.ended.map(UnixMillis::from),
            // The oldest segments may have been pruned since they were listed.
            _ => segments
                .chunks(1)
                .find_map(|oldest| segments::pruned_before(oldest).ok())
                .flatten(),
        };
        pruned_before = pruned_before.max(start);
        linking.extend_from_slice(&segments);
        if !is_searched {
            continue;
        }
        coverage.start = coverage.start.max(start);
        lost_before = lost_before.max(segments::broken_before(&segments)?);
        let has_gap = log.first != EXPIRED
            && match log.ended.map(UnixMillis::from) {
                None => segments.is_empty(),
                Some(ended) => {
                    let extent = copies::extent(&segments)?;
                    lost_before = lost_before.max(log.lost_before(extent).map(UnixMillis::from));
                    ended >= *period.start() && log.may_hide_events(extent, (*period.end()).into())
                }
            };
        coverage
            .gaps
            .extend(has_gap.then(|| Gap::MissingRecords.message().to_owned()));
        listed.extend(segments);
    }
    let own = segments::of_data(data)?;
    linking.extend_from_slice(&own);
    listed.extend(own);
    if filter.needs_synonyms() {
        resolve(&mut filter, &linking);
    }
    // Versions before the chain could write a record twice after a crash.
    let mut seen = HashSet::new();
    // A restore that no server has recorded yet may have lost any event until now. The log of a
    // serving standby has all of its own calls.
    let is_unrecorded = data.join(MARKER_FILE).exists() && !has_served(data);
    let mut restored = is_unrecorded.then(|| Env::system().clock.now());
    // The list of logs has a loss only once a server has recorded the replacement of the log.
    let has_unlisted_gap = segments::lost_end(data)?.is_some() || copies::has_unlisted(data)?;
    if has_unlisted_gap {
        lost_before = lost_before.max(Some(Env::system().clock.now()));
    }
    let mut origins = Origins::default();
    for (_, path) in listed {
        segments::read(&path, &mut |record| {
            restored = restored.max(ends_restore(record).then_some(record.time));
            origins.note(&filter, period, record);
            if seen.len() >= SEEN_MAX {
                seen.clear();
            }
            if !period.contains(&record.time) || !seen.insert(record.event_id.clone()) {
                return Ok(());
            }
            let mut events = cloudtrail::events(record);
            events.retain(|event| filter.matches(event));
            if events.is_empty() || region.is_some_and(|region| *region != record.region) {
                Ok(())
            } else {
                coverage.has_events = true;
                take(record, &events)
            }
        })?;
    }
    coverage.start = coverage.start.max(segments::missing_before(data)?);
    coverage.synonyms = filter.synonyms.names().cloned().collect();
    coverage.start = coverage.start.max(lost_before);
    let pruned_before = pruned_before.max(coverage.start);
    coverage.start = coverage.start.max(restored);
    let sessions = filter.synonyms.sessions.len();
    coverage.sessions = Some(sessions);
    let is_origin_lost = origins.earliest.is_some() && origins.earliest < coverage.start;
    let gaps = [
        (has_unlisted_gap || segments::has_open_break(data, *period.start())?)
            .then_some(Gap::MissingRecords),
        Gap::of_names(&filter, Scope::Folder, pruned_before, *period.start()),
        Gap::of_standbys(&standbys::listed_in(data)?, *period.start(), *period.end()),
        Gap::of_empty_result(&filter).filter(|_| !coverage.has_events),
        is_origin_lost.then_some(Gap::PrunedSignIn),
        (sessions >= SESSIONS_MAX).then_some(Gap::TooManySessions),
    ];
    coverage
        .gaps
        .extend(gaps.iter().flatten().map(|gap| gap.message().to_owned()));
    Ok(coverage)
}

/// Collects synonyms from all records. Their limit also ends the passes.
fn resolve(filter: &mut Filter, listed: &[(u64, PathBuf)]) {
    filter.add_spellings();
    // Each of these can lead to a record that the pass has already read.
    let leads = |filter: &Filter| {
        let known = &filter.synonyms;
        known.renamings() + known.principals.len() + known.sessions.len()
    };
    loop {
        let known = leads(filter);
        for (_, path) in listed {
            // The search itself reports damage, after the records before it.
            let _ = segments::read(path, &mut |record| {
                for event in cloudtrail::events(record) {
                    filter.session_query = (filter.synonyms.sessions.len() < SESSIONS_MAX)
                        .then_some(SessionQuery::StartsAndSynonyms);
                    let synonyms = filter.synonyms_in(&event);
                    filter.synonyms.add(synonyms);
                }
                Ok(())
            });
        }
        if leads(filter) == known {
            return;
        }
    }
}
