use proptest::prelude::*;
use strongroom_base::hex;

use super::*;
use crate::sqlite::Row;

/// Made by another program from the description of the format.
const GOLDEN: &str = "53524241434b555000010100000037000001a23179de0005302e312e3000000000000000090000000000000002059a6b\
    3c4bb6ba515a564000255ff28e73746174656d656e74181131ac09387aad98032a024761e5810200000027036b657900\
    000000000000070000000576616c7565056f74686572000000000000000100000000fb662b40fb3e08f48e376ae3a31c\
    1c22030000000f0868736d2e7365616c7365616c65642c412bbbd982addfbc6e56f5bed10b12030000000605656d7074\
    79a8d4c627a72a1d233ac8e188de47b7db0400000000007a81a0780929f4c6d3c9a629d1f9c3";

const ROWS: [Row<'static>; 2] = [
    Row {
        key: b"key",
        version: 7,
        value: b"value",
    },
    Row {
        key: b"other",
        version: 1,
        value: b"",
    },
];
const FILES: [(&str, &[u8]); 2] = [("hsm.seal", b"sealed"), ("empty", b"")];

/// Everything that a reader returns for one backup.
#[derive(Debug, PartialEq)]
struct Content {
    head: Head,
    rows: Vec<(Vec<u8>, u64, Vec<u8>)>,
    files: Vec<BackupFile>,
}

fn head() -> Head {
    let key = |row: &Row<'_>| u128::from_be_bytes(*sha256(&[row.key]).first_chunk().unwrap());
    Head {
        made: UnixMillis(1_796_126_400_000),
        program: "0.1.0".to_owned(),
        store: Inventory {
            version: crate::StoreVersion::V1,
            sequence: 9,
            rows: 2,
            keys: ROWS.iter().map(key).fold(0, u128::wrapping_add),
            statement: b"statement".to_vec(),
        },
    }
}

