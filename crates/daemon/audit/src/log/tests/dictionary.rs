//! Records that name what the segment's dictionary holds: what is written, what is read back, and what nobody can bring about.

use proptest::prelude::{Strategy, any, prop, proptest};
use strongroom_base::id::uuid_text;
use strongroom_base::{UnixMillis, hex};

use super::mutations::remade;
use super::{Log, Note, WRITER, notes, payload, raw, verify};
use crate::log::dictionary::{DICTIONARY_EXTRA_BYTES, Dictionary, Misfit};
use crate::log::{
    Chain, CheckpointFault, ENTRIES_MAX, ENTRIES_OF_ACCOUNT_MAX, ENTRY_BYTES_MAX,
    ENTRY_BYTES_OF_ACCOUNT_MAX, Interner, InvalidPayload, LogReader, PAYLOAD_BYTES_MAX,
    PayloadKind, What,
};
use crate::record::items::{self, Item};
use crate::record::tests::formats::records;
use crate::{Identity, IdentityKind, Outcome, Record, Resource, Value};

const AGENT: &str = "Boto3/1.40.0 md/Botocore#1.40.0 ua/2.1 os/linux#6.1 md/arch#x86_64 lang/python#3.11.2 md/pyimpl#CPython";

/// A call of a user of `account`, whose `number` is in its ids and in its context.
fn call(account: &str, number: u64, agent: &str) -> Record {
    let key = "1234abcd-12ab-34cd-56ef-1234567890ab";
    Record {
        event_id: format!("00000000-0000-4000-8000-{number:012}"),
        request_id: format!("00000000-0000-4000-9000-{number:012}"),
        time: UnixMillis(1_800_000_000_000),
        service: "kms".to_owned(),
        operation: "Encrypt".to_owned(),
        region: "eu-west-1".parse().unwrap(),
        account: account.parse().unwrap(),
        identity: Identity {
            kind: IdentityKind::IamUser,
            principal_id: "AIDACKCEVSQ6C2EXAMPLE".to_owned(),
            arn: format!("arn:aws:iam::{account}:user/ann"),
            access_key_id: "AKIAIOSFODNN7EXAMPLE".to_owned(),
            session: None,
        },
        source_address: "203.0.113.7".to_owned(),
        user_agent: agent.to_owned(),
        tls: None,
        resources: vec![Resource {
            arn: format!("arn:aws:kms:eu-west-1:{account}:key/{key}"),
            material_id: Some([7; 32]),
        }],
        parameters: Some(Value::Object(vec![
            ("keyId".to_owned(), key.into()),
            (
                "encryptionContext".to_owned(),
                Value::texts([
                    ("purpose", "backup"),
                    ("object", &format!("file-{number:06}")),
                ]),
            ),
        ])),
        response: None,
        additional: None,
        details: None,
        outcome: Outcome::Success,
        read_only: true,
    }
}

const ANN: &str = "111122223333";
const EVE: &str = "444455556666";

/// A segment that is written with a dictionary.
struct Segment {
    chain: Chain,
    interner: Interner,
    bytes: Vec<u8>,
    payloads: Vec<Vec<u8>>,
}

impl Segment {
    fn new() -> Self {
        let mut chain = Chain::new(WRITER);
        let bytes = chain.header(1, 0);
        Self {
            interner: Interner::new(&chain),
            chain,
            bytes,
            payloads: Vec::new(),
        }
    }

    /// Appends a record; tells how many bytes the log grew by.
    fn write(&mut self, record: &Record) -> usize {
        let (payload, before) = (record.encode().unwrap(), self.bytes.len());
        let (interner, chain) = (&mut self.interner, &mut self.chain);
        interner.append(chain, &payload, &mut self.bytes).unwrap();
        assert!(self.bytes.len() - before <= Interner::bytes_max(&payload));
        self.payloads.push(payload);
        self.bytes.len() - before
    }

    /// Reads it back and holds it to what was written.
    fn check(&self) {
        let frames = LogReader::new(&self.bytes[..]).map(Result::unwrap);
        let records = frames.filter(|frame| frame.is_record());
        let read: Vec<_> = records.map(|frame| frame.payload).collect();
        assert!(
            read == self.payloads,
            "what is read is not what was written"
        );
    }
}

