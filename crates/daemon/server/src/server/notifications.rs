//! Reports the server's conditions to webhooks, and sends its heartbeat. Both also run while it is
//! sealed.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use strongroom_core::restriction::{Activity, Restriction};
use strongroom_core::runner::{self, Next, Worker};
use strongroom_core::unsealed::Heartbeat;
use strongroom_health::Condition;
use strongroom_service_notifications::Subscription;
use strongroom_service_notifications::conditions::{Observation, Reporter, Sender};

use super::Server;

const PAUSE: Duration = Duration::from_millis(250);
const ROUNDS_PER_OBSERVATION: u8 = 4;
/// The pause before the next heartbeat after a failure, or while the server does not serve.
const HEARTBEAT_RETRY: Duration = Duration::from_secs(2);

/// Starts the tasks that the configuration asks for.
pub fn start(
    server: &Arc<Server>,
    sender: Sender,
    subscriptions: &[Subscription],
    heartbeat: Option<Heartbeat>,
) {
    let (webhooks, folder) = (
        Arc::clone(&server.settings.webhooks),
        server.folder.path().to_owned(),
    );
    let target = server.settings.sections.get();
    let reporter = Reporter::open(&server.env, webhooks, subscriptions, folder, sender, target);
    if let Some(reporter) = reporter {
        strongroom_workers::spawn(runner::run(Conditions {
            server: Arc::clone(server),
            reporter,
            round: 0,
        }));
    }
    if let Some(heartbeat) = heartbeat {
        strongroom_workers::spawn(runner::run(HeartbeatWorker {
            server: Arc::clone(server),
            heartbeat,
        }));
    }
}

struct Conditions {
    server: Arc<Server>,
    reporter: Reporter,
    round: u8,
}

struct HeartbeatWorker {
    server: Arc<Server>,
    heartbeat: Heartbeat,
}

impl Worker for Conditions {
    async fn round(&mut self) -> Next {
        if self.server.closed.load(Ordering::Relaxed) {
            return Next::Stop;
        }
        if self.round == 0 {
            let server = Arc::clone(&self.server);
            // The first read of a large store can block.
            match strongroom_workers::spawn_blocking(move || observe(&server)).await {
                Ok(observation) => self.reporter.observe(observation).await,
                Err(error) if error.is_cancelled() => return Next::Stop,
                Err(error) => tracing::error!(%error, "cannot collect the health conditions"),
            }
        }
        self.round = (self.round + 1) % ROUNDS_PER_OBSERVATION;
        self.reporter.deliver().await;
        self.server
            .checks
            .post("webhook conditions", self.reporter.findings());
        Next::After(PAUSE)
    }
}

impl Worker for HeartbeatWorker {
    async fn round(&mut self) -> Next {
        let server = &self.server;
        if server.closed.load(Ordering::Relaxed) {
            return Next::Stop;
        }
        // A standby or a restored copy sends no heartbeat, which would hide that its original is
        // down.
        if [Activity::BeReady, Activity::RunSchedules]
            .into_iter()
            .any(|activity| server.restriction(activity).is_some())
        {
            return Next::After(HEARTBEAT_RETRY);
        }
        let result = self.heartbeat.send().await;
        let finding = result.err().map(|error| {
            Condition::WebhookDeliveryFailing.found(
                format!("the heartbeat is not delivered: {error}"),
                "repair its receiver, or correct [heartbeat] and restart",
            )
        });
        server.checks.record_attempt("heartbeat", finding);
        match result {
            Ok(()) => Next::After(self.heartbeat.interval),
            Err(_) => Next::Retry {
                min: HEARTBEAT_RETRY,
                max: self.heartbeat.interval,
            },
        }
    }
}

fn observe(server: &Server) -> Observation {
    let is_complete = || {
        matches!(
            server.restriction(Activity::RunSchedules),
            None | Some(Restriction::Standby | Restriction::ReadOnly)
        )
    };
    let was_complete = is_complete();
    Observation {
        findings: server.health(),
        is_complete: was_complete && is_complete(),
        nodes: server.nodes(),
    }
}