fn written(rows: &[Row<'_>]) -> Vec<u8> {
    let mut out = Vec::new();
    let mut writer = BackupWriter::begin(&mut out, &head()).unwrap();
    for row in rows {
        writer.row(&mut out, *row).unwrap();
    }
    writer.end_rows(&mut out).unwrap();
    for (name, content) in FILES {
        writer.file(&mut out, name, content).unwrap();
    }
    writer.finish(&mut out).unwrap();
    out
}

fn read(bytes: &[u8]) -> Result<Content, BackupFault> {
    let mut reader = BackupReader::open(bytes)?;
    let (mut rows, mut files) = (Vec::new(), Vec::new());
    reader.rows(|row| {
        rows.push((row.key.to_vec(), row.version, row.value.to_vec()));
        Ok::<_, BackupFault>(())
    })?;
    while let Some(file) = reader.file()? {
        files.push(file);
    }
    Ok(Content {
        head: reader.head().clone(),
        rows,
        files,
    })
}

#[test]
fn a_backup_has_fixed_bytes() {
    assert_eq!(hex::encode(&written(&ROWS)), GOLDEN);
}

#[test]
fn a_backup_reads_back_as_it_was_written() {
    let content = read(&hex::decode(GOLDEN).unwrap()).unwrap();
    assert_eq!(content.head, head());
    let rows = ROWS.map(|row| (row.key.to_vec(), row.version, row.value.to_vec()));
    assert_eq!(content.rows, rows);
    let files = FILES.map(|(name, content)| BackupFile {
        name: name.to_owned(),
        content: content.to_vec(),
    });
    assert_eq!(content.files, files);
}

#[test]
fn every_truncation_and_every_changed_bit_is_detected() {
    let whole = written(&ROWS);
    for length in 0..whole.len() {
        let fault = read(&whole[..length]).unwrap_err();
        let is_told = match fault {
            BackupFault::NotABackup => length < TITLE_BYTES,
            BackupFault::Cut { length: told } => told == length as u64,
            _ => false,
        };
        assert!(is_told, "{length}: {fault}");
    }
    for bit in 0..whole.len() * 8 {
        let mut changed = whole.clone();
        changed[bit / 8] ^= 1 << (bit % 8);
        read(&changed).expect_err(&format!("bit {bit}"));
    }
    let longer = [&whole[..], b"x"].concat();
    let end = whole.len() as u64;
    assert!(matches!(read(&longer), Err(BackupFault::Damaged { offset }) if offset == end));
}

#[test]
fn a_changed_bit_never_turns_one_format_into_another() {
    for number in 1..=BACKUP_FORMAT {
        let mut head = head();
        head.store.version = crate::StoreVersion::from_number(number).unwrap();
        let mut start = Vec::new();
        BackupWriter::begin(&mut start, &head).unwrap();
        assert_eq!(BackupReader::open(start.as_slice()).unwrap().head(), &head);
        for bit in 0..8 {
            let mut changed = start.clone();
            changed[TITLE_BYTES - 1] ^= 1 << bit;
            assert!(
                BackupReader::open(changed.as_slice()).is_err(),
                "format {number}, bit {bit}"
            );
        }
    }
}

/// Joins the start of one backup to the end of another. A frame that is valid in its own backup
/// must be rejected in the other.
#[test]
fn a_backup_spliced_from_two_backups_is_rejected() {
    let whole = written(&ROWS);
    let others = [
        Row {
            version: 8,
            ..ROWS[0]
        },
        ROWS[1],
    ];
    let other = written(&others);
    assert_eq!(whole.len(), other.len());
    // The head is the same in both.
    let differs = whole
        .iter()
        .zip(&other)
        .position(|(one, other)| one != other);
    for length in differs.unwrap() + 1..whole.len() {
        let mixed = [&whole[..length], &other[length..]].concat();
        read(&mixed).expect_err(&format!("from byte {length}"));
    }
}

#[test]
fn a_backup_with_missing_repeated_or_invalid_rows_is_rejected() {
    for rows in [
        &ROWS[..1],
        &[ROWS[0], ROWS[0]],
        &[ROWS[0], ROWS[1], ROWS[1]],
    ] {
        let fault = read(&written(rows)).unwrap_err();
        assert!(matches!(fault, BackupFault::Damaged { .. }), "{fault}");
    }
    let never = Row {
        version: 0,
        ..ROWS[0]
    };
    read(&written(&[never, ROWS[1]])).unwrap_err();
}

#[test]
fn an_unreadable_backup_is_refused_with_its_cause() {
    let check = |bytes: &[u8], expected: &str| {
        assert_eq!(read(bytes).unwrap_err().to_string(), expected);
    };
    check(b"", "this file is not a Strongroom backup");
    check(b"SRBACKUP\0\0", "this file is not a Strongroom backup");
    check(
        b"SRBACKUP\0\x06",
        "this backup was created by a newer version of Strongroom (format 6; this version supports 5); use that version",
    );
    check(
        b"SRBACKUP\0\x01\x01",
        "this backup is truncated after 11 bytes; use another copy",
    );
    check(
        b"SRBACKUP\0\x01\x01\xff\xff\xff\xff",
        "this backup is damaged at byte 10; use another copy",
    );
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    /// The random frames get correct checks, because the reader would otherwise reject them before
    /// their payloads reach the parsers.
    #[test]
    fn no_backup_makes_the_reader_panic(
        frames in prop::collection::vec((0_u8..6, prop::collection::vec(any::<u8>(), 0..80)), 0..5),
    ) {
        let mut bytes = [&TITLE[..], &BACKUP_FORMAT.to_be_bytes()].concat();
        let mut chain = Chain::of(crate::StoreVersion::NEWEST);
        for (kind, payload) in frames {
            let length = u8::try_from(payload.len()).unwrap();
            let head = [kind, 0, 0, 0, length];
            bytes.extend(head);
            bytes.extend(&payload);
            bytes.extend(chain.next(&head, &payload));
        }
        let _read = read(&bytes);
    }
}
