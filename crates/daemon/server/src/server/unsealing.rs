//! Sealing and unsealing. Either operators submit the secrets, or another process fetches them and
//! encrypts ("boxes") them for the key process. This process never sees an unseal secret, except
//! the key of a development server.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use strongroom_audit::Value;
use strongroom_base::Secret;
use strongroom_core::audit::operator;
use strongroom_core::domain;
use strongroom_core::domain::DomainError;
use strongroom_core::key_process::CallError;
use strongroom_core::key_process::anchor::AnchorError;
use strongroom_core::runner::Backoff;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::{Unseal, UnsealOutcome, UnsealProgress};
use strongroom_key_protocol::status::{Phase, Status};
use strongroom_service_cloudhsm::hsm_hosting;
use strongroom_service_cloudtrail::copies;
use tokio::sync::Notify;

use super::health::auto_unseal;
use super::seal_hold::Cause;
use super::{Server, StartError, URGENT_FLUSH_TIME_MAX, key_process_failed, settle_within};

/// The bounds of the backoff after a failed attempt at auto-unseal.
const FETCH_PAUSE_MIN: Duration = Duration::from_secs(1);
const FETCH_PAUSE_MAX: Duration = Duration::from_secs(60);
/// The pause after a wrong secret. An attempt costs the key process much time and memory, and the
/// next one is just as likely to fail.
const WRONG_PAUSE: Duration = Duration::from_secs(600);
/// How often the files of the sources are checked for changes.
const STAMP_INTERVAL: Duration = Duration::from_secs(2);

/// How long `seal` lets the server store its pending records during a seal hold.
const HOLD_FLUSH_TIME_MAX: Duration = Duration::from_secs(2);
/// The notice that `status` shows after an operator has sealed the server.
const HELD: &str = "an operator sealed it; run `strongroom unseal`";

/// The method of unsealing the server.
pub enum Unsealing {
    /// With this key, whenever the key process starts. If the data folder has no domain, one is
    /// created.
    Automatic(Secret<[u8; 32]>),
    /// By operators.
    ByOperators,
    /// With secrets that are fetched whenever the key process starts. Operators can also unseal.
    Fetched(Arc<dyn Secrets>),
}

/// The sources of unseal secrets.
pub trait Secrets: Send + Sync {
    /// Fetches the unseal secrets, each encrypted for the key process that `status` describes.
    fn fetch(&self, status: &Status) -> Fetching<'_>;

    /// Returns whether any source is configured now. Without one, operators unseal.
    fn is_configured(&self) -> bool {
        true
    }

    /// Returns whether a source holds a passphrase or shares, as opposed to a device.
    fn has_stored_secret(&self) -> bool {
        self.is_configured()
    }

    /// Returns a value that changes with the files of the sources. It reads no secret.
    fn stamp(&self) -> u64 {
        0
    }
}

/// Completes when the files of `secrets` have changed, so that [`Secrets::stamp`] differs from
/// `seen`.
pub(super) async fn changed(secrets: &dyn Secrets, seen: u64) {
    while secrets.stamp() == seen {
        tokio::time::sleep(STAMP_INTERVAL).await;
    }
}

impl Unsealing {
    pub(super) fn needs_operators(&self) -> bool {
        match self {
            Self::Automatic(_) => false,
            Self::ByOperators => true,
            Self::Fetched(secrets) => !secrets.is_configured(),
        }
    }

    pub(super) fn has_stored_secret(&self) -> bool {
        match self {
            Self::Automatic(_) => true,
            Self::ByOperators => false,
            Self::Fetched(secrets) => secrets.has_stored_secret(),
        }
    }
}

/// A future that yields the encrypted secrets, or an error message for operators.
pub type Fetching<'s> = Pin<Box<dyn Future<Output = Result<Vec<Vec<u8>>, String>> + Send + 's>>;

