use std::path::Path;
use std::{fmt, fs};

use strongroom_audit::Chain;
use strongroom_base::{Clock, Instant, UnixMillis};
use strongroom_core::audit::log::content::StoredSegment;
use strongroom_core::audit::log::segments;
use strongroom_core::audit::log::segments::segment_path;
use strongroom_core::audit::log::shrinking::compress;
use strongroom_core::audit::server_events::{encoded, of_server};
use strongroom_core::threads::sharded::locked;
use tempfile::TempDir;

use super::*;
use crate::making::NotMade;
use crate::schedule::{FolderTarget, Journals, Name, Series, Source};

const LOG: LogId = [7; 16];

/// Binds a file to its purpose without hiding it. The client suites test the real cipher.
struct Labelled;

impl Cipher for Labelled {
    fn seal(&self, purpose: &[u8], content: &[u8]) -> io::Result<Vec<u8>> {
        Ok([purpose, content].concat())
    }

    fn open(&self, purpose: &[u8], sealed: &[u8]) -> io::Result<Option<Vec<u8>>> {
        Ok(sealed.strip_prefix(purpose).map(<[u8]>::to_vec))
    }
}

/// A bucket in a folder, each of whose errors may end by itself.
struct Bucket(FolderTarget);

impl fmt::Display for Bucket {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("the bucket")
    }
}

impl Target for Bucket {
    fn list(&self, series: &Series) -> io::Result<Vec<Name>> {
        self.0.list(series)
    }

    fn store(&self, name: &Name, source: &Source) -> Result<(), NotMade> {
        self.0.store(name, source)
    }

    fn open(&self, name: &Name) -> io::Result<Box<dyn Read>> {
        self.0.open(name)
    }

    fn remove(&self, name: &Name) -> io::Result<()> {
        self.0.remove(name)
    }

    fn sweep(&self, series: &Series) {
        self.0.sweep(series);
    }

    fn journals(&self) -> &dyn Journals {
        &self.0
    }

    fn files(&self) -> Option<&dyn Files> {
        Some(&self.0)
    }

    fn is_transient(&self, _error: &io::Error) -> bool {
        true
    }

    fn remedy(&self, error: &io::Error) -> &'static str {
        self.0.remedy(error)
    }
}

/// A clock that moves only when a test moves it.
#[derive(Default)]
struct StillClock(Mutex<Duration>);

impl Clock for StillClock {
    fn now(&self) -> UnixMillis {
        UnixMillis(0)
    }

    fn monotonic(&self) -> Instant {
        Instant(*locked(&self.0))
    }
}

/// A target that has a backup.
fn archive() -> (TempDir, AuditArchive) {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("backup"), b"").unwrap();
    let archive = AuditArchive {
        target: Arc::new(FolderTarget::new(folder.path().to_owned())),
        cipher: Arc::new(Labelled),
        env: Env::system(),
        data: folder.path().to_owned(),
        backups_kept: 1,
        name: "audit-0".to_owned(),
        fetches: Arc::new(Semaphore::new(FETCHES_MAX)),
        refused: Arc::default(),
        verified: Arc::default(),
        former: Arc::new([]),
    };
    (folder, archive)
}

struct Log {
    folder: TempDir,
    chain: Chain,
    end: LogPosition,
}

impl Log {
    fn new() -> Self {
        let mut log = Self {
            folder: tempfile::tempdir().unwrap(),
            chain: Chain::new(LOG),
            end: LogPosition::default(),
        };
        log.begin_segment();
        log
    }

    fn fork(&self) -> Self {
        let folder = tempfile::tempdir().unwrap();
        for (number, path) in segments(self.path()).unwrap() {
            fs::copy(path, segment_path(folder.path(), number)).unwrap();
        }
        Self {
            folder,
            chain: self.chain.clone(),
            end: self.end,
        }
    }

    fn path(&self) -> &Path {
        self.folder.path()
    }

