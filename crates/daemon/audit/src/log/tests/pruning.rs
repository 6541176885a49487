//! Pruning never passes for tampering, nor tampering for pruning.

use std::io::{self, Read};
use std::time::Duration;

use strongroom_base::{UnixMillis, hex};

use super::mutations::remade;
use super::{Begins, CheckpointKeyId, Log, Note, START, Signer, WRITER};
use super::{payload, record, time_of, verify_from};
use crate::log::{Header, Rollover, SegmentLimits, Statement, What, holds_statement};
use crate::retention::{Age, Clearance, Cutoff, Summary, surplus};
use crate::{IdentityKind, LogError, LogReader, Record, Value, Verifier};

/// Four segments of ten records each.
fn log() -> Log {
    Log::of(40, 5, 10)
}

fn header(log: &Log, segment: usize) -> Header {
    Header::from_bytes(payload(&log.segments[segment - 1][0])).unwrap()
}

fn statement(log: &Log, first_kept: usize) -> Statement {
    let kept = header(log, first_kept);
    Statement {
        writer: WRITER,
        segment: kept.segment,
        sequence: kept.sequence,
        link: kept.previous,
        newest: Some(UnixMillis(START)),
        reason: "max_age".to_owned(),
        fault: None,
    }
}

fn record_of(statement: &Statement) -> Record {
    Record {
        service: "strongroom".to_owned(),
        operation: Statement::OPERATION.to_owned(),
        details: Some(statement.to_details()),
        ..Record::decode(&record(40)).unwrap()
    }
}

fn append(log: &mut Log, record: &Record) {
    let frame = log.chain.append(&record.encode().unwrap()).unwrap();
    log.push(frame);
}

fn append_statement(log: &mut Log, first_kept: usize) {
    let record = record_of(&statement(log, first_kept));
    append(log, &record);
}

/// Checks that the verifier and the pruner agree on whether the log may begin with `first`.
fn is_explained(log: &Log, first: usize) -> bool {
    let (segments, spki) = (log.bytes(), log.spki());
    let (number, rest) = (u64::try_from(first).unwrap(), &segments[first - 1..]);
    let keys = |_: &CheckpointKeyId| Some(spki.clone());
    let headers: Vec<_> = (first..=segments.len()).map(|it| header(log, it)).collect();
    let is_held = rest
        .iter()
        .any(|bytes| holds_statement(&bytes[..], &headers, &keys).unwrap());
    match verify_from(number, rest, &spki, &[], Begins::AtTheStart) {
        Ok(report) => assert!(is_held && report.pruned.is_some()),
        Err(fault) => {
            assert_eq!((fault.segment, fault.what), (number, What::BeginsLate));
            assert!(!is_held);
        }
    }
    is_held
}

#[test]
fn the_bytes_of_a_statement_are_these() {
    let statement = Statement {
        writer: WRITER,
        segment: 3,
        sequence: 20,
        link: [0x33; 32],
        newest: Some(UnixMillis(START + 120)),
        reason: "audit prune".to_owned(),
        fault: Some("segment 1: damaged".to_owned()),
    };
    let golden = concat!(
        r#"{"version":"1","logId":"11111111111111111111111111111111","#,
        r#""firstKeptSegment":"3","firstKeptRecord":"20","lastRemovedLink":"#,
        r#""3333333333333333333333333333333333333333333333333333333333333333","#,
        r#""newestRemovedTime":"2027-01-15T08:00:00.120Z","reason":"audit prune","#,
        r#""acceptedFault":"segment 1: damaged"}"#,
    );
    let json = serde_json::to_string(&statement.to_details()).unwrap();
    assert_eq!(json, golden);
    let stored = concat!(
        "030d0000000000000040008000000000000040c600000000000975732d656173742d31c780b1e785e3686002",
        "0d5072756e6541756469744c6f670000000000e80776657273696f6e0131056c6f6749642031313131313131",
        "313131313131313131313131313131313131313131313131311066697273744b6570745365676d656e740133",
        "0f66697273744b6570745265636f72640232300f6c61737452656d6f7665644c696e6bc04033333333333333",
        "3333333333333333333333333333333333333333333333333333333333333333333333333333333333333333",
        "33333333333333333333333333116e657765737452656d6f76656454696d6518323032372d30312d31355430",
        "383a30303a30302e3132305a06726561736f6e0b6175646974207072756e650d61636365707465644661756c",
        "74127365676d656e7420313a2064616d61676564",
    );
    let read = Record::decode(&hex::decode(stored).unwrap()).unwrap();
    assert_eq!(Statement::of(&read), Some(statement));
}

