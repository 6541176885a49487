//! Keeps the records of a serving standby open, and its age true. It never uses the target, so it goes
//! on while a read of the journal hangs.

use std::sync::Arc;
use std::time::Duration;

use strongroom_base::Instant;
use strongroom_core::runner::{Next, Worker};
use strongroom_core::threads::sharded::locked;

use super::Serving;
use crate::Backups;
use crate::detached::detach;
use crate::journal::fault::Fault;
use crate::journal::follower::Follower;

const TICK: Duration = Duration::from_millis(250);
/// A standby that has just been unsealed serves its stored state after this long without an answer.
const FIRST_READ_SILENCE_MAX: Duration = Duration::from_secs(3);

/// The local upkeep of a serving standby.
pub struct Keeper {
    backups: Arc<Backups>,
    serving: Arc<Serving>,
    follower: Arc<Follower>,
    /// The generation that the open records have taken.
    refreshed: Option<u64>,
    /// The follower's signs of progress, and when they last changed.
    pulse: Option<(u64, Instant)>,
    has_warned: bool,
}

impl Backups {
    /// Returns the worker that opens the records of a serving standby. Call it after
    /// [`Self::standby_worker`].
    pub fn serving_worker(self: &Arc<Self>) -> Option<Keeper> {
        Some(Keeper {
            backups: Arc::clone(self),
            serving: Arc::clone(self.serving.as_ref()?),
            follower: Arc::clone(&self.standby.get()?.follower),
            refreshed: None,
            pulse: None,
            has_warned: false,
        })
    }
}

impl Worker for Keeper {
    async fn round(&mut self) -> Next {
        if !self.backups.is_standby() {
            return Next::Stop;
        }
        self.serving.following.note_running();
        if self.backups.is_unsealed_standby() {
            let unopened = self.refresh().await.err().map(|fault| fault.to_string());
            let is_silent = self.is_target_silent();
            self.serving.change_state(|state| {
                state.unopened = unopened;
                state.has_looked |= is_silent;
            });
        } else {
            self.pulse = None;
            self.serving.change_state(|state| state.has_looked = false);
        }
        let serving = Arc::clone(&self.serving);
        let kept = strongroom_workers::spawn_blocking(move || serving.keep_time()).await;
        if let (Ok(Err(error)), false) = (&kept, self.has_warned) {
            tracing::warn!(%error, "cannot store the age of the standby; retrying");
        }
        self.has_warned = !matches!(kept, Ok(Ok(())));
        Next::After(TICK)
    }
}

impl Keeper {
    async fn refresh(&mut self) -> Result<(), Fault> {
        let (site, host) = (&self.backups.site, self.backups.host()?);
        if locked(&self.serving.state).file.is_none() {
            let (keys, root_key) = (site.store().await?, site.root_key().await?);
            let follower = Arc::clone(&self.follower);
            let vouching = detach(move || follower.vouch(&keys, &root_key));
            vouching.await.map_err(Fault::local)??;
        }
        let generation = self.serving.following.generation();
        if host.reads().is_some() && self.refreshed == Some(generation) {
            return Ok(());
        }
        host.adopt_seal().await.map_err(Fault::Local)?;
        host.open_reads().await.map_err(Fault::Local)?;
        self.refreshed = Some(generation);
        Ok(())
    }

    fn is_target_silent(&mut self) -> bool {
        let now = self.backups.site.env.clock.monotonic();
        let count = self.follower.archive().pulse.count();
        let last = self.pulse.filter(|(earlier, _)| *earlier == count);
        let (_, since) = *self.pulse.insert(last.unwrap_or((count, now)));
        now.since(since) >= FIRST_READ_SILENCE_MAX
    }
}
