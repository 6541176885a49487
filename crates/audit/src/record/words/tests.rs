use std::collections::BTreeSet;

use strongroom_base::hex;
use strongroom_crypto::digest::sha256;

use super::{PLACES, TEXT, WORD_BYTES_MAX, WORD_BYTES_MIN, number_of, word};

/// How many words there were at a time, and what their lines hashed to. Whoever appends words appends a line here.
const GOLDEN: &[(usize, &str)] = &[
    (
        482,
        "7ff7a4e1ffa85e98f04283ecb819941f354066a280988e09b1feaf7c968eaf6e",
    ),
    (
        588,
        "3b4fe4b5d65d138a3aceef7f4899a3d37a2ff4fa545758bb4882474a93656ace",
    ),
    (
        677,
        "5eaf90249155d194aa50f2ef65d91b400b92ee98fe24fc174aa0062f46c3f8fe",
    ),
    (
        680,
        "2d932c900531b4e24e2163acee8d72ac87117f42fcfd6969364a5f5341d71992",
    ),
    (
        753,
        "38fa020a9f630bc20b1f8c36dd6356a6022a648754a36bc3a1aa147f9a161264",
    ),
    (
        762,
        "9b26cbddf33d1a088e2ff2428a44c43ee3298bec3429223e831f761b694215fd",
    ),
    (
        840,
        "6d6ccae289d4021d83c06529173486275c6031e046962269ba9e84ef7bc67ae1",
    ),
    (
        1047,
        "db8e3ab9af3305053cc0e81b63ad0d097e8fa2be330c91587308ec98565f2f70",
    ),
    (
        1050,
        "4b712ae42fba6646af0dc06f0a1d213126e9a2b244c89a8bbc940a8e2f00097a",
    ),
    (
        1059,
        "98465b656c9a9028cd17dd9484100e652e682b270a3a44e790cca8ca2e31a8a4",
    ),
    (
        1110,
        "408658b777562e108b0dabd8f518a0c9b1eebde6ac75fb21c968786ccf9f5eed",
    ),
    (
        1116,
        "69e8bdb3dc52c9b7252e5e53c83a0dcf6767f6569111a1e93b345b5569f9b103",
    ),
    (
        1119,
        "3763221f30e576c66ad977406f1999572c852e5f8276f577a3597c5139216a07",
    ),
];

/// A record that was written says the same for ever.
#[test]
fn words_are_only_appended() {
    for (count, golden) in GOLDEN {
        let lines: String = TEXT.split_inclusive('\n').take(*count).collect();
        assert_eq!(
            &hex::encode(&sha256(&[lines.as_bytes()])),
            golden,
            "{count}"
        );
    }
    assert_eq!(GOLDEN.last().unwrap().0, TEXT.lines().count());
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
