//! The findings of background tasks, kept until the same task replaces them.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::{Finding, job_failure};

/// A task that retries by itself is reported once it has failed this often in a row.
const FAILURES_REPORTED: u8 = 3;

/// The latest findings of each source.
#[derive(Default)]
pub struct Board(Mutex<BTreeMap<&'static str, Posting>>);

#[derive(Default)]
struct Posting {
    findings: Vec<Finding>,
    failures: u8,
}

impl Board {
    /// Replaces the findings of `source`.
    pub fn post(&self, source: &'static str, findings: impl IntoIterator<Item = Finding>) {
        let findings = findings.into_iter().collect();
        self.postings().entry(source).or_default().findings = findings;
    }

    /// Records the outcome of one attempt of `source`. A success withdraws its finding.
    pub fn record_attempt(&self, source: &'static str, failure: Option<Finding>) {
        let mut postings = self.postings();
        let Some(finding) = failure else {
            postings.remove(source);
            return;
        };
        let posting = postings.entry(source).or_default();
        posting.failures = posting.failures.saturating_add(1);
        if posting.failures >= FAILURES_REPORTED {
            posting.findings = vec![finding];
        }
    }

    /// Records the outcome of one attempt of `job`, for the condition `job_failing`.
    pub fn record_job(&self, job: &'static str, error: Option<impl Display>) {
        self.record_attempt(job, error.map(|error| job_failure(job, error)));
    }

    /// Returns whether `source` currently reports anything.
    pub fn has_findings(&self, source: &str) -> bool {
        let postings = self.postings();
        postings
            .get(source)
            .is_some_and(|posting| !posting.findings.is_empty())
    }

    /// Returns the findings of all sources.
    pub fn findings(&self) -> Vec<Finding> {
        let postings = self.postings();
        let findings = postings.values().flat_map(|posting| &posting.findings);
        findings.cloned().collect()
    }

    fn postings(&self) -> MutexGuard<'_, BTreeMap<&'static str, Posting>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
