//! Remembers which words and entries of the dictionary have occurred, so that each is hashed once.

use crate::record::items::{self, Item};

/// The numbers of the words and entries that have occurred.
pub(super) struct Seen {
    words: Vec<bool>,
    entries: Vec<bool>,
}

impl Seen {
    pub(super) fn new() -> Self {
        let numbers = usize::from(items::NUMBERS);
        Self {
            words: vec![false; numbers],
            entries: vec![false; numbers],
        }
    }

    pub(super) fn clear(&mut self) {
        self.words.fill(false);
        self.entries.fill(false);
    }

    /// Notes `item`, and returns whether it is a word or an entry that has occurred before.
    pub(super) fn is_repeated(&mut self, item: Item<'_>) -> bool {
        let seen = match item {
            Item::Word(number) => self.words.get_mut(usize::from(number)),
            Item::Entry(number) => self.entries.get_mut(usize::from(number)),
            _ => None,
        };
        seen.is_some_and(|seen| std::mem::replace(seen, true))
    }
}
