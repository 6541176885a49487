//! The open service on a bench, for tests: a store in memory, the real core of the key process behind its socket,
//! and a clock that the test turns. Each crate declares its own bench with [`bench!`].

#![expect(missing_docs, reason = "public only to this workspace")]
#![expect(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::unwrap_used,
    reason = "a failure here must fail the test"
)]

pub mod approvers;
pub mod causes;
mod declare;
pub mod devices;
pub mod meeting;
pub mod people;
pub mod queues;
mod secrets;

use std::fs::File;
use std::os::fd::{AsFd, OwnedFd};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use http::{HeaderMap, HeaderValue, Method, Uri};
use rustix::net::{AddressFamily, SocketFlags, SocketType, socketpair};
use serde_json::Value;
use strongroom_audit::{LogReader, Record};
use strongroom_aws::error::Refusal;
use strongroom_aws::json;
use strongroom_aws::query::Form;
use strongroom_aws::sigv4::{self, AuthFailure, Claim, Credentials, Expected};
use strongroom_base::env::SystemRandom;
use strongroom_base::{Clock, Env, Instant, Secret, UnixMillis};
use strongroom_core::audit::audit_folder;
use strongroom_core::audit::log::{AuditLog, AuditOptions, segments};
use strongroom_core::call::{Call, Source};
use strongroom_core::catalog::Catalog;
use strongroom_core::domain::{self, NewSeal};
use strongroom_core::failure::Failure;
use strongroom_core::identity::Caller;
use strongroom_core::identity::accounts::Unverified;
use strongroom_core::key_process::anchor::ANCHOR_FILE;
use strongroom_core::key_process::{Client, KeyProcess};
use strongroom_core::operation::{Input, Service};
use strongroom_core::request;
use strongroom_core::state::AccountRule;
use strongroom_core::storage::records::{ClockRecord, Millis};
use strongroom_core::timers;
use strongroom_core::unsealed::{Core, Hooks, Settings};
use strongroom_key_process::engine::{KeyEngine, NoMemory, Setup};
use strongroom_key_process::serve::Server;
use strongroom_key_protocol::command::GetStoreKeys;
use strongroom_store::{
    Anchor, Commit, Engine, Entry, Folder, Health, Kind, Marker, Measured, Memory, Page, Pending,
    Statement, StoreError, StoreVersion,
};
use tokio::sync::oneshot;

#[doc(hidden)]
pub use {strongroom_core as core, strongroom_store as store};

/// The account of calls that name no other.
const ACCOUNT: &str = "000000000000";

pub const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// A service in the middle of its life. The machine runs on while the service is restarted.
pub struct Bench {
    pub core: Arc<Core>,
    pub clock: Arc<TurnedClock>,
    engine: Arc<dyn Engine>,
    key_process: KeyProcess,
    audit: Arc<AuditLog>,
    development: Option<Arc<dyn Hooks>>,
    folder: tempfile::TempDir,
}

/// Wall and monotonic time, moved by hand.
pub struct TurnedClock {
    time: Mutex<(UnixMillis, Duration)>,
    /// Whether time goes by whenever somebody looks at it.
    is_busy: AtomicBool,
}

impl Clock for TurnedClock {
    fn now(&self) -> UnixMillis {
        if self.is_busy.load(Ordering::Relaxed) {
            self.run(Duration::from_millis(1));
        }
        self.time.lock().unwrap().0
    }

    fn monotonic(&self) -> Instant {
        Instant(self.time.lock().unwrap().1)
    }
}

impl TurnedClock {
    /// From now on a millisecond goes by before each look at the wall clock, as on a slow machine.
    pub fn be_busy(&self) {
        self.is_busy.store(true, Ordering::Relaxed);
    }

    /// Lets time go by.
    pub fn run(&self, time: Duration) {
        let mut now = self.time.lock().unwrap();
        *now = (now.0.plus(time), now.1 + time);
    }

    /// Sets the wall clock ahead.
    pub fn jump(&self, time: Duration) {
        let mut now = self.time.lock().unwrap();
        now.0 = now.0.plus(time);
    }

