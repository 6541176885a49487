//! The hooks through which a development server deviates from production behaviour. A production
//! server has no implementation of them.

use std::any::Any;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use strongroom_base::UnixMillis;
use strongroom_base::id::AccountId;

use super::Core;
use crate::failure::Failure;
use crate::operation::Op;
use crate::storage::key::KeyName;
use crate::storage::records::GrantId;
use crate::storage::repository::AliasName;
use crate::usage::quotas::Quotas;

/// The behaviour that only a development server has.
pub trait Hooks: Any + Send + Sync {
    /// Returns the domain time at which the server starts at the earliest, if that is ahead of the
    /// real clock.
    fn start(&self) -> Option<UnixMillis>;

    /// Returns the quotas in force.
    fn quotas(&self) -> Option<Arc<Quotas>>;

    /// Returns whether any fault rules are active.
    fn has_faults(&self) -> bool;

    /// Applies the fault rules that match this call. It is called after the call is authorized.
    ///
    /// # Errors
    /// The injected failure, with which the call must end.
    fn inject_faults<'c>(
        &'c self,
        call: &'c FaultSubject<'c>,
    ) -> Pin<Box<dyn Future<Output = Result<(), Failure>> + Send + 'c>>;

    /// Records a grant that is about to be created. To simulate eventual consistency, for a while
    /// it authorizes only callers that present its grant token.
    fn note_grant(&self, now: UnixMillis, id: &GrantId);

    /// Returns whether a grant is too new to take effect without its grant token.
    fn is_unseen_grant(&self, now: UnixMillis, id: &GrantId) -> bool;

    /// Records an alias that is about to change. To simulate eventual consistency, for a while it
    /// still resolves to `before`.
    fn note_alias(&self, now: UnixMillis, name: &AliasName, before: Option<&KeyName>);

    /// Returns how an alias resolves under the simulated propagation delay.
    fn alias_as_seen(&self, now: UnixMillis, name: &AliasName) -> SeenAlias;

    /// Creates the initial resources that do not exist yet.
    ///
    /// # Errors
    /// A message that names the resource that could not be created, and the cause.
    fn prepare<'k>(
        &'k self,
        core: &'k Arc<Core>,
    ) -> Pin<Box<dyn Future<Output = Result<(), String>> + Send + 'k>>;
}

/// A call that fault rules are matched against.
pub struct FaultSubject<'c> {
    /// The unsealed server.
    pub core: &'c Core,
    /// The operation.
    pub op: &'static Op,
    /// The caller's account.
    pub account: AccountId,
    /// The caller's ARN, and that of its role.
    pub callers: [&'c str; 2],
    /// The keys that the call targets.
    pub keys: Vec<KeyName>,
    /// Whether a fault rule has asked for the response to be dropped.
    pub is_answer_lost: AtomicBool,
}

/// The target of an alias under the simulated propagation delay.
pub enum SeenAlias {
    /// Its current target.
    Itself,
    /// Its previous target.
    Key(KeyName),
    /// No target, because the alias is too new.
    Nothing,
}
