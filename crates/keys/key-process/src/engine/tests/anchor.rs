//! Tests of statements (authenticated positions of the store): which stores match their anchor, and
//! that no sequence number is issued twice.

use strongroom_base::hex;
use strongroom_key_protocol::anchor::{Position, Statement};

use super::*;

const ROOT: [u8; 32] = [0x52; 32];
const OTHER: [u8; 32] = [0x53; 32];

/// The store's root and statement, and the two slots of the anchor file.
#[derive(Clone, Default)]
struct Disk {
    root: [u8; 32],
    store: Vec<u8>,
    first: Vec<u8>,
    second: Vec<u8>,
}

impl Disk {
    /// Creates a store with `root` and the statement `store`, whose anchor file holds the statement
    /// `anchor`.
    fn new(root: [u8; 32], store: &[u8], anchor: &[u8]) -> Self {
        Self {
            root,
            store: store.to_vec(),
            first: Vec::new(),
            second: anchor.to_vec(),
        }
    }

    fn found(&self) -> Found<'_> {
        Found {
            root: self.root,
            store: &self.store,
            first: &self.first,
            second: &self.second,
        }
    }
}

fn check(engine: &KeyEngine, disk: &Disk) -> Fit {
    let found = disk.found();
    let checked = call(engine, &CheckAnchor { found }).unwrap();
    assert_eq!(checked.fit == Fit::Fits, !checked.statement.is_empty());
    checked.fit
}

fn advance(engine: &KeyEngine, base: u64, root: [u8; 32]) -> Result<Vec<u8>, Code> {
    Ok(call(engine, &AdvanceAnchor { base, root })?.statement)
}

fn accept(engine: &KeyEngine, disk: &Disk, sequence: u64) -> Result<Vec<u8>, Code> {
    let found = disk.found();
    Ok(call(engine, &AcceptAnchor { found, sequence })?.statement)
}

fn position(statement: &[u8]) -> Position {
    decode::<Statement>(statement).unwrap().position
}

/// A seal, and the statements of its first commits.
fn history(commits: u8) -> (Vec<u8>, Vec<Vec<u8>>) {
    let engine = engine();
    let secret = boxed(&engine, &[9; 32]);
    let command = Initialize {
        kind: SealKind::KeyFile,
        threshold: 0,
        shares: 0,
        secret: &secret,
        recipient: [0; 32],
    };
    let change = call(&engine, &command).unwrap();
    let version = change.version;
    assert_eq!(advance(&engine, 0, ROOT), Err(Code::Sealed));
    call(&engine, &Confirm { version }).unwrap();
    let mut statements = vec![change.statement];
    for base in 0..commits {
        statements.push(advance(&engine, base.into(), [base + 1; 32]).unwrap());
    }
    (change.seal, statements)
}

#[test]
fn the_bytes_of_a_statement_do_not_change() {
    let (seal, statements) = history(2);
    let domain = hex::encode(&seal[8..24]);
    let expected = [
        "5352414e43484f52",
        "0001",
        &domain,
        "00000000",
        "0000000000000002",
        &"02".repeat(32),
        "0000000000000001",
        "0000000000000001",
        STATEMENT_TAG,
    ];
    assert_eq!(hex::encode(&statements[2]), expected.concat());
    let statement = decode::<Statement>(&statements[2]).unwrap();
    assert_eq!(encode(&statement), statements[2]);
    let mut padded = statements[2].clone();
    padded.resize(4096, 0);
    assert_eq!(Statement::read_padded(&padded), Ok(statement));
    padded[4095] = 1;
    assert!(Statement::read_padded(&padded).is_err());
}

const STATEMENT_TAG: &str = "964f8f66304ab8101703f0d73676566260f4b90127103ea61bd71022f39254ae";

/// A case: its name, the root of the rows, the store's statement, the anchor's statement, and the
/// expected result of the comparison.
type Case<'c> = (&'c str, [u8; 32], &'c [u8], &'c [u8], Fit);

