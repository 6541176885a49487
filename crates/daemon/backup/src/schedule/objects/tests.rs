//! Copies in a folder whose writes are counted, and can be limited as by a quota.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::fmt;
use std::fs;
use std::io::{Read, Write};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};

use strongroom_base::{Secret, UnixMillis};
use strongroom_key_protocol::command::StoreKeys;
use tempfile::TempDir;

use super::format::{PIECE_BYTES, Root, encode, id_of, piece_file};
use super::reserve::FILLER_PREFIX;
use super::writing::CHECK_PERIOD;
use super::*;
use crate::making::NotMade;
use crate::schedule::{FolderTarget, Journals, Name, Source};

const FOLDER: &str = "000102030405060708090a0b0c0d0e0f";
const MIB: usize = 1 << 20;

/// The rows and files of a gateway's folder.
#[derive(Clone, Default, PartialEq)]
struct Objects {
    rows: Vec<Vec<u8>>,
    files: BTreeMap<String, Vec<u8>>,
}

/// Like a bucket, it does not tell its free space.
struct Limited {
    inner: FolderTarget,
    folder: TempDir,
    quota: AtomicU64,
    /// Without the filler.
    written: AtomicU64,
    is_unreadable: AtomicBool,
}

struct Site {
    target: Arc<Limited>,
    plan: Plan,
    archive: Archive,
    _data: TempDir,
}

fn key(byte: u8) -> CopyKey {
    let secret = || Secret::new([byte; 32]);
    CopyKey::new(&StoreKeys {
        seal: secret(),
        name: secret(),
        anchor: secret(),
    })
}

impl Objects {
    fn with(mut self, path: &str, byte: u8, length: usize) -> Self {
        self.files.insert(path.to_owned(), vec![byte; length]);
        self
    }

    fn fill(&self, draft: &mut Draft<'_>) -> io::Result<()> {
        self.rows.iter().try_for_each(|row| draft.add_row(row))?;
        self.files.iter().try_for_each(|(path, content)| {
            let mut file = tempfile::tempfile()?;
            file.write_all(content)?;
            draft.add_file(path, &file, content.len() as u64)
        })
    }
}

impl Site {
    fn new(keep: usize) -> Self {
        let (folder, data) = (TempDir::new().unwrap(), TempDir::new().unwrap());
        let target = Arc::new(Limited {
            inner: FolderTarget::new(folder.path().to_owned()),
            folder,
            quota: AtomicU64::new(u64::MAX),
            written: AtomicU64::new(0),
            is_unreadable: AtomicBool::new(false),
        });
        let plan = Plan {
            target: target.clone(),
            backup: String::new(),
            interval: Duration::from_hours(24),
            keep,
            series: Series {
                domain: [7; 16],
                history: None,
            },
            data: data.path().to_owned(),
            env: Env::system(),
        };
        Self {
            archive: plan.archive(FOLDER).unwrap(),
            target,
            plan,
            _data: data,
        }
    }

    /// Adds `objects` to a new backup, and returns how much that has written.
    fn back_up(&mut self, objects: &Objects) -> Result<u64, NotCopied> {
        self.plan.backup.push('+');
        self.add(|draft| objects.fill(draft))?;
        Ok(self.target.written.swap(0, SeqCst))
    }

    fn add(&self, fill: impl FnOnce(&mut Draft<'_>) -> io::Result<()>) -> Result<(), NotCopied> {
        self.archive
            .add(&self.plan, &key(1), &|| Permit::AddAndRemove, fill)
    }

    fn restore_all(&self) -> io::Result<Vec<Objects>> {
        let restore = |name| -> io::Result<Objects> {
            let (copy, mut objects) = (self.archive.open(name)?, Objects::default());
            copy.authenticate(&key(1))?;
            copy.for_each_row(&key(1), |row| {
                objects.rows.push(row.to_vec());
                Ok(())
            })?;
            copy.for_each_file(|file| {
                copy.write_file(file, objects.files.entry(file.path.clone()).or_default())
            })?;
            Ok(objects)
        };
        self.archive.copies()?.into_iter().map(restore).collect()
    }

    fn piece_paths(&self) -> Vec<PathBuf> {
        let pieces = self.archive.take_stock().unwrap().into_iter();
        let path = |piece| {
            self.target
                .folder
                .path()
                .join(self.archive.path(&piece_file(piece)))
        };
        pieces.map(path).collect()
    }
}

impl Limited {
    fn used(&self) -> u64 {
        let mut bytes = 0;
        let mut add = |file: &str| -> io::Result<()> {
            bytes += self.folder.path().join(file).metadata()?.len();
            Ok(())
        };
        self.inner.for_each_file("", &mut add).unwrap();
        bytes
    }
}

impl fmt::Display for Limited {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("the target")
    }
}

