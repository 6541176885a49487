//! Tests of auto-unseal with secrets that arrive late, are wrong, or must not be used.

use std::collections::VecDeque;
use std::sync::atomic::AtomicUsize;

use strongroom_key_protocol::command::UnsealOutcome;

use super::*;
use crate::server::{Fetching, Secrets};

/// Longer than the pause after a failure to fetch a secret.
const SOON: Duration = Duration::from_secs(2);

/// A source of secrets that returns the scripted `answers`, and then the right secret.
#[derive(Default)]
struct Told {
    answers: Lock<VecDeque<Result<[u8; 32], &'static str>>>,
    asked: AtomicUsize,
}

impl Told {
    fn new(answers: &[Result<[u8; 32], &'static str>]) -> Arc<Self> {
        Arc::new(Self {
            answers: Lock::new(answers.iter().copied().collect()),
            asked: AtomicUsize::new(0),
        })
    }

    fn asked(&self) -> usize {
        self.asked.load(Ordering::Relaxed)
    }
}

impl Secrets for Told {
    fn fetch(&self, status: &Status) -> Fetching<'_> {
        let next = self.answers.lock().unwrap().pop_front().unwrap_or(Ok(KEY));
        let boxed = next.map(|secret| domain::sealed_to_key_process(status, &secret).unwrap());
        self.asked.fetch_add(1, Ordering::Relaxed);
        let answer = boxed.map(|boxed| vec![boxed]).map_err(str::to_owned);
        Box::pin(std::future::ready(answer))
    }
}

/// Starts a server that is unsealed with `secrets`.
async fn serve(secrets: &Arc<Told>) -> (tempfile::TempDir, Arc<Server>, Cores) {
    let temporary = tempfile::tempdir().unwrap();
    let folder = Folder::create(&temporary.path().join("data"), Kind::Server).unwrap();
    make_domain(&folder).await;
    let engine = Sqlite::open(&folder, SqliteOptions::default()).unwrap();
    let (secrets, cores) = (Arc::clone(secrets), Cores::default());
    let unsealing = Unsealing::Fetched(secrets);
    let server = start(folder, Arc::new(engine), cores.clone(), unsealing).await;
    (temporary, server, cores)
}

async fn assert_opens(server: &Server) {
    assert!(within(LONG, || server.core().is_some()).await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_late_secret_opens_the_server_and_every_key_process_after_it() {
    let secrets = Told::new(&[Err("nobody is there")]);
    let (_folder, server, cores) = serve(&secrets).await;
    let told = || server.notices().noted().sealed;
    assert!(within(LONG, || told().is_some()).await);
    assert_eq!(told().unwrap(), "nobody is there; trying again");
    assert_opens(&server).await;
    assert_eq!(secrets.asked(), 2);
    cores.end(0);
    assert!(within(LONG, || cores.launched() == 2).await);
    assert!(within(LONG, || secrets.asked() == 3).await);
    assert_opens(&server).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wrong_secret_is_not_tried_again_soon() {
    let secrets = Told::new(&[Ok([0; 32])]);
    let (_folder, server, _cores) = serve(&secrets).await;
    let is_told = || server.notices().noted().sealed.is_some();
    assert!(within(LONG, is_told).await);
    assert!(!within(SOON, || secrets.asked() > 1).await);
    assert!(server.core().is_none());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_an_operator_sealed_stays_so_until_one_unseals_it() {
    let secrets = Told::new(&[]);
    let (_folder, server, cores) = serve(&secrets).await;
    assert_opens(&server).await;
    server.seal().await;
    assert!(server.core().is_none());
    assert!(within(LONG, || cores.launched() == 2).await);
    cores.end(1);
    assert!(within(LONG, || cores.launched() == 3).await);
    assert!(!within(SOON, || server.core().is_some()).await);
    assert_eq!(secrets.asked(), 1);

    let status = server.key_process_status().await.unwrap();
    let boxed = domain::sealed_to_key_process(&status, &KEY).unwrap();
    let progress = server.unseal(&boxed).await.unwrap();
    assert_eq!(progress.outcome, UnsealOutcome::Opened);
    assert!(server.core().is_some());
    // After an operator has unsealed the server, auto-unseal works again.
    cores.end(2);
    assert!(within(LONG, || secrets.asked() == 2).await);
    assert_opens(&server).await;
}