#[test]
fn a_statement_explains_every_step_of_its_pruning_and_no_more() {
    let mut log = log();
    assert!(!is_explained(&log, 2));
    append_statement(&mut log, 3);
    log.write(2);
    log.sign();
    assert_eq!(log.verify().unwrap().pruned, None);
    let explained = [2, 3, 4].map(|first| is_explained(&log, first));
    assert_eq!(explained, [true, true, false]);

    let report = verify_from(3, &log.bytes()[2..], &log.spki(), &[], Begins::AtTheStart).unwrap();
    assert_eq!((report.earlier, report.records), (20, 43));
    assert_eq!(report.pruned, Some(statement(&log, 3)));
}

#[test]
fn a_statement_counts_only_with_a_checkpoint_in_its_segment() {
    let mut log = log();
    log.write(1);
    let earlier = log.signed();
    append_statement(&mut log, 3);
    assert!(!is_explained(&log, 3));
    log.push_checkpoint(&earlier);
    assert!(!is_explained(&log, 3));
    // A server that starts on a log with a forged end signs it.
    log.begin_segment();
    log.write(1);
    log.sign();
    assert!(!is_explained(&log, 3));

    append_statement(&mut log, 3);
    log.sign();
    let other_key = Signer::new().pair.public_spki();
    let keys = |_: &CheckpointKeyId| Some(other_key.clone());
    assert!(!holds_statement(&log.bytes()[4][..], &[header(&log, 3)], &keys).unwrap());
}

#[test]
fn a_statement_must_name_a_header_of_the_log() {
    let changes: [fn(&mut Statement); 5] = [
        |statement| statement.writer = [9; 16],
        |statement| statement.link[0] ^= 1,
        |statement| statement.sequence += 1,
        |statement| statement.segment += 1,
        |statement| statement.segment = 99,
    ];
    for change in changes {
        let mut log = log();
        let mut changed = statement(&log, 3);
        change(&mut changed);
        append(&mut log, &record_of(&changed));
        log.sign();
        assert!(!is_explained(&log, 2), "{changed:?}");
        assert!(!is_explained(&log, 3), "{changed:?}");
    }
}

#[test]
fn other_records_explain_nothing() {
    let changes: [fn(&mut Record); 2] = [
        |record| record.identity.kind = IdentityKind::Root,
        |record| {
            if let Some(Value::Object(members)) = &mut record.details {
                members[0].1 = "2".into();
            }
        },
    ];
    for change in changes {
        let mut log = log();
        let mut changed = record_of(&statement(&log, 3));
        change(&mut changed);
        append(&mut log, &changed);
        log.sign();
        assert!(!is_explained(&log, 3), "{changed:?}");
    }
}

#[test]
fn a_statement_cannot_be_edited_or_removed() {
    let mut log = log();
    append_statement(&mut log, 2);
    log.sign();
    let place = log.segments[3].len() - 2;
    let further = record_of(&statement(&log, 3)).encode().unwrap();
    for replacement in [Some(log.chain.clone().append(&further).unwrap()), None] {
        let mut segments = log.segments.clone();
        segments[3].remove(place);
        if let Some(frame) = replacement {
            segments[3].insert(place, frame);
        }
        let forged = &remade(&segments)[2..];
        let fault = verify_from(3, forged, &log.spki(), &[], Begins::AtTheStart).unwrap_err();
        assert!(matches!(fault.what, What::Checkpoint(_)), "{fault}");
    }
}

#[test]
fn an_accepted_fault_is_reported() {
    let mut log = log();
    let accepted = Statement {
        fault: Some("segment 1: damaged".to_owned()),
        ..statement(&log, 2)
    };
    append(&mut log, &record_of(&accepted));
    log.sign();
    let report = verify_from(2, &log.bytes()[1..], &log.spki(), &[], Begins::AtTheStart).unwrap();
    let note = Note::PrunedFault("segment 1: damaged".to_owned());
    assert_eq!(report.notes, [note]);
}

/// Returns the segment with which `log` may begin, if all but its last claim to have expired.
fn first_kept(log: &Log, segments: &[Vec<u8>], before: Option<u64>) -> u64 {
    let now = UnixMillis(time_of(1000));
    let cutoff = before.map(|before| Cutoff {
        before: UnixMillis(time_of(before)),
        latest: now,
    });
    let keys = |_: &CheckpointKeyId| Some(log.spki());
    let mut verifier = Verifier::new(&keys, Begins::Anywhere);
    let mut clearance = Clearance::new(1, u64::try_from(segments.len()).unwrap(), cutoff);
    let verified = (1..).zip(segments).try_for_each(|(number, bytes)| {
        verifier.segment(number, &bytes[..], &mut |item| clearance.observe(item))
    });
    if verified.is_ok() {
        clearance.finish(now);
    }
    clearance.cleared().map_or(1, |header| header.segment)
}

