//! The names of scheduled backups: `strongroom-DOMAIN-NUMBER-TIME-CHECK.backup`.
//!
//! The number orders them, because the clock may have been wrong. The check covers the whole domain
//! ID and the rest of the name, so that a file of another domain, or one that a person has named
//! alike, is never taken for one of them.

use strongroom_aws::time::{iso8601, parse_iso8601};
use strongroom_base::{UnixMillis, hex};
use strongroom_crypto::digest::sha256;

/// The ID of a domain.
pub type Domain = [u8; 16];

/// The name of a scheduled backup. Older ones sort first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name {
    number: u64,
    time: UnixMillis,
    domain: Domain,
    text: String,
}

impl Name {
    pub(super) fn new(domain: &Domain, number: u64, time: UnixMillis) -> Self {
        let stamp = iso8601(time).replace(['-', ':'], "");
        let stem = format!("{}{number:08}-{stamp}", Self::prefix(domain));
        let [a, b, c, d, ..] = sha256(&[domain.as_slice(), stem.as_bytes()]);
        Self {
            number,
            time: UnixMillis(time.seconds().saturating_mul(1000)),
            domain: *domain,
            text: format!("{stem}-{}.backup", hex::encode(&[a, b, c, d])),
        }
    }

    /// Returns `None` unless `text` is exactly the name of a backup of `domain`.
    pub(super) fn parse(domain: &Domain, text: &str) -> Option<Self> {
        let mut fields = text.strip_prefix(&Self::prefix(domain))?.split('-');
        let number = fields.next()?.parse().ok()?;
        let name = Self::new(domain, number, parse_iso8601(fields.next()?)?);
        (name.text == text).then_some(name)
    }

    /// Returns how the names of all backups of `domain` begin.
    pub(super) fn prefix(domain: &Domain) -> String {
        let [a, b, c, d, ..] = *domain;
        format!("strongroom-{}-", hex::encode(&[a, b, c, d]))
    }

    pub(super) fn number(&self) -> u64 {
        self.number
    }

    /// Returns when the backup was made, in whole seconds.
    pub(super) fn time(&self) -> UnixMillis {
        self.time
    }

    pub(super) fn domain(&self) -> &Domain {
        &self.domain
    }

    pub(super) fn as_str(&self) -> &str {
        &self.text
    }
}