impl Target for Limited {
    fn list(&self, series: &Series) -> io::Result<Vec<Name>> {
        self.inner.list(series)
    }

    fn store(&self, name: &Name, source: &Source) -> Result<(), NotMade> {
        self.inner.store(name, source)
    }

    fn open(&self, name: &Name) -> io::Result<Box<dyn Read>> {
        self.inner.open(name)
    }

    fn remove(&self, name: &Name) -> io::Result<()> {
        self.inner.remove(name)
    }

    fn sweep(&self, series: &Series) {
        self.inner.sweep(series);
    }

    fn journals(&self) -> &dyn Journals {
        &self.inner
    }

    fn files(&self) -> Option<&dyn Files> {
        Some(self)
    }

    fn remedy(&self, error: &io::Error) -> &'static str {
        self.inner.remedy(error)
    }
}

impl Files for Limited {
    fn for_each_file(
        &self,
        folder: &str,
        take: &mut dyn FnMut(&str) -> io::Result<()>,
    ) -> io::Result<()> {
        self.inner.for_each_file(folder, take)
    }

    fn put_file(&self, path: &str, content: Vec<u8>) -> io::Result<()> {
        if self.used() + content.len() as u64 > self.quota.load(SeqCst) {
            return Err(ErrorKind::QuotaExceeded.into());
        }
        if !path.contains(FILLER_PREFIX) {
            self.written.fetch_add(content.len() as u64, SeqCst);
        }
        self.inner.put_file(path, content)
    }

    fn open_file(&self, path: &str) -> io::Result<Box<dyn Read>> {
        match self.is_unreadable.load(SeqCst) {
            true => Err(ErrorKind::TimedOut.into()),
            false => self.inner.open_file(path),
        }
    }

    fn remove_file(&self, path: &str) -> io::Result<()> {
        self.inner.remove_file(path)
    }
}

#[test]
fn only_changed_rows_and_files_are_copied_again() {
    let mut site = Site::new(3);
    let first = Objects {
        rows: (0..1000_u32)
            .map(|row| row.to_be_bytes().repeat(2500))
            .collect(),
        ..Objects::default()
    };
    let first = first.with("long", 1, 9 * MIB).with("reused", 2, 1000);
    assert!(site.back_up(&first).unwrap() > 18_000_000);
    assert!(site.back_up(&first).unwrap() < 2000);
    // A restored folder gives a name to another file of the same length.
    let mut second = first.clone().with("reused", 3, 1000);
    second.rows.remove(3);
    assert!(site.back_up(&second).unwrap() < 2_000_000);
    assert!(site.restore_all().unwrap() == [first.clone(), first, second]);
}

#[test]
fn a_deleted_object_leaves_with_the_last_copy_that_has_it() {
    let mut site = Site::new(2);
    let after = Objects::default().with("kept", 1, 100);
    let before = after.clone().with("deleted", 2, MIB);
    site.back_up(&before).unwrap();
    site.back_up(&after).unwrap();
    // A restart does not count as another backup.
    site.add(|draft| after.fill(draft)).unwrap();
    assert!(site.restore_all().unwrap() == [before, after.clone()]);
    site.back_up(&after).unwrap();
    assert!(site.restore_all().unwrap() == [after.clone(), after]);
    assert!(site.target.used() < 1000);
}

#[test]
fn an_unreadable_folder_another_folder_and_an_unconfirmed_server_remove_nothing() {
    let mut site = Site::new(1);
    let objects = Objects::default().with("file", 1, 100);
    site.back_up(&objects).unwrap();
    (site.plan.backup, site.plan.interval) = ("next".into(), Duration::ZERO);
    let failed = site.add(|_| Err(ErrorKind::NotFound.into()));
    assert!(matches!(failed, Err(NotCopied::Source(_))));
    let other = site.plan.archive(&"f".repeat(32)).unwrap();
    for (archive, permit) in [(&other, Permit::AddAndRemove), (&site.archive, Permit::Add)] {
        archive
            .add(&site.plan, &key(1), &|| permit, |_| Ok(()))
            .unwrap();
    }
    assert!(site.restore_all().unwrap() == [objects, Objects::default()]);
    assert_eq!(site.plan.archives().unwrap().len(), 2);
    assert!(site.plan.archive("../journal").is_none());
}

