//! The expiry of the certificates on which connections to etcd depend.

use std::path::Path;

use rustls::pki_types::{CertificateDer, UnixTime};
use strongroom_health::{Condition, EXPIRY_NOTICE, Finding};
use x509_cert::Certificate;
use x509_cert::der::{DateTime, Decode};

const RENEW_AUTHORITY: &str = "renew it on every machine, then restart etcd's members one by one";

/// The certificates of a file or a handshake, in their order.
#[derive(Default)]
pub(crate) struct Chain(Vec<Certificate>);

impl Chain {
    /// Omits what cannot be parsed. A handshake reports that.
    pub(crate) fn parse(certificates: &[CertificateDer<'_>]) -> Self {
        let parsed = certificates.iter().map(|der| Certificate::from_der(der));
        Self(parsed.flatten().collect())
    }

    /// Returns when the first of its certificates expires.
    pub(crate) fn expiry(&self) -> Option<DateTime> {
        self.0.iter().map(not_after).min()
    }

    /// Announces the expiry of the chain's authority among `roots`, from the file `path`. Roots
    /// that issued nothing in use, or that the file also has in a renewed form, do not matter.
    pub(crate) fn announce_authority(&self, roots: &Self, path: &Path) -> Option<Finding> {
        let issuer = self.0.last()?.tbs_certificate().issuer();
        let is_issuer = |root: &&Certificate| root.tbs_certificate().subject() == issuer;
        let until = roots.0.iter().filter(is_issuer).map(not_after).max()?;
        let what = format!("the CA certificate in {}", path.display());
        announce(&what, until, RENEW_AUTHORITY)
    }
}

/// Returns a finding if the certificate `what`, valid until `until`, has expired or soon will.
pub(crate) fn announce(what: &str, until: DateTime, next_step: &str) -> Option<Finding> {
    // The clock with which rustls verifies certificates.
    let now = UnixTime::now().as_secs();
    let (condition, verb) = match until.unix_duration().as_secs().checked_sub(now) {
        None => (Condition::EtcdCertificateExpired, "expired"),
        Some(left) if left <= EXPIRY_NOTICE.as_secs() => {
            (Condition::EtcdCertificateExpiring, "expires")
        }
        Some(_) => return None,
    };
    Some(condition.found(format!("{what} {verb} at {until}"), next_step))
}

fn not_after(certificate: &Certificate) -> DateTime {
    let validity = certificate.tbs_certificate().validity();
    validity.not_after.to_date_time()
}