    fn begin_segment(&mut self) {
        self.end = LogPosition::start_of(self.end.segment + 1);
        let header = self.chain.header(self.end.segment, 0);
        self.write(&header);
    }

    fn append(&mut self, records: usize) {
        let (env, mut bytes) = (Env::system(), Vec::new());
        for _ in 0..records {
            let record = encoded(&of_server(&env, "Test").unwrap()).unwrap();
            bytes.extend(self.chain.append(&record).unwrap());
        }
        self.write(&bytes);
    }

    fn write(&mut self, bytes: &[u8]) {
        strongroom_core::audit::log::content::write_at(self.path(), self.end, bytes).unwrap();
        self.end.offset += bytes.len() as u64;
    }

    fn send(&self, upload: &mut Upload) {
        let prepare = |path: &Path| compress(self.path(), path).unwrap();
        while !upload.send(self.path(), 0, self.end, &prepare).unwrap() {}
        upload
            .write_state(self.path(), (None, None), 1, (self.end, Millis(1)))
            .unwrap();
    }
}

fn contents(folder: &Path) -> Vec<(u64, Vec<u8>)> {
    let content = |(number, path): (u64, PathBuf)| {
        (
            number,
            StoredSegment::open(&path).unwrap().content().unwrap().bytes,
        )
    };
    segments(folder).unwrap().into_iter().map(content).collect()
}

/// Returns whether the copy in `folder` is complete afterwards.
fn download(archive: &AuditArchive, folder: &Path) -> bool {
    let state = archive.state(LOG).unwrap().unwrap();
    let wanted = state.first..=state.copied_segment;
    archive
        .download(LOG, folder, wanted, &|| Ok(Placement::Whole))
        .unwrap();
    state.is_reached_in(folder).unwrap()
}

/// Returns the archive as a server with the data folder `data` has it after a start.
fn start(data: &TempDir, archive: &AuditArchive) -> AuditArchive {
    let (data, archive) = (data.path().to_owned(), archive.clone());
    AuditArchive { data, ..archive }.with_former_targets()
}

/// Returns a log whose `closed` segments were evicted to `archive`.
fn evicted_log(archive: &AuditArchive, closed: u64) -> Log {
    let (mut log, small) = (Log::new(), tempfile::tempdir().unwrap());
    for _ in 0..closed {
        log.append(400);
        log.begin_segment();
    }
    log.send(&mut Upload::begin(archive, LOG).unwrap());
    archive
        .download(LOG, small.path(), 1..=closed + 1, &|| {
            Ok(Placement::Evicted)
        })
        .unwrap();
    log.folder = small;
    log
}

fn numbers(segments: io::Result<Vec<Evicted>>) -> Vec<u64> {
    segments.unwrap().iter().map(|it| it.id.number).collect()
}

fn lacking(archive: &AuditArchive, log: &Path) -> Vec<u64> {
    numbers(archive.lacking(&Evicted::list(log).unwrap()))
}

#[test]
fn names_and_states_have_fixed_bytes() {
    for (name, start) in [
        ("000000000003-500-0101010101010101.segment", None),
        ("000000000003-20-500-0101010101010101.part", Some(20)),
    ] {
        let piece = Piece {
            segment: 3,
            end: 500,
            start,
            check: [1; 8],
        };
        assert_eq!(Piece::parse(name), Some(piece));
        assert_eq!(Piece::parse(&format!("{name}.partial")), None);
    }
    let state = LogState {
        name: Some("a".to_owned()),
        standby: None,
        since: Millis(1),
        time: Millis(2),
        first: 3,
        end: LogPosition::start_of(4),
        check: [5; 8],
        copied_segment: 6,
    };
    let bytes = hex::encode(&state.to_bytes().unwrap());
    assert_eq!(bytes, "01886161f601020382040048050505050505050506");
}