fn frames(bytes: &[u8]) -> Vec<Vec<u8>> {
    let mut ends: Vec<usize> = LogReader::new(bytes)
        .map(|frame| usize::try_from(frame.unwrap().offset).unwrap())
        .collect();
    ends.push(bytes.len());
    ends.windows(2)
        .map(|ends| bytes[ends[0]..ends[1]].to_vec())
        .collect()
}

fn kinds(bytes: &[u8]) -> Vec<PayloadKind> {
    let frames = LogReader::new(bytes).map(Result::unwrap);
    frames
        .map(|frame| PayloadKind::of(&frame.payload).unwrap())
        .collect()
}

#[test]
fn the_bytes_of_a_dictionary_are_these() {
    let mut segment = Segment::new();
    let mut short = call(ANN, 1, "agent-of-ann");
    short.identity = Identity::internal();
    short.resources.clear();
    short.parameters = None;
    for _ in 0..2 {
        segment.write(&short);
    }
    let written = frames(&segment.bytes);
    let [_, first, entries, second] = written.as_slice() else {
        panic!("{} frames", written.len());
    };
    assert_eq!(payload(first), segment.payloads[0]);
    let golden = [
        "820000",
        "c619df6690e5",
        "0965752d776573742d31",
        "0b3230332e302e3131332e37",
        "0c6167656e742d6f662d616e6e",
    ];
    assert_eq!(hex::encode(payload(entries)), golden.concat());
    let golden = [
        "030c03",
        "00000000000040008000000000000001",
        "00000000000040009000000000000001",
        "8081",
        "c780c0e285e368",
        "4041",
        "000000",
        "8283",
    ];
    assert_eq!(hex::encode(payload(second)), golden.concat());
    segment.check();
}

#[test]
fn what_repeats_is_written_once() {
    let mut segment = Segment::new();
    let plain = call(ANN, 0, AGENT).encode().unwrap().len();
    let sizes: Vec<usize> = (0..100)
        .map(|number| segment.write(&call(ANN, number, AGENT)))
        .collect();
    assert_eq!(sizes[0], plain + 12);
    assert!(sizes[1] > plain, "{sizes:?}");
    assert!(sizes[2..].iter().all(|size| *size < 100), "{sizes:?}");
    segment.check();
    // The values that differ are met once each.
    assert_eq!(segment.interner.entries(), 11);
}

/// A segment is read without those before it.
#[test]
fn every_segment_begins_with_nothing_known() {
    let mut segment = Segment::new();
    for number in 0..3 {
        segment.write(&call(ANN, number, AGENT));
    }
    segment.interner.begin_segment();
    assert_eq!(segment.interner.entries(), 0);
    segment.bytes = segment.chain.header(2, 0);
    segment.payloads.clear();
    // What was met before gets its number at once.
    segment.write(&call(ANN, 3, AGENT));
    assert!(segment.interner.entries() > 5);
    assert!(segment.write(&call(ANN, 4, AGENT)) < 100);
    segment.check();
}

/// What could not be written is not there for those who read.
#[test]
fn what_was_not_written_is_forgotten() {
    let mut segment = Segment::new();
    for number in 0..3 {
        segment.write(&call(ANN, number, AGENT));
    }
    let known = segment.interner.entries();
    let (chain, written) = (segment.chain.clone(), segment.bytes.len());
    for _ in 0..3 {
        for number in 0..2 {
            segment.write(&call(EVE, number, "another agent"));
            segment.payloads.pop();
        }
        assert!(segment.interner.entries() > known);
        segment.chain = chain.clone();
        segment.bytes.truncate(written);
        segment.interner.cut(known);
        assert_eq!(segment.interner.entries(), known);
    }
    for number in 0..3 {
        segment.write(&call(ANN, number, AGENT));
        segment.write(&call(EVE, number, "another agent"));
    }
    segment.check();
}

