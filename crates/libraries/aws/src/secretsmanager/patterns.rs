//! The patterns of the model, as predicates on a whole string.

use crate::patterns::is_digits;

pub(super) fn is_duration(text: &str) -> bool {
    text.strip_suffix('h').is_some_and(is_number)
}

pub(super) fn is_filter_value(text: &str) -> bool {
    consists_of(text, " :_@/+=.-!")
}

pub(super) fn is_region(text: &str) -> bool {
    let is_word = |word: &str| !word.is_empty() && word.bytes().all(|b| b.is_ascii_lowercase());
    text.rsplit_once('-')
        .is_some_and(|(words, number)| words.split('-').all(is_word) && is_number(number))
}

pub(super) fn is_policy_name(text: &str) -> bool {
    !text.is_empty() && consists_of(text, "-_")
}

pub(super) fn is_token(text: &str) -> bool {
    !text.is_empty() && consists_of(text, "-")
}

pub(super) fn is_schedule(text: &str) -> bool {
    !text.is_empty() && consists_of(text, "()#?*-/, ")
}

/// Returns whether `text` has only ASCII letters, digits and `symbols`.
fn consists_of(text: &str, symbols: &str) -> bool {
    text.chars()
        .all(|character| character.is_ascii_alphanumeric() || symbols.contains(character))
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && is_digits(text)
}
