//! The features of a development server: fault injection, a movable clock, seeds and resets, and
//! caller-chosen IDs and key material. Only `strongroom dev` creates a [`Development`]. A
//! production server has none, and no configuration file can enable it.

pub(crate) mod clock;
pub(crate) mod consistency;
pub(crate) mod controls;
pub mod faults;
pub(crate) mod reset;
pub mod seeds;

use std::any::Any;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use serde::de::DeserializeOwned;
use strongroom_aws::error::{KmsException, Refusal};
use strongroom_base::{Env, UnixMillis};
use strongroom_core::failure::Failure;
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::GrantId;
use strongroom_core::storage::repository::AliasName;
use strongroom_core::unsealed::{Core, FaultSubject, Hooks, SeenAlias};
use strongroom_core::usage::quotas::Quotas;

use crate::server::Server;

use faults::Faults;
use seeds::Seed;

/// The additional state of a development server.
#[derive(Default)]
pub struct Development {
    /// The current faults, if any are configured.
    faults: ArcSwapOption<Faults>,
    /// The faults that the server started with.
    first_faults: Option<faults::Written>,
    /// The initial domain time, if it is ahead of the real clock.
    start: Option<UnixMillis>,
    /// The resources to create at the start and after each reset.
    seed: Option<Seed>,
    /// Held while the clock is moved, so that each move starts where the previous one ended.
    moving_clock: tokio::sync::Mutex<()>,
}

impl Development {
    /// Creates the state of a development server with `faults`, whose domain time begins at `start`
    /// (ISO 8601). Fails with a message if either is invalid.
    pub fn new(
        env: &Env,
        faults: Option<&faults::Written>,
        start: Option<&str>,
    ) -> Result<Self, String> {
        let first_faults = faults.cloned();
        let faults = faults
            .map(|written| Faults::new(env, written))
            .transpose()?;
        let start = start.map(|start| clock::later_time(start, env.clock.now()));
        Ok(Self {
            faults: ArcSwapOption::new(faults.map(Arc::new)),
            first_faults,
            start: start.transpose()?,
            ..Self::default()
        })
    }

    /// Sets the seed.
    pub fn with_seed(self, seed: Option<Seed>) -> Self {
        Self { seed, ..self }
    }

    /// Returns the development state behind `hooks`, or `None` in production.
    fn of(hooks: Option<&dyn Hooks>) -> Option<&Self> {
        (hooks? as &dyn Any).downcast_ref()
    }

    fn faults(&self) -> Option<Arc<Faults>> {
        self.faults.load_full()
    }

    /// Reinstates the initial faults, and resets their counters.
    fn restore_faults(&self, env: &Env) {
        // The initial faults were validated at the start, so `Faults::new` cannot fail.
        let first = self.first_faults.as_ref();
        let faults = first.and_then(|written| Faults::new(env, written).ok());
        self.faults.store(faults.map(Arc::new));
    }
}

impl Hooks for Development {
    fn start(&self) -> Option<UnixMillis> {
        self.start
    }

    fn quotas(&self) -> Option<Arc<Quotas>> {
        self.faults()?.quotas.clone()
    }

    fn has_faults(&self) -> bool {
        self.faults().is_some_and(|faults| faults.has_rules())
    }

    fn inject_faults<'c>(
        &'c self,
        call: &'c FaultSubject<'c>,
    ) -> Pin<Box<dyn Future<Output = Result<(), Failure>> + Send + 'c>> {
        Box::pin(async move {
            match self.faults() {
                Some(faults) => faults.inject_faults(call).await,
                None => Ok(()),
            }
        })
    }

    fn note_grant(&self, now: UnixMillis, id: &GrantId) {
        if let Some(faults) = self.faults() {
            faults.consistency.note_grant(now, id);
        }
    }

    fn is_unseen_grant(&self, now: UnixMillis, id: &GrantId) -> bool {
        self.faults()
            .is_some_and(|faults| faults.consistency.is_unseen_grant(now, id))
    }

    fn note_alias(&self, now: UnixMillis, name: &AliasName, before: Option<&KeyName>) {
        if let Some(faults) = self.faults() {
            faults.consistency.note_alias(now, name, before);
        }
    }

    fn alias_as_seen(&self, now: UnixMillis, name: &AliasName) -> SeenAlias {
        match self.faults() {
            Some(faults) => faults.consistency.alias_as_seen(now, name),
            None => SeenAlias::Itself,
        }
    }

    fn prepare<'k>(
        &'k self,
        core: &'k Arc<Core>,
    ) -> Pin<Box<dyn Future<Output = Result<(), String>> + Send + 'k>> {
        Box::pin(async move {
            // The seed's calls neither trigger faults nor count towards them.
            self.faults.store(None);
            let seeded = match &self.seed {
                Some(seed) => seeds::apply(core, seed).await,
                None => Ok(()),
            };
            self.restore_faults(&core.env);
            seeded.map_err(|error| error.to_string())
        })
    }
}

/// A request from an authenticated caller to one of the development server's [`controls`].
pub(crate) struct ControlRequest<'r> {
    /// The server, or `None` in tests that run without one.
    pub server: Option<&'r Server>,
    /// The state of the unsealed server.
    pub core: &'r Arc<Core>,
    pub development: &'r Development,
    pub body: &'r [u8],
}

impl ControlRequest<'_> {
    /// Parses the body as JSON. Fails with a ValidationException that names the problem and its
    /// position.
    pub(crate) fn input<I: DeserializeOwned>(&self) -> Result<I, Refusal> {
        let input = serde_json::from_slice(self.body);
        input.map_err(|error| invalid(format!("The input cannot be read: {error}.")))
    }
}

/// Returns a ValidationException for the input of a control.
pub(crate) fn invalid(message: impl Into<String>) -> Refusal {
    Refusal::new(KmsException::Validation, message)
}

/// Parses a duration such as `200ms`, `1h30m` or `8 days`.
fn duration(text: &str) -> Result<Duration, String> {
    let duration = strongroom_aws::time::typed::duration(text);
    duration.ok_or_else(|| format!("{text:?} is not a duration such as 200ms, 90s or 8d"))
}

#[cfg(test)]
mod tests;
