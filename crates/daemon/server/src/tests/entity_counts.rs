use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use strongroom_base::Secret;
use strongroom_core::storage::records::{PoliciesRecord, RoleRecord, Stored, UserRecord};
use strongroom_core::storage::repository::{Changes, EntityRecord};
use strongroom_store::{
    Anchor, Commit, Engine, Entry, Health, Measured, Memory, Page, Pending, Statement, StoreError,
    Table,
};
use strongroom_workbench::all_at_once;
use strongroom_workbench::people::{place, role, user};

use crate::workbench::Bench;

const ACCOUNTS: [&str; 2] = ["000000000000", "111122223333"];
const NAMES: u64 = 12;

/// Returns the next number of a deterministic pseudo-random series.
fn next(seed: &mut u64) -> u64 {
    *seed = seed
        .wrapping_mul(6_364_136_223_846_793_005)
        .wrapping_add(1_442_695_040_888_963_407);
    *seed >> 33
}

/// Picks one of a few names by `number`. Creates a user or role with that name, or deletes or
/// renames the existing one.
async fn change(bench: &Bench, account: &str, number: u64) {
    let name = format!("n{}", number % NAMES);
    let renamed = format!("n{}", number / NAMES % NAMES);
    let (records, place) = (&bench.core.records, place(account, &name));
    let policies = PoliciesRecord::default();
    let changes = match number % 2 {
        0 => match records.user(&place).unwrap() {
            Some(known) => replaced(bench, &known.record, known.version, number, |record| {
                record.entity.name = renamed;
            }),
            None => {
                let entity = bench.entity(account, "/", &name, "AIDA");
                Some(Changes::default().create_entity(&user(entity, policies)))
            }
        },
        _ => match records.role(&place).unwrap() {
            Some(known) => replaced(bench, &known.record, known.version, number, |record| {
                record.entity.name = renamed;
            }),
            None => {
                let entity = bench.entity(account, "/", &name, "AROA");
                let trust = r#"{"Statement":{"Effect":"Deny","Principal":"*","Action":"*"}}"#;
                Some(Changes::default().create_entity(&role(entity, policies, trust)))
            }
        },
    };
    if let Some(changes) = changes {
        // A conflict with a concurrent change is expected, and is ignored.
        let _ = records.commit(changes).await;
    }
}

/// The changes that delete or rename a record, unless it is gone already.
fn replaced<R: EntityRecord + Clone>(
    bench: &Bench,
    record: &R,
    version: u64,
    number: u64,
    rename: impl FnOnce(&mut R),
) -> Option<Changes> {
    let records = &bench.core.records;
    let reference = records.reference_version(&record.entity().id).ok()?;
    if number.is_multiple_of(3) {
        return Some(Changes::default().delete_entity(record, version, reference));
    }
    let mut new = record.clone();
    rename(&mut new);
    if new.entity().name() == record.entity().name() {
        return Some(Changes::default().replace_entity(version, &new));
    }
    let record = record.clone();
    Some(Changes::default().rename_entity(&Stored { version, record }, reference, &new))
}

async fn check<R: EntityRecord>(bench: &Bench) {
    for account in ACCOUNTS {
        let account = account.parse().unwrap();
        let all = bench.core.records.list_entities::<R>(&account, None, 1000);
        let counted = bench.core.records.count_entities::<R>(&account).await;
        assert_eq!(counted.unwrap(), all.unwrap().records.len(), "{account}");
    }
}

#[tokio::test]
async fn counts_are_those_of_the_records_whatever_happens() {
    let mut bench = Bench::with_late_commits().await;
    let mut seed = 1;
    let mut seen = 0;
    for round in 0..600 {
        let numbers: Vec<u64> = (0..4).map(|_| next(&mut seed)).collect();
        let changes = numbers.iter().map(async |number| {
            let account = ACCOUNTS[usize::from(number % 5 == 0)];
            if number % 7 == 0 {
                // Also count while changes are running. That count may or may not include them, so
                // it is not checked.
                let account = account.parse().unwrap();
                let records = &bench.core.records;
                let counted = records.count_entities::<UserRecord>(&account).await;
                counted.unwrap();
            }
            change(&bench, account, *number).await;
        });
        all_at_once(changes).await;
        check::<UserRecord>(&bench).await;
        check::<RoleRecord>(&bench).await;
        let account = ACCOUNTS[0].parse().unwrap();
        seen += bench
            .core
            .records
            .count_entities::<UserRecord>(&account)
            .await
            .unwrap();
        if round % 100 == 99 {
            // After a restart, the counts are rebuilt from the records.
            bench.restart().await;
        }
    }
    assert!(seen > 600, "{seen}");
}

#[tokio::test]
async fn a_commit_that_nobody_waits_for_is_counted() {
    let bench = Bench::with_late_commits().await;
    let account = ACCOUNTS[0];
    let records = &bench.core.records;
    let counted = async || {
        let account = account.parse().unwrap();
        records.count_entities::<UserRecord>(&account).await
    };
    assert_eq!(counted().await.unwrap(), 0);
    let entity = bench.entity(account, "/", "dave", "AIDA");
    let changes = Changes::default().create_entity(&user(entity, PoliciesRecord::default()));
    let mut commit = Box::pin(records.commit(changes));
    let begun = std::future::poll_fn(|context| {
        std::task::Poll::Ready(commit.as_mut().poll(context).is_pending())
    });
    assert!(begun.await);
    drop(commit);
    // Commits complete in order, so this empty commit waits for the dropped one.
    records.commit(Changes::default()).await.unwrap();
    assert_eq!(counted().await.unwrap(), 1);
}

/// A store that counts how often users are listed.
#[derive(Default)]
struct Watched {
    memory: Memory,
    scans: AtomicUsize,
}

impl Engine for Watched {
    fn get(&self, key: &[u8]) -> Result<Option<Entry>, StoreError> {
        self.memory.get(key)
    }

    fn scan(&self, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Result<Page, StoreError> {
        if prefix.first() == Some(&Table::Users.number()) {
            self.scans.fetch_add(1, Ordering::Relaxed);
        }
        self.memory.scan(prefix, after, limit)
    }

    fn commit(&self, commit: Commit) -> Pending {
        self.memory.commit(commit)
    }

    fn health(&self) -> Health {
        self.memory.health()
    }

    fn measure(&self, key: &Secret<[u8; 32]>) -> Result<Measured, StoreError> {
        self.memory.measure(key)
    }

    fn attach_anchor(&self, anchor: Arc<dyn Anchor>, statement: Statement) -> Pending {
        self.memory.attach_anchor(anchor, statement)
    }

    fn renew_statement(&self) -> Pending {
        self.memory.renew_statement()
    }
}

#[tokio::test]
async fn whoever_creates_reads_no_other_records() {
    let engine = Arc::new(Watched::default());
    let bench = Bench::on(Arc::clone(&engine) as _).await;
    let create = async |name: &str| {
        let (root, service) = (bench.root(), &strongroom_service_iam::SERVICE);
        let input = [("UserName", name)];
        let made = bench.query_with(&root, service, "CreateUser", &input);
        made.await.unwrap();
        engine.scans.load(Ordering::Relaxed)
    };
    let first = create("first").await;
    for name in ["second", "third"] {
        assert_eq!(create(name).await, first);
    }
    check::<UserRecord>(&bench).await;
}