#[test]
fn a_follower_and_a_recovery_get_every_byte_after_each_round() {
    let ((_target, archive), mut log) = (archive(), Log::new());
    let follower = tempfile::tempdir().unwrap();
    let mut upload = Upload::begin(&archive, LOG).unwrap();
    for (round, records) in [1, 2, 400, 1, 0, 400, 3, 1, 400, 0].into_iter().enumerate() {
        log.append(records);
        if round % 4 == 3 {
            log.begin_segment();
        }
        if round % 3 == 2 {
            upload = Upload::begin(&archive, LOG).unwrap();
            assert_eq!(upload.divergence(log.path()).unwrap(), None);
        }
        log.send(&mut upload);
        let recovered = tempfile::tempdir().unwrap();
        for copy in [follower.path(), recovered.path()] {
            assert!(download(&archive, copy), "{round}");
            assert_eq!(contents(copy), contents(log.path()), "{round}");
        }
    }
    let kinds = Vec::from_iter(archive.pieces(LOG).unwrap().iter().map(Piece::is_whole));
    assert_eq!(kinds, [true, true, false]);
}

#[test]
fn a_copy_of_the_server_overwrites_nothing_and_is_noticed() {
    let ((_target, archive), mut log) = (archive(), Log::new());
    log.append(2);
    let mut copy = log.fork();
    log.append(2);
    log.send(&mut Upload::begin(&archive, LOG).unwrap());
    let mut upload = Upload::begin(&archive, LOG).unwrap();
    copy.append(3);
    let found = upload.divergence(copy.path()).unwrap();
    assert_eq!(found, Some(Divergence::Conflicting(log.end)));
    let original = archive.pieces(LOG).unwrap();
    copy.send(&mut upload);
    assert!(archive.pieces(LOG).unwrap().starts_with(&original));
    let before = contents(log.path());
    assert!(!download(&archive, log.path()));
    assert_eq!(contents(log.path()), before);
}

#[test]
fn a_segment_that_loses_records_does_not_replace_its_parts() {
    for is_shortened in [true, false] {
        let ((_target, archive), mut log) = (archive(), Log::new());
        let mut upload = Upload::begin(&archive, LOG).unwrap();
        log.append(10);
        log.send(&mut upload);
        log.begin_segment();
        let (genuine, first) = (contents(log.path()), segment_path(log.path(), 1));
        let mut bytes = fs::read(&first).unwrap();
        match is_shortened {
            true => bytes.truncate(300),
            false => bytes[300] ^= 1,
        }
        fs::write(&first, bytes).unwrap();
        log.send(&mut upload);
        let recovered = tempfile::tempdir().unwrap();
        assert!(download(&archive, recovered.path()));
        assert_eq!(contents(recovered.path()), genuine);
    }
}

#[test]
fn a_short_disk_gets_evicted_segments_and_pruning_removes_their_copies() {
    let ((_target, archive), mut log) = (archive(), Log::new());
    log.append(400);
    log.begin_segment();
    let mut upload = Upload::begin(&archive, LOG).unwrap();
    log.send(&mut upload);
    let small = tempfile::tempdir().unwrap();
    archive
        .download(LOG, small.path(), 1..=2, &|| Ok(Placement::Evicted))
        .unwrap();
    let first = StoredSegment::open(&segment_path(small.path(), 1)).unwrap();
    assert!(first.is_evicted());
    let stored = fs::read(segment_path(log.path(), 1)).unwrap();
    assert_eq!(archive.fetch(first.id().unwrap()), Ok(stored));

    upload.prune(2).unwrap();
    assert!(
        archive
            .fetch(first.id().unwrap())
            .unwrap_err()
            .contains("lacks segment 1")
    );
    let mut upload = Upload::begin(&archive, LOG).unwrap();
    upload.send(small.path(), 1, log.end, &|_| {}).unwrap();
    assert_eq!(lacking(&archive, small.path()), [1]);
    upload
        .write_state(log.path(), (None, None), 2, (log.end, Millis(1)))
        .unwrap();
    assert!(lacking(&archive, small.path()).is_empty());
    archive.prune(LOG, u64::MAX).unwrap();
    assert_eq!(
        (archive.logs().unwrap(), archive.pieces(LOG).unwrap()),
        (vec![], vec![])
    );
}

