//! Tests of key processes that exit at the wrong moment, and of stores that were altered.

mod auto_unseal;
mod conditions;
mod nodes;

use std::os::fd::OwnedFd;
use std::path::Path;
use std::sync::Mutex as Lock;

use rustix::net::{Shutdown, shutdown};
use strongroom_base::Secret;
use strongroom_core::domain::NewSeal;
use strongroom_core::key_process::StartError as LaunchError;
use strongroom_core::state::AccountRule;
use strongroom_key_protocol::command::Fit;
use strongroom_store::{
    Anchor, Commit, Entry, Health, Kind, Measured, Memory, Outcome, Page, Pending, Statement,
    StoreError,
};
use strongroom_workbench::start_key_engine;
use tokio::sync::{Notify, oneshot};

use super::*;
use crate::accounts;

const KEY: [u8; 32] = [7; 32];
/// How long a test waits to see that something does not happen too early, such as the next key
/// process connecting.
const TOO_EARLY: Duration = Duration::from_millis(200);
const LONG: Duration = Duration::from_secs(30);

/// A store whose `attach_anchor` completes only when the test calls `go_on`. Its `renew_statement`,
/// which would update the anchor, always fails.
#[derive(Default)]
struct Halting {
    memory: Arc<Memory>,
    halted: Notify,
    going_on: Lock<Option<oneshot::Sender<Result<Outcome, StoreError>>>>,
}

impl Halting {
    fn go_on(&self) {
        let waiting = self.going_on.lock().unwrap().take();
        let committed = Ok(Outcome::Committed { sequence: 1 });
        waiting.unwrap().send(committed).unwrap();
    }
}

impl Engine for Halting {
    fn get(&self, key: &[u8]) -> Result<Option<Entry>, StoreError> {
        self.memory.get(key)
    }

    fn scan(&self, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Result<Page, StoreError> {
        self.memory.scan(prefix, after, limit)
    }

    fn commit(&self, commit: Commit) -> Pending {
        // The commit blocks until the key process has signed it. It runs on another thread, because
        // this thread may have to serve the connection to the key process.
        let (memory, (sender, receiver)) = (Arc::clone(&self.memory), oneshot::channel());
        std::thread::spawn(move || sender.send(memory.commit(commit).wait()));
        Pending::waiting(receiver)
    }

    fn health(&self) -> Health {
        self.memory.health()
    }

    fn measure(&self, key: &Secret<[u8; 32]>) -> Result<Measured, StoreError> {
        self.memory.measure(key)
    }

    fn attach_anchor(&self, anchor: Arc<dyn Anchor>, statement: Statement) -> Pending {
        // The store in memory attaches at once, so its result can be dropped.
        drop(self.memory.attach_anchor(anchor, statement));
        let (sender, receiver) = oneshot::channel();
        *self.going_on.lock().unwrap() = Some(sender);
        self.halted.notify_one();
        Pending::waiting(receiver)
    }

    fn renew_statement(&self) -> Pending {
        Pending::ready(Err(StoreError::Full))
    }
}

/// Key processes that run on threads of this process, and our ends of their sockets.
#[derive(Clone, Default)]
struct Cores(Arc<Lock<Vec<OwnedFd>>>);

impl Cores {
    fn launched(&self) -> usize {
        self.0.lock().unwrap().len()
    }