#[test]
fn segments_expire_by_the_time_of_their_signature() {
    let log = log();
    for (before, expected) in [(5, 1), (6, 2), (15, 2), (16, 3), (999, 4)] {
        assert_eq!(first_kept(&log, &log.bytes(), Some(before)), expected);
    }

    // Old dates without a signature, as after a crash or a forgery.
    let mut log = Log::of(10, 99, 99);
    log.begin_segment();
    let kept = |log: &Log| {
        [Some(400), Some(600), Some(1000), None].map(|it| first_kept(log, &log.bytes(), it))
    };
    assert_eq!(kept(&log), [1, 1, 2, 2]);
    log.write(1);
    let (sequence, link) = log.chain.covered().unwrap();
    let time = u64::try_from(time_of(500)).unwrap();
    let checkpoint = log.signer.sign_at(time, sequence, link);
    log.push_checkpoint(&checkpoint);
    assert_eq!(kept(&log), [1, 2, 2, 2]);
}

#[test]
fn no_removal_hides_a_fault() {
    let log = log();
    let spki = log.spki();
    for segment in 0..log.segments.len() {
        for place in 1..log.segments[segment].len() {
            let (mut shorter, mut longer) = (log.segments.clone(), log.segments.clone());
            shorter[segment].remove(place);
            // A checkpoint of the first segment.
            longer[segment].insert(place, log.segments[0][6].clone());
            for altered in [remade(&shorter), remade(&longer)] {
                let first = first_kept(&log, &altered, None);
                let rest = &altered[usize::try_from(first).unwrap() - 1..];
                assert_eq!(
                    verify_from(first, rest, &spki, &[], Begins::Anywhere).is_ok(),
                    verify_from(1, &altered, &spki, &[], Begins::Anywhere).is_ok(),
                    "{segment} {place}"
                );
            }
        }
    }
}

/// A file that grows by its second part once it has been read to its end.
struct Growing<'a>(&'a [u8], &'a [u8]);

impl Read for Growing<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.0.read(buffer)?;
        if count == 0 {
            self.0 = std::mem::take(&mut self.1);
        }
        Ok(count)
    }
}

#[test]
fn a_frame_that_is_being_written_is_no_fault() {
    let log = log();
    let bytes = log.segments[0].concat();
    for written in [2, 20] {
        let (early, late) = bytes.split_at(log.segments[0][0].len() + written);
        let last = LogReader::new(Growing(early, late)).last().unwrap();
        assert!(matches!(last, Err(LogError::Torn { .. })), "{last:?}");
    }
}

#[test]
fn a_segment_expires_with_its_newest_record() {
    let summary = Summary::read(&log().bytes()[1][..]).unwrap();
    assert_eq!(summary.oldest, Some(UnixMillis(time_of(10))));
    for (before, latest, expected) in [
        (20, 50, Age::Expired),
        (19, 50, Age::Current),
        (0, 19, Age::Current),
        (0, 18, Age::Undated),
    ] {
        let cutoff = Cutoff {
            before: UnixMillis(time_of(before)),
            latest: UnixMillis(time_of(latest)),
        };
        assert_eq!(summary.age(cutoff), expected, "{before} {latest}");
        assert_eq!(Summary::default().age(cutoff), Age::Undated);
    }
}

#[test]
fn the_newest_segments_that_fit_are_kept() {
    for (max_bytes, expected) in [(61, 0), (60, 1), (59, 2), (49, 3), (29, 4)] {
        assert_eq!(surplus(&[1, 10, 20, 30], max_bytes), expected);
    }
}

#[test]
fn a_segment_ends_by_size_or_by_time_in_either_direction() {
    for (bytes, now, expected) in [
        (99, 999, false),
        (100, 0, true),
        (1, 1000, true),
        (1, -1000, true),
    ] {
        let mut rollover = Rollover::default();
        rollover.limits = SegmentLimits {
            span: Duration::from_secs(1),
            bytes: 100,
        };
        rollover.count(bytes, UnixMillis(0));
        assert_eq!(rollover.is_due(UnixMillis(now)), expected, "{bytes} {now}");
        rollover.reset();
        assert!(!rollover.is_due(UnixMillis(now)));
    }
}
