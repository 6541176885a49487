//! The health conditions: everything that needs an operator, now or soon. `strongroom status`, the
//! metrics, the log and the console all report from this list.

mod board;
mod condition;

use std::fmt::Display;
use std::time::Duration;

use serde::{Deserialize, Serialize};

pub use board::Board;
pub use condition::Condition;

/// How long before an expiry it is announced.
pub const EXPIRY_NOTICE: Duration = Duration::from_secs(30 * 24 * 60 * 60);

/// The most keys or secrets for which one condition is reported.
pub const OCCURRENCES_MAX: usize = 1000;

/// How urgent a condition is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// Calls fail, or a protection is lost.
    Critical,
    /// Calls will fail or a protection will be lost, unless someone acts.
    Warning,
}

impl Severity {
    /// Returns the name that metrics and JSON use.
    pub fn name(self) -> &'static str {
        match self {
            Self::Critical => "critical",
            Self::Warning => "warning",
        }
    }
}

/// One occurrence of a condition. Its texts contain no secrets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// What was found.
    pub condition: Condition,
    /// What is wrong, naming the file, node or resource. It stays the same while the occurrence
    /// lasts, so it gives dates instead of ages, and no changing counts.
    pub cause: String,
    /// What to do about it.
    pub next_step: String,
    /// The account whose resource it concerns, or `None` if it concerns the server.
    pub account: Option<String>,
}

impl Finding {
    /// Marks it as concerning a resource of `account`, whose principals can then read its texts.
    #[must_use]
    pub fn in_account(self, account: impl ToString) -> Self {
        let account = Some(account.to_string());
        Self { account, ..self }
    }
}

impl Condition {
    /// The conditions that follow from a choice of the operator, who may accept each by name.
    pub const ACCEPTABLE: &[Self] = &[
        Self::NoBackups,
        Self::NoJournal,
        Self::BackupSharesDisk,
        Self::NoSecretMemory,
    ];

    /// Returns an occurrence that concerns the server.
    pub fn found(self, cause: impl Into<String>, next_step: impl Into<String>) -> Finding {
        Finding {
            condition: self,
            cause: cause.into(),
            next_step: next_step.into(),
            account: None,
        }
    }
}

/// Returns the finding for the maintenance of `job`, which fails and is retried.
pub fn job_failure(job: &str, error: impl Display) -> Finding {
    Condition::JobFailing.found(
        format!("maintenance of {job} keeps failing: {error}"),
        "fix that cause; the job is retried automatically",
    )
}

/// Returns the expiry to report for a set of trusted certificates: the next one, or the last if all
/// have passed. An expired certificate beside a valid one is a leftover.
pub fn next_expiry<T: Copy + Ord>(expiries: &[T], now: T) -> Option<T> {
    let all = expiries.iter().copied();
    let next = all.clone().filter(|expiry| *expiry >= now).min();
    next.or_else(|| all.max())
}

#[cfg(test)]
mod tests;