#[test]
fn a_copy_that_does_not_fit_leaves_room_for_the_journal_and_for_a_smaller_one() {
    let (mut site, quota) = (Site::new(7), 27 << 20);
    site.target.quota.store(quota, SeqCst);
    let first = Objects::default().with("first", 1, MIB);
    site.back_up(&first).unwrap();
    let failed = site.back_up(&first.clone().with("large", 2, 12 * MIB));
    assert!(matches!(failed, Err(NotCopied::Target(_))));
    assert!(quota - site.target.used() >= 16 << 20);
    // The first attempt removes the beginning of the large object, which has been deleted.
    let smaller = first.clone().with("smaller", 3, 6 * MIB);
    site.back_up(&smaller).unwrap_err();
    site.back_up(&smaller).unwrap();
    assert!(site.restore_all().unwrap() == [first, smaller]);
}

#[test]
fn in_a_full_target_all_copies_but_the_newest_expire() {
    let mut site = Site::new(7);
    let objects = [1, 2, 3].map(|byte| Objects::default().with("file", byte, 100));
    site.back_up(&objects[0]).unwrap();
    site.back_up(&objects[1]).unwrap();
    site.target.quota.store(0, SeqCst);
    site.back_up(&objects[2]).unwrap_err();
    assert!(site.restore_all().unwrap() == objects[..2]);
    site.plan.interval = Duration::ZERO;
    site.back_up(&objects[2]).unwrap_err();
    assert!(site.restore_all().unwrap() == objects[1..2]);
}

#[test]
fn damaged_and_missing_pieces_fail_verification_and_are_replaced() {
    let mut site = Site::new(1);
    let objects = Objects::default().with("a", 1, 100).with("b", 2, 100);
    site.back_up(&objects).unwrap();
    let verify = |site: &Site| -> io::Result<()> {
        let newest = site.archive.copies()?.pop().unwrap();
        site.archive.open(newest)?.verify(&mut Verified::default())
    };
    let paths = site.piece_paths();
    for path in &paths {
        let intact = fs::read(path).unwrap();
        let other = paths.iter().find(|other| *other != path).unwrap();
        for content in [&intact[1..], fs::read(other).unwrap().as_slice()] {
            fs::write(path, content).unwrap();
            assert!(verify(&site).is_err() && site.restore_all().is_err());
        }
        fs::remove_file(path).unwrap();
        assert!(verify(&site).is_err());
        site.back_up(&objects).unwrap();
        verify(&site).unwrap();
    }
    fs::write(&paths[0], "rot").unwrap();
    for _ in 0..CHECK_PERIOD {
        site.back_up(&objects).unwrap();
    }
    assert!(site.restore_all().unwrap() == [objects]);
}

#[test]
fn the_target_can_neither_read_nor_alter_the_index() {
    let mut site = Site::new(2);
    let objects = Objects {
        rows: vec![b"salaries.csv".to_vec()],
        ..Objects::default()
    };
    site.back_up(&objects).unwrap();
    let path = site.piece_paths().pop().unwrap();
    assert!(!String::from_utf8_lossy(&fs::read(path).unwrap()).contains("salaries"));
    let name = site.archive.copies().unwrap().pop().unwrap();
    let copy = site.archive.open(name).unwrap();
    assert!(copy.authenticate(&key(2)).is_err());
    assert!(copy.for_each_row(&key(2), |_| Ok(())).is_err());
    // These files have valid digests: a copy under a later name, and one without its rows.
    let (mut root, later) = (copy.root, CopyName::new(9, name.time));
    for name in [later, name] {
        let content = encode(&root).unwrap();
        site.archive.store(&name.file(), &content).unwrap();
        let forged = site.archive.open(name).unwrap();
        assert!(forged.authenticate(&key(1)).is_err());
        root.rows.clear();
    }
}

#[test]
fn a_failing_target_loses_no_piece_of_an_earlier_copy() {
    let mut site = Site::new(1);
    let objects = (0..200_u8).fold(Objects::default(), |objects, byte| {
        objects.with(&byte.to_string(), byte, 1)
    });
    site.back_up(&objects).unwrap();
    site.target.is_unreadable.store(true, SeqCst);
    site.back_up(&objects).unwrap_err();
    site.target.is_unreadable.store(false, SeqCst);
    assert!(site.restore_all().unwrap() == [objects]);
}

