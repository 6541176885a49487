use std::collections::BTreeSet;

use strongroom_base::hex;
use strongroom_crypto::digest::sha256;

use super::{PLACES, TEXT, WORD_BYTES_MAX, WORD_BYTES_MIN, number_of, word};

/// Stored records refer to words by number, and older programs cannot read a new number.
#[test]
fn the_words_never_change() {
    assert_eq!(
        hex::encode(&sha256(&[TEXT.as_bytes()])),
        "3763221f30e576c66ad977406f1999572c852e5f8276f577a3597c5139216a07"
    );
}

#[test]
fn every_word_has_its_number() {
    for (number, text) in (0..).zip(TEXT.lines()) {
        assert_eq!(number_of(text), Some(number), "{text}");
        assert_eq!(word(number), Some(text));
        assert!(
            (WORD_BYTES_MIN..=WORD_BYTES_MAX).contains(&text.len()),
            "{text}"
        );
    }
    let words = TEXT.lines().count();
    assert_eq!(TEXT.lines().collect::<BTreeSet<_>>().len(), words);
    assert!(words < PLACES / 2);
    assert_eq!(word(u16::try_from(words).unwrap()), None);
}

#[test]
fn other_texts_have_none() {
    for text in [
        "",
        "km",
        "KMS",
        "kms ",
        "Encrypt\0",
        &"x".repeat(WORD_BYTES_MAX + 1),
    ] {
        assert_eq!(number_of(text), None, "{text}");
    }
}
