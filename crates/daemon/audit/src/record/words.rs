//! Words that records often say, each by a number: `words.txt`, a word a line. The list is closed, because older
//! programs could not read a new word. A segment's dictionary shortens other names.

use std::sync::LazyLock;

use strongroom_base::fold::fold;

const TEXT: &str = include_str!("words.txt");
/// The length of the shortest word, in bytes: a shorter text is as short itself.
const WORD_BYTES_MIN: usize = 3;
/// The length of the longest word, in bytes.
const WORD_BYTES_MAX: usize = 63;
/// Places of the table, far more than there are words; a power of two.
const PLACES: usize = 4096;
const SEED: u64 = 0;

static WORDS: LazyLock<Words> = LazyLock::new(Words::read);

struct Words {
    words: Vec<&'static str>,
    /// The numbers of the words by their hashes, each in the first place that was free.
    places: Vec<Option<u16>>,
    /// For each first byte a bit for each length of words that begin with it: most other texts need no more than a look here.
    lengths: Vec<u64>,
}

/// The number of `text`, if it is one of the words.
pub(crate) fn number_of(text: &str) -> Option<u16> {
    if !(WORD_BYTES_MIN..=WORD_BYTES_MAX).contains(&text.len()) {
        return None;
    }
    let words = &*WORDS;
    if !words.may_hold(text) {
        return None;
    }
    let mut numbers = places_of(text).map_while(|place| *words.places.get(place)?);
    numbers.find(|number| words.word(*number) == Some(text))
}

/// The word of a number.
pub(crate) fn word(number: u16) -> Option<&'static str> {
    WORDS.word(number)
}

impl Words {
    fn read() -> Self {
        let mut words = Self {
            words: TEXT.lines().collect(),
            places: vec![None; PLACES],
            lengths: vec![0; 1 << u8::BITS],
        };
        for (number, word) in (0..).zip(TEXT.lines()) {
            words.enter(number, word);
        }
        words
    }

    fn enter(&mut self, number: u16, word: &str) {
        let free = places_of(word).find(|place| self.places.get(*place) == Some(&None));
        if let Some(place) = free.and_then(|place| self.places.get_mut(place)) {
            *place = Some(number);
        }
        let first = word.bytes().next().map(usize::from);
        if let Some(lengths) = first.and_then(|first| self.lengths.get_mut(first)) {
            *lengths |= bit_of(word);
        }
    }

    /// Whether a word begins as `text` and is as long.
    fn may_hold(&self, text: &str) -> bool {
        let first = text.bytes().next().map(usize::from);
        let lengths = first.and_then(|first| self.lengths.get(first));
        lengths.is_some_and(|lengths| lengths & bit_of(text) != 0)
    }

    fn word(&self, number: u16) -> Option<&'static str> {
        self.words.get(usize::from(number)).copied()
    }
}

fn bit_of(text: &str) -> u64 {
    let length = u32::try_from(text.len()).unwrap_or(u32::MAX);
    1_u64.checked_shl(length).unwrap_or(0)
}

/// Where `word` may stand, in turn.
fn places_of(word: &str) -> impl Iterator<Item = usize> {
    let hash = usize::try_from(fold(SEED, word.as_bytes()) & u64::from(u32::MAX)).unwrap_or(0);
    (0..PLACES).map(move |further| hash.wrapping_add(further) % PLACES)
}

#[cfg(test)]
mod tests;
