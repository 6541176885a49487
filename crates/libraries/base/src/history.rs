//! The ID of a backup history: the series of backup and journal files that one server writes. A
//! restored server begins a new history when it is resumed.

use std::fmt;

use crate::{UnixMillis, hex};

/// Distinguishes the files of a restored server from those of its original and of other copies.
///
/// Its text is `r` and 16 hexadecimal digits. It sorts after any number, and after the IDs of
/// histories that began earlier.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct HistoryId(pub [u8; 8]);

impl HistoryId {
    /// Returns the ID of a history that begins at `start`.
    pub fn new(start: UnixMillis, random: [u8; 4]) -> Self {
        let seconds = u32::try_from(start.seconds().max(0)).unwrap_or(u32::MAX);
        let number = u64::from(seconds) << 32 | u64::from(u32::from_be_bytes(random));
        Self(number.to_be_bytes())
    }

    /// Returns the second in which the history began.
    pub fn start(self) -> UnixMillis {
        let [a, b, c, d, ..] = self.0;
        UnixMillis(i64::from(u32::from_be_bytes([a, b, c, d])) * 1000)
    }

    /// Parses the text of an ID.
    pub fn parse(text: &str) -> Option<Self> {
        hex::decode_lower(text.strip_prefix('r')?).map(Self)
    }

    /// Returns the part of a file name that names `history`. The original history has none.
    pub fn infix(history: Option<Self>) -> String {
        history.map_or_else(String::new, |history| format!("{history}-"))
    }
}

impl fmt::Display for HistoryId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "r{}", hex::encode(&self.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_history_sorts_later() {
        let first = HistoryId::new(UnixMillis(1_800_000_000_000), [0xff; 4]);
        let second = HistoryId::new(UnixMillis(1_800_000_001_000), [0; 4]);
        assert_eq!(first.to_string(), "r6b49d200ffffffff");
        assert_eq!(HistoryId::parse("r6b49d20100000000"), Some(second));
        assert!(first < second);
    }
}