    /// Sets the wall clock back.
    pub fn jump_back(&self, time: Duration) {
        let mut now = self.time.lock().unwrap();
        now.0.0 -= i64::try_from(time.as_millis()).unwrap();
    }
}

/// A store whose commits happen once everyone else waits, as those of a busy writer thread do: on a runtime
/// of one thread, all who decide at one time decide on the same records.
#[derive(Default)]
pub struct Late {
    memory: Arc<Memory>,
    /// Makes the store refuse commits for lack of space.
    pub is_full: Arc<AtomicBool>,
}

impl Engine for Late {
    fn get(&self, key: &[u8]) -> Result<Option<Entry>, StoreError> {
        self.memory.get(key)
    }

    fn scan(&self, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Result<Page, StoreError> {
        self.memory.scan(prefix, after, limit)
    }

    fn commit(&self, commit: Commit) -> Pending {
        if self.is_full() {
            return Pending::ready(Err(StoreError::Full));
        }
        let (sender, receiver) = oneshot::channel();
        let memory = Arc::clone(&self.memory);
        tokio::spawn(async move {
            let _ = sender.send(memory.commit(commit).await);
        });
        Pending::waiting(receiver)
    }

    fn health(&self) -> Health {
        self.memory.health()
    }

    fn is_full(&self) -> bool {
        self.is_full.load(Ordering::Relaxed)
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

impl Bench {
    /// Returns the service whose signing name is `name`.
    fn service(&self, name: &str) -> &'static Service {
        let mut definitions = self.core.catalog.definitions();
        let found = definitions.find(|definition| definition.service.name == name);
        found.expect("this crate's bench lacks the service").service
    }

    /// A bench on this store.
    pub async fn on(catalog: &'static Catalog, engine: Arc<dyn Engine>) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let data = Folder::create(&folder.path().join("data"), Kind::Dev).unwrap();
        let start = (UnixMillis(1_800_000_000_000), Duration::from_secs(1000));
        let clock = Arc::new(TurnedClock {
            time: Mutex::new(start),
            is_busy: AtomicBool::new(false),
        });
        let (client, serve) =
            Client::connect(start_key_engine(Arc::clone(&clock) as _), Arc::default()).unwrap();
        tokio::spawn(serve);
        let key = Secret::new([7; 32]);
        let anchor = data.path().join(ANCHOR_FILE);
        domain::initialize(&client, &data, &NewSeal::KeyFile(&key), &anchor)
            .await
            .unwrap();
        let key_process = KeyProcess::default();
        key_process.connect(client);
        let options = AuditOptions {
            reserve_bytes: 1 << 16,
        };
        let audit = AuditLog::open(&audit_folder(data.path()), &Env::system(), options);
        let audit = Arc::new(audit.unwrap());
        Self {
            core: Arc::new(open(catalog, &clock, &engine, &key_process, &audit, None).await),
            development: None,
            clock,
            engine,
            key_process,
            audit,
            folder,
        }
    }

    /// Ends the service in order and starts it again.
    pub async fn restart(&mut self) {
        timers::settle(&self.core).await.unwrap();
        let development = self.development.clone();
        let (keys, audit) = (&self.key_process, &self.audit);
        let core = open(
            self.core.catalog,
            &self.clock,
            &self.engine,
            keys,
            audit,
            development,
        )
        .await;
        self.core = Arc::new(core);
    }

    /// Restarts the service and reopens its audit log, after `change` has had the log's folder.
    pub async fn restart_with_log(&mut self, change: impl FnOnce(&std::path::Path)) {
        timers::settle(&self.core).await.unwrap();
        self.audit.settle().await.unwrap();
        change(&self.log());
        let options = AuditOptions {
            reserve_bytes: 1 << 16,
        };
        self.audit = Arc::new(AuditLog::open(&self.log(), &Env::system(), options).unwrap());
        self.restart().await;
    }

    /// Restarts the service as a development server with these hooks.
    pub async fn develop(&mut self, hooks: Arc<dyn Hooks>) {
        self.development = Some(hooks);
        self.restart().await;
    }

    /// Rotates the domain key, and retires the one before.
    pub async fn replace_domain_key(&self) {
        let core = &self.core;
        let data = Folder::open(&self.folder.path().join("data"), Kind::Dev).unwrap();
        let rotation = domain::rotate(core, &data).await.unwrap();
        assert_eq!(rotation.left, 0);
        let retired = rotation.epoch - 1;
        domain::retire(core, &data, retired).await.unwrap();
    }

    /// The folder of the audit log.
    pub fn log(&self) -> PathBuf {
        audit_folder(&self.folder.path().join("data"))
    }

    /// All audit records: those in the outbox, then those in the log.
    pub fn records(&self) -> Vec<Record> {
        let outbox = self.core.records.outbox(None, 500).unwrap().entries;
        let waiting = outbox.into_iter().map(|entry| entry.payload);
        let mut logged = Vec::new();
        for (_, path) in segments(&self.log()).unwrap() {
            let frames = LogReader::new(File::open(path).unwrap()).map_while(Result::ok);
            let frames = frames.filter(|frame| frame.is_record());
            logged.extend(frames.map(|frame| frame.payload));
        }
        let records = waiting.chain(logged);
        let records = records.filter_map(|payload| Record::decode(&payload).ok());
        records.collect()
    }

    /// Lets time go by and then the timers work.
    pub async fn run(&self, time: Duration) {
        self.clock.run(time);
        timers::run_due_key_timers(&self.core).await;
    }

    /// Carries out a call of the account's root: the output, or the exception's name.
    pub async fn call(&self, operation: &str, input: &Value) -> Result<Value, &'static str> {
        let answer = self.call_in("us-east-1", operation, input).await;
        answer.map_err(|refusal| refusal.exception.name())
    }

    /// Carries out a call of the account's root in `region`.
    pub async fn call_in(
        &self,
        region: &str,
        operation: &str,
        input: &Value,
    ) -> Result<Value, Refusal> {
        self.answer(&self.prepare(region, operation, input)).await
    }

    /// Carries out a call of the root of `account`.
    pub async fn call_as(
        &self,
        account: &str,
        operation: &str,
        input: &Value,
    ) -> Result<Value, &'static str> {
        let mut call = self.prepare("us-east-1", operation, input);
        let account = account.parse().unwrap();
        call.caller = Caller::root(account, "test".to_owned(), &call.region);
        let answer = self.answer(&call).await;
        answer.map_err(|refusal| refusal.exception.name())
    }

