//! Calls IAM for the caller, exactly as if the caller had sent the request.

use std::sync::Arc;

use strongroom_aws::error::KmsException;
use strongroom_aws::json::Json;
use strongroom_aws::query::Form;
use strongroom_aws::text::Where;
use strongroom_aws::xml;
use strongroom_base::id::{Region, uuid};
use strongroom_core::access::authorize::{Requester, ResourceRef};
use strongroom_core::call::{Call, Precondition};
use strongroom_core::failure::{Cause, Failure, refuse};
use strongroom_core::identity::{Caller, Identity, Uncommitted};
use strongroom_core::operation::Input;
use strongroom_core::request;
use strongroom_core::storage::repository::Changes;
use strongroom_core::threads::locks::{LockClass, WriteGuard};
use strongroom_service_iam::SERVICE;

use super::policy::covers;
use crate::permissions;

/// Users, groups and roles have ARNs only in this partition.
pub(super) const PARTITION: &str = "aws";
const REGION_IN_PARTITION: &str = "us-east-1";
/// Serializes an account's changes from their first read to their last call of IAM.
const LOCK: LockClass = LockClass("team");

/// One call of IAM.
pub(super) struct Step(pub Form);

impl Step {
    pub(super) fn new<'p>(
        action: &str,
        parameters: impl IntoIterator<Item = (&'p str, &'p str)>,
    ) -> Self {
        let parameters = parameters.into_iter();
        Self(Form {
            action: action.to_owned(),
            version: xml::IAM.version.to_owned(),
            parameters: Vec::from_iter(parameters.map(|(name, value)| (name.into(), value.into()))),
        })
    }
}

pub(super) struct Iam<'i> {
    pub call: &'i Call<'i>,
    /// The same call, with the caller and Region that IAM would see.
    pub home: Call<'i>,
    /// The patterns that the caller may share, if it acts as their owner. An owner learns the names
    /// of all principals, and their access to those resources.
    pub owned: Option<Vec<String>>,
    /// See [`Call::precondition`].
    pub precondition: Option<&'i Precondition<'i>>,
    /// Whether its calls are the steps of removing a group.
    pub is_removing_group: bool,
}

impl<'i> Iam<'i> {
    pub(super) fn new(call: &'i Call<'i>) -> Result<Self, Failure> {
        let home: Region = REGION_IN_PARTITION
            .parse()
            .map_err(|_| Cause::Invariant("the home Region is invalid"))?;
        let (own, key) = (&call.caller, call.caller.access_key_id.clone());
        let caller = match (&own.session, &own.identity) {
            (Some(session), _) => {
                Caller::of_session(&call.core.records, Arc::clone(session), &home)?
            }
            (None, Identity::User(user)) => Some(Caller::user(Arc::clone(user), key, &home)),
            (None, Identity::Root) => Some(Caller::root(own.account, key, &home)),
            (None, _) => None,
        };
        let home = Call::new(
            call.core,
            call.op,
            caller.ok_or_else(|| refuse(KmsException::AccessDenied))?,
            SERVICE.place.called(call.region.clone()),
            call.request_id,
            call.source.clone(),
            Input::Json(Json::Null),
        );
        Ok(Self {
            call,
            home,
            owned: None,
            precondition: None,
            is_removing_group: false,
        })
    }

    pub(super) async fn lock(&self) -> WriteGuard {
        self.call
            .core
            .locks
            .write(LOCK, &self.call.caller.account)
            .await
    }

    /// Returns whether the caller may learn that somebody has a permission on `pattern`.
    pub(super) fn may_show(&self, pattern: &str) -> bool {
        let owned = self.owned.as_ref();
        owned.is_none_or(|owned| owned.iter().any(|own| covers(own, pattern)))
    }

    /// Returns whether the caller has the action of the operation itself on the whole account.
    pub(super) fn may_call(&self) -> Result<bool, Failure> {
        permissions::may_in_account(self.call, self.action())
    }

    /// Requires what [`Self::may_call`] asks for.
    pub(super) fn require_call(&self) -> Result<(), Failure> {
        let target = (&ResourceRef::Own("*", &[]), Where::Nowhere);
        Requester::of_call(self.call)?.require(self.call, self.action(), target, &|_| {})
    }

    pub(super) fn action(&self) -> &'static str {
        self.call.op.actions.first().copied().unwrap_or_default()
    }

    pub(super) fn may(
        &self,
        action: &str,
        resource_ref: &ResourceRef<'_>,
    ) -> Result<bool, Failure> {
        permissions::may(&self.home, action, resource_ref)
    }

    /// Requires `action` on `resource_ref`, which a denial calls `name`.
    pub(super) fn require(
        &self,
        action: &str,
        resource_ref: &ResourceRef<'_>,
        name: &str,
    ) -> Result<(), Failure> {
        let result = permissions::require(&self.home, action, resource_ref, name);
        self.call.adopt_denial(&self.home);
        result
    }

    pub(super) async fn run(&self, step: &Step) -> Result<(), Failure> {
        self.send(step, false, None).await
    }

    /// Fails as [`Self::run`] would, but changes nothing.
    pub(super) async fn rehearse(&self, step: &Step) -> Result<(), Failure> {
        self.send(step, true, None).await
    }

    /// As [`Self::rehearse`], and returns the entities that the step would write.
    pub(super) async fn foresee(&self, step: &Step) -> Result<Uncommitted, Failure> {
        let rehearsed = self.dispatch(step, true, None).await?;
        Uncommitted::of(&rehearsed.unwrap_or_default())
    }

    /// With a `delegation`, that check decides in place of the caller's IAM permissions. IAM repeats
    /// it under the lock that every change of permissions holds.
    pub(super) async fn send(
        &self,
        step: &Step,
        is_dry_run: bool,
        delegation: Option<&(dyn Fn() -> Result<(), Failure> + Sync)>,
    ) -> Result<(), Failure> {
        self.dispatch(step, is_dry_run, delegation).await.map(drop)
    }

    /// Returns the changes that a dry run would have committed.
    async fn dispatch(
        &self,
        Step(form): &Step,
        is_dry_run: bool,
        delegation: Option<&(dyn Fn() -> Result<(), Failure> + Sync)>,
    ) -> Result<Option<Changes>, Failure> {
        let (core, home) = (self.call.core, &self.home);
        let row = core
            .catalog
            .find(&SERVICE, &form.action)
            .ok_or(Cause::Invariant("IAM lacks an operation"))?;
        let request_id = uuid(&*core.env.random);
        let mut inner = Call::new(
            core,
            &row.op,
            home.caller.clone(),
            home.region.clone(),
            &request_id,
            home.source.clone(),
            Input::Form(form.clone()),
        );
        (inner.is_dry_run, inner.delegation) = (is_dry_run, delegation);
        inner.precondition = self.precondition;
        inner.is_part_of_removal = self.is_removing_group && row.op.name == "RemoveUserFromGroup";
        let result = Box::pin(request::answer(&inner, row.run)).await;
        self.call.adopt_denial(&inner);
        result.map(|_| inner.take_rehearsed())
    }
}

/// Adds `text` to the message of a refusal.
pub(super) fn with_remark(mut failure: Failure, text: &str) -> Failure {
    if let Failure::Refused(refusal) = &mut failure {
        let message = refusal.message.take().unwrap_or_default();
        refusal.message = Some(format!("{}. {text}", message.trim_end_matches('.')));
    }
    failure
}