#[test]
fn what_is_no_plain_record_is_refused() {
    let mut segment = Segment::new();
    for number in 0..3 {
        segment.write(&call(ANN, number, AGENT));
    }
    let written = frames(&segment.bytes);
    let short = payload(written.last().unwrap()).to_vec();
    let plain = call(EVE, 9, AGENT).encode().unwrap();
    let (chain, bytes, known) = (
        segment.chain.clone(),
        segment.bytes.clone(),
        segment.interner.entries(),
    );
    for refused in [
        vec![],
        vec![0x80],
        vec![0x82, 0, 0],
        vec![3],
        short,
        [&plain[..], &[0xff]].concat(),
        [&plain[..], &[0x80]].concat(),
        [&plain[..], &[0xc0, 0xff, 0x7f]].concat(),
        [vec![2], vec![0; PAYLOAD_BYTES_MAX]].concat(),
    ] {
        for _ in 0..2 {
            let (interner, chain) = (&mut segment.interner, &mut segment.chain);
            let appended = interner.append(chain, &refused, &mut segment.bytes);
            assert_eq!(appended, Err(InvalidPayload));
        }
        assert_eq!(segment.chain, chain);
        assert!(segment.bytes == bytes);
        assert_eq!(segment.interner.entries(), known);
    }
    // A record of an unknown format goes into the log as it is.
    segment.payloads.push(b"\x04of an unknown format".to_vec());
    let (interner, chain) = (&mut segment.interner, &mut segment.chain);
    let unknown = segment.payloads.last().unwrap();
    interner.append(chain, unknown, &mut segment.bytes).unwrap();
    segment.check();
}

// --- Who chooses what is said ---

/// Eve repeats everything she says, so that it gets a number as soon as it can.
fn flood(segment: &mut Segment, texts: usize, length: usize) {
    for text in 0..texts {
        let agent = format!("{text:06}{}", "e".repeat(length.saturating_sub(6)));
        for number in 0..2 {
            segment.write(&call(EVE, number, &agent));
        }
    }
}

#[test]
fn nobody_takes_more_than_the_share_of_an_account() {
    for length in [8, 1024] {
        let mut segment = Segment::new();
        flood(&mut segment, 2 * ENTRIES_OF_ACCOUNT_MAX, length);
        let entries = segment.interner.entries();
        assert!(entries <= ENTRIES_OF_ACCOUNT_MAX);
        // Besides the agents there are a dozen others.
        assert!(entries <= ENTRY_BYTES_OF_ACCOUNT_MAX / length + 16);
        // Ann finds the room that is hers.
        segment.write(&call(ANN, 0, AGENT));
        segment.write(&call(ANN, 1, AGENT));
        assert!(segment.write(&call(ANN, 2, AGENT)) < 100);
        segment.check();
    }
}

#[test]
fn what_has_a_number_keeps_it() {
    let mut segment = Segment::new();
    for number in 0..3 {
        segment.write(&call(ANN, number, AGENT));
    }
    flood(&mut segment, 2 * ENTRIES_OF_ACCOUNT_MAX, 100);
    assert!(segment.write(&call(ANN, 3, AGENT)) < 100);
    segment.check();
}

/// Whoever says something new each time fills nothing at all, and delays by little what others repeat.
#[test]
fn what_is_said_once_takes_no_room() {
    let mut segment = Segment::new();
    segment.write(&call(EVE, 0, "agent"));
    segment.write(&call(EVE, 0, "agent"));
    let known = segment.interner.entries();
    segment.write(&call(ANN, 0, AGENT));
    for number in 0..10_000 {
        let agent = format!("agent number {number}");
        segment.write(&call(EVE, number, &agent));
    }
    assert!(segment.interner.entries() <= known + 8);
    segment.write(&call(ANN, 1, AGENT));
    assert!(segment.write(&call(ANN, 2, AGENT)) < 100);
    segment.check();
}

#[test]
fn many_accounts_fill_it_and_no_more() {
    let mut segment = Segment::new();
    let texts = |account: u64| {
        (0..ENTRIES_OF_ACCOUNT_MAX).map(move |text| format!("{account} says {text}"))
    };
    for account in 0..40_u64 {
        for text in texts(account) {
            for number in 0..2 {
                let account = format!("{account:012}");
                let mut record = call(&account, number, &text);
                record.identity = Identity::internal();
                segment.write(&record);
            }
        }
    }
    assert!(segment.interner.entries() <= ENTRIES_MAX);
    assert!(segment.interner.entries() > ENTRIES_MAX * 9 / 10);
    segment.check();
}

