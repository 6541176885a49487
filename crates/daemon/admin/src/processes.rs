//! The key process, the HSMs and the S3 gateway as `strongroom status` reports them: state,
//! failures, protections, and the operator's next step.

mod findings;

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strongroom_base::command::Command;
use strongroom_core::key_process::failures::Failures;
use strongroom_core::key_process::{CallError, Exit, secret_memory};
use strongroom_key_protocol::command::GetStatus;
use strongroom_key_protocol::launch::SECRET_MEMORY;
use strongroom_key_protocol::status::{Protection, Status};
use strongroom_service_cloudhsm::hsm_hosting::DEVELOPMENT;
use strongroom_service_cloudhsm::registry::{HsmEntry, HsmRegistry, RunState};
use strongroom_workers::BoxFuture;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use strongroom_server::server::Server;
use strongroom_server::server::gateway_health::GatewayState;

/// How long `status` waits for the key process, which does not answer while it hashes a passphrase.
pub(super) const KEY_PROCESS_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause between two checks of all processes.
const WATCH_INTERVAL: Duration = Duration::from_secs(2);
/// How long the HSMs together may take to report their protections.
const PROTECTIONS_TIMEOUT: Duration = Duration::from_secs(3);

const UNRESPONSIVE: (&str, Option<&str>) = (
    "unresponsive",
    Some("check the load; it restarts if it stays unresponsive"),
);
const RESTARTS_AUTOMATICALLY: &str = "fix the cause of the last failure; it restarts automatically";
const RESTARTS_ON_DEMAND: &str =
    "fix the cause of the last failure; it restarts on the next request";

/// The processes of a server.
#[derive(Serialize, Deserialize)]
pub struct Processes {
    /// The key process of the KMS.
    pub key_process: ProcessStatus,
    /// The HSMs. Empty while the server is sealed: none serves, and their records are encrypted.
    pub hsms: Vec<HsmStatus>,
    /// The S3 gateway.
    pub gateway: ProcessStatus,
    /// Why some keys are outside secret memory, and the remedy.
    pub secret_memory_advice: Option<String>,
}

/// One process.
#[derive(Serialize, Deserialize)]
pub struct ProcessStatus {
    /// One of the states in docs/operations/monitoring.md.
    pub state: String,
    /// The operator's next step; absent if the process is healthy.
    pub next_step: Option<String>,
    /// The number of unexpected exits and failed starts.
    pub failures: u64,
    /// Whether it failed three times in the last minute.
    pub crash_loop: bool,
    /// The cause and remedy of the most recent failure.
    pub last_failure: Option<String>,
    /// The age of that failure.
    pub seconds_since_failure: Option<u64>,
}

/// One HSM.
#[derive(Serialize, Deserialize)]
pub struct HsmStatus {
    /// The HSM's id.
    pub id: String,
    /// Its cluster's id.
    pub cluster: String,
    /// Its process.
    #[serde(flatten)]
    pub process: ProcessStatus,
    /// Its protections by name, and whether they hold; empty unless its process responds.
    pub protections: Vec<(String, bool)>,
}

impl Processes {
    /// Collects the status from the key process's `reply`, and updates the health conditions.
    pub(super) async fn of(server: &Server, reply: Result<&Status, &CallError>) -> Self {
        let hsms = hsms(server).await;
        let mut own = reply.iter().flat_map(|status| &status.protections.0);
        let mut of_hsms = hsms.iter().flat_map(|hsm| &hsm.protections);
        let is_exposed = own.any(|protection| protection.name == SECRET_MEMORY && !protection.held)
            || of_hsms.any(|(name, is_held)| name == SECRET_MEMORY && !is_held);
        let processes = Self {
            hsms,
            secret_memory_advice: is_exposed.then(secret_memory::advice),
            key_process: key_process(server, reply.err()),
            gateway: gateway(server),
        };
        let findings = findings::of(server, &processes, reply.ok());
        server.checks.post("processes", findings);
        processes
    }
}

/// Keeps the health conditions of the processes up to date when nobody runs `status`.
#[inline(never)]
pub fn watch(server: Arc<Server>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        loop {
            let mut call = pin!(server.key_process_status());
            // A key process that hangs gets no further call.
            let reply = loop {
                if let Ok(reply) = timeout(KEY_PROCESS_TIMEOUT, &mut call).await {
                    break reply;
                }
                Processes::of(&server, Err(&CallError::Ended(Exit::Unresponsive))).await;
            };
            Processes::of(&server, reply.as_ref()).await;
            sleep(WATCH_INTERVAL).await;
        }
    })
}