#[derive(Default)]
pub(super) struct AutoUnsealState {
    /// Whether an operator has sealed the server, which suspends auto-unseal until an operator
    /// unseals it. Unlike a [seal hold](super::seal_hold), this ends at a restart.
    is_held: AtomicBool,
    /// Notified when a key process has started.
    pub(super) started: Notify,
}

/// The reason why the server is still sealed after an attempt at auto-unseal.
enum Obstacle {
    /// A failure that may be temporary.
    Temporary(String),
    /// The secret does not unseal.
    WrongSecret,
    /// An operator must act.
    NeedsOperator(String),
}

impl Obstacle {
    fn text(&self) -> &str {
        match self {
            Self::Temporary(text) | Self::NeedsOperator(text) => text,
            Self::WrongSecret => auto_unseal::WRONG_SECRET,
        }
    }
}

impl From<StartError> for Obstacle {
    fn from(error: StartError) -> Self {
        match error {
            StartError::Anchor(AnchorError::Mismatch(_)) => Self::NeedsOperator(error.to_string()),
            error => Self::Temporary(error.to_string()),
        }
    }
}

impl StartError {
    /// Returns whether an unseal secret was refused because another secret had unsealed the key
    /// process.
    pub fn is_already_unsealed(&self) -> bool {
        matches!(
            self,
            Self::Domain(DomainError::KeyProcess(CallError::Refused(Code::NotEmpty)))
        )
    }
}

impl Server {
    /// Submits an unseal secret that is encrypted for the key process, and opens the records if it
    /// was the last one needed.
    pub async fn unseal(&self, boxed: &[u8]) -> Result<UnsealProgress, StartError> {
        let hold = self.hold.cause();
        self.tamper.check().await?;
        let _changing = self.changing.lock().await;
        self.offer(boxed, hold).await
    }

    /// Begins a seal hold: fails all calls, and blocks auto-unseal until a person unseals, also
    /// after a restart. [`Server::seal`] must follow.
    pub async fn begin_seal_hold(&self) -> Result<(), String> {
        self.hold.begin(Cause::Operator);
        let open = self.previous().upgrade();
        for core in open.into_iter().chain(self.standby_reads()) {
            core.records.cut_off();
        }
        let stored = self.hold.store();
        let error = stored.as_ref().err().map(ToString::to_string);
        let error = error.as_deref().map(|error| ("error", error));
        let details = Value::texts([("cause", Cause::Operator.text())].into_iter().chain(error));
        self.audit_hold("BeginSealHold", details).await;
        stored.map_err(|error| {
            self.store_seal_hold();
            format!("the auto-unseal block cannot be stored, so a restart would end it: {error}")
        })
    }

    /// Returns the reason why a server with auto-unseal is sealed.
    pub fn sealed_because(&self) -> Option<String> {
        let hold = self.hold.cause().map(|cause| cause.notice());
        hold.or_else(|| self.notices.noted().sealed)
    }

    /// Seals the server until operators unseal it or it restarts. Running requests get a few
    /// seconds to finish, and pending records to be written. Then the key process ends, and all
    /// keys leave memory.
    ///
    /// During a seal hold, it waits for no request, and only briefly for anything else.
    pub async fn seal(&self) {
        let Some(server) = self
            .itself
            .upgrade()
            .filter(|_| self.hold.cause().is_some())
        else {
            return self.seal_in_order().await;
        };
        let sealing =
            strongroom_workers::spawn(operator::inherit(
                async move { server.seal_in_order().await },
            ));
        if !matches!(
            tokio::time::timeout(HOLD_FLUSH_TIME_MAX, sealing).await,
            Ok(Ok(()))
        ) {
            tracing::warn!("ending the key processes before all pending records are stored");
            drop(self.end_key_processes());
        }
    }