    /// Carries out a call of `caller`.
    pub async fn call_with(
        &self,
        caller: &Caller,
        operation: &str,
        input: &Value,
    ) -> Result<Value, Refusal> {
        let mut call = self.prepare("us-east-1", operation, input);
        call.caller = caller.clone();
        self.answer(&call).await
    }

    /// Carries out a call of `caller` in the Query protocol: the XML.
    pub async fn query_with(
        &self,
        caller: &Caller,
        service: &Service,
        operation: &str,
        parameters: &[(&str, &str)],
    ) -> Result<Xml, Refusal> {
        let text = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
        let form = Form {
            action: operation.to_owned(),
            version: service.query.unwrap().version.to_owned(),
            parameters: parameters.iter().map(text).collect(),
        };
        let call = self.arrived(caller, "us-east-1", service, operation, Input::Form(form));
        match serve(&call).await {
            Ok(body) => Ok(Xml(String::from_utf8(body).unwrap())),
            Err(failure) => Err(failure.refusal()),
        }
    }

    /// Carries out a call of CloudWatch by the account's root.
    pub async fn monitor(&self, operation: &str, input: &Value) -> Result<Value, Refusal> {
        self.monitor_as(ACCOUNT, "us-east-1", operation, input)
            .await
    }

    /// Carries out a call of CloudWatch by the root of `account` in `region`.
    pub async fn monitor_as(
        &self,
        account: &str,
        region: &str,
        operation: &str,
        input: &Value,
    ) -> Result<Value, Refusal> {
        let home = region.parse().unwrap();
        let caller = Caller::root(account.parse().unwrap(), "test".to_owned(), &home);
        self.json_with(
            &caller,
            region,
            self.service("monitoring"),
            operation,
            input,
        )
        .await
    }

