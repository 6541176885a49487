//! Describes the periods of a search in which an HSM's uses may be missing from the log. The API
//! and the search of a data folder both take them from the log's own records of those gaps.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use serde_json::Value;
use strongroom_aws::time::{iso8601, parse_iso8601};
use strongroom_base::UnixMillis;

/// The most gaps that a search describes one by one.
const DESCRIBED_MAX: usize = 10;
const FURTHER: &str = "The record of HSM key uses may have further gaps in this period. Search for the operation HsmUseGap to list them.";

/// The gaps that overlap the period of a search.
pub struct HsmGaps {
    period: RangeInclusive<UnixMillis>,
    reasons: BTreeSet<String>,
}

impl HsmGaps {
    pub fn new(period: RangeInclusive<UnixMillis>) -> Self {
        Self {
            period,
            reasons: BTreeSet::new(),
        }
    }

    /// Takes the JSON of a gap's event. A gap is recorded after its end, so its event can be later
    /// than the period.
    pub fn add(&mut self, event: &str) {
        match describe(event) {
            Some((gap, _))
                if gap.end() < self.period.start() || gap.start() > self.period.end() => {}
            Some((_, reason)) if self.reasons.len() < DESCRIBED_MAX => {
                self.reasons.insert(reason);
            }
            Some(_) | None => self.add_unread(),
        }
    }

    /// Notes that there may be gaps whose events were not read.
    pub fn add_unread(&mut self) {
        self.reasons.insert(FURTHER.to_owned());
    }

    /// Returns the cause and the remedy of each.
    pub fn into_reasons(self) -> BTreeSet<String> {
        self.reasons
    }
}

fn describe(event: &str) -> Option<(RangeInclusive<UnixMillis>, String)> {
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
    Some((from..=until, reason))
}
