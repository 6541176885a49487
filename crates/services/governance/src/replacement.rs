//! ReplaceKey: moves a key's users, aliases and stored data to a new key (docs/design/key-replacement.md).
//! Each call works for a few seconds, and the client repeats it with the marker.
//!
//! INVARIANT: every change is an ordinary call with the caller's permissions, and a marker only says
//! where to go on. The stored [`Succession`] alone decides which key is the successor, and no data
//! moves before that key has the same users.

mod access;
mod alias_conditions;
mod aliases;
mod callers;
mod changes;
mod conclusion;
mod documents;
mod handover;
mod keys;
mod restriction;
mod sweep;

use std::sync::Arc;
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::{
    ReplaceKeyRequest, ReplaceKeyResponse, ReplacementFinding, ReplacementFindingList,
    ReplacementFindingType as Type, ReplacementMarker, Switch, ValueCount,
};
use strongroom_base::Instant;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::access::resolve::Naming;
use strongroom_core::call::Call;
use strongroom_core::dependents::succession::Succession;
use strongroom_core::failure::{Cause, Failure, log_failure, refuse_with};
use strongroom_core::storage::key::Key;
use strongroom_core::threads::locks::{LockClass, WriteGuard};
use strongroom_store::StoreVersion;

use self::changes::Outcome;
use self::restriction::Extent;
use self::sweep::{Phase, Sweep};

/// A call begins no further work after this time.
const CALL_TIME: Duration = Duration::from_secs(2);
/// The wait before work is repeated that a quota or a conflict has refused.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// Serializes the changes of a succession, by the ARN of the former key.
const LOCK: LockClass = LockClass("strongroom:replacement");

pub(crate) struct ReplaceKey;

