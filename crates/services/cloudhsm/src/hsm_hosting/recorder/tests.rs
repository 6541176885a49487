use std::sync::Mutex;

use rustix::net::{AddressFamily, SocketFlags, SocketType, socketpair};
use strongroom_audit::Outcome;
use strongroom_audit::cloudtrail::{HSM_USE_GAP, USE_HSM_KEY, hsm_use_of};
use strongroom_core::audit::hsm_progress;
use strongroom_core::metrics::Metrics;
use strongroom_core::storage::repository::Changes;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::control::Command;
use strongroom_key_protocol::frame::{RequestFrame, append_reply, frames};
use strongroom_key_protocol::uses::{KeyUse, Period, Uses};
use strongroom_key_protocol::wire::{Field, List, decode};
use strongroom_store::{Expect, Marker, StoreVersion};

use super::*;
use crate::hsm_hosting::lifecycle::tests::store_cluster;
use crate::hsm_hosting::retention;
use crate::inventory::{self, InventoryError};
use crate::queries::HsmWrites;
use crate::records::HsmRecord;
use crate::workbench::Bench;

const HSM: &str = "hsm-a";
const KEY: u64 = 7;

/// The state of an HSM that has only totals.
#[derive(Default)]
struct MockHsm {
    totals: BTreeMap<UseQueue, Vec<Total>>,
    overflows: Vec<Period>,
    is_stopped: bool,
    is_killed: bool,
}

impl MockHsm {
    fn with(queue: UseQueue, count: usize) -> Self {
        let total = |_| Total {
            key: KEY,
            label: b"pay\x1b\xff'\xc3\xa9".to_vec(),
            user: "alice".to_owned(),
            kind: KeyUse::Sign,
            source: "192.0.2.1".to_owned(),
            count: 3,
            period: Period { first: 1, last: 2 },
        };
        Self {
            totals: BTreeMap::from([(queue, (0..count).map(total).collect())]),
            ..Self::default()
        }
    }

    fn answer(&mut self, request: &RequestFrame<'_>, out: &mut Vec<u8>) {
        if request.command == StopServing::NUMBER {
            self.is_stopped = true;
            return;
        }
        let TakeUses { queue, limit } = decode(request.body).unwrap();
        let waiting = self.totals.entry(queue).or_default();
        let totals = waiting.split_off(waiting.len().saturating_sub(limit.into()));
        let uses = Uses {
            totals: List(totals),
            overflows: List(std::mem::take(&mut self.overflows)),
            complete_until: 1,
            is_drained: self.is_stopped && self.totals.values().all(Vec::is_empty),
        };
        uses.write(out);
    }
}

struct Fixture {
    bench: Bench,
    cluster: HsmClusterRecord,
}

impl Fixture {
    /// A cluster with one key, on a server whose upgrade is finalized.
    async fn new() -> Self {
        let bench = Bench::new().await;
        let (name, records) = (store_cluster(&bench, &[HSM]).await, &bench.core.records);
        let cluster = records.hsm_cluster(&name).unwrap().unwrap().record;
        let key = HsmRecord {
            number: KEY,
            value: vec![1],
        };
        let changes = records
            .setting_marker(Marker::Finalized(StoreVersion::V5))
            .unwrap();
        let changes = changes.put_hsm_record(&cluster.storage_id, Expect::Absent, &key);
        records.commit(changes).await.unwrap();
        Self { bench, cluster }
    }

