use std::fmt;
use std::fs::{self, File};
use std::io::{Cursor, Read};
use std::path::Path;
use std::sync::Mutex;

use strongroom_base::UnixMillis;
use strongroom_store::Kind;
use tempfile::TempDir;

use super::*;
use crate::making::NotMade;
use crate::schedule::target::Journals;
use crate::schedule::{FolderTarget, Series};
use crate::tests::{DOMAIN, folder, seal};

const SERIES: Series = Series {
    domain: DOMAIN,
    history: None,
};
const HOUR: Duration = Duration::from_secs(60 * 60);
const NOON: UnixMillis = UnixMillis(1_796_126_400_000);

type Reading = fn(Vec<u8>) -> io::Result<Vec<u8>>;

/// A folder whose files are read through `reading`.
struct Site {
    data: TempDir,
    stored: TempDir,
    inner: FolderTarget,
    reading: Mutex<Reading>,
}

impl Site {
    fn new() -> Self {
        let stored = tempfile::tempdir().unwrap();
        Self {
            data: folder(&[("hsm.seal", &seal(DOMAIN))]),
            inner: FolderTarget::new(stored.path().to_owned()),
            stored,
            reading: Mutex::new(Ok),
        }
    }

    fn produce(&self, last_number: u64, made: UnixMillis) -> Result<Name, Fault> {
        let source = Source {
            data: self.data.path().to_owned(),
            kind: Kind::Server,
            made,
            journal: None,
        };
        produce(self, &SERIES, &source, last_number, HOUR)
    }

    fn read_with(&self, reading: Reading) {
        *self.reading.lock().unwrap() = reading;
    }

    fn files(&self) -> Vec<String> {
        let entries = fs::read_dir(self.stored.path()).unwrap();
        let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        let mut names: Vec<_> = names.collect();
        names.sort();
        names
    }
}

impl fmt::Display for Site {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("the site")
    }
}

impl Target for Site {
    fn list(&self, series: &Series) -> io::Result<Vec<Name>> {
        self.inner.list(series)
    }

    fn store(&self, name: &Name, source: &Source) -> Result<(), NotMade> {
        self.inner.store(name, source)
    }

    fn open(&self, name: &Name) -> io::Result<Box<dyn Read>> {
        let mut content = Vec::new();
        self.inner.open(name)?.read_to_end(&mut content)?;
        let reading = *self.reading.lock().unwrap();
        Ok(Box::new(Cursor::new(reading(content)?)))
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

    fn remedy(&self, error: &io::Error) -> &'static str {
        self.inner.remedy(error)
    }
}

#[test]
fn names_do_not_change() {
    let name = Name::new(&SERIES, 12, NOON);
    assert_eq!(
        name.as_str(),
        "strongroom-07070707-00000012-20261201T120000Z-5d8dd742.backup"
    );
    assert_eq!(Name::parse(&SERIES, name.as_str()), Some(name));
}

#[test]
fn a_backup_that_reads_back_damaged_is_removed_and_the_previous_one_stays() {
    let site = Site::new();
    let first = site.produce(0, NOON).unwrap();
    let damages: [Reading; 3] = [
        |content| Ok(content[..content.len() - 1].to_vec()),
        |mut content| {
            content[40] ^= 1;
            Ok(content)
        },
        |_| Ok(b"<html>".to_vec()),
    ];
    for damage in damages {
        site.read_with(damage);
        let fault = site.produce(1, NOON.plus(HOUR)).unwrap_err();
        assert!(matches!(fault, Fault::Damaged(_)), "{fault:?}");
        assert_eq!(site.files(), [first.as_str()]);
    }
}

#[test]
fn an_older_backup_does_not_pass_for_a_newer_one() {
    let site = Site::new();
    let first = site.produce(0, NOON).unwrap();
    let second = Name::new(&SERIES, 2, NOON.plus(HOUR));
    let path = |name: &Name| site.stored.path().join(name.as_str());
    fs::copy(path(&first), path(&second)).unwrap();
    let fault = site.produce(1, NOON.plus(HOUR)).unwrap_err();
    assert!(matches!(fault, Fault::Damaged(_)), "{fault:?}");
}

#[test]
fn retries_verify_the_stored_backup_instead_of_adding_others() {
    let site = Site::new();
    site.read_with(|_| Err(io::ErrorKind::PermissionDenied.into()));
    for minutes in 0..3 {
        let fault = site.produce(0, NOON.plus(HOUR / 60 * minutes)).unwrap_err();
        assert!(matches!(fault, Fault::Unread(_)), "{fault:?}");
    }
    site.read_with(Ok);
    let name = site.produce(0, NOON.plus(HOUR / 2)).unwrap();
    assert_eq!((name.number(), name.time()), (1, NOON));
    assert_eq!(site.files(), [name.as_str()]);
    // After the interval, it no longer stands for the backup that is due.
    assert_eq!(site.produce(0, NOON.plus(HOUR)).unwrap().number(), 2);
}

#[test]
fn the_oldest_backups_are_surplus_whatever_the_clock_said() {
    let site = Site::new();
    let times = [NOON.plus(HOUR * 9000), NOON, UnixMillis(0)];
    let made = times.into_iter().zip(0..);
    let names: Vec<_> = made
        .map(|(time, last)| site.produce(last, time).unwrap())
        .collect();
    for (keep, count) in [(1, 2), (2, 1), (3, 0), (4, 0)] {
        assert_eq!(surplus(&site, &names[2], keep).unwrap(), names[..count]);
    }
    // A later backup of another node is not surplus.
    assert_eq!(surplus(&site, &names[1], 1).unwrap(), names[..1]);
    site.remove(&names[2]).unwrap();
    assert!(surplus(&site, &names[2], 1).unwrap().is_empty());
}

#[test]
fn only_the_backups_and_leftovers_of_this_schedule_are_removed() {
    let site = Site::new();
    let path = |name: &str| site.stored.path().join(name);
    let own = |number| Name::new(&SERIES, number, NOON).as_str().to_owned();
    let mut similar_domain = SERIES;
    similar_domain.domain[15] ^= 1;
    let foreign = Name::new(&similar_domain, 1, NOON);
    let others = [
        foreign.as_str().to_owned(),
        format!("{}.partial", foreign.as_str()),
        format!("{}.keep", own(1)),
        own(1).replace("00000001", "00000002"),
        format!("{}.partial", own(3)),
    ];
    for name in &others {
        fs::write(path(name), "").unwrap();
    }
    let being_written = File::open(path(&others[4])).unwrap();
    being_written.lock().unwrap();
    fs::create_dir(path(&own(4))).unwrap();
    std::os::unix::fs::symlink(Path::new(&others[0]), path(&own(5))).unwrap();
    let mut expected = site.files();
    fs::write(path(&format!("{}.partial", own(6))), "").unwrap();

    let name = site.produce(9, NOON).unwrap();
    assert!(surplus(&site, &name, 1).unwrap().is_empty());
    expected.push(name.as_str().to_owned());
    expected.sort();
    assert_eq!(site.files(), expected);
}

#[test]
fn a_new_leader_does_not_create_a_folder_that_disappeared_while_it_followed() {
    let site = Site::new();
    site.sweep(&SERIES);
    fs::remove_dir(site.stored.path()).unwrap();
    assert!(site.produce(0, NOON).is_err());
    assert!(!site.stored.path().exists());
}