    fn end(&self, number: usize) {
        shutdown(&self.0.lock().unwrap()[number], Shutdown::Both).unwrap();
    }
}

/// Ends a key process when it is dropped.
struct Running(OwnedFd);

impl Drop for Running {
    fn drop(&mut self) {
        let _already_ended = shutdown(&self.0, Shutdown::Both);
    }
}

impl KeyProcesses for Cores {
    fn launch(&self, _: usize) -> Result<Launched, LaunchError> {
        let socket = start_key_engine(Env::system().clock);
        self.0.lock().unwrap().push(socket.try_clone()?);
        Ok(Launched {
            exit: ExitWatch::default(),
            process: Box::new(Running(socket.try_clone()?)),
            socket,
            more: Vec::new(),
        })
    }
}

async fn make_domain(folder: &Folder) {
    let key_engine = start_key_engine(Env::system().clock);
    let (client, serve) = Client::connect(key_engine, Arc::default()).unwrap();
    let serving = tokio::spawn(serve);
    let (key, anchor) = (Secret::new(KEY), folder.path().join(ANCHOR_FILE));
    let made = domain::initialize(&client, folder, &NewSeal::KeyFile(&key), &anchor).await;
    made.unwrap();
    serving.abort();
}

async fn start(
    folder: Folder,
    engine: Arc<dyn Engine>,
    cores: Cores,
    unsealing: Unsealing,
) -> Arc<Server> {
    start_as(folder, engine, cores, unsealing, None).await
}

async fn start_as(
    folder: Folder,
    engine: Arc<dyn Engine>,
    cores: Cores,
    unsealing: Unsealing,
    node: Option<NodeOptions>,
) -> Arc<Server> {
    let options = AuditOptions {
        reserve_bytes: 1 << 16,
    };
    let audit = AuditLog::open(&audit_folder(folder.path()), &Env::system(), options);
    let parts = Parts {
        backups: None,
        runs_jobs: true,
        env: Env::system(),
        settings: Settings::new(AccountRule::Created),
        anchor: folder.path().join(ANCHOR_FILE),
        folder,
        engine,
        audit: Arc::new(audit.unwrap()),
        key_processes: Box::new(cores),
        unsealing,
        delivery: None,
        workers: Workers::default(),
        hosting: None,
        tamper: TamperOptions::default(),
        node,
    };
    Server::assemble(parts).await.unwrap()
}

/// A server whose unsealing is paused where its store is attached to the anchor.
struct Begun {
    _folder: tempfile::TempDir,
    engine: Arc<Halting>,
    cores: Cores,
    server: Arc<Server>,
    unsealing: tokio::task::JoinHandle<bool>,
}

async fn begin_to_unseal() -> Begun {
    let temporary = tempfile::tempdir().unwrap();
    let folder = Folder::create(&temporary.path().join("data"), Kind::Server).unwrap();
    make_domain(&folder).await;
    let (engine, cores) = (Arc::new(Halting::default()), Cores::default());
    let halting: Arc<dyn Engine> = engine.clone();
    let server = start(folder, halting, cores.clone(), Unsealing::ByOperators).await;
    let status = server.key_process_status().await.unwrap();
    let boxed = domain::sealed_to_key_process(&status, &KEY).unwrap();
    let unsealing = tokio::spawn({
        let server = Arc::clone(&server);
        async move { server.unseal(&boxed).await.is_ok() }
    });
    engine.halted.notified().await;
    Begun {
        _folder: temporary,
        engine,
        cores,
        server,
        unsealing,
    }
}

/// Returns whether `holds` becomes true within `time`.
async fn within(time: Duration, holds: impl Fn() -> bool) -> bool {
    let holding = async {
        while !holds() {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(time, holding).await.is_ok()
}

/// If the records stayed open without a key process that knows the anchor, the server would refuse
/// every change.
#[tokio::test]
async fn records_opened_with_a_key_process_that_ended_are_closed_again() {
    let Begun {
        _folder,
        engine,
        cores,
        server,
        unsealing,
    } = begin_to_unseal().await;
    cores.end(0);
    assert!(within(LONG, || cores.launched() == 2).await);
    let is_connected = || server.key_process.is_connected();
    assert!(!within(TOO_EARLY, is_connected).await);
    engine.go_on();
    unsealing.await.unwrap();
    assert!(within(LONG, is_connected).await);
    assert!(server.core().is_none());
    let status = server.key_process_status().await.unwrap();
    assert_eq!(status.phase, Phase::Sealed);
}

/// An operator who retires a domain key believes that the earlier `hsm.seal` is worthless from then
/// on, and must learn if the anchor was not updated.
///
/// The test needs two threads: a read of the store in memory blocks during a commit, and the other
/// thread must serve the key process meanwhile.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_seal_that_the_anchor_does_not_know_of_is_told() {
    let Begun {
        _folder,
        engine,
        server,
        unsealing,
        ..
    } = begin_to_unseal().await;
    engine.go_on();
    assert!(unsealing.await.unwrap());
    let rotated = server.rotate_domain().await;
    assert!(
        matches!(rotated, Err(DomainError::AnchorNotUpdated(_))),
        "{rotated:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stop_waits_for_a_sealing_in_progress() {
    let begun = begin_to_unseal().await;
    begun.engine.go_on();
    assert!(begun.unsealing.await.unwrap());
    let server = begun.server;
    // A request in progress holds up the sealing.
    let request = server.core().unwrap();
    let sealing = tokio::spawn({
        let server = Arc::clone(&server);
        async move { server.seal().await }
    });
    assert!(within(LONG, || server.core().is_none()).await);
    let ((), ()) = tokio::join!(
        async {
            server.close().await;
            assert!(!server.key_process.is_connected());
        },
        async {
            tokio::time::sleep(TOO_EARLY).await;
            drop(request);
        }
    );
    sealing.await.unwrap();
}

/// Starts a server that unseals itself, on the store in `data`. The store uses a manifest if it has
/// one: a list of its rows from the last clean stop.
async fn start_again(data: &Path) -> (Arc<Server>, Arc<Sqlite>) {
    let folder = Folder::open_or_create(data, Kind::Server).unwrap();
    let options = SqliteOptions {
        manifest_rows_min: 1,
        ..SqliteOptions::default()
    };
    let engine = Arc::new(Sqlite::open(&folder, options).unwrap());
    let unsealing = Unsealing::Automatic(Secret::new(KEY));
    let store: Arc<dyn Engine> = engine.clone();
    (
        start(folder, store, Cores::default(), unsealing).await,
        engine,
    )
}

/// Runs `life` on a runtime of its own, so that none of its tasks is left afterwards, as after a
/// restart.
fn live<T>(life: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build();
    runtime.unwrap().block_on(life)
}

/// The manifest is compared with the store in the background while requests are served. A record
/// that was changed while the server was stopped seals the server as soon as it is read.
#[test]
fn a_store_that_is_not_what_its_manifest_told_seals_the_server() {
    let temporary = tempfile::tempdir().unwrap();
    let data = temporary.path().join("data");
    let salt = live(async {
        let (server, engine) = start_again(&data).await;
        let core = server.core().unwrap();
        accounts::create(&core, "111122223333".parse().unwrap())
            .await
            .unwrap();
        server.close().await;
        let row = engine.scan(b"", None, 1).unwrap().entries.remove(0);
        row.1.value[..25].to_vec()
    });
    assert!(data.join("store.manifest").exists());
    let path = data.join("store.db");
    let mut file = std::fs::read(&path).unwrap();
    let at = file.windows(salt.len()).position(|bytes| bytes == salt);
    file[at.unwrap() + 1] ^= 1;
    std::fs::write(&path, file).unwrap();
    live(async {
        let (server, engine) = start_again(&data).await;
        assert!(within(LONG, || server.mismatch().is_some()).await);
        assert!(within(LONG, || server.core().is_none()).await);
        assert_eq!(server.mismatch().unwrap().fit, Fit::StoreChanged);
        assert!(engine.health().surveyed);
        server.close().await;
    });
}
