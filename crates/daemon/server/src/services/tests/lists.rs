use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use serde_json::json;
use strongroom_base::Secret;
use strongroom_core::storage::scan::RECORDS_AT_ONCE;
use strongroom_service_iam as iam;
use strongroom_store::{
    Anchor, Commit, Engine, Entry, Health, Measured, Memory, Page, Pending, Statement, StoreError,
};

use crate::workbench::Bench;

/// The length of the tested lists. A call may read only `RECORDS_AT_ONCE` records of a list before
/// it yields. The end of one list and the beginning of the next may be read together, so
/// `AT_ONCE_MAX` is twice that.
const COUNT: usize = 3 * RECORDS_AT_ONCE;
const AT_ONCE_MAX: usize = 2 * RECORDS_AT_ONCE;

/// A store that counts the records which are listed.
#[derive(Default)]
struct Counted {
    memory: Memory,
    listed: AtomicUsize,
}

impl Engine for Counted {
    fn get(&self, key: &[u8]) -> Result<Option<Entry>, StoreError> {
        self.memory.get(key)
    }

    fn scan(&self, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Result<Page, StoreError> {
        let page = self.memory.scan(prefix, after, limit)?;
        self.listed.fetch_add(page.entries.len(), Ordering::Relaxed);
        Ok(page)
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

/// Returns the most records that `call`, which must succeed, reads without yielding.
async fn read_at_once<T, E>(store: &Counted, call: impl Future<Output = Result<T, E>>) -> usize {
    let mut call = pin!(call);
    let mut most = 0;
    let answer = poll_fn(|context| {
        store.listed.store(0, Ordering::Relaxed);
        let polled = call.as_mut().poll(context);
        most = most.max(store.listed.load(Ordering::Relaxed));
        polled
    });
    assert!(answer.await.is_ok());
    most
}

#[tokio::test]
async fn nobody_waits_for_a_whole_list() {
    let store = Arc::new(Counted::default());
    let bench = Bench::on(Arc::clone(&store) as _).await;
    let root = bench.root();
    for number in 0..COUNT {
        let name = format!("user-{number}");
        let named = [("UserName", name.as_str())];
        let made = bench.query_with(&root, &iam::SERVICE, "CreateUser", &named);
        assert!(made.await.is_ok());
        bench.call("CreateKey", &json!({})).await.unwrap();
    }
    for (operation, parameters) in [
        ("ListUsers", &[("MaxItems", "1000")][..]),
        ("GetAccountAuthorizationDetails", &[]),
        ("GetAccountSummary", &[]),
    ] {
        let call = bench.query_with(&root, &iam::SERVICE, operation, parameters);
        let most = read_at_once(&store, call).await;
        assert!(most <= AT_ONCE_MAX, "{operation}: {most}");
    }
    let all = json!({"Limit": 1000});
    let most = read_at_once(&store, bench.call("ListKeys", &all)).await;
    assert!((1..=AT_ONCE_MAX).contains(&most), "ListKeys: {most}");
}