    /// Carries out a call of `caller` in the AWS JSON of `service`.
    pub async fn json_with(
        &self,
        caller: &Caller,
        region: &str,
        service: &Service,
        operation: &str,
        input: &Value,
    ) -> Result<Value, Refusal> {
        let input = owned_json(input);
        self.answer(&self.arrived(caller, region, service, operation, input))
            .await
    }

    /// The root of the account that other calls are made in.
    pub fn root(&self) -> Caller {
        let account = ACCOUNT.parse().unwrap();
        Caller::root(account, "test".to_owned(), &"us-east-1".parse().unwrap())
    }

    /// The user with this name in that account, as the records have it now.
    pub fn user(&self, name: &str) -> Caller {
        self.user_of(ACCOUNT, name)
    }

    /// Signs a request as a client does, and verifies it as the endpoint does: who it is from, unless nobody
    /// has such an access key.
    pub async fn signed(
        &self,
        credentials: &Credentials<'_>,
    ) -> Result<Option<Caller>, AuthFailure> {
        self.signed_for(self.service("kms"), credentials).await
    }

    /// As [`Bench::signed`], a request to this service.
    pub async fn signed_for(
        &self,
        service: &Service,
        credentials: &Credentials<'_>,
    ) -> Result<Option<Caller>, AuthFailure> {
        let (method, uri) = (Method::POST, Uri::from_static("/"));
        let mut headers = HeaderMap::new();
        headers.insert("host", HeaderValue::from_static("localhost"));
        let now = self.clock.now().seconds();
        let (body_sha256, scope) = ([0; 32], ("us-east-1", service.name));
        let signed = &mut headers;
        sigv4::sign(&method, &uri, signed, body_sha256, credentials, scope, now)?;
        let request = sigv4::Request {
            method: &method,
            uri: &uri,
            headers: &headers,
            body_sha256,
        };
        let expected = Expected {
            services: &[service.name],
            region: &|_| true,
        };
        let claim = Claim::parse(&request, &expected, now)?;
        self.core
            .signers
            .verify(&self.core, &claim, &claim.region)
            .await
            .map_err(|error| match error {
                Unverified::Refused(failure) => failure,
                Unverified::Failed(failure) => panic!("{failure:?}"),
            })
    }

    /// A call of the account's root that is still to be answered.
    pub fn prepare(&self, region: &str, operation: &str, input: &Value) -> Call<'_> {
        let input = owned_json(input);
        self.arrived(&self.root(), region, self.service("kms"), operation, input)
    }

    /// Returns a call that has been authenticated, but not yet authorized.
    pub fn arrived(
        &self,
        caller: &Caller,
        region: &str,
        service: &Service,
        operation: &str,
        input: Input<'static>,
    ) -> Call<'_> {
        Call::new(
            &self.core,
            &self.core.catalog.find(service, operation).unwrap().op,
            caller.clone(),
            region.parse().unwrap(),
            "00000000-0000-4000-8000-000000000000",
            Source {
                address: [127, 0, 0, 1].into(),
                user_agent: String::new(),
                is_secure: false,
                tls: None,
                condition_keys: Vec::new(),
                via: None,
            },
            input,
        )
    }

    /// Answers a call: the output, or what the client is told instead.
    pub async fn answer(&self, call: &Call<'_>) -> Result<Value, Refusal> {
        match serve(call).await {
            Ok(body) => Ok(serde_json::from_slice(&body).unwrap_or(Value::Null)),
            Err(failure) => Err(failure.refusal()),
        }
    }
}

/// Answers a call by what its operation's row has.
async fn serve(call: &Call<'_>) -> Result<Vec<u8>, Failure> {
    let row = call
        .core
        .catalog
        .find(call.op.service, call.op.name)
        .unwrap();
    request::answer(call, row.run).await
}

