//! Searches the logs in a data folder, without the store or the index.

use std::collections::HashSet;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use strongroom_audit::Record;
use strongroom_audit::cloudtrail::{self, Event, Filter, is_label};
use strongroom_base::UnixMillis;
use strongroom_base::id::uuid_bytes;
use strongroom_service_cloudtrail::copies::registry::EXPIRED;
use strongroom_service_cloudtrail::search::Gap;

use super::source::Coverage;
use super::{copies, segments};
use crate::Failed;

/// The most event IDs that are remembered. Duplicates are close together.
const SEEN_MAX: usize = 1 << 20;

/// The other nodes whose logs are searched.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OtherNodes {
    None,
    Former,
    All,
}

/// Passes each record with matching events to `take`, log by log, oldest first.
pub(super) fn search(
    data: &Path,
    others: OtherNodes,
    mut filter: Filter,
    period: &RangeInclusive<UnixMillis>,
    mut take: impl FnMut(&Record, &[Event<'_>]) -> Result<(), Failed>,
) -> Result<Coverage, Failed> {
    let (mut listed, mut coverage) = (Vec::new(), Coverage::default());
    let logs = if others == OtherNodes::None {
        Vec::new()
    } else {
        copies::logs(data)?
    };
    for log in logs
        .iter()
        .filter(|log| others == OtherNodes::All || log.ended.is_some())
    {
        let segments = copies::segments(data, log)?;
        let has_gap = log.first != EXPIRED
            && match log.ended {
                None => segments.is_empty(),
                Some(ended) => {
                    UnixMillis::from(ended) >= *period.start()
                        && log.may_hide_events(copies::extent(&segments)?, (*period.end()).into())
                }
            };
        coverage
            .gaps
            .extend(has_gap.then(|| Gap::MissingRecords.message().to_owned()));
        listed.extend(segments);
    }
    listed.extend(segments::of_data(data)?);
    if filter.needs_synonyms() {
        resolve(&mut filter, &listed);
    }
    // Versions before the chain could write a record twice after a crash.
    let mut seen = HashSet::new();
    for (_, path) in listed {
        segments::read(&path, &mut |record| {
            if seen.len() >= SEEN_MAX {
                seen.clear();
            }
            if !period.contains(&record.time) || !seen.insert(record.event_id.clone()) {
                return Ok(());
            }
            let mut events = cloudtrail::events(record);
            events.retain(|event| filter.matches(event));
            if events.is_empty() {
                Ok(())
            } else {
                take(record, &events)
            }
        })?;
    }
    coverage.start = segments::missing_before(data)?;
    coverage.synonyms = filter.synonyms.names().cloned().collect();
    if filter.synonyms.is_truncated {
        coverage
            .gaps
            .insert(Gap::TooManySynonyms.message().to_owned());
    }
    if coverage.start.is_some()
        && filter.resource.as_deref().is_some_and(|name| {
            is_label(name) && uuid_bytes(name).is_err() && !name.contains(":iam:")
        })
        && filter.synonyms.resources.is_empty()
    {
        let text = "The log was pruned, and may no longer say which resource has this name. Search for its ARN, or pass --endpoint-url.";
        coverage.gaps.insert(text.to_owned());
    }
    Ok(coverage)
}

/// Collects synonyms from all records. Their limit also ends the passes.
fn resolve(filter: &mut Filter, listed: &[(u64, PathBuf)]) {
    filter.add_spellings();
    loop {
        let renamings = filter.synonyms.renamings();
        for (_, path) in listed {
            // The search itself reports damage, after the records before it.
            let _ = segments::read(path, &mut |record| {
                for event in cloudtrail::events(record) {
                    let synonyms = filter.synonyms_in(&event);
                    filter.synonyms.add(synonyms);
                }
                Ok(())
            });
        }
        if filter.synonyms.renamings() == renamings {
            return;
        }
    }
}