    async fn seal_in_order(&self) {
        let _changing = self.changing.lock().await;
        self.auto_unseal_state
            .is_held
            .store(true, Ordering::Relaxed);
        self.notices
            .change(|noted| noted.sealed = Some(HELD.to_owned()));
        self.save_standby_uses().await;
        if let Some(core) = self.open.swap(None) {
            // A full disk must not prevent sealing.
            let ((), recorded) = tokio::join!(
                hsm_hosting::stop(&core, URGENT_FLUSH_TIME_MAX),
                domain::write_audit_record(&core, "SealDomain"),
            );
            if let Err(error) = recorded {
                tracing::warn!(%error, "cannot record the sealing in the audit log");
            }
            if let Err(failure) = settle_within(&core, URGENT_FLUSH_TIME_MAX).await {
                tracing::warn!(
                    %failure,
                    "cannot store all pending records before sealing; audit records follow after the next unseal, but recent usage may be lost"
                );
            }
            copies::hand_over(&core).await;
            core.records.flush_journal().await;
        }
        self.leave_cluster().await;
        // Requests that outlast this wait fail.
        if self.hold.cause().is_none() {
            let _late = self.wait_for_previous().await;
        }
        // If this fails, the next checkpoint covers the same records.
        let _ = self.audit.settle().await;
        drop(self.end_key_processes());
        tracing::warn!("an operator sealed the server");
    }

    /// Ends the seal hold `seen`, which was in effect when the unseal secret was submitted. Fails
    /// if a hardware slot has unsealed the key process, because only a passphrase or shares may end
    /// a hold.
    async fn end_hold(&self, seen: &Option<Arc<Cause>>) -> Result<(), StartError> {
        if seen.is_some() {
            let status = self
                .key_process_status()
                .await
                .map_err(key_process_failed)?;
            let mut slots = status.slots.0.iter().map(|slot| &slot.info);
            // Refusing hardware slots locks nobody out: the last slot with a passphrase or shares
            // cannot be removed.
            if slots.any(|slot| slot.name == status.unsealed_by && slot.kind.is_hardware()) {
                return Err(StartError::HardwareDuringHold);
            }
        }
        self.hold.end(seen).then_some(()).ok_or(StartError::Held)
    }

    /// Passes a secret to the key process. `hold` is the seal hold that the secret may end.
    async fn offer(
        &self,
        boxed: &[u8],
        hold: Option<Arc<Cause>>,
    ) -> Result<UnsealProgress, StartError> {
        let command = Unseal { secret: boxed };
        let progress = self.key_process.call(&command).await;
        let progress = progress.map_err(key_process_failed)?;
        if progress.outcome != UnsealOutcome::Opened {
            self.record_secret(&progress, None).await;
            return Ok(progress);
        }
        // Audit the queued alarms first, because ending the hold removes the file that lists them.
        self.audit_alarms().await;
        let ended = self.end_hold(&hold).await;
        self.record_secret(&progress, ended.as_ref().err()).await;
        if let Err(error) = ended {
            self.key_process.disconnect();
            drop(self.take_process());
            return Err(error);
        }
        if let Some(cause) = hold {
            self.store_seal_hold();
            self.audit_hold("EndSealHold", Value::texts([("cause", cause.text())]))
                .await;
        }
        self.auto_unseal_state
            .is_held
            .store(false, Ordering::Relaxed);
        self.notices.change(|noted| noted.sealed = None);
        self.open_records().await?;
        Ok(progress)
    }

