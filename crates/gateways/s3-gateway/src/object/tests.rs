#![allow(
    clippy::cast_possible_truncation,
    reason = "test lengths fit every integer type"
)]

use std::ops::Range;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use proptest::prelude::{Just, Strategy, any, prop};
use proptest::{prop_assert, prop_assert_eq, proptest};
use strongroom_base::{Secret, hex};

use super::{
    ContentKey, Corrupt, Envelope, FOOTER_BYTES, FRAME_BYTES, Footer, Index, Layout,
    ObjectChecksum, ObjectName, Part, Piece, Sealer, Step, Wrapped, content_bytes, index_key,
    open_bytes, seal_bytes, stored_bytes,
};
use crate::checksum::{Algorithm, Checksum, ChecksumType};

const FRAME: u64 = FRAME_BYTES as u64;

fn key(byte: u8) -> ContentKey {
    Arc::new(Secret::new([byte; 32]))
}

fn seal(piece: Piece, content: &[u8]) -> Vec<u8> {
    let mut sealer = Sealer::new(&key(1), piece, &[2; 32], content.len() as u64);
    let mut stored = Vec::new();
    // The slices do not align with frames, like data from a client.
    for part in content.chunks(50_000) {
        let mut part = Bytes::copy_from_slice(part);
        while let Some(sealed) = sealer.push(&mut part) {
            stored.extend_from_slice(&sealed);
        }
    }
    stored.extend_from_slice(&sealer.finish());
    stored
}

/// Decrypts `range`, feeding the stored bytes in slices as a store would.
fn open(layout: &Layout, stored: &[u8], range: Range<u64>) -> Result<Vec<u8>, Corrupt> {
    let at = |range: &Range<u64>| {
        let (start, end) = (range.start as usize, range.end as usize);
        stored
            .get(start.min(stored.len())..end.min(stored.len()))
            .unwrap()
    };
    let mut plan = layout.open(&key(1), range);
    if let Some(salt) = &plan.salt {
        plan.opener.set_salt(at(salt))?;
    }
    let mut content = Vec::new();
    for part in at(&plan.stored).chunks(70_000) {
        plan.opener.push(BytesMut::from(part));
        while let Step::Content(opened) = plan.opener.step()? {
            content.extend_from_slice(&opened);
        }
    }
    match plan.opener.is_done() {
        true => Ok(content),
        false => Err(Corrupt),
    }
}

fn content(bytes: usize) -> Vec<u8> {
    (0..bytes).map(|at| (at / 7 + at) as u8).collect()
}

#[test]
fn stored_length_determines_content_size() {
    for (content, stored) in [
        (0, 48),
        (1, 49),
        (FRAME, 32 + FRAME + 16),
        (FRAME + 1, 32 + FRAME + 16 + 17),
        (2 * FRAME, 32 + 2 * (FRAME + 16)),
    ] {
        assert_eq!(stored_bytes(content), stored);
        assert_eq!(content_bytes(stored), Some(content));
    }
    for invalid in [0, 31, 32, 47, 32 + FRAME + 17, 32 + FRAME + 16 + 16] {
        assert_eq!(content_bytes(invalid), None, "{invalid}");
    }
}

/// The stored format must never change.
#[test]
fn piece_matches_golden_bytes() {
    let sealed = seal(Piece::Whole, b"strongroom");
    assert_eq!(
        hex::encode(&sealed),
        "0202020202020202020202020202020202020202020202020202020202020202\
         e52c7d8fddfa73b5f06415b6f3d57e360cf5e69c922d1a29087b"
    );
}

#[test]
fn envelope_matches_golden_bytes() {
    let name = ObjectName {
        bucket: "orders",
        key: "a/../b",
    };
    let wrapped = Wrapped::Kms {
        key: "arn:k".to_owned(),
        ciphertext: vec![7; 3],
        context: [("a".to_owned(), "b".to_owned())].into(),
        is_bucket_key: true,
    };
    let envelope = Envelope::seal([3; 16], name, wrapped, &key(4), &key(1));
    assert_eq!(
        hex::encode(&envelope.encode()),
        "010303030303030303030303030303030303\
         000561726e3a6b0003070707000100016100\
         01620588d26b1321a6abfeb14332745f5f7e4499d91fc795f88b749e133aa978f951eccb936ad5845a781220711b9302c567"
    );
}