#[test]
fn evicted_segments_follow_a_change_of_the_target() {
    let data = tempfile::tempdir().unwrap();
    let ((former_target, former), mut log) = (archive(), Log::new());
    let former = start(&data, &former);
    // More than one round sends.
    for _ in 0..10 {
        log.append(400);
        log.begin_segment();
    }
    log.send(&mut Upload::begin(&former, LOG).unwrap());
    let (genuine, small) = (contents(log.path()), tempfile::tempdir().unwrap());
    former
        .download(LOG, small.path(), 1..=11, &|| Ok(Placement::Evicted))
        .unwrap();
    log.folder = small;
    let first = StoredSegment::open(&segment_path(log.path(), 1)).unwrap();

    // Neither a target in between nor a restart makes the server forget the first one.
    let ((_between, between), (_target, new)) = (archive(), archive());
    start(&data, &between);
    start(&data, &new);
    let new = start(&data, &new);
    assert!(new.fetch(first.id().unwrap()).is_ok());

    let (folder, away) = (
        former_target.path().join("audit-0"),
        data.path().join("away"),
    );
    fs::rename(&folder, &away).unwrap();
    let mut upload = Upload::begin(&new, LOG).unwrap();
    assert!(upload.send(log.path(), 0, log.end, &|_| {}).unwrap());
    assert_eq!(lacking(&new, log.path()).len(), 10);

    fs::rename(&away, &folder).unwrap();
    let mut upload = Upload::begin(&new, LOG).unwrap();
    assert!(!upload.send(log.path(), 0, log.end, &|_| {}).unwrap());
    assert_eq!(lacking(&new, log.path()), [9, 10]);
    log.send(&mut upload);
    assert!(lacking(&new, log.path()).is_empty());
    drop(former_target);
    let recovered = tempfile::tempdir().unwrap();
    assert!(download(&new, recovered.path()));
    assert!(contents(recovered.path()) == genuine);
}

#[test]
fn a_target_is_complete_only_if_it_was_checked_since_the_last_change() {
    let data = tempfile::tempdir().unwrap();
    let ((_first, first), (_second, second)) = (archive(), archive());
    for target in [&first, &second, &first] {
        assert!(!start(&data, target).was_complete());
        assert!(!start(&data, target).was_complete());
        start(&data, target).note_completeness(true).unwrap();
        assert!(start(&data, target).was_complete());
    }
    start(&data, &first).note_completeness(false).unwrap();
    assert!(!start(&data, &first).was_complete());
}

#[test]
fn a_segment_is_lost_only_if_a_working_target_and_the_former_ones_lack_it() {
    let data = tempfile::tempdir().unwrap();
    let ((former_target, former), (target, new)) = (archive(), archive());
    let log = evicted_log(&start(&data, &former), 2);
    let (evicted, new) = (Evicted::list(log.path()).unwrap(), start(&data, &new));
    let (folder, away) = (
        former_target.path().join("audit-0"),
        data.path().join("away"),
    );
    fs::rename(&folder, &away).unwrap();

    // An empty mount point tells nothing, and neither does a target that no upload has reached.
    fs::remove_file(target.path().join("backup")).unwrap();
    assert!(new.lacking(&evicted).is_err());
    assert!(numbers(new.lost(&evicted)).is_empty());
    fs::write(target.path().join("backup"), b"").unwrap();
    assert_eq!(numbers(new.lacking(&evicted)), [1, 2]);
    assert!(numbers(new.lost(&evicted)).is_empty());

    log.send(&mut Upload::begin(&new, LOG).unwrap());
    assert_eq!(numbers(new.lost(&evicted)), [1, 2]);
    std::os::unix::fs::symlink(&folder, &folder).unwrap();
    let refusal = new.lost(&evicted).unwrap_err().to_string();
    assert!(refusal.contains(&former.address()), "{refusal}");
    let forgetful = start(&tempfile::tempdir().unwrap(), &new);
    assert_eq!(numbers(forgetful.lost(&evicted)), [1, 2]);
    fs::remove_file(&folder).unwrap();
    fs::rename(&away, &folder).unwrap();
    assert!(numbers(new.lost(&evicted)).is_empty());
    former.prune(LOG, 2).unwrap();
    assert_eq!(numbers(new.lost(&evicted)), [1]);
}