    async fn start(&self, hsm: MockHsm) -> (Recording, Arc<Mutex<MockHsm>>) {
        let (family, kind) = (AddressFamily::UNIX, SocketType::SEQPACKET);
        let (client_end, hsm_end) = socketpair(family, kind, SocketFlags::CLOEXEC, None).unwrap();
        let (control, serve) =
            Client::connect_without_timeout(client_end, Arc::new(Metrics::new(0))).unwrap();
        tokio::spawn(serve);
        let hsm = Arc::new(Mutex::new(hsm));
        let shared = Arc::clone(&hsm);
        std::thread::spawn(move || {
            let socket = std::os::unix::net::UnixDatagram::from(hsm_end);
            let mut message = [0; 1024];
            while let Ok(length @ 1..) = socket.recv(&mut message) {
                let (mut hsm, mut reply) = (shared.lock().unwrap(), Vec::new());
                for request in frames::<RequestFrame<'_>>(&message[..length]).map(Result::unwrap) {
                    append_reply(&mut reply, request.id, Code::Success, |out| {
                        hsm.answer(&request, out)
                    });
                }
                if hsm.is_killed || socket.send(&reply).is_err() {
                    return;
                }
            }
        });
        let recording = Recording::start(&self.bench.core, self.cluster.clone(), HSM, &control, ());
        let recording = recording.unwrap();
        recording.wait_for(Phase::Recording).await;
        (recording, hsm)
    }

    async fn run_to_end(&self, hsm: MockHsm) {
        let (recording, _) = self.start(hsm).await;
        recording.finish(MINUTE).await;
        recording.wait_for(Phase::Closed).await;
    }

    /// Opens a run that nobody closes, as a killed service leaves it.
    async fn abandon_run(&self, hsm: &str) {
        let core = &self.bench.core;
        let run = Run::new(core, self.cluster.clone(), hsm);
        run.open(core, core.env.clock.now(), false).await.unwrap();
    }

    fn records(&self, operation: &str) -> Vec<Record> {
        let mut records = self.bench.records();
        records.retain(|record| record.operation == operation);
        records
    }

    /// Returns the causes of the gaps in the log, and of those in the inventory.
    fn gaps(&self) -> (Vec<String>, Vec<String>) {
        let logged = self.records(HSM_USE_GAP);
        let logged = logged
            .iter()
            .map(|record| detail(record, "cause").to_owned());
        let coverage = inventory::coverage(&self.bench.core, &self.cluster).unwrap();
        let listed = coverage.gaps.into_iter().map(|gap| gap.cause);
        (logged.collect(), listed.collect())
    }

    fn progress(&self) -> Vec<hsm_progress::HsmProgress> {
        hsm_progress::read(self.bench.core.audit.folder()).unwrap()
    }

    fn expect_gap(&self, cause: &str) {
        assert_eq!(
            self.gaps(),
            (vec![cause.to_owned()], vec![cause.to_owned()])
        );
    }

    fn last_user(&self) -> Option<String> {
        let used = last_uses::of(&self.bench.core, &(self.cluster.storage_id, KEY));
        used.unwrap().map(|used| used.user)
    }
}

fn detail<'r>(record: &'r Record, name: &str) -> &'r str {
    let value = record.details.as_ref().unwrap().get(name);
    value.unwrap().as_text().unwrap()
}

#[tokio::test]
async fn a_clean_stop_logs_every_total_once_and_leaves_no_gap() {
    let fixture = Fixture::new().await;
    let count = ALLOWED_PER_MINUTE_MAX + 1;
    fixture
        .run_to_end(MockHsm::with(UseQueue::Allowed, count))
        .await;
    fixture.run_to_end(MockHsm::default()).await;
    let records = fixture.records(USE_HSM_KEY);
    assert_eq!(records.len(), count);
    let details = ["user", "object", "label", "use", "count", "last", "source"];
    assert_eq!(
        details.map(|name| detail(&records[0], name)),
        [
            "alice",
            "7",
            r"pay\u{1b}\xff'é",
            "sign",
            "3",
            "1970-01-01T00:00:00.002Z",
            "192.0.2.1"
        ]
    );
    assert_eq!(records[0].source_address, "192.0.2.1");
    assert_eq!(fixture.gaps(), (Vec::new(), Vec::new()));
    assert_eq!(fixture.last_user().as_deref(), Some("alice"));
}

#[tokio::test]
async fn a_denied_use_is_a_failure_and_no_last_use() {
    let fixture = Fixture::new().await;
    fixture.run_to_end(MockHsm::with(UseQueue::Denied, 1)).await;
    assert_ne!(fixture.records(USE_HSM_KEY)[0].outcome, Outcome::Success);
    assert_eq!(fixture.last_user(), None);
}

