use std::fs;
use std::path::Path;

use strongroom_audit::{Begins, Chain, CheckpointKeyId, Note, Verifier};
use strongroom_base::Env;
use strongroom_key_protocol::wire::encode;
use strongroom_store::{
    BackupFile, BackupWriter, Folder, FolderDraft, Inventory, Kind, Snapshot, make_store,
};
use tempfile::TempDir;

use super::*;

pub(super) const DOMAIN: [u8; 16] = [7; 16];
const KEY: &str = "audit/keys/000102030405060708090a0b0c0d0e0f.pem";
const SEGMENT: &str = "audit/000000000001.log";

fn statement() -> Vec<u8> {
    encode(&Statement {
        domain: DOMAIN,
        position: Position {
            epoch: 1,
            sequence: 12,
            root: [0; 32],
            base: 11,
            seal: 1,
        },
        tag: [0; 32],
    })
}

pub(super) fn seal(domain: [u8; 16]) -> Vec<u8> {
    [&b"SRSEAL\0\x02"[..], &domain, b"sealed"].concat()
}

/// A data folder with an empty store that was used, and these files.
pub(super) fn folder(files: &[(&str, &[u8])]) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let draft = FolderDraft::begin(folder.path()).unwrap();
    let store = Inventory {
        statement: statement(),
        ..Inventory::default()
    };
    make_store(draft.content(), &store, |_| Ok::<_, std::io::Error>(())).unwrap();
    fs::create_dir_all(draft.content().join("audit/keys")).unwrap();
    for (name, content) in files {
        fs::write(draft.content().join(name), content).unwrap();
    }
    draft.finish(Kind::Server).unwrap();
    folder
}

fn back_up(data: &Path) -> Result<Vec<u8>, NotMade> {
    let mut out = Vec::new();
    let backup = Backup::begin(data, &Env::system())?;
    let (length, mut read) = (backup.length(), 0);
    let mut count = |bytes| read += bytes;
    let beside = backup.write_store(&mut out, &mut count)?;
    beside.write(&mut out, &mut count)?;
    assert!(read <= length);
    Ok(out)
}

/// A segment's header, which is a whole frame.
fn frame() -> Vec<u8> {
    Chain::new([1; 16]).header(1, 0)
}

#[test]
fn a_folder_comes_back_with_what_opens_its_domain_and_nothing_else() {
    let seal = seal(DOMAIN);
    let torn = [frame(), frame()[..20].to_vec()].concat();
    let data = folder(&[
        ("hsm.seal", &seal),
        ("deletion-grace", b""),
        (KEY, b"public"),
        ("audit/000000000000.log", &torn),
        (SEGMENT, &torn),
        ("audit/reserve", b"0"),
        ("audit/keys/notes", b"x"),
        ("anchor", b"x"),
        ("store.manifest", b"x"),
    ]);
    let backup = back_up(data.path()).unwrap();
    let restored = tempfile::tempdir().unwrap();
    let summary = restore(&Env::system(), backup.as_slice(), restored.path()).unwrap();
    assert_eq!((summary.domain, summary.records), (DOMAIN, 0));
    assert_eq!(summary.position.sequence, 12);

    let found = |name: &str| fs::read(restored.path().join(name)).ok();
    assert_eq!(found("hsm.seal"), Some(seal));
    assert_eq!(found("deletion-grace"), Some(Vec::new()));
    assert_eq!(found(KEY), Some(b"public".to_vec()));
    assert_eq!(found("audit/000000000000.log"), Some(torn));
    // What was being written when the backup began is no part of it.
    assert_eq!(found(SEGMENT), Some(frame()));
    for name in [
        "audit/reserve",
        "audit/keys/notes",
        "anchor",
        "store.manifest",
    ] {
        assert_eq!(found(name), None, "{name}");
    }
    let store = Snapshot::take(restored.path()).unwrap();
    assert_eq!(store.inventory().statement, statement());
    let made = summary.made.0;
    let note = format!("strongroom-restored 1 {made} 1 12\n");
    assert_eq!(found("restored"), Some(note.into_bytes()));
    let origin = Origin::read(restored.path()).unwrap().unwrap();
    assert!(origin.is_at(1, 12) && !origin.is_at(2, 12) && !origin.is_at(1, 13));
    assert!(Origin::read(data.path()).unwrap().is_none());
    Folder::open(restored.path(), Kind::Server).unwrap();
}