#[test]
fn the_filler_is_removed_as_soon_as_the_target_is_full() {
    let (site, quota) = (Site::new(1), 17 << 20);
    site.target.quota.store(quota, SeqCst);
    let failed = site.add(|draft| {
        Objects::default().with("large", 1, 2 * MIB).fill(draft)?;
        assert!(quota - site.target.used() >= 16 << 20);
        Ok(())
    });
    assert!(matches!(failed, Err(NotCopied::Target(_))));
}

#[test]
fn an_interrupted_copy_is_not_listed_and_the_next_one_continues_it() {
    let (mut site, permit) = (Site::new(1), Cell::new(Permit::AddAndRemove));
    let first = Objects::default().with("a", 1, MIB);
    let both = first.clone().with("b", 2, 100);
    let stopped = site
        .archive
        .add(&site.plan, &key(1), &|| permit.get(), |draft| {
            first.fill(draft)?;
            permit.set(Permit::Nothing);
            both.fill(draft)
        });
    assert!(matches!(stopped, Err(NotCopied::Interrupted)));
    assert!(site.archive.copies().unwrap().is_empty());
    assert_eq!(site.piece_paths().len(), 1);
    // A kill would also leave these.
    for file in ["reserve-99", "pieces/draft.partial"] {
        site.archive.store(file, &[0; 5000]).unwrap();
    }
    site.target.written.store(0, SeqCst);
    assert!(site.back_up(&both).unwrap() < 1000);
    assert!(site.target.used() < MIB as u64 + 1000);
    assert!(site.restore_all().unwrap() == [both]);
}

#[test]
fn a_copy_whose_pieces_are_removed_meanwhile_is_not_stored() {
    let site = Site::new(1);
    let failed = site.add(|draft| {
        Objects::default().with("a", 1, 100).fill(draft)?;
        site.piece_paths().iter().try_for_each(fs::remove_file)
    });
    assert!(matches!(failed, Err(NotCopied::Target(_))));
    assert!(site.archive.copies().unwrap().is_empty());
}

#[test]
fn stored_bytes_and_names_do_not_change() {
    let name = CopyName::new(12, UnixMillis(1_800_000_000_500));
    assert_eq!(name.file(), "copies/00000012-20270115T080000Z");
    assert_eq!(CopyName::parse(&name.to_string()), Some(name));
    let root = Root {
        rows: vec![[1; 16].into()],
        ..Root::new("b".into())
    };
    let expected = format!("8461628150{}805820{}", "01".repeat(16), "00".repeat(32));
    let (key, piece) = (key(1), key(1).id_of(b"c"));
    assert_eq!(
        hex::encode(piece.as_slice()),
        "994fa296abf7eb6f0aab3acf7d10513c"
    );
    assert_eq!(
        hex::encode(&key.seal(piece, b"c")),
        "18531fd9d4409cc48e35f47ac43936ff14"
    );
    assert_eq!(
        hex::encode(key.sign("p", &root).unwrap().as_slice()),
        "d79648f9f2e8f0b0da428e2b6e80a14f7341da0ba516b064eb5353601565042c"
    );
    assert_eq!(hex::encode(&encode(&root).unwrap()), expected);
    let entry = FileEntry {
        path: "p".into(),
        length: PIECE_BYTES + 1,
        id: id_of(&[b"file"]),
    };
    assert_eq!(
        hex::encode(&encode(&entry).unwrap()),
        "8361701a00400001503b9c358f36f0a31b6ad3e14f309c7cf1"
    );
    let (piece, offset, length) = entry.pieces().last().unwrap();
    assert_eq!(
        piece_file(piece),
        "pieces/61/61c6fa7f58f742f3da3e8b131d32fc77"
    );
    assert_eq!((offset, length), (4 << 20, 1));
    let site = Site::new(1);
    site.archive.store("f", b"c").unwrap();
    let path = format!("objects-07070707-{FOLDER}/f");
    let stored = fs::read(site.target.folder.path().join(path)).unwrap();
    assert_eq!(
        hex::encode(&stored),
        "01635ec8d4d4602dbf55cc83b69d2012896105e084228f47d8763e888bb3ca000ce3"
    );
}
