//! One run of a real server on a data folder. Its workers do a round only when a step asks for one.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::Value;
use strongroom_admin::socket::request;
use strongroom_admin::socket::{self};
use strongroom_backup::Writer;
use strongroom_backup::contents::Checker;
use strongroom_backup::journal::StandbyWorker;
use strongroom_backup::schedule::{FolderTarget, Schedule, Scheduler};
use strongroom_backup::serving::{Keeper, ReportReader, ReportWriter};
use strongroom_base::{Env, Secret, hex};
use strongroom_core::audit::audit_folder;
use strongroom_core::audit::log::AuditLog;
use strongroom_core::domain::{self, NewSeal};
use strongroom_core::key_process::anchor::ANCHOR_FILE;
use strongroom_core::key_process::{Client, KeyProcesses};
use strongroom_core::nodes::NodeOptions;
use strongroom_core::runner::Worker;
use strongroom_core::state::AccountRule;
use strongroom_core::storage::following::ServingOptions;
use strongroom_core::storage::journal::Journal;
use strongroom_core::threads::workers::Workers;
use strongroom_core::unsealed::{Machine, Settings};
use strongroom_health::Condition;
use strongroom_key_protocol::status::Status;
use strongroom_server::protocol::{self, Reply, Request};
use strongroom_server::server::tamper::TamperOptions;
use strongroom_server::server::{Parts, Server, Unsealing};
use strongroom_store::{Folder, Kind, Sqlite, SqliteOptions};
use tokio::runtime::{Builder, Runtime};

use super::target::{SimTarget, TargetState};
use crate::model::Signer;
use crate::sim::client;
use crate::sim::key_process::SimKeyProcesses;
use crate::sim::machine::AUDIT;

pub(super) const DAY: Duration = Duration::from_secs(24 * 60 * 60);

const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The settings and secrets that all machines share.
pub(super) struct Setup {
    pub(super) env: Env,
    /// The machine of the next server.
    pub(super) machine: Machine,
    /// Whether the next server serves while it is a standby.
    pub(super) serving: Option<ServingOptions>,
    /// A server that runs only to answer questions.
    pub(super) bystander: Arc<Mutex<Option<Running>>>,
    pub(super) target: PathBuf,
    /// The number of scheduled backups in the target.
    pub(super) keep: usize,
    pub(super) target_state: Arc<Mutex<TargetState>>,
    /// The shares of every slot that has ever existed.
    pub(super) shares: BTreeMap<String, Vec<Secret<Vec<u8>>>>,
}

/// A running server. Dropping it is a crash.
pub(super) struct Running {
    pub(super) server: Arc<Server>,
    journal: Arc<Journal>,
    writer: Writer,
    scheduler: Scheduler,
    checker: Checker,
    standby: Option<StandbyWorker>,
    serving: Option<(Keeper, ReportWriter)>,
    reports: ReportReader,
    runtime: Runtime,
}

impl Setup {
    /// Creates the first data folder.
    pub(super) fn initialize(&mut self, data: &Path) {
        let shares = runtime().block_on(async {
            let folder = Folder::create(data, Kind::Server).unwrap();
            let launched = self.key_processes().launch(1).unwrap();
            let (client, serve) = Client::connect(launched.socket, Arc::default()).unwrap();
            tokio::spawn(serve);
            let seal = NewSeal::Shares {
                threshold: 2,
                count: 2,
            };
            domain::initialize(&client, &folder, &seal, &data.join(ANCHOR_FILE))
                .await
                .unwrap()
        });
        self.shares.insert("initial".to_owned(), shares);
    }

    /// Starts and unseals a server, and does what the errors of that recommend.
    pub(super) fn start(&self, data: &Path, node: Option<NodeOptions>) -> Running {
        let mut running = self.start_sealed(data, node);
        let status = running.status();
        let mut refusal = None;
        for sealed in self.boxed_shares(&status, &status.slots.0[0].info.name) {
            refusal = running.ask(request::Unseal { sealed }).err();
        }
        if refusal
            .as_ref()
            .is_some_and(|text| text.contains("anchor accept"))
        {
            let store = running.server.mismatch().unwrap().store.unwrap().sequence;
            refusal = running
                .ask(request::AcceptRollback {
                    store,
                    reason: "restored".to_owned(),
                })
                .err();
        }
        match refusal {
            Some(text) if text.contains("`strongroom unseal`") => {
                drop(running);
                self.start(data, None)
            }
            Some(text) if !text.contains("`strongroom resume`") => {
                panic!("the server does not open: {text}")
            }
            _ => running,
        }
    }

