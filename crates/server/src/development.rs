//! What only a development server may do: misbehave on demand, travel in time, begin with a seed and again, let callers choose
//! ids and material. `strongroom dev` alone makes a [`Development`]; production has none, and no configuration file can name it.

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
use strongroom_core::kms::{FaultSubject, Hooks, Kms, SeenAlias};
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::GrantId;
use strongroom_core::storage::repository::AliasName;
use strongroom_core::usage::quotas::Quotas;

use crate::server::Server;

use faults::Faults;
use seeds::Seed;

/// What a development server has besides.
#[derive(Default)]
pub struct Development {
    /// Nothing when nothing goes wrong.
    faults: ArcSwapOption<Faults>,
    /// The faults that the server started with.
    first_faults: Option<faults::Written>,
    /// When domain time begins, if it is ahead of the real clock.
    start: Option<UnixMillis>,
    /// What there is from the start.
    seed: Option<Seed>,
    /// Held while the clock is moved: each move begins where the last one ended.
    moving_clock: tokio::sync::Mutex<()>,
}

impl Development {
    /// A server that behaves like any other, but for these faults and the time it begins at, ISO 8601. Errors: what is wrong
    /// with them.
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

    /// The same with a seed.
    pub fn with_seed(self, seed: Option<Seed>) -> Self {
        Self { seed, ..self }
    }

    /// What a server with these hooks has for development; nothing in production.
    fn of(hooks: Option<&dyn Hooks>) -> Option<&Self> {
        (hooks? as &dyn Any).downcast_ref()
    }

    /// What goes wrong now.
    fn faults(&self) -> Option<Arc<Faults>> {
        self.faults.load_full()
    }

    /// Puts the faults in force that the server started with, as if nothing had met them.
    fn restore_faults(&self, env: &Env) {
        // What could be made at the start can be made again.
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

    fn meet<'c>(
        &'c self,
        call: &'c FaultSubject<'c>,
    ) -> Pin<Box<dyn Future<Output = Result<(), Failure>> + Send + 'c>> {
        Box::pin(async move {
            match self.faults() {
                Some(faults) => faults.meet(call).await,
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
        kms: &'k Arc<Kms>,
    ) -> Pin<Box<dyn Future<Output = Result<(), String>> + Send + 'k>> {
        Box::pin(async move {
            // Nothing goes wrong with a seed on demand, and nothing of it counts.
            self.faults.store(None);
            let seeded = match &self.seed {
                Some(seed) => seeds::apply(kms, seed).await,
                None => Ok(()),
            };
            self.restore_faults(&kms.env);
            seeded.map_err(|error| error.to_string())
        })
    }
}

/// A request for a control, by somebody who may use it.
pub(crate) struct ControlRequest<'r> {
    /// The server; none on a bench, where nothing is around the open service.
    pub server: Option<&'r Server>,
    /// The open service.
    pub kms: &'r Arc<Kms>,
    /// What the server has for development.
    pub development: &'r Development,
    /// The body.
    pub body: &'r [u8],
}

impl ControlRequest<'_> {
    /// The input, JSON. Errors: ValidationException, which says what is wrong and where.
    pub(crate) fn input<I: DeserializeOwned>(&self) -> Result<I, Refusal> {
        let input = serde_json::from_slice(self.body);
        input.map_err(|error| invalid(format!("The input cannot be read: {error}.")))
    }
}

/// The refusal of what a control was given.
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