#[tokio::test]
async fn a_serving_hsm_logs_a_bounded_number_of_first_uses_without_waiting_for_the_minute() {
    let fixture = Fixture::new().await;
    let count = FIRST_PER_MINUTE_MAX + 5;
    let (recording, hsm) = fixture.start(MockHsm::with(UseQueue::First, count)).await;
    let logged = async {
        while !fixture.progress().iter().any(|run| run.is_behind) {
            sleep(TICK / 10).await;
        }
    };
    timeout(MINUTE - TICK, logged).await.unwrap();
    assert_eq!(fixture.records(USE_HSM_KEY).len(), FIRST_PER_MINUTE_MAX);
    assert_eq!(hsm.lock().unwrap().totals[&UseQueue::First].len(), 5);
    // Searches and the inventory learn of the backlog at once, and agree on its start.
    let coverage = inventory::coverage(&fixture.bench.core, &fixture.cluster).unwrap();
    assert_eq!(coverage.until, Some(UnixMillis(1)));
    assert_eq!(fixture.progress()[0].complete_until, 1);
    assert_eq!(fixture.gaps().1, ["not-logged"]);

    // Deleting an HSM cancels its supervisor, and the server then still waits for the recorder.
    drop(recording);
    stop(&fixture.bench.core, MINUTE).await;
    assert_eq!(fixture.records(USE_HSM_KEY).len(), count);
    assert_eq!(fixture.progress(), []);
}

#[tokio::test]
async fn a_killed_hsm_and_an_overflow_leave_a_gap() {
    let killed = MockHsm {
        is_killed: true,
        ..MockHsm::default()
    };
    let overflowed = MockHsm {
        overflows: vec![Period { first: 1, last: 2 }, Period { first: 2, last: 3 }],
        ..MockHsm::default()
    };
    for (hsm, cause) in [(killed, "hsm-killed"), (overflowed, "overflow")] {
        let fixture = Fixture::new().await;
        fixture.run_to_end(hsm).await;
        fixture.run_to_end(MockHsm::default()).await;
        fixture.expect_gap(cause);
    }
}

#[tokio::test]
async fn an_open_run_becomes_a_gap_whether_or_not_its_hsm_starts_again() {
    for hsm in [HSM, "hsm-deleted"] {
        let fixture = Fixture::new().await;
        fixture.abandon_run(hsm).await;
        assert_eq!(fixture.gaps(), (Vec::new(), Vec::new()));
        fixture.bench.clock.run(2 * PROGRESS_INTERVAL);
        assert_eq!(fixture.gaps().1, ["not-logged"]);
        coverage::sweep(&fixture.bench.core).await.unwrap();
        fixture.run_to_end(MockHsm::default()).await;
        fixture.expect_gap("unclean-stop");
    }
}

#[tokio::test]
async fn deleting_a_cluster_logs_the_gap_of_each_open_run() {
    let fixture = Fixture::new().await;
    fixture.run_to_end(MockHsm::default()).await;
    fixture.abandon_run("hsm-dead").await;
    let core = &fixture.bench.core;
    let name = crate::queries::ResourceName::of_cluster(&fixture.cluster);
    let stored = core.records.hsm_cluster(&name).unwrap().unwrap();
    retention::delete_cluster(core, &stored).await.unwrap();
    coverage::sweep(core).await.unwrap();
    let gaps = fixture.records(HSM_USE_GAP);
    let hsms = Vec::from_iter(gaps.iter().map(|gap| detail(gap, "hsmId")));
    assert_eq!(hsms, ["hsm-dead"]);
}

#[tokio::test]
async fn every_hsm_is_stalled_until_the_upgrade_is_finalized() {
    let bench = Bench::new().await;
    store_cluster(&bench, &[HSM]).await;
    coverage::publish(&bench.core).await.unwrap();
    let progress = hsm_progress::read(bench.core.audit.folder()).unwrap();
    let stalls = Vec::from_iter(progress.iter().map(|run| (run.hsm.as_str(), run.is_behind)));
    assert_eq!(stalls, [(HSM, true)]);
}