    pub(super) fn boxed_shares(&self, status: &Status, slot: &str) -> Vec<String> {
        let shares = self.shares[slot].iter();
        shares
            .map(|share| {
                hex::encode(&domain::sealed_to_key_process(status, share.expose()).unwrap())
            })
            .collect()
    }

    fn start_sealed(&self, data: &Path, node: Option<NodeOptions>) -> Running {
        let (runtime, journal) = (runtime(), Arc::new(Journal::default()));
        let folder = Folder::open(data, Kind::Server).unwrap();
        let bystander = Arc::downgrade(&self.bystander);
        let target = SimTarget {
            answer: Box::new(move || {
                if let Some(bystander) = bystander.upgrade()
                    && let Ok(mut running) = bystander.try_lock()
                {
                    running.iter_mut().for_each(Running::copy);
                }
            }),
            folder: FolderTarget::new(self.target.clone()),
            state: Arc::clone(&self.target_state),
            runtime: runtime.handle().clone(),
        };
        let parts = Parts {
            env: self.env.clone(),
            settings: Settings {
                journal: Some(Arc::clone(&journal)),
                machine: Some(self.machine.clone()),
                serving_standby: self.serving.clone(),
                ..Settings::new(AccountRule::Created)
            },
            engine: Arc::new(Sqlite::open(&folder, SqliteOptions::default()).unwrap()),
            folder,
            // Its thread waits in real time, and must not draw from the seed.
            audit: Arc::new(AuditLog::open(&audit_folder(data), &Env::system(), AUDIT).unwrap()),
            key_processes: Box::new(self.key_processes()),
            unsealing: Unsealing::ByOperators,
            delivery: None,
            anchor: data.join(ANCHOR_FILE),
            workers: Workers::default(),
            hosting: None,
            node,
            tamper: TamperOptions::default(),
            backups: Some(Schedule {
                interval: DAY,
                keep: self.keep,
                target: Arc::new(target),
            }),
            runs_jobs: false,
        };
        let server = runtime.block_on(Server::assemble(parts)).unwrap();
        Running {
            writer: server.backups.journal_worker().unwrap(),
            scheduler: server.backups.schedule_worker().unwrap(),
            checker: server.backups.check_worker().unwrap(),
            standby: server.backups.standby_worker(),
            serving: server
                .backups
                .serving_worker()
                .zip(server.backups.report_writer()),
            reports: server.backups.report_reader().unwrap(),
            server,
            journal,
            runtime,
        }
    }

    fn key_processes(&self) -> SimKeyProcesses {
        SimKeyProcesses {
            random: Arc::clone(&self.env.random),
            clock: Arc::clone(&self.env.clock),
            fuse: Arc::default(),
            launched: Arc::default(),
        }
    }
}

impl Running {
    pub(super) fn data(&self) -> PathBuf {
        self.server.folder().path().to_owned()
    }

    pub(super) fn status(&self) -> Status {
        self.runtime
            .block_on(self.server.key_process_status())
            .unwrap()
    }

    pub(super) fn reports(&self, condition: Condition) -> bool {
        self.server
            .health()
            .iter()
            .any(|finding| finding.condition == condition)
    }

    /// Runs `work`, with a round of the writer whenever it waits for a copy.
    pub(super) fn run<T>(&mut self, work: impl Future<Output = T>) -> T {
        self.run_with(|_| {}, work)
    }

    /// As [`Self::run`], and calls `on_wait` whenever `work` waits for anything else.
    fn run_with<T>(&mut self, on_wait: fn(&Journal), work: impl Future<Output = T>) -> T {
        self.runtime.block_on(async {
            let mut work = pin!(work);
            loop {
                tokio::select! {
                    biased;
                    output = &mut work => return output,
                    () = copy_wanted(&self.journal, on_wait) => {}
                }
                // The round goes first, unless it waits for the call to end.
                let mut round = pin!(self.writer.round());
                tokio::select! {
                    biased;
                    _ = &mut round => {}
                    () = copy_refused(&self.journal) => return tokio::join!(work, round).0,
                }
            }
        })
    }

