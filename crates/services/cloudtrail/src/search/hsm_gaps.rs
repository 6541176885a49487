//! Describes the periods of a search in which an HSM's uses may be missing from the log. The API
//! and the search of a data folder both take them from the log's own records of those gaps, and from
//! the progress of the running HSMs.

use std::collections::BTreeSet;
use std::io;
use std::ops::RangeInclusive;
use std::time::Duration;

use serde_json::Value;
use strongroom_audit::cloudtrail::{DENIED_OVERFLOW, Filter, OutcomeFilter};
use strongroom_aws::time::{iso8601, parse_iso8601};
use strongroom_base::UnixMillis;
use strongroom_core::audit::hsm_progress::HsmProgress;

/// The most gaps that a search describes one by one.
const DESCRIBED_MAX: usize = 10;
const FURTHER: &str = "The record of HSM key uses may have further gaps in this period. Search for the operation HsmUseGap to list them.";

/// The gaps that overlap the period of a search.
pub struct HsmGaps {
    period: RangeInclusive<UnixMillis>,
    seeks_denials: bool,
    reasons: BTreeSet<String>,
    notes: BTreeSet<String>,
}

impl HsmGaps {
    /// Begins with no gap, for a search with `filter`.
    pub fn new(filter: &Filter, period: RangeInclusive<UnixMillis>) -> Self {
        Self {
            period,
            seeks_denials: filter.outcome != Some(OutcomeFilter::Success),
            reasons: BTreeSet::new(),
            notes: BTreeSet::new(),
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

    /// Takes the progress of the running HSMs, of which `is_searched` selects some.
    ///
    /// A search until now always ends after the progress. Unless the HSM is stalled, a note
    /// therefore says until when the answer is complete. Any other search that ends later is incomplete.
    pub fn add_progress(
        &mut self,
        progress: io::Result<Vec<HsmProgress>>,
        is_searched: impl Fn(&HsmProgress) -> bool,
        now: UnixMillis,
    ) {
        let all = progress.unwrap_or_else(|error| {
            self.reasons.insert(format!(
                "Recent uses of HSM keys may be missing, because the progress of the HSMs cannot be read: {error}."
            ));
            Vec::new()
        });
        let end = *self.period.end();
        for run in all
            .iter()
            .filter(|run| is_searched(run) && run.complete_until <= end.0)
        {
            let lead = format!(
                "Uses of the keys of {} on {} from {} on",
                run.cluster,
                run.hsm,
                iso8601(UnixMillis(run.complete_until)),
            );
            match (run.is_stalled(now), end < now) {
                (true, _) => self.reasons.insert(format!(
                    "{lead} may not be recorded (not-logged): the HSM has a backlog, or its server is stopped or sealed. Only a search that ends before that time is complete."
                )),
                (false, true) => self.reasons.insert(format!(
                    "{lead} may not be logged yet. End the search before that time, or repeat it in 15 minutes."
                )),
                (false, false) => self.notes.insert(format!("{lead} may not be logged yet.")),
            };
        }
    }

    /// Notes that there may be gaps whose events were not read.
    pub fn add_unread(&mut self) {
        self.reasons.insert(FURTHER.to_owned());
    }

    /// Returns the cause and the remedy of each gap, and the notes that leave the search complete.
    pub fn into_reasons_and_notes(self) -> (BTreeSet<String>, BTreeSet<String>) {
        (self.reasons, self.notes)
    }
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
        iso8601(from),
        // Searches begin at whole seconds, so one that begins at this time is past the gap.
        iso8601(until.plus(Duration::from_secs(1))),
        detail("cause")?,
    );
    Some((from..=until, reason, detail("cause")? == DENIED_OVERFLOW))
}