// --- Who writes the disk ---

/// A log of one segment that is signed for in between.
fn signed() -> Log {
    let mut log = Log::new();
    let mut interner = Interner::new(&log.chain);
    for number in 0..12 {
        let payload = call(ANN, number, AGENT).encode().unwrap();
        let mut bytes = log.bytes().concat();
        let before = bytes.len();
        interner
            .append(&mut log.chain, &payload, &mut bytes)
            .unwrap();
        for frame in frames(&bytes).into_iter().skip(log.segments[0].len()) {
            log.push(frame);
        }
        assert_eq!(log.bytes().concat().len(), bytes.len());
        assert!(bytes.len() > before);
        if number % 6 == 5 {
            log.sign();
        }
    }
    log
}

fn dictionaries(log: &Log) -> Vec<usize> {
    let kinds = kinds(&log.bytes().concat());
    let places = kinds.iter().enumerate();
    let found = places.filter(|(_, kind)| **kind == PayloadKind::Dictionary);
    found.map(|(place, _)| place).collect()
}

#[test]
fn an_entry_that_is_changed_is_found_where_it_is() {
    let log = signed();
    assert_eq!(log.verify().unwrap().records, 12);
    assert!(notes(&log.verify().unwrap()).is_empty());
    for place in dictionaries(&log) {
        let offset: usize = log.segments[0][..place].iter().map(Vec::len).sum();
        for byte in 4..log.segments[0][place].len() {
            let mut frames = log.segments[0].clone();
            frames[place][byte] ^= 0x01;
            let fault = verify(&[frames.concat()], &log.spki(), &[]).unwrap_err();
            assert_eq!(fault.what, What::Damaged);
            assert_eq!(fault.offset, u64::try_from(offset).unwrap());
        }
    }
}

/// What was said cannot be made to mean something else, even by who remakes every check.
#[test]
fn an_entry_that_is_changed_with_all_checks_remade_is_found_at_the_next_checkpoint() {
    let log = signed();
    for place in dictionaries(&log) {
        let mut edited = log.segments.clone();
        let frame = &mut edited[0][place];
        let agent = frame.windows(5).position(|window| window == b"Boto3");
        let byte = agent.unwrap_or(10);
        frame[byte] ^= 0x01;
        let mut dropped = log.segments.clone();
        dropped[0].remove(place);
        for segments in [edited, dropped] {
            let fault = verify(&remade(&segments), &log.spki(), &[]).unwrap_err();
            let found = What::Checkpoint(CheckpointFault::OtherRecords);
            assert_eq!(fault.what, found);
        }
    }
}

/// The frames of a dictionary that nobody writes, with a record behind each that names its first entry.
#[test]
fn entries_that_do_not_fit_are_none() {
    let entry = |bytes: &[u8]| {
        let mut entry = Vec::new();
        items::put(&mut entry, Item::Text(bytes));
        entry
    };
    let known = [&[0x82, 0, 0][..], &entry(b"eu-west-1")].concat();
    let many = entry(b"1234567").repeat(ENTRIES_MAX + 1);
    let long = vec![b'x'; ENTRY_BYTES_MAX];
    for misfit in [
        vec![0x82],
        vec![0x82, 0, 0, 0xff],
        // The wrong number, and a number again.
        [&[0x82, 0, 2][..], &entry(b"number")].concat(),
        [&[0x82, 0, 0][..], &entry(b"number")].concat(),
        // What names something itself, or has something behind it.
        vec![0x82, 0, 1, 0x80],
        vec![0x82, 0, 1, 0x40],
        vec![0x82, 0, 1, 0xd1],
        vec![0x82, 0, 1, 0xe1],
        [&[0x82, 0, 1][..], &entry(&long)].concat(),
        [&[0x82, 0, 1][..], &many].concat(),
        [&[0x82, 0, 1][..], &entry(&long[..1000]).repeat(600)].concat(),
    ] {
        let mut dictionary = Dictionary::default();
        dictionary.take(&known).unwrap();
        let before = dictionary.clone();
        assert_eq!(dictionary.take(&misfit), Err(Misfit));
        assert_eq!(dictionary, before);
    }
    assert_eq!(known.len(), DICTIONARY_EXTRA_BYTES + 10);
}

