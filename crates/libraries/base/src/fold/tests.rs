use std::collections::BTreeSet;

use super::fold;

/// No stored format depends on the hash, but a hash table is useless if similar inputs collide.
#[test]
fn what_is_alike_is_told_apart() {
    let texts: BTreeSet<Vec<u8>> = (0..4096_u32)
        .flat_map(|number| {
            let text = format!("arn:aws:iam::111122223333:user/{number}");
            [
                text.clone().into_bytes(),
                text.repeat(2).into_bytes(),
                number.to_be_bytes().to_vec(),
            ]
        })
        .collect();
    let hashes: BTreeSet<u64> = texts.iter().map(|text| fold(7, text)).collect();
    assert_eq!(hashes.len(), texts.len());
    for bits in [0, 16, 32, 52] {
        let places: BTreeSet<u64> = hashes.iter().map(|hash| hash >> bits & 0xfff).collect();
        assert!(places.len() > 3500, "{bits}: {}", places.len());
    }
}

#[test]
fn length_place_and_seed_count() {
    for (one, other) in [
        (&b""[..], &b"\0"[..]),
        (b"\0", b"\0\0"),
        (b"12345678", b"12345678\0"),
        (b"ab", b"ba"),
        (b"12345678abcdefgh", b"abcdefgh12345678"),
    ] {
        assert_ne!(fold(1, one), fold(1, other));
        assert_ne!(fold(1, one), fold(2, one));
    }
}
