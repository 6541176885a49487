use std::fs;

use strongroom_audit::Chain;
use strongroom_audit::log::Sieve;
use strongroom_base::{Env, UnixMillis, hex};

use super::*;
use crate::audit::log::compressed::to_skippable;
use crate::audit::log::continuity::breaks;
use crate::audit::log::excerpt::Excerpt;
use crate::audit::log::segments::segments;
use crate::audit::log::shrinking::{compress, evict};
use crate::audit::server_events::{encoded, of_server};

const RECORDS: usize = 3000;

/// A log whose first two segments are closed.
struct Log {
    folder: tempfile::TempDir,
    first: PathBuf,
    plain: Vec<u8>,
}

/// Answers every request with the same bytes.
struct Fixed(Result<Vec<u8>, String>);

impl SegmentSource for Fixed {
    fn fetch(&self, _: SegmentId) -> Result<Vec<u8>, String> {
        self.0.clone()
    }
}

impl Log {
    fn new() -> Self {
        let (folder, env) = (tempfile::tempdir().unwrap(), Env::system());
        let mut chain = Chain::new([7; 16]);
        for (number, count) in [(1, RECORDS), (2, RECORDS), (3, 0)] {
            let mut bytes = chain.header(number, 0);
            for _ in 0..count {
                let record = encoded(&of_server(&env, "Test").unwrap()).unwrap();
                bytes.extend(chain.append(&record).unwrap());
            }
            fs::write(segment_path(folder.path(), number), bytes).unwrap();
        }
        let first = segment_path(folder.path(), 1);
        let plain = fs::read(&first).unwrap();
        Self {
            folder,
            first,
            plain,
        }
    }

    fn compressed() -> Self {
        let log = Self::new();
        compress(log.folder.path(), &log.first).unwrap();
        log
    }

    fn open(&self) -> StoredSegment {
        StoredSegment::open(&self.first).unwrap()
    }

    fn attach(&self, answer: Result<Vec<u8>, String>) -> Arc<dyn SegmentSource> {
        let source: Arc<dyn SegmentSource> = Arc::new(Fixed(answer));
        attach(self.folder.path(), &source);
        source
    }

    fn has_break(&self) -> bool {
        !breaks(&segments(self.folder.path()).unwrap())
            .unwrap()
            .is_empty()
    }
}

#[test]
fn the_descriptor_has_fixed_bytes() {
    let descriptor = Descriptor {
        length: 300,
        head: vec![1, 2],
        check: [3; 8],
        frame_bytes: 4,
    };
    let bytes = to_skippable(&descriptor).unwrap();
    assert_eq!(
        hex::encode(&bytes[..bytes.len() - 32]),
        "532a4d1832000000018419012c42010248030303030303030304"
    );
    assert_eq!(from_skippable(&bytes), Some(descriptor));
}

#[test]
fn a_compressed_segment_has_the_same_content_and_time() {
    let log = Log::new();
    let modified = log.first.metadata().unwrap().modified().unwrap();
    compress(log.folder.path(), &log.first).unwrap();
    let (segment, stored) = (log.open(), fs::read(&log.first).unwrap());
    assert!(stored.len() < log.plain.len() / 2);
    assert_eq!(log.first.metadata().unwrap().modified().unwrap(), modified);
    assert_eq!(segment.length(), log.plain.len() as u64);
    assert_eq!(segment.content().unwrap().bytes, log.plain);
    assert_eq!(segment.read(100..200).unwrap(), log.plain[100..200]);
    assert_eq!(zstd::decode_all(stored.as_slice()).unwrap(), log.plain);
    assert!(!log.has_break());
}

#[test]
fn a_torn_or_damaged_segment_stays_plain() {
    let log = Log::new();
    let mut damaged = log.plain.clone();
    damaged[log.plain.len() / 2] ^= 1;
    for bytes in [&damaged, &log.plain[..log.plain.len() - 3]] {
        fs::write(&log.first, bytes).unwrap();
        compress(log.folder.path(), &log.first).unwrap();
        assert_eq!(fs::read(&log.first).unwrap(), bytes);
    }
}

