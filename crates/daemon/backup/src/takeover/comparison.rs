//! The result of a comparison, as operators see it.

use serde::{Deserialize, Serialize};

use super::losses::{Listing, Losses};

/// The side that an operator keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Side {
    /// The server's store.
    Store,
    /// The end of the journal.
    Journal,
}

/// A store beside the journals in its target.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Comparison {
    /// The journals with changes that the store lacks.
    pub differences: Vec<Difference>,
    /// The reasons why that list may be incomplete.
    pub warnings: Vec<String>,
    /// Why resuming is refused, with the remedy.
    pub refusal: Option<String>,
    /// Whether a server that is not on hold has a competing history.
    pub has_other_history: bool,
    /// Whether the server, or the one that it was restored from, has started without the end of its journal.
    pub is_unconfirmed: bool,
    /// Whether the data folder was moved, and no operator has confirmed that it is not a copy.
    #[serde(default)]
    pub is_moved: bool,
    /// Whether resuming concerns a server that is not on hold.
    pub needs_settling: bool,
    /// Why the target does not have the store of the resumed server yet. The store lacks nothing
    /// because of that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pending_copy: Option<String>,
    /// The serving standbys that refuse calls from now on, with the remedy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stopped_standbys: Option<String>,
}

impl Comparison {
    /// Returns how many keys and secrets resuming loses.
    pub fn lost_keys(&self) -> usize {
        self.differences
            .iter()
            .filter_map(Difference::losses)
            .map(|losses| losses.keys.count)
            .sum()
    }
}

impl Difference {
    /// Returns the cost of the chosen side.
    pub fn losses(&self) -> Option<&Losses> {
        match self.kept? {
            Side::Store => Some(&self.if_store_is_kept),
            Side::Journal => self.if_journal_is_kept.as_ref(),
        }
    }
}

/// A journal with changes that the store lacks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Difference {
    /// Its name.
    pub journal: String,
    /// The time of its last file, in ISO 8601.
    pub time: String,
    /// The side that resuming keeps; absent until an operator chooses.
    pub kept: Option<Side>,
    /// The cost of keeping the store.
    pub if_store_is_kept: Losses,
    /// The cost of keeping the journal; absent if that has all changes of the store.
    pub if_journal_is_kept: Option<Losses>,
    /// The store's keys and secrets that such a journal has deleted, or is deleting.
    #[serde(default)]
    pub deleted_in_journal: Listing,
}