#[test]
fn a_search_knows_every_kind_of_use() {
    for kind in KeyUse::ALL {
        assert_eq!(hsm_use_of(kind.name()), Some(kind.name()));
    }
}

#[tokio::test]
async fn a_progress_in_the_future_leaves_a_gap_before_the_next_start() {
    let fixture = Fixture::new().await;
    let core = &fixture.bench.core;
    let used = core.env.clock.now();
    let run = Run::new(core, fixture.cluster.clone(), HSM);
    run.open(core, used.plus(120 * MINUTE), false)
        .await
        .unwrap();
    fixture.bench.clock.run(MINUTE);
    fixture.run_to_end(MockHsm::default()).await;
    fixture.expect_gap("unclean-stop");
    let coverage = inventory::coverage(core, &fixture.cluster).unwrap();
    let gap = &coverage.gaps[0];
    assert!((gap.from.0..=gap.until.0).contains(&used.0), "{gap:?}");
}

#[tokio::test]
async fn the_progress_is_stored_again_when_the_clock_is_set_back() {
    let fixture = Fixture::new().await;
    let corrected = fixture.bench.core.env.clock.now();
    fixture.bench.clock.jump(120 * MINUTE);
    let (recording, _) = fixture.start(MockHsm::default()).await;
    assert!(fixture.progress()[0].complete_until > corrected.0);
    fixture.bench.clock.jump_back(120 * MINUTE);
    let stored = async {
        while fixture.progress()[0].complete_until > corrected.0 {
            sleep(TICK / 10).await;
        }
    };
    timeout(MINUTE, stored).await.unwrap();
    recording.finish(MINUTE).await;
}

#[tokio::test]
async fn coverage_begins_after_the_gaps_that_no_longer_fit() {
    let fixture = Fixture::new().await;
    for _ in 0..100 {
        fixture.abandon_run(HSM).await;
        fixture.bench.clock.run(TICK);
    }
    let coverage = inventory::coverage(&fixture.bench.core, &fixture.cluster).unwrap();
    assert!(coverage.gaps.len() < 99);
    assert_eq!(coverage.since, Some(coverage.gaps[0].from.into()));
}

#[tokio::test]
async fn the_records_of_use_end_with_their_key_and_cluster() {
    let fixture = Fixture::new().await;
    fixture.run_to_end(MockHsm::with(UseQueue::First, 1)).await;
    let (core, cluster) = (&fixture.bench.core, &fixture.cluster);
    let name = crate::queries::ResourceName::of_cluster(cluster);
    let deletion = Changes::default()
        .delete_hsm_record(&cluster.storage_id, KEY, 1)
        .delete_hsm_cluster(&core.records.hsm_cluster(&name).unwrap().unwrap());
    for deletion in [None, Some(deletion)] {
        let exists = deletion.is_none();
        if let Some(deletion) = deletion {
            core.records.commit(deletion).await.unwrap();
        }
        last_uses::sweep(core).await.unwrap();
        coverage::sweep(core).await.unwrap();
        assert_eq!(fixture.last_user().is_some(), exists);
        assert_eq!(
            inventory::coverage(core, cluster).unwrap().since.is_some(),
            exists
        );
    }
}

#[tokio::test]
async fn without_a_serving_hsm_the_inventory_is_an_error() {
    let fixture = Fixture::new().await;
    let page = inventory::keys(&fixture.bench.core, &fixture.cluster, None, 10).await;
    assert!(matches!(page, Err(InventoryError::NoServingHsm)));
}

#[tokio::test]
async fn a_sum_of_denied_uses_is_marked_and_logs_a_gap_that_the_inventory_ignores() {
    let (fixture, mut hsm) = (Fixture::new().await, MockHsm::with(UseQueue::Denied, 2));
    for total in hsm.totals.values_mut().flatten() {
        (total.key, total.source) = (0, String::new());
    }
    fixture.run_to_end(hsm).await;
    assert_eq!(detail(&fixture.records(USE_HSM_KEY)[0], "keys"), "unknown");
    assert_eq!(
        fixture.gaps(),
        (vec!["denied-overflow".to_owned()], Vec::new())
    );
}