#[test]
fn a_damaged_copy_in_a_new_target_is_lacking_until_it_is_mended() {
    let data = tempfile::tempdir().unwrap();
    let ((_former, former), (target, new)) = (archive(), archive());
    let log = evicted_log(&start(&data, &former), 2);
    let (evicted, new) = (Evicted::list(log.path()).unwrap(), start(&data, &new));
    log.send(&mut Upload::begin(&new, LOG).unwrap());
    let first = evicted[0].id;
    let path = new.path(&Piece::of_segment(first).path(LOG));
    fs::write(target.path().join(path), b"cut").unwrap();

    assert_eq!(lacking(&new, log.path()), [1]);
    assert!(numbers(new.lost(&evicted)).is_empty());
    assert_eq!(new.fetch(first), Ok(former.copy_of(first).unwrap()));
    new.mend_from_former(&new.lacking(&evicted).unwrap())
        .unwrap();
    assert!(lacking(&new, log.path()).is_empty());
    assert_eq!(new.copy_of(first).unwrap(), former.copy_of(first).unwrap());
}

#[test]
fn a_copy_that_a_reader_finds_damaged_is_lacking_and_can_be_given_up() {
    let (data, (target, present)) = (tempfile::tempdir().unwrap(), archive());
    let present = start(&data, &present);
    let log = evicted_log(&present, 2);
    let evicted = Evicted::list(log.path()).unwrap();
    present.note_completeness(true).unwrap();
    let path = present.path(&Piece::of_segment(evicted[0].id).path(LOG));
    fs::write(target.path().join(path), b"cut").unwrap();

    let refusal = present.fetch(evicted[0].id).unwrap_err();
    assert!(refusal.contains("--lost-segments"), "{refusal}");
    assert_eq!(lacking(&present, log.path()), [1]);
    assert_eq!(numbers(present.lost(&evicted)), [1]);
}

#[test]
fn the_pause_after_a_refusal_of_the_filler_grows_until_a_success() {
    let ((folder, mut archive), clock) = (archive(), Arc::new(StillClock::default()));
    let place = folder.path().join("bucket");
    archive.target = Arc::new(Bucket(FolderTarget::new(place.clone())));
    archive.env.clock = clock.clone();
    let pass = |seconds| *locked(&clock.0) += Duration::from_secs(seconds);
    for pauses in [
        &[2_u64, 4, 8, 16, 32, 64, 128, 256, 512, 600, 600][..],
        &[2],
    ] {
        for pause in pauses {
            assert_eq!(archive.fill().unwrap_err().kind(), ErrorKind::NotFound);
            fs::create_dir(&place).unwrap();
            pass(pause - 1);
            assert_eq!(archive.fill().unwrap_err().kind(), ErrorKind::NotFound);
            fs::remove_dir(&place).unwrap();
            pass(1);
        }
        fs::create_dir(&place).unwrap();
        archive.fill().unwrap();
        fs::remove_dir_all(&place).unwrap();
    }
}

#[test]
fn nothing_is_written_to_an_empty_mount_point() {
    let ((target, archive), log) = (archive(), Log::new());
    fs::remove_file(target.path().join("backup")).unwrap();
    let mut upload = Upload::begin(&archive, LOG).unwrap();
    assert!(upload.send(log.path(), 0, log.end, &|_| {}).is_err());
    assert!(
        upload
            .write_state(log.path(), (None, None), 1, (log.end, Millis(1)))
            .is_err()
    );
    assert_eq!(fs::read_dir(target.path()).unwrap().count(), 0);
}