/// Input as a client of AWS JSON sends it.
fn owned_json(input: &Value) -> Input<'static> {
    let text = input.to_string();
    let read = json::parse(text.as_bytes()).ok().unwrap();
    Input::Json(read.into_owned())
}

/// The XML of a reply.
#[derive(Debug)]
pub struct Xml(pub String);

impl Xml {
    /// The texts of all elements with this name, in their order.
    pub fn all(&self, name: &str) -> Vec<&str> {
        let (start, end) = (format!("<{name}>"), format!("</{name}>"));
        let after = self.0.split(&start).skip(1);
        after.map(|rest| rest.split_once(&end).unwrap().0).collect()
    }

    /// The text of the only element with this name.
    pub fn one(&self, name: &str) -> &str {
        match self.all(name)[..] {
            [text] => text,
            _ => panic!("not one {name}: {}", self.0),
        }
    }
}

/// Returns a record that cannot be read as a secret, a series or a last use, to stand in for damage.
pub fn unreadable_record() -> impl strongroom_core::storage::records::Record {
    ClockRecord {
        time: Millis(0),
        held_millis: 0,
        lead_millis: None,
        unproven_millis: None,
    }
}

/// Polls all of them in turns until all are done.
pub async fn all_at_once<F: Future>(all: impl Iterator<Item = F>) -> Vec<F::Output> {
    let mut waiting: Vec<_> = all.map(|one| Some(Box::pin(one))).collect();
    let mut done = Vec::new();
    std::future::poll_fn(|context| {
        for one in &mut waiting {
            if let Some(future) = one
                && let std::task::Poll::Ready(output) = future.as_mut().poll(context)
            {
                done.push(output);
                *one = None;
            }
        }
        if waiting.iter().all(Option::is_none) {
            std::task::Poll::Ready(())
        } else {
            std::task::Poll::Pending
        }
    })
    .await;
    done
}

async fn open(
    catalog: &'static Catalog,
    clock: &Arc<TurnedClock>,
    engine: &Arc<dyn Engine>,
    key_process: &KeyProcess,
    audit: &Arc<AuditLog>,
    development: Option<Arc<dyn Hooks>>,
) -> Core {
    let keys = key_process.call(&GetStoreKeys {}).await.unwrap();
    let env = Env {
        clock: Arc::clone(clock) as Arc<dyn Clock>,
        random: Arc::new(SystemRandom),
    };
    let store = domain::sealed_store(keys, Arc::clone(engine), &env);
    let settings = Settings {
        development,
        ..Settings::new(AccountRule::Every)
    };
    let (keys, audit) = (key_process.clone(), Arc::clone(audit));
    let core = Core::open(catalog, env, settings, store, keys, audit, Arc::default());
    // A server that answers calls never has an older version.
    if core.records.version().unwrap() < StoreVersion::OLDEST_SERVED {
        let marker = Marker::Finalized(StoreVersion::OLDEST_SERVED);
        let changes = core.records.setting_marker(marker).unwrap();
        core.records.commit(changes).await.unwrap();
    }
    core
}

/// Starts a core on threads of this process, which nobody gave a seal yet: our end of its socket.
pub fn start_key_engine(clock: Arc<dyn Clock>) -> OwnedFd {
    let pair = socketpair(
        AddressFamily::UNIX,
        SocketType::SEQPACKET,
        SocketFlags::CLOEXEC,
        None,
    );
    let (ours, theirs) = pair.unwrap();
    let key_engine = KeyEngine::new(Setup {
        random: Arc::new(SystemRandom),
        clock,
        working_memory: Box::new(NoMemory),
        key_cache_bytes: 1 << 18,
        protections: Box::new(Vec::new),
        self_tests_passed: Some(1),
    });
    // Its threads end with the process, as those of a key process do.
    let theirs: &'static OwnedFd = Box::leak(Box::new(theirs));
    let server: &'static Server<'static> =
        Box::leak(Box::new(Server::new(key_engine, vec![theirs.as_fd()])));
    std::thread::spawn(|| server.run_lane(0, || {}));
    std::thread::spawn(|| server.run_pooled(|| {}));
    std::thread::spawn(|| server.run_slow(|| {}));
    ours
}
