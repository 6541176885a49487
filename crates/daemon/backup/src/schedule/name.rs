//! The names of scheduled backups: `strongroom-DOMAIN-[HISTORY-]NUMBER-TIME-CHECK.backup`.
//!
//! The number orders them, because the clock may have been wrong. The check covers the whole domain
//! ID and the rest of the name, so that a file of another domain, or one that a person has named
//! alike, is never taken for one of them.

use strongroom_aws::time::{iso8601, parse_iso8601};
use strongroom_base::history::HistoryId;
use strongroom_base::{UnixMillis, hex};
use strongroom_crypto::digest::sha256;

use crate::Summary;

/// The backups that a server owns. It reads, replaces and removes no others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Series {
    pub(crate) domain: [u8; 16],
    /// Present if the server was restored.
    pub(crate) history: Option<HistoryId>,
}

/// The name of a scheduled backup. Older ones sort first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name {
    number: u64,
    time: UnixMillis,
    series: Series,
    text: String,
}

impl Name {
    pub(crate) fn new(series: &Series, number: u64, time: UnixMillis) -> Self {
        let stamp = iso8601(time).replace(['-', ':'], "");
        let stem = format!("{}{number:08}-{stamp}", Self::prefix(series));
        let [a, b, c, d, ..] = sha256(&[series.domain.as_slice(), stem.as_bytes()]);
        Self {
            number,
            time: UnixMillis(time.seconds().saturating_mul(1000)),
            series: *series,
            text: format!("{stem}-{}.backup", hex::encode(&[a, b, c, d])),
        }
    }

    /// Returns `None` unless `text` is exactly the name of a backup of `series`.
    pub(crate) fn parse(series: &Series, text: &str) -> Option<Self> {
        let mut fields = text.strip_prefix(&Self::prefix(series))?.split('-');
        let number = fields.next()?.parse().ok()?;
        let name = Self::new(series, number, parse_iso8601(fields.next()?)?);
        (name.text == text).then_some(name)
    }

    /// Returns how the names of all backups of `series` begin.
    pub(crate) fn prefix(series: &Series) -> String {
        let [a, b, c, d, ..] = series.domain;
        let history = HistoryId::infix(series.history);
        format!("strongroom-{}-{history}", hex::encode(&[a, b, c, d]))
    }

    /// Returns a name that serves only to open the file `text`, whose domain is not known yet.
    pub(crate) fn unchecked(text: &str) -> Self {
        let history = text.split('-').nth(2).and_then(HistoryId::parse);
        Self {
            number: 0,
            time: UnixMillis(0),
            series: Series {
                domain: [0; 16],
                history,
            },
            text: text.to_owned(),
        }
    }

    /// Returns whether it is the name of the backup with `summary`.
    pub(crate) fn describes(&self, summary: &Summary) -> bool {
        let series = Series {
            domain: summary.domain,
            ..self.series
        };
        Self::new(&series, self.number, summary.made) == *self
    }

    pub(crate) fn number(&self) -> u64 {
        self.number
    }

    /// Returns when the backup was made, in whole seconds.
    pub(crate) fn time(&self) -> UnixMillis {
        self.time
    }

    /// Returns the ID of the domain.
    pub fn domain(&self) -> [u8; 16] {
        self.series.domain
    }

    pub(crate) fn series(&self) -> &Series {
        &self.series
    }

    /// Returns the name of the file or object.
    pub fn as_str(&self) -> &str {
        &self.text
    }
}