#[test]
fn the_comparison_of_store_and_anchor_names_each_kind_of_mismatch() {
    let (seal, s) = history(4);
    let roots: Vec<_> = s.iter().map(|one| position(one).root).collect();
    let forged = {
        let mut bytes = s[3].clone();
        bytes[37] ^= 1;
        bytes
    };
    let foreign = history_of_another().1;
    let none: &[u8] = b"";
    let cases: &[Case<'_>] = &[
        ("the last answered", roots[3], &s[3], &s[3], Fit::Fits),
        ("one ahead", roots[3], &s[3], &s[2], Fit::Fits),
        ("new", [0; 32], none, &s[0], Fit::Fits),
        ("two ahead", roots[3], &s[3], &s[1], Fit::AnchorBehind),
        ("behind", roots[2], &s[2], &s[3], Fit::StoreBehind),
        ("behind, root", roots[3], &s[2], &s[3], Fit::StoreBehind),
        ("changed", roots[2], &s[3], &s[3], Fit::StoreChanged),
        ("one ahead, changed", OTHER, &s[3], &s[2], Fit::StoreChanged),
        ("deleted", [0; 32], none, &s[3], Fit::StoreUnstated),
        ("no statement", roots[3], none, &s[3], Fit::StoreUnstated),
        (
            "rows before the first",
            ROOT,
            none,
            &s[0],
            Fit::StoreUnstated,
        ),
        ("forged", roots[3], &forged, &s[3], Fit::StoreUnstated),
        ("foreign", roots[3], &foreign[3], &s[3], Fit::StoreUnstated),
        ("no anchor", roots[3], &s[3], none, Fit::AnchorMissing),
        ("nothing", [0; 32], none, none, Fit::AnchorMissing),
        (
            "forged anchor",
            roots[3],
            &s[3],
            &forged,
            Fit::AnchorMissing,
        ),
        (
            "foreign anchor",
            roots[3],
            &s[3],
            &foreign[3],
            Fit::AnchorMissing,
        ),
    ];
    for (name, root, store, anchor, fit) in cases {
        let engine = unsealed(&seal);
        let disk = Disk::new(*root, store, anchor);
        assert_eq!(check(&engine, &disk), *fit, "{name}");
        let answered = call(
            &engine,
            &GenerateRandom {
                length: 8,
                recipient: b"",
            },
        );
        let expected = (*fit != Fit::Fits).then_some(Code::Unanchored);
        assert_eq!(answered.err(), expected, "{name}");
    }
    // The newer statement in the anchor file counts, whichever slot holds it.
    for (first, second) in [(&s[2], &s[3]), (&s[3], &s[2])] {
        let mut disk = Disk::new(roots[2], &s[2], second);
        disk.first.clone_from(first);
        assert_eq!(check(&unsealed(&seal), &disk), Fit::StoreBehind);
    }
}

fn history_of_another() -> (Vec<u8>, Vec<Vec<u8>>) {
    let mut setup = setup(Some(1));
    setup.random = Arc::new(Counting(Mutex::new(1000)));
    let engine = KeyEngine::new(setup);
    initialize(&engine, SealKind::KeyFile, &[9; 32]);
    let statements = (0..4).map(|base| advance(&engine, base, [1; 32]).unwrap());
    (Vec::new(), statements.collect())
}

#[test]
fn keys_cannot_be_used_before_the_store_is_compared_with_its_anchor() {
    let (_, seal) = open_engine();
    let engine = unsealed(&seal);
    call(&engine, &GetStoreKeys {}).unwrap();
    let spec = attributes(Spec::Symmetric, Usage::EncryptDecrypt);
    let unanchored = Some(Code::Unanchored);
    assert_eq!(
        call(&engine, &GenerateKey { attributes: spec }).err(),
        unanchored
    );
    assert_eq!(call(&engine, &RotateDomain {}).err(), unanchored);
    assert_eq!(call(&engine, &RetireEpoch { epoch: 1 }).err(), unanchored);
    assert_eq!(advance(&engine, 0, ROOT), Err(Code::Unanchored));
    for token in [b"".as_slice(), &[1; 80]] {
        assert_eq!(call(&engine, &Rewrap { token }).err(), unanchored);
        assert_eq!(call(&engine, &GetPublicKey { token }).err(), unanchored);
    }
    compare(&engine);
    call(&engine, &RotateDomain {}).unwrap();
}

#[test]
fn sequence_numbers_are_never_reused_or_rolled_back() {
    let (seal, s) = history(3);
    let engine = unsealed(&seal);
    let root = position(&s[3]).root;
    assert_eq!(check(&engine, &Disk::new(root, &s[3], &s[3])), Fit::Fits);
    let next = |base| {
        advance(&engine, base, ROOT).map(|one| {
            let position = position(&one);
            assert_eq!(
                (position.base, position.root, position.epoch),
                (base, ROOT, 0)
            );
            position.sequence
        })
    };
    assert_eq!(next(2), Err(Code::AnchorRefused));
    assert_eq!(next(4), Err(Code::AnchorRefused));
    assert_eq!(next(3), Ok(4));
    // The commits with the sequences 4 and 5 appear to be abandoned, so the base (the last
    // committed sequence) stays 3.
    assert_eq!(next(3), Ok(5));
    assert_eq!(next(3), Ok(6));
    // The reply with sequence 5 arrived late, and the store committed it although 6 had been
    // issued.
    assert_eq!(next(5), Ok(7));
    assert_eq!(next(3), Err(Code::AnchorRefused));
    assert_eq!(next(4), Err(Code::AnchorRefused));
    assert_eq!(next(7), Ok(8));
    assert_eq!(next(u64::MAX), Err(Code::AnchorRefused));
}

