//! The list of standbys that have answered calls. Each standby records those calls in its own audit
//! log, so this server's log lacks them.

use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_base::UnixMillis;
use strongroom_store::{Name, Table};

use super::{Millis, records};

/// How long a standby may go without a report before it counts as silent. A serving standby reports
/// the last uses of keys and credentials every minute.
const SILENCE_MAX: Duration = Duration::from_secs(3 * 60);

/// The listed standbys, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct StandbysRecord(#[n(0)] pub Vec<ServingStandby>);

/// One standby. The times in this record are read from the main site's clock.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ServingStandby {
    /// The id of its data folder. A copy of the folder has a different id.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub id: [u8; 16],
    /// Its host name.
    #[n(1)]
    pub name: String,
    /// When it was added to this list. The standby serves only once the journal has brought this
    /// entry to its own store.
    #[n(2)]
    pub since: Millis,
    /// When it was promoted, or an operator declared it gone.
    #[n(3)]
    pub until: Option<Millis>,
    /// The number of its last report.
    #[n(4)]
    pub report: u64,
    /// When the last report was read.
    #[n(5)]
    pub heard: Millis,
    /// When an operator sealed the main site with `strongroom seal`, which stops the standby too.
    /// Cleared when the main site serves again.
    #[n(6)]
    pub halted: Option<Millis>,
}

impl StandbysRecord {
    /// Returns the name of the only such record.
    pub fn name() -> Name {
        Name::new(Table::Standbys, &[])
    }
}

impl ServingStandby {
    /// Returns whether the standby's report is overdue, so that it may have used keys or
    /// credentials without the main site knowing.
    pub fn is_silent(&self, now: UnixMillis) -> bool {
        let silence = Duration::from_millis(now.0.abs_diff(self.heard.0));
        self.until.is_none() && silence > SILENCE_MAX
    }

    /// Returns whether it may have answered calls between `start` and `end`.
    pub fn has_served(&self, start: UnixMillis, end: UnixMillis) -> bool {
        self.since.0 <= end.0 && self.until.is_none_or(|until| start.0 <= until.0)
    }
}

records!(StandbysRecord);

#[cfg(test)]
mod tests {
    use strongroom_base::hex;

    use super::*;
    use crate::storage::records::Record;

    #[test]
    fn the_stored_form_is_stable() {
        let record = StandbysRecord(vec![ServingStandby {
            id: [9; 16],
            name: "b".into(),
            since: Millis(1),
            until: Some(Millis(2)),
            report: 3,
            heard: Millis(4),
            halted: Some(Millis(5)),
        }]);
        let expected = format!("0181818750{}61620102030405", "09".repeat(16));
        assert_eq!(hex::encode(&record.to_bytes()), expected);
    }
}