/// The content of a marker. A dry run has the stages up to `Transfer`, and then `Callers`.
#[derive(Encode, Decode)]
enum Stage {
    /// With the number of changes that a dry run has checked.
    #[n(0)]
    Handover(#[n(0)] usize),
    #[n(1)]
    Redirect(#[n(0)] Sweep),
    /// As [`Self::Handover`].
    #[n(2)]
    Aliases(#[n(0)] usize),
    #[n(3)]
    Transfer(#[n(0)] Sweep),
    #[n(4)]
    Conclusion,
    #[n(5)]
    Callers(#[n(0)] callers::Position),
}

/// The state of one call.
struct Replacement<'r> {
    call: &'r Call<'r>,
    former: Arc<Key>,
    /// The successor and its record, once that key exists.
    successor: Option<(Arc<Key>, Succession)>,
    is_compromised: bool,
    is_rehearsal: bool,
    started: Instant,
    findings: Vec<ReplacementFinding>,
    access_digest: Option<String>,
    moved: u64,
}

impl Operation for ReplaceKey {
    type Input = ReplaceKeyRequest;
    type Output = ReplaceKeyResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![Target::Key {
            reference: input.key_id.as_str(),
            naming: Naming::KeyOrAlias,
        }]
    }

    fn condition_keys<'i>(_: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        keys.one("kms:policyname", "default");
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ReplaceKeyResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let records = &call.core.records;
        records.require_version(StoreVersion::V5, "Replacing a key", invalid_state)?;
        let is_on = |switch: Option<Switch>| switch.is_some_and(|switch| switch.0);
        let is_compromised = is_on(input.is_compromised);
        let former = keys::former(call, input.key_id.as_str(), request.key()?, is_compromised)?;
        let successor = keys::successor(call, &former)?;
        let mut replacement = Replacement {
            is_compromised: is_compromised
                || successor.as_ref().is_some_and(|(_, it)| it.is_compromised),
            is_rehearsal: is_on(input.is_dry_run),
            started: call.core.env.clock.monotonic(),
            findings: Vec::new(),
            access_digest: None,
            moved: 0,
            call,
            former,
            successor,
        };
        let mut stage = Some(match &input.marker {
            Some(marker) => minicbor::decode(&marker.0).map_err(|_| invalid_marker())?,
            None => Stage::Handover(0),
        });
        let confirmed = input.access_digest.as_ref().map(|digest| digest.as_str());
        while let Some(current) = stage.take_if(|_| replacement.has_time()) {
            stage = Box::pin(replacement.advance(current, confirmed)).await?;
        }
        replacement.respond(stage)
    }
}

impl Replacement<'_> {
    /// Does a part of `stage`, and returns what is next.
    async fn advance(
        &mut self,
        stage: Stage,
        confirmed: Option<&str>,
    ) -> Result<Option<Stage>, Failure> {
        let has_aliases = self.has(|record| record.has_aliases);
        let is_reached = match stage {
            Stage::Handover(_) => true,
            Stage::Redirect(_) | Stage::Aliases(_) => self.is_handed_over(),
            Stage::Transfer(_) | Stage::Conclusion => self.is_handed_over() && has_aliases,
            Stage::Callers(_) => false,
        };
        if !is_reached && !self.is_rehearsal {
            return Err(invalid_marker());
        }
        Ok(match stage {
            Stage::Handover(checked) => match handover::advance(self, checked, confirmed).await? {
                Outcome::Finished => Some(Stage::Redirect(Sweep::default())),
                Outcome::Unfinished(checked) => Some(Stage::Handover(checked)),
                Outcome::Failed => None,
            },
            Stage::Redirect(mut sweep) => match sweep.advance(self, Phase::Redirect).await? {
                true => Some(Stage::Redirect(sweep)),
                // A bucket whose policy lacks the successor would refuse writes by the alias.
                false if sweep.has_failed && !has_aliases && !self.is_rehearsal => None,
                false => Some(Stage::Aliases(0)),
            },
            Stage::Aliases(checked) => match aliases::advance(self, checked).await? {
                Outcome::Finished => {
                    restriction::apply(self, Extent::ExceptStoredValues).await?;
                    Some(Stage::Transfer(Sweep::default()))
                }
                Outcome::Unfinished(checked) => Some(Stage::Aliases(checked)),
                Outcome::Failed => None,
            },
            Stage::Transfer(mut sweep) => match sweep.advance(self, Phase::Transfer).await? {
                true => Some(Stage::Transfer(sweep)),
                false if self.is_rehearsal => Some(Stage::Callers(callers::begin(self).await?)),
                false => {
                    // A value that has not moved can still name the former key for its writers.
                    if !sweep.has_failed {
                        restriction::apply(self, Extent::Complete).await?;
                    }
                    Some(Stage::Conclusion)
                }
            },
            Stage::Callers(position) => callers::advance(self, position).await?.map(Stage::Callers),
            Stage::Conclusion => {
                (!conclusion::try_report(self).await?).then_some(Stage::Conclusion)
            }
        })
    }

    fn has_time(&self) -> bool {
        self.call.core.env.clock.monotonic().since(self.started) < CALL_TIME
    }

    fn has(&self, test: impl Fn(&Succession) -> bool) -> bool {
        self.successor
            .as_ref()
            .is_some_and(|(_, record)| test(record))
    }

    /// Returns whether the successor has the access, as confirmed if it had to be.
    fn is_handed_over(&self) -> bool {
        self.has(|record| record.has_access && record.is_compromised == self.is_compromised)
    }

    /// Returns the successor. Until that has the access, a dry run uses the former key in its place.
    fn destination(&self) -> Arc<Key> {
        let successor = self.successor.as_ref();
        let usable = successor.filter(|(_, record)| record.has_access || !self.is_rehearsal);
        Arc::clone(usable.map_or(&self.former, |(key, _)| key))
    }

    /// Reads the succession, which nobody else changes until the guard is dropped.
    async fn lock(&mut self) -> Result<WriteGuard, Failure> {
        let guard = self.call.core.locks.write(LOCK, &self.former.arn).await;
        self.successor = keys::successor(self.call, &self.former)?;
        self.is_compromised |= self.has(|record| record.is_compromised);
        Ok(guard)
    }

    /// Changes the locked succession, except in a dry run.
    async fn update(&mut self, edit: fn(&mut Succession)) -> Result<(), Failure> {
        let records = &self.call.core.records;
        if let Some((_, record)) = self.successor.as_mut().filter(|_| !self.is_rehearsal) {
            record.is_compromised = self.is_compromised;
            edit(record);
            records.commit(record.changes(records)?).await?;
            // A standby that refuses a call looks there for the access to the successor.
            records.flush_journal().await;
        }
        Ok(())
    }

    fn add(&mut self, kind: Type, text: impl Into<String>) {
        self.add_with(kind, text, None);
    }

    fn add_with(&mut self, kind: Type, text: impl Into<String>, next_step: Option<&str>) {
        let finding = ReplacementFinding {
            kind,
            text: text.into().into(),
            next_step: next_step.map(Into::into),
        };
        if self.findings.last() != Some(&finding) {
            self.findings.push(finding);
        }
    }

    /// Reports a problem, which in a dry run is an obstacle.
    fn add_problem(&mut self, text: impl Into<String>) {
        let kind = if self.is_rehearsal {
            Type::Obstacle
        } else {
            Type::Unmoved
        };
        self.add(kind, text);
    }

    /// Reports that the change of `subject` has failed, unless another node must repeat the call.
    fn add_failure(&mut self, subject: &str, failure: Failure) -> Result<(), Failure> {
        if failure.is_not_leader() {
            return Err(failure);
        }
        log_failure(&failure, self.call.request_id, self.call.op.name);
        let refusal = failure.refusal();
        let cause = refusal
            .message
            .as_deref()
            .unwrap_or(refusal.exception.name());
        self.add_problem(format!("{subject}: {cause}"));
        Ok(())
    }

    fn respond(self, next: Option<Stage>) -> Result<ReplaceKeyResponse, Failure> {
        let marker = next.map(minicbor::to_vec).transpose();
        let marker = marker.map_err(|_| Cause::Encoding("the marker of a replacement"))?;
        Ok(ReplaceKeyResponse {
            key_arn: self.former.arn.as_str().into(),
            successor_arn: self.successor.map(|(key, _)| key.arn.as_str().into()),
            access_digest: self.access_digest.map(Into::into),
            findings: ReplacementFindingList(self.findings),
            moved: ValueCount(self.moved.try_into().unwrap_or(i32::MAX)),
            next_marker: marker.map(ReplacementMarker),
        })
    }
}

/// Returns whether the same work may succeed in a moment.
fn is_transient(failure: &Failure) -> bool {
    // Each service has its own exception of this name.
    matches!(failure, Failure::Conflict | Failure::Long)
        || failure.refusal().exception.name() == KmsException::Throttling.name()
}

fn invalid_state(message: String) -> Failure {
    refuse_with(KmsException::KmsInvalidState, message)
}

fn invalid_marker() -> Failure {
    let message = "Marker is not a NextMarker of this replacement. Begin again without it.";
    refuse_with(KmsException::Validation, message)
}

#[cfg(test)]
mod tests;
