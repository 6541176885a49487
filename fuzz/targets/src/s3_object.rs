//! Stored S3 objects, which whoever runs the store can change. The input is read as an envelope and
//! as an object, and then as edits to valid ones. Only unchanged bytes may open.

use std::sync::Arc;

use strongroom_base::Secret;
use strongroom_s3_gateway::object::{
    ContentKey, Envelope, Footer, Index, Layout, ObjectName, Part, Piece, Step, Wrapped,
    content_bytes, seal_bytes,
};

const NAME: ObjectName<'static> = ObjectName {
    bucket: "orders",
    key: "a",
};
const CONTENT: &[u8] = b"the content of an object";

pub(crate) fn run(data: &[u8]) {
    let key: ContentKey = Arc::new(Secret::new([7; 32]));
    let wrapped = Wrapped::Kms {
        key: "arn".to_owned(),
        ciphertext: vec![1; 8],
        context: [("a".to_owned(), "b".to_owned())].into(),
        is_bucket_key: false,
    };
    let envelope = Envelope::seal([2; 16], NAME, wrapped, &key, &key).encode();
    for bytes in [data, &edited(&envelope, data)] {
        if let Ok(read) = Envelope::decode(bytes) {
            assert_eq!(read.open(NAME, &key).is_ok(), read.encode() == envelope);
        }
    }
    assert!(open(&key, data).is_none_or(|content| content == CONTENT));
    for stored in [
        seal_bytes(&key, Piece::Whole, &[3; 32], CONTENT),
        multipart(&key),
    ] {
        let changed = edited(&stored, data);
        match open(&key, &changed) {
            Some(content) => assert_eq!(content, CONTENT),
            None => assert!(changed != stored),
        }
    }
}

fn multipart(key: &ContentKey) -> Vec<u8> {
    let (mut stored, mut parts) = (Vec::new(), Vec::new());
    for (number, content) in (1..).zip(CONTENT.chunks(8)) {
        stored.extend(seal_bytes(key, Piece::Part(number), &[4; 32], content));
        parts.push(Part {
            number,
            size: 8,
            checksum: Vec::new(),
        });
    }
    stored.extend_from_slice(
        &Index {
            parts,
            checksum: None,
        }
        .seal(key, &[5; 32]),
    );
    stored
}

/// Applies edits of three bytes each: a kind, a position and a value.
fn edited(original: &[u8], edits: &[u8]) -> Vec<u8> {
    let mut bytes = original.to_vec();
    for &[kind, position, value] in edits.as_chunks().0.iter().take(16) {
        let Some(front) = usize::from(position).checked_rem(bytes.len()) else {
            break;
        };
        let back = bytes.len() - 1 - front;
        match kind % 6 {
            0 => bytes[front] ^= value,
            1 => bytes[back] ^= value,
            2 => bytes.truncate(front),
            3 => bytes.truncate(back),
            4 => bytes.insert(front, value),
            _ => bytes[..=front].rotate_left(usize::from(value).min(front)),
        }
    }
    bytes
}

fn open(key: &ContentKey, stored: &[u8]) -> Option<Vec<u8>> {
    let length = u64::try_from(stored.len()).unwrap();
    let offset = |offset: u64| usize::try_from(offset).unwrap();
    let layout = match content_bytes(length) {
        Some(content) => Layout::whole(content),
        None => {
            let footer = Footer::parse(length, stored.last_chunk()?).ok()??;
            let tail = &stored[offset(length.saturating_sub(footer.tail_bytes()))..];
            Index::open(key, length, &footer, tail).ok()?.layout()
        }
    };
    let mut plan = layout.open(key, 0..layout.content_bytes());
    plan.opener
        .push(stored[offset(plan.stored.start)..offset(plan.stored.end)].into());
    let mut content = Vec::new();
    loop {
        match plan.opener.step().ok()? {
            Step::Content(part) => content.extend_from_slice(&part),
            Step::Done => return Some(content),
            Step::NeedMore => return None,
        }
    }
}
