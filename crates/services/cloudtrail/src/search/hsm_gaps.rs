//! Describes the periods of a search in which an HSM's uses may be missing from the log. The API
//! and the search of a data folder both take them from the log's own records of those gaps, and from
//! the progress of the running HSMs. The rule is in docs/design/hsm-uses.md.

use std::collections::BTreeSet;
use std::io;
use std::ops::RangeInclusive;
use std::time::Duration;

use serde_json::Value;
use strongroom_audit::cloudtrail::{DENIED_OVERFLOW, Filter, OutcomeFilter, hsm_use_of};
use strongroom_aws::time::{iso8601, parse_iso8601};
use strongroom_base::UnixMillis;
use strongroom_core::audit::hsm_progress::{HsmProgress, PROGRESS_AGE_MAX};

/// The most gaps that a search describes one by one.
const DESCRIBED_MAX: usize = 10;
const FURTHER: &str = "The record of HSM key uses may have further gaps in this period. Search for the operation HsmUseGap to list them.";
/// Replaces the descriptions in a search that does not ask about an HSM.
const IN_BRIEF: &str = "Some uses of HSM keys in this period may not be recorded. Search for the operation UseHsmKey to see when and why.";
/// A progress that is further in the future was stored by a wrong clock.
const CLOCK_SKEW_MAX: Duration = Duration::from_secs(60);

/// The gaps that overlap the period of a search.
pub struct HsmGaps {
    period: RangeInclusive<UnixMillis>,
    seeks_denials: bool,
    asks_about_hsm: bool,
    /// The filter for the logged gaps that concern the search, if any can.
    of_gaps: Option<Filter>,
    reasons: BTreeSet<String>,
    notes: Vec<String>,
    /// The earliest progress of the healthy HSMs, if it is before the end of the search.
    logged_until: Option<UnixMillis>,
}

impl HsmGaps {
    /// Begins with no gap, for a search with `filter`, whose names must have been resolved.
    pub fn new(filter: &Filter, period: RangeInclusive<UnixMillis>) -> Self {
        let of_gaps = filter.of_hsm_gaps();
        let asks_about_hsm = filter.asks_about_hsm();
        let finds_uses = of_gaps.is_some() && (asks_about_hsm || !filter.needs_synonyms());
        let operations = filter.operations.iter().filter(|_| finds_uses);
        let notes = operations.filter_map(|name| {
            let kind = hsm_use_of(name).filter(|kind| !kind.eq_ignore_ascii_case(name))?;
            Some(format!(
                "An HSM does not count {name} separately, so this search finds all uses of HSM keys of the kind \"{kind}\"."
            ))
        });
        Self {
            period,
            seeks_denials: filter.outcome != Some(OutcomeFilter::Success),
            asks_about_hsm,
            notes: notes.collect(),
            of_gaps,
            reasons: BTreeSet::new(),
            logged_until: None,
        }
    }

    /// Takes the JSON of a gap's event. A gap is recorded after its end, so its event can be later
    /// than the period.
    pub fn add(&mut self, event: &str) {
        match describe(event) {
            Some((.., true)) if !self.seeks_denials => {}
            Some((gap, ..))
                if gap.end() < self.period.start() || gap.start() > self.period.end() => {}
            Some((_, reason, _)) if self.reasons.len() < DESCRIBED_MAX => {
                self.reasons.insert(reason);
            }
            Some(_) | None => self.add_unread(),
        }
    }

    /// Takes the progress of the running HSMs, of which `is_searched` selects those of the
    /// searched account and Region.
    pub fn add_progress(
        &mut self,
        progress: io::Result<Vec<HsmProgress>>,
        is_searched: impl Fn(&HsmProgress) -> bool,
        now: UnixMillis,
    ) {
        let Some(of_gaps) = &self.of_gaps else {
            return;
        };
        let cluster = of_gaps.resource.as_ref();
        let all = progress.unwrap_or_else(|error| {
            self.reasons.insert(format!(
                "Recent uses of HSM keys may be missing, because the progress of the HSMs cannot be read: {error}."
            ));
            Vec::new()
        });
        for run in all.iter().filter(|run| is_searched(run)) {
            let stored = UnixMillis(run.complete_until);
            let is_ahead = stored.since(now) > CLOCK_SKEW_MAX;
            let until = match is_ahead {
                true => UnixMillis(now.0.saturating_sub(UnixMillis(0).plus(PROGRESS_AGE_MAX).0)),
                false => stored.min(now),
            };
            if until > *self.period.end() || cluster.is_some_and(|id| *id != run.cluster) {
                continue;
            }
            if is_ahead || run.is_stalled(now) {
                let cause = match is_ahead {
                    true => "the clock of its server was ahead",
                    false => {
                        "the HSM has a backlog, its server is stopped or sealed, the cluster has not run an HSM since it was restored or upgraded, or the upgrade from 0.7.0 is not finalized"
                    }
                };
                self.reasons.insert(format!(
                    "Uses of the keys of {} from {} on may not be recorded (not-logged): {cause}. Only a search that ends by that time is complete.",
                    run.cluster,
                    second_before(until),
                ));
            } else {
                self.logged_until = Some(self.logged_until.map_or(until, |known| known.min(until)));
            }
        }
    }

    /// Notes that there may be gaps whose events were not read.
    pub fn add_unread(&mut self) {
        self.reasons.insert(FURTHER.to_owned());
    }

    /// Returns the reasons why the search is incomplete, and the notes that leave it complete.
    pub fn into_reasons_and_notes(mut self) -> (BTreeSet<String>, Vec<String>) {
        if !self.asks_about_hsm {
            let has_gaps = !self.reasons.is_empty();
            self.notes.extend(has_gaps.then(|| IN_BRIEF.to_owned()));
            return (BTreeSet::new(), self.notes);
        }
        self.notes.extend(self.logged_until.map(|time| {
            format!(
                "Uses of HSM keys from {} on may not be logged yet.",
                iso8601(time)
            )
        }));
        (self.reasons, self.notes)
    }
}

/// Returns the latest end of a search that excludes `time`. A search includes its whole last second.
fn second_before(time: UnixMillis) -> String {
    iso8601(UnixMillis(time.0.saturating_sub(1000)))
}

/// Returns the period of a gap, its description, and whether it hides only denied uses.
fn describe(event: &str) -> Option<(RangeInclusive<UnixMillis>, String, bool)> {
    let event: Value = serde_json::from_str(event).ok()?;
    let detail = |name: &str| event.get("serviceEventDetails")?.get(name)?.as_str();
    let (from, until) = (
        parse_iso8601(detail("from")?)?,
        parse_iso8601(detail("until")?)?,
    );
    let reason = format!(
        "Uses of the keys of {} from {} to {} may not be recorded ({}). Only a search before or after that period is complete.",
        detail("clusterId")?,
        second_before(from),
        // Searches begin at whole seconds, so one that begins at this time is past the gap.
        iso8601(until.plus(Duration::from_secs(1))),
        detail("cause")?,
    );
    Some((from..=until, reason, detail("cause")? == DENIED_OVERFLOW))
}