/// Within one run of the key process, the store cannot go back between two comparisons, even
/// together with its anchor.
#[test]
fn a_rollback_of_both_store_and_anchor_is_detected_within_one_run() {
    let (seal, s) = history(3);
    let engine = unsealed(&seal);
    let at = |number: usize| Disk::new(position(&s[number]).root, &s[number], &s[number]);
    assert_eq!(check(&engine, &at(2)), Fit::Fits);
    let next = advance(&engine, 2, ROOT).unwrap();
    assert_ne!(next, s[3]);
    assert_eq!(check(&engine, &Disk::new(ROOT, &next, &s[2])), Fit::Fits);
    assert_eq!(check(&engine, &at(2)), Fit::StoreBehind);
    assert_eq!(advance(&engine, 3, ROOT), Err(Code::Unanchored));
    assert_eq!(check(&engine, &Disk::new(ROOT, &next, &next)), Fit::Fits);
    assert_eq!(position(&advance(&engine, 3, ROOT).unwrap()).sequence, 4);
}

/// Two runs of the key process can issue the same sequence number, if the first run's commit was
/// never acknowledged. A store with the first run's statement must not match an anchor with the
/// second run's.
#[test]
fn different_statements_with_the_same_sequence_do_not_match() {
    let (seal, s) = history(3);
    let engine = unsealed(&seal);
    let root = position(&s[2]).root;
    assert_eq!(check(&engine, &Disk::new(root, &s[2], &s[2])), Fit::Fits);
    let other = advance(&engine, 2, OTHER).unwrap();
    assert_eq!(position(&other).sequence, position(&s[3]).sequence);
    let disk = Disk::new(position(&s[3]).root, &s[3], &other);
    assert_eq!(check(&unsealed(&seal), &disk), Fit::StoreBehind);
}

#[test]
fn a_rollback_of_the_seal_is_detected() {
    let (old, s) = history(1);
    let engine = unsealed(&old);
    let root = position(&s[1]).root;
    assert_eq!(check(&engine, &Disk::new(root, &s[1], &s[1])), Fit::Fits);
    let change = call(&engine, &RotateDomain {}).unwrap();
    assert_eq!(change.statement, b"");
    let version = change.version;
    call(&engine, &Confirm { version }).unwrap();
    let next = advance(&engine, 1, root).unwrap();
    assert_eq!(position(&next).seal, 2);
    let disk = Disk::new(root, &next, &next);
    assert_eq!(check(&unsealed(&change.seal), &disk), Fit::Fits);
    let put_back = unsealed(&old);
    assert_eq!(check(&put_back, &disk), Fit::SealBehind);
    // A mismatch between the store and the anchor is reported in preference to an old seal.
    let behind = Disk::new(root, &s[1], &next);
    assert_eq!(check(&put_back, &behind), Fit::StoreBehind);
    accept(&put_back, &disk, 2).unwrap();
}

#[test]
fn accepting_a_mismatch_requires_the_sequence_of_the_store() {
    let (seal, s) = history(3);
    let old = Disk::new(position(&s[1]).root, &s[1], &s[3]);
    let engine = unsealed(&seal);
    for wrong in [0, 2, 3, u64::MAX] {
        assert_eq!(accept(&engine, &old, wrong), Err(Code::AnchorRefused));
    }
    let accepted = accept(&engine, &old, 1).unwrap();
    let expected = Position {
        epoch: 1,
        sequence: 4,
        root: old.root,
        base: 3,
        seal: 1,
    };
    assert_eq!(position(&accepted), expected);
    // The acceptance has no effect until both the store and the anchor hold its statement.
    assert_eq!(advance(&engine, 4, ROOT), Err(Code::Unanchored));
    let half = Disk::new(old.root, &accepted, &s[3]);
    assert_eq!(check(&engine, &half), Fit::StoreBehind);
    let both = Disk::new(old.root, &accepted, &accepted);
    assert_eq!(check(&engine, &both), Fit::Fits);
    assert_eq!(accept(&engine, &both, 4), Err(Code::AnchorRefused));
    let next = advance(&engine, 4, ROOT).unwrap();
    assert_eq!((position(&next).epoch, position(&next).sequence), (1, 5));
    // A store from before the acceptance never matches again, whatever its sequence number.
    let before = Disk::new(position(&s[3]).root, &s[3], &next);
    assert_eq!(check(&unsealed(&seal), &before), Fit::StoreBehind);
}

/// A store that was deleted, or never had a statement, is at sequence 0.
#[test]
fn an_empty_store_can_be_accepted() {
    let (seal, s) = history(2);
    let engine = unsealed(&seal);
    let disk = Disk::new([0; 32], b"", &s[2]);
    assert_eq!(accept(&engine, &disk, 2), Err(Code::AnchorRefused));
    let accepted = accept(&engine, &disk, 0).unwrap();
    assert_eq!(position(&accepted).sequence, 3);
}
