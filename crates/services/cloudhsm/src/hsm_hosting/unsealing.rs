//! Unseals an HSM with secrets from `[seal]` (auto-unseal), from operators, or from both. Operators
//! can always unseal it, even while the configured source hangs or fails.

use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use strongroom_core::key_process::CallError;
use strongroom_core::runner::Backoff;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::{Unseal, UnsealOutcome};
use strongroom_key_protocol::control::{GetStatus, LoadSeal};
use strongroom_key_protocol::status::{Phase, Status};

use super::process::Process;
use super::sockets::Socket;
use super::{HostContext, HsmError};
use crate::registry::{HsmRegistry, RunState, UnsealEndpoint, UnsealRequest};

/// The backoff between attempts to fetch the secret.
const RETRY_DELAY_MIN: Duration = Duration::from_secs(1);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(30);
const WRONG_SECRET: &str = "the secret configured in [seal] does not unseal it";

/// An HSM that has loaded the domain's seal.
pub(super) struct SealedHsm<'h> {
    pub(super) id: &'h str,
    pub(super) process: &'h Process,
    pub(super) status: Status,
    pub(super) context: &'h Weak<dyn HostContext>,
    pub(super) registry: Arc<HsmRegistry>,
}

/// The result of an auto-unseal attempt.
enum Attempt {
    Opened,
    /// No source is configured, or it has too few shares.
    NeedsOperators,
    Failed(String),
}

impl SealedHsm<'_> {
    /// Completes when the HSM is unsealed, and fails if its process ends.
    pub(super) async fn unseal(&self, socket: &mut Socket) -> Result<(), HsmError> {
        if self.status.phase == Phase::Open {
            return Ok(());
        }
        let (endpoint, mut requests) = UnsealEndpoint::new(&self.status);
        self.registry
            .set_state(self.id, RunState::Fetching(endpoint.clone()));
        let (mut backoff, mut last_failure) = (Backoff::default(), None);
        let (mut fetch, mut is_fetching) = (pin!(self.fetch_after(Duration::ZERO)), true);
        loop {
            let fetched = tokio::select! {
                fetched = &mut fetch, if is_fetching => fetched,
                request = self.process.while_running(requests.recv()) => {
                    match self.forward(request?.ok_or(HsmError::Sealed)?).await? {
                        UnsealOutcome::Opened => return Ok(()),
                        _ => continue,
                    }
                }
            };
            match self.attempt(fetched).await? {
                Attempt::Opened => return Ok(()),
                Attempt::NeedsOperators => is_fetching = false,
                Attempt::Failed(reason) => {
                    if last_failure.as_ref() != Some(&reason) {
                        tracing::warn!(hsm = self.id, reason, "an HSM stays sealed; trying again");
                        self.registry.record_failure(self.id, reason.clone());
                    }
                    last_failure = Some(reason);
                    let delay = backoff.after_failure(RETRY_DELAY_MIN, RETRY_DELAY_MAX);
                    fetch.set(self.fetch_after(delay));
                }
            }
            // Applications must fail over instead of waiting for operators.
            socket.unpublish()?;
            self.registry
                .set_state(self.id, RunState::Sealed(endpoint.clone()));
        }
    }

    async fn fetch_after(&self, delay: Duration) -> Result<Vec<Vec<u8>>, String> {
        if !delay.is_zero() {
            tokio::time::sleep(delay).await;
        }
        let context = self.context.upgrade().ok_or("the server is stopping")?;
        self.load_current_seal().await?;
        let status = self.process.control.call(&GetStatus {}).await;
        let status = status.map_err(|error| error.to_string())?;
        context.fetch_unseal_secrets(&status).await
    }

    /// Gives the HSM the current `hsm.seal`, whose slots may have changed while the HSM waited.
    async fn load_current_seal(&self) -> Result<(), String> {
        let context = self.context.upgrade().ok_or("the server is stopping")?;
        let seal = context.domain_seal();
        let seal = seal.map_err(|error| format!("hsm.seal could not be read: {error}"))?;
        match self.process.control.call(&LoadSeal { seal: &seal }).await {
            Ok(()) | Err(CallError::Refused(Code::NotEmpty)) => Ok(()),
            Err(error) => Err(error.to_string()),
        }
    }

    async fn attempt(&self, fetched: Result<Vec<Vec<u8>>, String>) -> Result<Attempt, HsmError> {
        let secrets = match fetched {
            Ok(secrets) => secrets,
            Err(reason) => return Ok(Attempt::Failed(reason)),
        };
        let mut attempt = Attempt::NeedsOperators;
        for secret in &secrets {
            match self.process.control.call(&Unseal { secret }).await?.outcome {
                UnsealOutcome::Opened => {
                    self.registry.set_state(self.id, RunState::Starting);
                    return Ok(Attempt::Opened);
                }
                UnsealOutcome::ShareAccepted | UnsealOutcome::ShareKnown => {}
                UnsealOutcome::ShareWrong | UnsealOutcome::SecretWrong => {
                    attempt = Attempt::Failed(WRONG_SECRET.to_owned());
                }
            }
        }
        Ok(attempt)
    }

    /// Passes an operator's secret to the HSM, and the result back.
    async fn forward(&self, request: UnsealRequest) -> Result<UnsealOutcome, HsmError> {
        if let Err(reason) = self.load_current_seal().await {
            tracing::warn!(hsm = self.id, reason, "an HSM keeps an earlier hsm.seal");
        }
        let secret = &request.encrypted_secret;
        let progress = self.process.control.call(&Unseal { secret }).await;
        let outcome = progress
            .as_ref()
            .map(|progress| progress.outcome)
            .map_err(|error| *error);
        if matches!(outcome, Ok(UnsealOutcome::Opened)) {
            self.registry.set_state(self.id, RunState::Starting);
        }
        // The operator may have disconnected.
        let _ = request.reply.send(progress);
        Ok(outcome?)
    }
}