impl ProcessStatus {
    fn new((state, next_step): (&str, Option<&str>), failures: Failures) -> Self {
        let crash_loop = failures.is_crash_loop();
        // Waiting does not end a crash loop.
        let next_step = next_step.filter(|_| !(crash_loop && state == "starting"));
        let next_step = next_step.or(crash_loop.then_some("fix the cause of the last failure"));
        Self {
            state: state.to_owned(),
            next_step: next_step.map(str::to_owned),
            failures: failures.count,
            crash_loop,
            seconds_since_failure: failures.time_since_last().map(|age| age.as_secs()),
            last_failure: failures.last,
        }
    }
}

/// Converts protections to the pairs of a status answer.
pub(super) fn by_name(protections: Vec<Protection>) -> Vec<(String, bool)> {
    protections
        .into_iter()
        .map(|one| (one.name, one.held))
        .collect()
}

fn key_process(server: &Server, error: Option<&CallError>) -> ProcessStatus {
    let state = match error {
        None => ("running", None),
        Some(CallError::Ended(Exit::Unresponsive) | CallError::Overloaded) => UNRESPONSIVE,
        Some(_) => (
            "starting",
            Some("wait; if this persists, fix the cause of the last failure"),
        ),
    };
    ProcessStatus::new(state, server.notices().noted().key_process_failures)
}

fn gateway(server: &Server) -> ProcessStatus {
    let (state, failures) = server.gateway_health.current();
    let state = match state {
        GatewayState::NotConfigured => (
            "not-configured",
            Some("to serve S3, add a [[service]] for s3.amazonaws.com and run `strongroom s3`"),
        ),
        GatewayState::Disconnected => (
            "disconnected",
            Some("to serve S3, start `strongroom s3` (unit strongroom-s3), or check its log"),
        ),
        GatewayState::Idle => ("idle", Some("send an S3 request to start it")),
        GatewayState::Serving => ("serving", None),
        GatewayState::Failing => ("failing", Some(RESTARTS_ON_DEMAND)),
    };
    ProcessStatus::new(state, failures)
}

async fn hsms(server: &Server) -> Vec<HsmStatus> {
    let all = server
        .core()
        .map(|core| HsmRegistry::of(&core).all())
        .unwrap_or_default();
    // All requests are sent before the first is awaited.
    let requests = all
        .iter()
        .map(|(_, hsm)| Some(hsm.client.as_ref()?.call(&GetStatus {})));
    let requests: Vec<_> = requests.collect();
    let deadline = Instant::now() + PROTECTIONS_TIMEOUT;
    let mut statuses = Vec::new();
    for ((id, hsm), request) in all.into_iter().zip(requests) {
        let next_step = next_step(server, &id, &hsm);
        let mut state = (hsm.state.name(), next_step.as_deref());
        let mut protections = Vec::new();
        if let Some(request) = request {
            match timeout_at(deadline, request).await {
                Ok(Ok(status)) => protections = by_name(status.protections.0),
                // The process has ended, which its condition reports.
                Ok(Err(_)) => {}
                Err(_) => state = UNRESPONSIVE,
            }
        }
        let process = ProcessStatus::new(state, hsm.failures);
        statuses.push(HsmStatus {
            id,
            cluster: hsm.cluster,
            process,
            protections,
        });
    }
    statuses
}

fn next_step(server: &Server, id: &str, hsm: &HsmEntry) -> Option<String> {
    let command = |words: &str| {
        let (_, region) = findings::cluster(server, &hsm.cluster)?;
        Some(Command::aws(words, region).option("cluster-id", &hsm.cluster))
    };
    let text = match &hsm.state {
        RunState::Serving => return None,
        RunState::Idle => "connect a PKCS#11 program to start it",
        RunState::Starting | RunState::Fetching(_) => "wait for it to start",
        RunState::Sealed(_) => "run `strongroom unseal`",
        RunState::Uninitialized => {
            let initialize = command("cloudhsmv2 initialize-cluster")?
                .option("signed-cert", "file://CERTIFICATE")
                .option("trust-anchor", "file://CA");
            return Some(format!("run `{initialize}`"));
        }
        RunState::Failing(_) if id == DEVELOPMENT => RESTARTS_ON_DEMAND,
        RunState::Failing(_) => RESTARTS_AUTOMATICALLY,
        RunState::Zeroized if id == DEVELOPMENT => "restart the server to get an empty HSM",
        RunState::Zeroized => {
            let delete = command("cloudhsmv2 delete-hsm")?.option("hsm-id", id);
            return Some(format!(
                "run `{delete}`, then create an HSM or restore a backup"
            ));
        }
    };
    Some(text.to_owned())
}

#[cfg(test)]
mod tests;