    pub(super) fn ask<R: request::Request>(&mut self, request: R) -> Result<R::Reply, String> {
        let server = Arc::clone(&self.server);
        let outcome = self.run_with(release_resume, socket::ask(&server, request));
        outcome.map_err(|refusal| refusal.to_string())
    }

    /// Calls KMS, and returns the answer or the error's body.
    pub(super) fn call(
        &mut self,
        signer: &Signer,
        operation: &str,
        input: &Value,
    ) -> Result<Value, Value> {
        let reply = self.send(signer, "kms", operation, input);
        let body = serde_json::from_slice(&reply.body).unwrap_or_default();
        if reply.status.is_success() {
            Ok(body)
        } else {
            Err(body)
        }
    }

    pub(super) fn send(
        &mut self,
        signer: &Signer,
        service: &str,
        operation: &str,
        input: &Value,
    ) -> Reply {
        let (server, request) = (
            Arc::clone(&self.server),
            self.request(signer, service, operation, input),
        );
        self.run(protocol::answer(&server, request))
    }

    /// Crashes when the journal has a new key, and the store does not.
    pub(super) fn crash_while_creating(mut self, signer: &Signer) {
        let request = self.request(signer, "kms", "CreateKey", &serde_json::json!({}));
        self.runtime.block_on(async {
            let mut call = pin!(protocol::answer(&self.server, request));
            tokio::select! {
                _ = &mut call => {}
                () = copy_wanted(&self.journal, |_| {}) => { self.writer.round().await; }
            }
        });
    }

    /// Lets the writer or the standby do its work.
    pub(super) fn copy(&mut self) {
        self.runtime.block_on(async {
            if let Some(standby) = &mut self.standby {
                standby.round().await;
            }
            if let Some((keeper, reports)) = &mut self.serving {
                keeper.round().await;
                reports.round().await;
                tokio::time::sleep(POLL_INTERVAL).await;
            }
            // The second round acts on the result of the first.
            self.writer.round().await;
            self.writer.round().await;
        });
    }

    pub(super) fn read_reports(&mut self) {
        self.runtime.block_on(async {
            let mut round = pin!(self.reports.round());
            while tokio::time::timeout(POLL_INTERVAL, &mut round)
                .await
                .is_err()
            {
                self.writer.round().await;
            }
        });
    }

    pub(super) fn read_back(&mut self) {
        self.runtime.block_on(self.checker.round());
    }

    pub(super) fn back_up(&mut self) {
        self.runtime.block_on(async {
            let mut round = pin!(self.scheduler.round());
            while tokio::time::timeout(POLL_INTERVAL, &mut round)
                .await
                .is_err()
            {
                self.writer.round().await;
            }
        });
    }

    pub(super) fn stop(mut self) {
        let server = Arc::clone(&self.server);
        self.run(server.close());
    }

    fn request(&self, signer: &Signer, service: &str, operation: &str, input: &Value) -> Request {
        let seconds = self.server.env.clock.now().seconds();
        if service == "iam" {
            let members = input.as_object().unwrap().iter();
            let form = Vec::from_iter(
                members.map(|(name, value)| (name.as_str(), value.as_str().unwrap().to_owned())),
            );
            let (kind, body) = (
                "application/x-www-form-urlencoded",
                client::form_body(operation, &form),
            );
            return client::signed(signer, ("us-east-1", service), None, kind, body, seconds);
        }
        client::signed(
            signer,
            ("us-east-1", service),
            Some(operation),
            "application/x-amz-json-1.1",
            input.to_string(),
            seconds,
        )
    }
}

pub(super) fn runtime() -> Runtime {
    Builder::new_current_thread().enable_all().build().unwrap()
}

async fn copy_wanted(journal: &Journal, on_wait: fn(&Journal)) {
    while !journal.is_awaited() || journal.is_down() || journal.intents().commits.is_empty() {
        on_wait(journal);
        journal.wake.notified().await;
    }
}

/// Ends the wait of `resume` without a file, as its timeout would, so that a disaster can come first.
fn release_resume(journal: &Journal) {
    let (intents, is_down) = (journal.intents(), journal.is_down());
    if journal.is_awaited() && intents.commits.is_empty() {
        journal.confirm(&intents);
        journal.set_down(is_down);
    }
}

async fn copy_refused(journal: &Journal) {
    while !journal.is_down() {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