    /// Unseals the server with `secrets`, unless it is already unsealed or auto-unseal is blocked.
    async fn unseal_with(&self, secrets: &dyn Secrets) -> Result<(), Obstacle> {
        // If the check finds an intrusion, the sensor has already begun a seal hold.
        if !secrets.is_configured() || self.tamper.check().await.is_err() || self.is_held() {
            return Ok(());
        }
        let status = self.key_process_status().await;
        let status = status.map_err(key_process_failed)?;
        match status.phase {
            Phase::Sealed => {}
            Phase::Open => return Ok(self.open_if_unsealed().await?),
            Phase::Empty | Phase::Failed => {
                let text =
                    "the key process cannot accept an unseal secret; see its log for the cause";
                return Err(Obstacle::NeedsOperator(text.to_owned()));
            }
        }
        let boxes = secrets.fetch(&status).await;
        let boxes = boxes.map_err(|reason| self.source_failed(Obstacle::Temporary(reason)))?;
        if boxes.is_empty() {
            let text = "no slot opens with the hardware in [seal] alone; run `strongroom unseal`, with `--slot NAME` for a slot that has a PIN";
            return Err(Obstacle::NeedsOperator(text.to_owned()));
        }
        let (mut given, mut needed) = (status.shares_given, status.shares_needed);
        let mut is_wrong = false;
        for boxed in boxes {
            let _changing = self.changing.lock().await;
            // An operator may have sealed the server meanwhile.
            if self.is_held() {
                return Ok(());
            }
            let progress = match self.offer(&boxed, None).await {
                Err(error) if error.is_already_unsealed() => {
                    return Ok(self.open_records().await?);
                }
                offered => offered?,
            };
            match progress.outcome {
                UnsealOutcome::Opened => {
                    tracing::info!("the server was unsealed with the secret configured in [seal]");
                    auto_unseal::report(self, None);
                    return Ok(());
                }
                UnsealOutcome::ShareAccepted | UnsealOutcome::ShareKnown => {
                    (given, needed) = (progress.given, progress.needed);
                }
                // One of the other secrets may be correct.
                UnsealOutcome::ShareWrong | UnsealOutcome::SecretWrong => is_wrong = true,
            }
        }
        if is_wrong {
            return Err(self.source_failed(Obstacle::WrongSecret));
        }
        let text =
            format!("{given} of {needed} shares were submitted; operators must submit the rest");
        Err(Obstacle::NeedsOperator(text))
    }

    /// Reports `obstacle` as a health condition, and returns it. The condition remains even if
    /// operators then unseal the server.
    fn source_failed(&self, obstacle: Obstacle) -> Obstacle {
        auto_unseal::report(self, Some(obstacle.text()));
        obstacle
    }

    /// Returns whether a seal hold is in effect, so that only a person can unseal the server, also
    /// after a restart.
    pub fn has_seal_hold(&self) -> bool {
        self.hold.cause().is_some()
    }

    pub(super) fn is_held(&self) -> bool {
        self.auto_unseal_state.is_held.load(Ordering::Relaxed) || self.hold.cause().is_some()
    }
}

/// Unseals the server with `secrets` whenever a key process has started, until the server stops.
pub(super) async fn keep_unsealed(server: Arc<Server>, secrets: Arc<dyn Secrets>) {
    let mut backoff = Backoff::default();
    let (mut next, mut stamp) = (None, 0);
    loop {
        tokio::select! {
            () = server.auto_unseal_state.started.notified() => backoff.reset(),
            () = pass(next) => {}
            () = changed(&*secrets, stamp), if next.is_some() => {}
        }
        stamp = secrets.stamp();
        if server.closed.load(Ordering::Relaxed) {
            return;
        }
        next = match server.unseal_with(&*secrets).await {
            Ok(()) => None,
            Err(obstacle) => {
                let pause = backoff.after_failure(FETCH_PAUSE_MIN, FETCH_PAUSE_MAX);
                let next = match obstacle {
                    Obstacle::Temporary(_) => Some(pause),
                    Obstacle::WrongSecret => Some(WRONG_PAUSE),
                    Obstacle::NeedsOperator(_) => None,
                };
                tell(&server, obstacle.text(), next);
                next
            }
        };
    }
}

/// Completes after `time`, or never if it is `None`.
async fn pass(time: Option<Duration>) {
    match time {
        Some(time) => tokio::time::sleep(time).await,
        None => std::future::pending().await,
    }
}

fn tell(server: &Server, reason: &str, next: Option<Duration>) {
    let next_in_seconds = next.map(|next| next.as_secs());
    tracing::warn!(reason, next_in_seconds, "the server stays sealed");
    let again = if next.is_some() { "; trying again" } else { "" };
    let told = format!("{reason}{again}");
    server.notices.change(|noted| noted.sealed = Some(told));
}
