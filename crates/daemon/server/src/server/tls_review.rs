//! Predicts whether clients accept a listener's certificate chain. Their trust stores are unknown,
//! so only what every client rejects is a defect. Anything else is a doubt.

use std::path::Path;

use rustls::pki_types::CertificateDer;
use serde::{Deserialize, Serialize};
use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
use strongroom_health::{Condition, Finding};
use strongroom_http_client::{certificates, read_pem};

use super::x509::Parsed;

/// The file beside a chain that `strongroom setup` tells clients to trust.
pub const CA_FILE: &str = "ca.pem";
/// The prefix of a line in a certificate chain's file. The line lists host names that the operator
/// has dropped from the certificate on purpose, so that their loss is not reported.
pub const REMOVED_PREFIX: &str = "# removed:";
/// The remedy for a listener's certificate.
pub(super) const REPLACE_LISTENER: &str = "replace the file and its key, or run `strongroom tls \
    renew` if it is from setup; they are reloaded within seconds";
/// The most host names to remember that earlier certificates covered and the current one does not.
const LOST_NAMES_MAX: usize = 32;

/// The problems of a certificate chain. Each problem is worded to complete the phrase "the
/// certificate in FILE".
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Review {
    /// The validity of the first certificate, in milliseconds since the Unix epoch.
    validity: Option<(i64, i64)>,
    defect: Option<String>,
    /// Problems that may make some clients reject the chain, each with the operator's next step.
    doubts: Vec<(String, String)>,
    /// The names that clients may be using, including those of earlier certificates.
    #[serde(skip)]
    names: Vec<String>,
    /// Whether the chain should lead to a CA in [`CA_FILE`]: either it does, or an earlier chain
    /// did and that file still holds a certificate.
    #[serde(skip)]
    expects_ca: bool,
}

impl Review {
    /// Reviews the `chain` from `file`, which replaces the chain of the `previous` review.
    pub(crate) fn new(file: &Path, chain: &[CertificateDer<'static>], previous: &Self) -> Self {
        // A chain that cannot be parsed gets an empty review, because clients may tolerate an
        // encoding that this parser does not.
        let chain: Option<Vec<_>> = chain.iter().map(Parsed::new).collect();
        let Some((own, others)) = chain.as_deref().and_then(<[_]>::split_first) else {
            return Self::default();
        };
        let ca_file = file.with_file_name(CA_FILE);
        let roots = ca_file.is_file().then(|| certificates(&ca_file).ok());
        let roots = roots.flatten().unwrap_or_default();
        let roots: Vec<_> = roots.iter().filter_map(Parsed::new).collect();
        let path = path_of(own, roots.iter().chain(others).collect());
        let is_root = |link: &&Parsed| roots.iter().any(|root| root.der() == link.der());
        let reaches_ca = path.iter().any(is_root);
        let mut review = Self {
            validity: Some((own.start().0, own.end().0)),
            defect: defect(own, &path),
            doubts: Vec::new(),
            names: own.names(),
            expects_ca: reaches_ca || (previous.expects_ca && !roots.is_empty()),
        };
        if review.names.is_empty() {
            review.doubt(
                "has no subject alternative name, which most clients require",
                "replace it with one that lists the server's names",
            );
        }
        if path.len() == 1 && !others.is_empty() && !own.is_issued_by(own) {
            review.doubt(
                "was not issued by any certificate that follows it",
                "append the certificate of its issuer",
            );
        }
        if review.expects_ca && !reaches_ca {
            review.doubt(
                &format!("no longer leads to the CA in {}", ca_file.display()),
                "append any intermediate certificates; if clients trust the new CA, replace or \
                 remove that file",
            );
        }
        review.find_lost_names(file, own, previous);
        review
    }

    /// Returns whether the [`CA_FILE`] beside `file` vouches for its `chain`.
    pub(crate) fn leads_to_ca(file: &Path, chain: &[CertificateDer<'static>]) -> bool {
        Self::new(file, chain, &Self::default()).expects_ca
    }

    /// Returns why every client rejects the chain at `now`.
    pub(crate) fn rejection(&self, now: UnixMillis) -> Option<String> {
        match self.validity {
            Some((_, end)) if end < now.0 => {
                Some(format!("expired at {}", iso8601(UnixMillis(end))))
            }
            _ => self.defect_at(now),
        }
    }

    /// Returns the health conditions of the chain in `file`, apart from its expiry.
    pub(super) fn findings(&self, file: &str, now: UnixMillis) -> Vec<Finding> {
        let describe = |cause: &str| format!("the certificate in {file} {cause}");
        let defect = self.defect_at(now).map(|cause| {
            Condition::TlsCertificateUnusable.found(describe(&cause), REPLACE_LISTENER)
        });
        let doubts = self.doubts.iter().map(|(cause, next_step)| {
            Condition::TlsCertificateSuspect.found(describe(cause), next_step)
        });
        defect.into_iter().chain(doubts).collect()
    }

    fn defect_at(&self, now: UnixMillis) -> Option<String> {
        match self.validity {
            Some((start, _)) if now.0 < start => Some(format!(
                "is not valid before {}, unless this machine's clock is wrong",
                iso8601(UnixMillis(start))
            )),
            _ => self.defect.clone(),
        }
    }

    fn find_lost_names(&mut self, file: &Path, own: &Parsed, previous: &Self) {
        let removed = removed_names(file);
        let earlier = previous.names.iter();
        let lost = earlier.filter(|name| !own.covers(name) && !removed.contains(name));
        let lost: Vec<_> = lost.take(LOST_NAMES_MAX).cloned().collect();
        if !lost.is_empty() {
            self.doubt(
                &format!("no longer covers {}", lost.join(", ")),
                &format!(
                    "replace it; if that is intended, add the line `{REMOVED_PREFIX} {}` to the \
                     file, or restart",
                    lost.join(" ")
                ),
            );
        }
        self.names.extend(lost);
    }

    fn doubt(&mut self, cause: &str, next_step: &str) {
        self.doubts.push((cause.to_owned(), next_step.to_owned()));
    }
}

/// Returns the names that `file` lists after [`REMOVED_PREFIX`].
pub fn removed_names(file: &Path) -> Vec<String> {
    // Only a regular file is read again, because a pipe can be read only once.
    let Some(Ok(text)) = file.is_file().then(|| read_pem(file)) else {
        return Vec::new();
    };
    let lines = text.expose().lines();
    let lists = lines.filter_map(|line| line.strip_prefix(REMOVED_PREFIX));
    lists
        .flat_map(str::split_whitespace)
        .map(str::to_owned)
        .collect()
}

/// Returns `own` and its issuers among `candidates`, which clients accept in any order.
fn path_of<'c>(own: &'c Parsed, mut candidates: Vec<&'c Parsed>) -> Vec<&'c Parsed> {
    let (mut path, mut last) = (vec![own], own);
    while !last.is_issued_by(last)
        && let Some(index) = candidates
            .iter()
            .position(|issuer| last.is_issued_by(issuer))
    {
        last = candidates.remove(index);
        path.push(last);
    }
    path
}

fn defect(own: &Parsed, path: &[&Parsed]) -> Option<String> {
    if !own.allows_server_auth() {
        return Some("lacks the extended key usage serverAuth".to_owned());
    }
    let is_forbidden = |name: &String| path.iter().skip(1).any(|issuer| !issuer.permits(name));
    let name = own.names().into_iter().find(is_forbidden)?;
    Some(format!(
        "lists {name}, which the name constraints of its CA forbid"
    ))
}