#[test]
fn index_matches_golden_bytes() {
    let index = Index {
        parts: vec![Part {
            number: 1,
            size: 5,
            checksum: vec![1, 2, 3, 4],
        }],
        checksum: None,
    };
    let tail = index.seal(&key(1), &[2; 32]);
    let zeros = tail
        .iter()
        .rev()
        .skip(FOOTER_BYTES)
        .take_while(|byte| **byte == 0);
    assert_eq!(zeros.count(), 65_450);
    let sealed = tail.get(..66).unwrap();
    let footer = tail.get(tail.len() - FOOTER_BYTES..).unwrap();
    assert_eq!(
        (hex::encode(sealed), hex::encode(footer)),
        ("02020202020202020202020202020202020202020202020202020202020202025a4361ce964530aeac05fc3ee492035ee95e8b68a0ab7d42085d36415087769bc1c6".to_owned(), "0000000000000005000000420000ffaa".to_owned())
    );
}

#[test]
fn the_index_key_seals_only_the_index() {
    let derived = index_key(&key(1));
    assert_eq!(
        hex::encode(derived.expose()),
        "71514a4dcdf856adaaa1c02fad0ad2bcc0c73eee9d535d388d98e39ba803d45d"
    );
    let (_, _, index) = parts(&[5]);
    let part = seal(Piece::Part(1), &content(5));
    assert_eq!(open_bytes(&derived, Piece::Part(1), &part), Err(Corrupt));
    for (sealing_key, expected) in [
        (derived, Ok(index.clone())),
        (index_key(&key(2)), Err(Corrupt)),
    ] {
        let mut stored = part.clone();
        stored.extend_from_slice(&index.seal(&sealing_key, &[8; 32]));
        assert_eq!(read_index(&stored), expected);
    }
}

#[test]
fn envelopes_are_bound_to_their_object_and_key() {
    let name = ObjectName {
        bucket: "orders",
        key: "a",
    };
    let all = [
        Wrapped::Owned {
            sealed: vec![1; 90],
        },
        Wrapped::Customer { key_check: [5; 32] },
        Wrapped::Kms {
            key: "arn".to_owned(),
            ciphertext: vec![2; 200],
            context: [].into(),
            is_bucket_key: false,
        },
    ];
    for wrapped in all {
        let sealed = Envelope::seal([3; 16], name, wrapped, &key(4), &key(1));
        let bytes = sealed.encode();
        let envelope = Envelope::decode(&bytes).unwrap();
        assert_eq!(envelope, sealed);
        let opened = envelope.open(name, &key(4)).unwrap();
        assert_eq!(opened.expose(), key(1).expose());
        assert!(envelope.open(name, &key(5)).is_err());
        for (bucket, key_name) in [("orders", "b"), ("order", "sa"), ("other", "a")] {
            let other = ObjectName {
                bucket,
                key: key_name,
            };
            assert!(envelope.open(other, &key(4)).is_err(), "{other:?}");
        }
        for at in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[at] ^= 1;
            let opened = Envelope::decode(&changed).and_then(|it| it.open(name, &key(4)));
            assert!(opened.is_err(), "byte {at}");
            assert!(Envelope::decode(&bytes[..at]).is_err(), "cut at {at}");
        }
    }
}

#[test]
fn pieces_cannot_be_substituted() {
    let part = seal(Piece::Part(1), b"abc");
    assert!(open(&Layout::whole(3), &part, 0..3).is_err());
    let second = Layout::from_parts([(2, 3)].into_iter());
    assert!(open(&second, &part, 0..3).is_err());
    assert!(open_bytes(&key(1), Piece::Checksum, &part).is_err());
    let sealed = seal_bytes(&key(1), Piece::Checksum, &[9; 32], b"abc");
    assert_eq!(
        open_bytes(&key(1), Piece::Checksum, &sealed),
        Ok(b"abc".to_vec())
    );
}

#[test]
fn an_empty_object_is_authenticated() {
    let stored = seal(Piece::Whole, b"");
    assert_eq!(open(&Layout::whole(0), &stored, 0..0), Ok(Vec::new()));
    let truncated = open(&Layout::whole(0), &seal(Piece::Whole, b"a")[..48], 0..0);
    assert_eq!(truncated, Err(Corrupt));
}

