//! The expiry of the certificates in a configured file.

use std::path::Path;
use std::time::Duration;

use rustls::pki_types::CertificateDer;
use serde::{Deserialize, Serialize};
use strongroom_aws::strongroom::{CertificateFile, EventTime};
use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
use strongroom_crypto::certificate::Certificate;
use strongroom_health::{Condition, Finding, next_expiry};

use super::tls_review::{REPLACE_LISTENER, Review};

/// How the certificates of a file are used.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum Role {
    /// The chain of a listener, which is reloaded when it changes.
    Listener,
    /// A chain that the server presents as a client.
    Client,
    /// CAs that the server trusts.
    Trusted,
}

/// When the certificates that were loaded from a file expire.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Expiry {
    file: String,
    role: Role,
    /// In milliseconds since the Unix epoch.
    ends: Vec<i64>,
    notice: Duration,
    review: Review,
}

impl Expiry {
    /// Describes the `certificates` of `file`. Their expiry is reported `notice` in advance.
    pub fn new(
        file: &Path,
        role: Role,
        certificates: &[CertificateDer<'_>],
        notice: Duration,
    ) -> Self {
        let parsed = certificates.iter().map(|der| Certificate::read(der));
        Self {
            file: file.display().to_string(),
            role,
            ends: parsed.flatten().map(|it| it.expires().0).collect(),
            notice,
            review: Review::default(),
        }
    }

    /// Adds the problems other than expiry that `review` found in a listener's certificate chain.
    pub(crate) fn with_review(self, review: Review) -> Self {
        Self { review, ..self }
    }

    /// Returns the health conditions of the file.
    pub fn findings(&self, now: UnixMillis) -> Vec<Finding> {
        let mut findings = self.review.findings(&self.file, now);
        findings.extend(self.finding(now));
        findings
    }

    /// Returns whether this is a listener's chain with an expired certificate.
    pub(super) fn turns_clients_away(&self, now: UnixMillis) -> bool {
        matches!(self.role, Role::Listener) && self.ends.iter().any(|end| *end < now.0)
    }

    /// Describes the file for DescribeClusterStatus, unless it has no certificate.
    pub(super) fn describe(&self, now: UnixMillis) -> Option<CertificateFile> {
        let usage = match self.role {
            Role::Listener => "listener",
            Role::Client => "client",
            Role::Trusted => "trusted",
        };
        Some(CertificateFile {
            file: self.file.as_str().into(),
            usage: usage.into(),
            expires: EventTime(self.end(now)?),
        })
    }

    fn end(&self, now: UnixMillis) -> Option<UnixMillis> {
        Some(UnixMillis(match self.role {
            Role::Listener | Role::Client => self.ends.iter().copied().min()?,
            Role::Trusted => next_expiry(&self.ends, now.0)?,
        }))
    }

    /// Reports a certificate that has expired or soon will.
    fn finding(&self, now: UnixMillis) -> Option<Finding> {
        let end = self.end(now)?;
        let (condition, verb) = match end.since(now) {
            _ if end < now => (Condition::TlsCertificateExpired, "expired"),
            left if left <= self.notice => (Condition::TlsCertificateExpiring, "expires"),
            _ => return None,
        };
        let next_step = match self.role {
            Role::Listener => REPLACE_LISTENER,
            Role::Client => "replace the file and its key, and restart the server",
            Role::Trusted => "replace that certificate in the file, and restart the server",
        };
        let cause = format!("a certificate in {} {verb} at {}", self.file, iso8601(end));
        Some(condition.found(cause, next_step))
    }
}
