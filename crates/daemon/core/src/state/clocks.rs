//! Chooses between the system clock and domain time when they disagree. *Domain time* advances with
//! uptime, and does not at once follow a large jump of the system clock.
//!
//! Credentials and other access expire by the later of the two clocks. Only irreversible events
//! wait for domain time.
//!
//! The *unproven* part of domain time is time that it has skipped to follow the system clock. That
//! part is taken back if the system clock is corrected within a day of uptime.

use std::sync::Arc;
use std::time::Duration;

use strongroom_base::UnixMillis;

use super::domain_time::{DomainTime, Recorded, STEP_FOLLOWED_MAX, minus};
use super::{AccountRule, State};
use crate::failure::Failure;
use crate::storage::key::Key;
use crate::storage::records::{KeyOrigin, SessionRecord};
use crate::storage::repository::Changes;

/// Both clocks at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Clocks {
    pub system: UnixMillis,
    pub domain: UnixMillis,
}

impl Clocks {
    /// Returns whether `time` differs from the system clock by more than an NTP correction.
    pub fn is_far_from(self, time: UnixMillis) -> bool {
        Duration::from_millis(self.system.0.abs_diff(time.0)) > STEP_FOLLOWED_MAX
    }
}

impl State {
    /// Reads both clocks.
    pub fn clocks(&self) -> Clocks {
        let domain = self.domain_time();
        let system = self.env.clock.now();
        Clocks { system, domain }
    }

    /// Returns both clocks if they disagree. A development server advances domain time on purpose,
    /// so there a domain time that is ahead gives `None`.
    pub fn differing_clocks(&self) -> Option<Clocks> {
        let clocks = self.clocks();
        let is_intended = self.accounts == AccountRule::Every && clocks.domain > clocks.system;
        (clocks.is_far_from(clocks.domain) && !is_intended).then_some(clocks)
    }

    /// Returns false if the record of domain time was unreadable. Domain time then starts in 1970,
    /// so that nothing is due.
    pub fn is_domain_time_known(&self) -> bool {
        self.domain_clock().record().is_some()
    }

    /// Returns the time from which stored schedules count: domain time, or the system clock while
    /// domain time is unknown.
    pub fn planning_time(&self) -> UnixMillis {
        match self.is_domain_time_known() {
            true => self.domain_time(),
            false => self.env.clock.now(),
        }
    }

    /// Returns domain time without its unproven part. Setting the system clock back does not move it.
    pub(crate) fn proven_time(&self) -> UnixMillis {
        let (mut domain, clock) = (self.domain_clock(), &self.env.clock);
        let time = domain.advance(clock.now(), clock.monotonic());
        minus(time, domain.deletion_delay())
    }

    /// Returns the present time for deciding whether a deletion is due: domain time without its
    /// unproven part. If the system clock is far behind domain time, returns the earlier of the two
    /// values.
    pub fn deletion_time(&self) -> UnixMillis {
        let proven = self.proven_time();
        self.differing_clocks()
            .map_or(proven, |clocks| proven.min(clocks.system))
    }

    /// Returns how far deletions lag behind domain time because part of it is unproven, for example
    /// after the server was stopped.
    pub fn deletion_delay(&self) -> Duration {
        self.domain_clock().deletion_delay()
    }

    /// Returns the present time for deciding whether credentials, signed URLs and dates in policies
    /// have expired. Setting the system clock back makes them valid again only if they expired
    /// during the unproven part of domain time.
    pub fn access_time(&self) -> UnixMillis {
        match self.differing_clocks() {
            Some(Clocks { system, domain }) => system.max(domain),
            None => self.env.clock.now(),
        }
    }

    /// Returns the present time for deciding whether `session` has expired.
    ///
    /// If domain time was already ahead of the system clock when the session began, that lead is
    /// subtracted, so that the session lasts for its whole duration. The result is never before the
    /// system clock.
    pub(crate) fn session_time(&self, session: &SessionRecord) -> UnixMillis {
        let lead = session.domain_lead_millis.unwrap_or(0);
        let time = UnixMillis(self.access_time().0.saturating_sub(lead));
        time.max(self.env.clock.now())
    }

    /// Returns whether `session` has expired.
    pub fn has_expired(&self, session: &SessionRecord) -> bool {
        self.session_time(session) >= session.expires.into()
    }

    /// Returns `key` as callers see it. Imported material is unusable from its expiry, even while
    /// its deletion waits for domain time, a leader or room on the disk.
    pub fn as_of_now(&self, key: Arc<Key>) -> Arc<Key> {
        if key.record.origin != KeyOrigin::External {
            return key;
        }
        key.expired_by(self.later_time()).map_or(key, Arc::new)
    }

    /// Sets domain time to the system clock, in either direction, and commits `changes` with it.
    pub async fn adopt_system_clock(&self, changes: Changes) -> Result<(), Failure> {
        let _recording = self.recording_time.lock().await;
        let clock = &self.env.clock;
        let (recorded, read_at) = (Recorded::at(clock.now()), clock.monotonic());
        self.commit_clock(recorded, changes).await?;
        *self.domain_clock() = DomainTime::follow(recorded, read_at);
        Ok(())
    }
}
