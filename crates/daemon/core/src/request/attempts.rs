//! Retries and fault injection: the part of the request pipeline that is the same for every
//! operation. Nothing here is generic, so it is compiled once.

use crate::access::authorize::{AccessCheck, Target};
use crate::access::managed_keys;
use crate::call::Call;
use crate::failure::{Cause, Failure};
use crate::threads::aside::aside;
use crate::threads::locks::{LockClass, WriteGuard};
use crate::unsealed::Hooks;

/// The maximum number of attempts at an operation that conflicts with others.
pub const ATTEMPTS_MAX: usize = 16;

/// Serializes the calls that have conflicted on a key, by key id.
const RETRY_LOCK: LockClass = LockClass("retry");

/// The retry state of one call.
pub(super) struct Attempts<'r> {
    call: &'r Call<'r>,
    /// The number of attempts that have begun.
    count: usize,
    /// The repository's change count when the current attempt began.
    changes_seen: u64,
    /// The cause to report if no attempt succeeds.
    cause: Cause,
    /// Held from the first conflict until the call ends.
    retry_lock: Option<WriteGuard>,
}

impl<'r> Attempts<'r> {
    /// Creates missing AWS managed keys, injects any configured fault, and begins the first attempt.
    pub(super) async fn start(
        call: &'r Call<'r>,
        targets: &[Target<'_>],
        check_access: AccessCheck<'_>,
    ) -> Result<Self, Failure> {
        managed_keys::ensure(call, targets).await?;
        if let Some(hooks) = call.core.hooks().filter(|hooks| hooks.has_faults()) {
            // Boxed, so that this rare path does not enlarge the future of every call.
            Box::pin(inject_fault(call, hooks, check_access)).await?;
        }
        let mut attempts = Self {
            call,
            count: 0,
            changes_seen: 0,
            cause: Cause::Contention,
            retry_lock: None,
        };
        attempts.begin();
        Ok(attempts)
    }

    /// Begins another attempt after `failure`.
    ///
    /// Fails if `failure` is permanent or no attempts are left.
    pub(super) async fn retry(&mut self, failure: Failure) -> Result<(), Failure> {
        let core = self.call.core;
        let is_torn_read =
            failure.may_be_torn_read() && core.records.have_changed_since(self.changes_seen).await;
        match failure {
            Failure::Conflict => {
                self.cause = Cause::Contention;
                // The lock makes the retries on one key run in sequence. A retry can then conflict
                // only with the first attempts of other calls, and not with their retries.
                if let (None, Some(key)) = (&self.retry_lock, self.call.first_key_id()) {
                    self.retry_lock = Some(core.locks.write(RETRY_LOCK, &key).await);
                }
            }
            Failure::Long => aside().await,
            Failure::Stale(error) => self.cause = Cause::KeyProcess(error),
            Failure::Internal(cause) if is_torn_read => self.cause = cause,
            permanent => return Err(permanent),
        }
        if self.count == ATTEMPTS_MAX {
            return Err(Failure::Internal(self.cause));
        }
        self.begin();
        Ok(())
    }

    fn begin(&mut self) {
        self.count += 1;
        self.call.begin_attempt();
        self.changes_seen = self.call.core.records.changes();
    }
}

/// Applies the fault rules of a development server.
///
/// Rules can match on the call's keys, and only authorization resolves those, so the call is
/// authorized here. The first attempt authorizes it again, because permissions may change while a
/// fault delays the call.
async fn inject_fault(
    call: &Call<'_>,
    hooks: &dyn Hooks,
    check_access: AccessCheck<'_>,
) -> Result<(), Failure> {
    match check_access() {
        Err(Failure::Long) => {
            aside().await;
            check_access()?;
        }
        decision => decision?,
    }
    let subject = call.fault_subject();
    let result = hooks.inject_faults(&subject).await;
    call.set_answer_lost(subject.is_answer_lost.into_inner());
    result
}