/// Returns the content, stored bytes and index of a multipart object.
fn parts(lengths: &[usize]) -> (Vec<u8>, Vec<u8>, Index) {
    let (mut all, mut stored, mut parts) = (Vec::new(), Vec::new(), Vec::new());
    for (number, length) in (1..).step_by(3).zip(lengths) {
        let part = content(*length);
        stored.extend_from_slice(&seal(Piece::Part(number), &part));
        all.extend_from_slice(&part);
        parts.push(Part {
            number,
            size: *length as u64,
            checksum: vec![number as u8; 4],
        });
    }
    let checksum = Checksum {
        algorithm: Algorithm::Crc32,
        value: vec![1, 2, 3, 4],
    };
    let index = Index {
        parts,
        checksum: Some(ObjectChecksum {
            checksum,
            kind: ChecksumType::Composite,
        }),
    };
    stored.extend_from_slice(&index.seal(&key(1), &[8; 32]));
    (all, stored, index)
}

fn read_index(stored: &[u8]) -> Result<Index, Corrupt> {
    let bytes = stored.len() as u64;
    let last = stored.last_chunk().ok_or(Corrupt)?;
    let footer = Footer::parse(bytes, last)?.ok_or(Corrupt)?;
    let start = stored.len() - footer.tail_bytes() as usize;
    Index::open(&key(1), bytes, &footer, &stored[start..])
}

fn a_range(length: u64) -> impl Strategy<Value = (u64, u64)> {
    (0..length).prop_flat_map(move |start| (Just(start), start + 1..=length))
}

proptest! {
    #[test]
    fn any_range_of_a_piece_can_be_read(
        (length, (start, end)) in (1..200_000_u64).prop_flat_map(|length| (Just(length), a_range(length)))
    ) {
        let all = content(length as usize);
        let stored = seal(Piece::Whole, &all);
        prop_assert_eq!(stored.len() as u64, stored_bytes(length));
        let opened = open(&Layout::whole(length), &stored, start..end);
        prop_assert_eq!(opened.as_deref(), Ok(&all[start as usize..end as usize]));
    }

    #[test]
    fn any_range_of_parts_can_be_read(
        lengths in prop::collection::vec(0..150_000_usize, 1..5),
        (start, end) in (any::<prop::sample::Index>(), any::<prop::sample::Index>())
    ) {
        let (all, stored, index) = parts(&lengths);
        prop_assert_eq!(content_bytes(stored.len() as u64), None);
        prop_assert_eq!(read_index(&stored), Ok(index.clone()));
        let (start, end) = (start.index(all.len() + 1), end.index(all.len() + 1));
        let (start, end) = (start.min(end), start.max(end));
        if start < end || all.is_empty() {
            let opened = open(&index.layout(), &stored, start as u64..end as u64);
            prop_assert_eq!(opened.as_deref(), Ok(&all[start..end]));
        }
    }

    #[test]
    fn modification_and_truncation_are_detected(
        length in 0..140_000_usize, at in any::<prop::sample::Index>(), bit in 0..8
    ) {
        let stored = seal(Piece::Whole, &content(length));
        let layout = Layout::whole(length as u64);
        let at = at.index(stored.len());
        let mut changed = stored.clone();
        changed[at] ^= 1_u8 << bit;
        prop_assert_eq!(open(&layout, &changed, 0..length as u64), Err(Corrupt));
        prop_assert_eq!(open(&layout, &stored[..at], 0..length as u64), Err(Corrupt));
        // Truncation is also detected if the store reports the shorter length.
        if let Some(shorter) = content_bytes(at as u64) {
            prop_assert!(open(&Layout::whole(shorter), &stored[..at], 0..shorter).is_err());
        }
    }

    #[test]
    fn a_modified_index_is_detected(at in any::<prop::sample::Index>(), bit in 0..8) {
        let (_, mut stored, index) = parts(&[5, 0]);
        let parts: u64 = index.parts.iter().map(|part| stored_bytes(part.size)).sum();
        let at = parts as usize + at.index(stored.len() - parts as usize);
        stored[at] ^= 1_u8 << bit;
        prop_assert_eq!(read_index(&stored), Err(Corrupt));
        prop_assert!(read_index(&stored[..at]).is_err());
    }
}