/// Whoever writes false frames that are chained makes their own records unreadable, and each is told.
#[test]
fn a_record_that_names_nothing_is_told_to_be_unreadable() {
    let mut log = Log::new();
    let mut plain = call(ANN, 1, AGENT).encode().unwrap();
    plain.push(0x80);
    for frame in [plain.as_slice(), &[0x82, 0, 1, 1, 0x61], plain.as_slice()] {
        let frame = match PayloadKind::of(frame) {
            Some(PayloadKind::Record) => log.chain.append(frame).unwrap(),
            _ => raw(&mut log.chain, frame),
        };
        log.push(frame);
    }
    log.sign();
    let report = log.verify().unwrap();
    let is_unreadable = |note: &Note| matches!(note, Note::Unreadable { .. });
    assert_eq!(
        notes(&report)
            .iter()
            .filter(|note| is_unreadable(note))
            .count(),
        2
    );
    assert_eq!(report.records, 2);
}

/// A short payload cannot grow beyond what payloads are.
#[test]
fn nothing_grows_beyond_bounds() {
    let mut dictionary = Dictionary::default();
    let mut entries = vec![0x82, 0, 0];
    items::put(&mut entries, Item::Text(&[b'x'; 1000]));
    dictionary.take(&entries).unwrap();
    let ids = &call(ANN, 1, AGENT).encode().unwrap()[..35];
    let named = |times: usize| dictionary.expand(&[ids, &vec![0x80; times]].concat());
    assert_eq!(named(2).unwrap().len(), 35 + 2 * 1003);
    assert_eq!(named(PAYLOAD_BYTES_MAX / 1000), None);
    assert_eq!(named(PAYLOAD_BYTES_MAX - 35), None);
}

proptest! {
    #[test]
    fn what_is_written_is_read(
        calls in prop::collection::vec((0_usize..4, 0_u64..3, 0_usize..3), 0..60),
        others in prop::collection::vec(records(), 0..4),
    ) {
        let mut segment = Segment::new();
        for (who, number, agent) in calls {
            let agent = ["a", AGENT, "agent"][agent];
            segment.write(&call([ANN, EVE, "000000000000", "000000000001"][who], number, agent));
            if let Some(other) = others.get(who) {
                segment.write(other);
            }
        }
        segment.check();
    }

    #[test]
    fn no_dictionary_panics(frames in prop::collection::vec(any::<Vec<u8>>(), 0..8)) {
        let mut chain = Chain::new(WRITER);
        let mut bytes = chain.header(1, 0);
        for (number, frame) in frames.iter().enumerate() {
            let head: &[u8] = if number % 2 == 0 { &[0x82, 0, 0] } else { &[3, 0, 0] };
            bytes.extend(raw(&mut chain, &[head, frame].concat()));
        }
        assert_eq!(LogReader::new(&bytes[..]).map_while(Result::ok).count(), frames.len() + 1);
    }

    #[test]
    fn entries_come_back(ids in prop::collection::vec(any::<[u8; 16]>().prop_map(|id| uuid_text(&id)), 1..40)) {
        let mut segment = Segment::new();
        for turn in 0..3 {
            for id in &ids {
                segment.write(&call(ANN, turn, id));
            }
        }
        segment.check();
    }
}

#[test]
fn a_check_continues_at_any_mark() {
    let mut segment = Segment::new();
    for number in 0..60 {
        let agent = format!("agent-of-{}", number % 7);
        segment.write(&call(
            [ANN, EVE][usize::from(number % 3 == 0)],
            number,
            &agent,
        ));
    }
    let mut reader = LogReader::new(&segment.bytes[..]);
    let mut marks = vec![reader.mark()];
    while reader.next().transpose().unwrap().is_some() {
        marks.push(reader.mark());
    }
    for mark in marks {
        let rest = &segment.bytes[usize::try_from(mark.offset()).unwrap()..];
        let (end, error) = LogReader::check_from(mark, rest);
        assert!(error.is_none(), "{mark:?}");
        assert_eq!(end.offset(), segment.bytes.len() as u64);
    }
}