#[test]
fn a_backup_keeps_the_segments_unchanged() {
    let log = Log::new();
    let backup = File::open(log.folder.path()).unwrap();
    backup.lock_shared().unwrap();
    let refused = compress(log.folder.path(), &log.first).unwrap_err();
    assert_eq!(refused.kind(), ErrorKind::WouldBlock);
    assert_eq!(fs::read(&log.first).unwrap(), log.plain);
}

#[test]
fn a_change_of_a_compressed_file_is_damage_and_yields_no_false_record() {
    let log = Log::compressed();
    let stored = fs::read(&log.first).unwrap();
    let genuine = Vec::from_iter(LogReader::new(log.plain.as_slice()).map(Result::unwrap));
    for place in [
        9,
        40,
        stored.len() / 3,
        stored.len() - 100,
        stored.len() - 1,
    ] {
        let mut flipped = stored.clone();
        flipped[place] ^= 4;
        for changed in [&flipped, &stored[..place]] {
            fs::write(&log.first, changed).unwrap();
            let mut read = Vec::from_iter(frames(&log.first).unwrap());
            assert!(
                matches!(read.pop(), Some(Err(LogError::Damaged { .. }))),
                "{place}"
            );
            let read = Vec::from_iter(read.into_iter().map(Result::unwrap));
            assert!(genuine.starts_with(&read), "{place}");
        }
    }
    fs::write(&log.first, &stored[..stored.len() / 2]).unwrap();
    assert!(log.has_break());
}

#[test]
fn a_damaged_table_of_blocks_only_makes_a_search_read_the_whole_segment() {
    let log = Log::compressed();
    let sieve = Sieve::new(None, UnixMillis(0)..=UnixMillis(0));
    assert!(Excerpt::select(&log.open(), &sieve).is_some());
    let mut stored = fs::read(&log.first).unwrap();
    let table = skippable_length(&stored).unwrap();
    stored[table + 40] ^= 4;
    fs::write(&log.first, stored).unwrap();
    assert!(Excerpt::select(&log.open(), &sieve).is_none());
    assert_eq!(log.open().content().unwrap().bytes, log.plain);
}

#[test]
fn only_an_equal_copy_evicts_a_segment() {
    let log = Log::compressed();
    let stored = fs::read(&log.first).unwrap();
    let other = fs::read(segment_path(log.folder.path(), 2)).unwrap();
    for copy in [Vec::new(), other, stored[..stored.len() - 1].to_vec()] {
        assert!(evict(log.folder.path(), &log.open(), copy).is_err());
        assert_eq!(fs::read(&log.first).unwrap(), stored);
    }
    let version = log.open().version().unwrap();
    let freed = evict(log.folder.path(), &log.open(), log.plain.clone()).unwrap();
    assert_eq!(
        log.first.metadata().unwrap().len() + freed,
        stored.len() as u64
    );
    assert_eq!(log.open().stored_length(), stored.len() as u64);
    assert_eq!(log.open().version().unwrap(), version);
    assert!(!log.has_break());
}

#[test]
fn an_evicted_segment_is_read_from_its_source_or_not_at_all() {
    let log = Log::compressed();
    let (stored, opened_before) = (fs::read(&log.first).unwrap(), log.open());
    evict(log.folder.path(), &log.open(), stored.clone()).unwrap();
    let is_unfetched = || {
        let error = log.open().content().err().unwrap();
        Unfetched::of(&error).is_some()
    };
    assert!(is_unfetched());
    let other = fs::read(segment_path(log.folder.path(), 2)).unwrap();
    for answer in [Err("it is offline".to_owned()), Ok(other)] {
        let _source = log.attach(answer);
        assert!(is_unfetched());
    }
    let _source = log.attach(Ok(stored));
    for segment in [log.open(), opened_before] {
        assert_eq!(segment.content().unwrap().bytes, log.plain);
    }
}
