//! Decides what the server's log says about health conditions: when each occurrence appears and
//! ends, and a reminder in between. This is unrelated to the backup journal.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use strongroom_base::Instant;
use strongroom_health::{Condition, Finding, Severity};

use super::listing::LISTED_MAX;

const CRITICAL_REMINDER: Duration = Duration::from_secs(60 * 60);
const WARNING_REMINDER: Duration = Duration::from_secs(24 * 60 * 60);

/// A line of the log.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Entry<'f> {
    Appeared(&'f Finding),
    /// A reminder, with the first finding and the number of occurrences.
    Continues(&'f Finding, usize),
    /// The end of a condition, with its cause.
    Ended(Condition, String),
}

/// The conditions that currently apply.
#[derive(Default)]
pub(super) struct Journal(BTreeMap<Condition, Tracked>);

struct Tracked {
    /// The causes that the log has named.
    logged: BTreeSet<String>,
    /// The causes of the last update. A cause is logged only if the next update still has it, so
    /// the brief conditions of a normal start are not logged.
    candidates: BTreeSet<String>,
    last_reminder: Instant,
}

impl Journal {
    /// Takes the current findings, sorted by condition, and returns the lines to log.
    pub(super) fn update<'f>(&mut self, findings: &'f [Finding], now: Instant) -> Vec<Entry<'f>> {
        let (mut before, mut entries) = (std::mem::take(&mut self.0), Vec::new());
        for group in findings.chunk_by(|first, second| first.condition == second.condition) {
            let Some(first) = group.first() else { continue };
            let mut tracked = before.remove(&first.condition).unwrap_or(Tracked {
                logged: BTreeSet::new(),
                candidates: BTreeSet::new(),
                last_reminder: now,
            });
            tracked.update(first.condition, group, &mut entries);
            if now.since(tracked.last_reminder) >= reminder_interval(first.condition) {
                tracked.last_reminder = now;
                entries.push(Entry::Continues(first, group.len()));
            }
            self.0.insert(first.condition, tracked);
        }
        for (condition, mut tracked) in before {
            tracked.update(condition, &[], &mut entries);
        }
        entries
    }
}

impl Tracked {
    fn update<'f>(
        &mut self,
        condition: Condition,
        group: &'f [Finding],
        entries: &mut Vec<Entry<'f>>,
    ) {
        let is_over = |cause: &String| group.iter().all(|finding| finding.cause != *cause);
        let ended = self.logged.extract_if(.., is_over);
        entries.extend(ended.map(|cause| Entry::Ended(condition, cause)));
        let candidates = std::mem::take(&mut self.candidates);
        for finding in group.iter().take(LISTED_MAX) {
            self.candidates.insert(finding.cause.clone());
            if candidates.contains(&finding.cause)
                && self.logged.len() < LISTED_MAX
                && self.logged.insert(finding.cause.clone())
            {
                entries.push(Entry::Appeared(finding));
            }
        }
    }
}

fn reminder_interval(condition: Condition) -> Duration {
    match condition.severity() {
        Severity::Critical => CRITICAL_REMINDER,
        Severity::Warning => WARNING_REMINDER,
    }
}

/// Writes `entry` to the log.
pub(super) fn write(entry: &Entry<'_>) {
    let (finding, occurrences) = match entry {
        Entry::Appeared(finding) => (finding, None),
        Entry::Continues(finding, count) => (finding, Some(*count)),
        Entry::Ended(condition, cause) => {
            let (condition, cause) = (condition.name(), cause.as_str());
            tracing::info!(condition, cause, "a health condition has ended");
            return;
        }
    };
    let (condition, summary) = (finding.condition.name(), finding.condition.summary());
    let (cause, next_step) = (finding.cause.as_str(), finding.next_step.as_str());
    match finding.condition.severity() {
        Severity::Critical => {
            tracing::error!(condition, cause, next_step, occurrences, "{summary}")
        }
        Severity::Warning => tracing::warn!(condition, cause, next_step, occurrences, "{summary}"),
    }
}

#[cfg(test)]
mod tests;