#[test]
fn an_omitted_log_is_named_and_its_successor_begins_far_beyond_it() {
    let data = folder(&[
        ("hsm.seal", &seal(DOMAIN)),
        (KEY, b"public"),
        (SEGMENT, &frame()),
        ("audit/000000000007.log", b""),
    ]);
    let (env, mut backup) = (Env::system(), Vec::new());
    let begun = Backup::begin(data.path(), &env)
        .unwrap()
        .with_log(LogChoice::Omitted);
    let beside = begun.write_store(&mut backup, &mut |_| {}).unwrap();
    beside.write(&mut backup, &mut |_| {}).unwrap();
    let restored = tempfile::tempdir().unwrap();
    let summary = restore(&env, backup.as_slice(), restored.path()).unwrap();
    assert_eq!(
        summary.omitted_log.unwrap().text(),
        "strongroom-audit-omitted 1 7 01010101010101010101010101010101\n"
    );
    assert!(restored.path().join(KEY).exists() && !restored.path().join(SEGMENT).exists());

    let first = fs::read(restored.path().join("audit/000010000008.log")).unwrap();
    let no_keys = |_: &CheckpointKeyId| None::<Vec<u8>>;
    let mut verifier = Verifier::new(&no_keys, Begins::AtTheStart);
    verifier
        .segment(10_000_008, first.as_slice(), &mut |_| {})
        .unwrap();
    let report = verifier.finish().unwrap();
    assert!(matches!(report.notes.as_slice(), [Note::Restored(_)]));
    assert_ne!(report.writer, Some([1; 16]));
}

#[test]
fn what_does_not_belong_together_is_not_backed_up() {
    let check = |files: &[(&str, &[u8])], expected: &str| {
        let refused = back_up(folder(files).path()).unwrap_err();
        assert_eq!(refused.to_string(), expected);
    };
    check(
        &[],
        "hsm.seal is missing; restore it from a copy, because no key can be used without it",
    );
    check(
        &[("hsm.seal", &seal([8; 16]))],
        "hsm.seal belongs to a different domain than the store; restore the matching file",
    );
}

#[test]
fn a_note_that_is_none_is_an_error() {
    let folder = tempfile::tempdir().unwrap();
    for text in [
        "",
        "strongroom-restored 2 1 1 1\n",
        "strongroom-restored 1 1 1\n",
        "strongroom-restored 1 1 1 1 1\n",
        "strongroom-restored 1 1 -1 1\n",
        "strongroom-restored 1 1 1 1",
    ] {
        fs::write(folder.path().join("restored"), text).unwrap();
        let error = Origin::read(folder.path()).unwrap_err();
        assert_eq!(error.kind(), std::io::ErrorKind::InvalidData, "{text}");
    }
}

#[test]
fn only_files_of_a_data_folder_have_a_place_in_it() {
    for (name, expected) in [
        ("hsm.seal", Some(Part::Seal)),
        (KEY, Some(Part::PublicKey)),
        (SEGMENT, Some(Part::Segment(1))),
        ("audit/000001000000.log", Some(Part::Segment(1_000_000))),
        ("", None),
        ("store.db", None),
        ("/hsm.seal", None),
        ("../hsm.seal", None),
        ("audit", None),
        ("audit/", None),
        ("audit/1.log", None),
        ("audit/+00000000001.log", None),
        ("audit/../000000000001.log", None),
        ("audit/keys/../../../a.pem", None),
        ("audit/keys/000102030405060708090A0B0C0D0E0F.pem", None),
        ("audit/keys/000102030405060708090a0b0c0d0e.pem", None),
        ("auditkeys/000102030405060708090a0b0c0d0e0f.pem", None),
    ] {
        assert_eq!(Part::of(name), expected, "{name}");
    }
}

/// Whoever makes a backup by hand can have every check right.
#[test]
fn backups_that_no_strongroom_makes_are_refused() {
    let (right, wrong) = (seal(DOMAIN), seal([8; 16]));
    let made = |statement: Vec<u8>, files: &[(&str, &[u8])]| {
        let head = Head {
            made: UnixMillis(0),
            program: String::new(),
            store: Inventory {
                statement,
                ..Inventory::default()
            },
        };
        let mut out = Vec::new();
        let mut writer = BackupWriter::begin(&mut out, &head).unwrap();
        for (name, content) in files {
            writer.file(&mut out, name, content).unwrap();
        }
        writer.finish(&mut out).unwrap();
        out
    };
    let parent = tempfile::tempdir().unwrap();
    let data = parent.path().join("data");
    let sealed = ("hsm.seal", right.as_slice());
    for (what, backup) in [
        ("no statement", made(Vec::new(), &[sealed])),
        ("no seal", made(statement(), &[])),
        ("two seals", made(statement(), &[sealed, sealed])),
        ("another's seal", made(statement(), &[("hsm.seal", &wrong)])),
        ("a way out", made(statement(), &[sealed, ("../out", b"x")])),
    ] {
        let refused = restore(&Env::system(), backup.as_slice(), &data).unwrap_err();
        assert!(matches!(refused, NotRead::Strange), "{what}: {refused}");
        let mut ignore = |_, _: BackupFile| {};
        let refused = read(backup.as_slice(), &mut ignore).unwrap_err();
        assert!(matches!(refused, NotRead::Strange), "{what}: {refused}");
        assert_eq!(fs::read_dir(parent.path()).unwrap().count(), 0, "{what}");
    }
    restore(
        &Env::system(),
        made(statement(), &[sealed]).as_slice(),
        &data,
    )
    .unwrap();
}
