//! What a development server does otherwise than one in production, as the rest of the server may ask for it. Production has
//! nothing that answers.

use std::any::Any;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use strongroom_base::UnixMillis;
use strongroom_base::id::AccountId;

use super::Kms;
use crate::failure::Failure;
use crate::operation::Op;
use crate::storage::key::KeyName;
use crate::storage::records::GrantId;
use crate::storage::repository::AliasName;
use crate::usage::quotas::Quotas;

/// What a development server does otherwise.
pub trait Hooks: Any + Send + Sync {
    /// When domain time begins at the earliest, if it is ahead of the real clock.
    fn start(&self) -> Option<UnixMillis>;

    /// The quotas in force.
    fn quotas(&self) -> Option<Arc<Quotas>>;

    /// Whether any call may fail because somebody wants it to.
    fn has_faults(&self) -> bool;

    /// Has happen to a call what somebody wants to happen to it. Called once the call is known to be allowed. Errors: what the
    /// call is to end with.
    fn meet<'c>(
        &'c self,
        call: &'c FaultSubject<'c>,
    ) -> Pin<Box<dyn Future<Output = Result<(), Failure>> + Send + 'c>>;

    /// Notes a grant that is about to be made: for a while it lets nobody in who does not show its token.
    fn note_grant(&self, now: UnixMillis, id: &GrantId);

    /// Whether a grant is too new to let anybody in.
    fn is_unseen_grant(&self, now: UnixMillis, id: &GrantId) -> bool;

    /// Notes an alias that is about to name another key than `before`: for a while it still names that one.
    fn note_alias(&self, now: UnixMillis, name: &AliasName, before: Option<&KeyName>);

    /// What an alias names for those who do not know yet what it names now.
    fn alias_as_seen(&self, now: UnixMillis, name: &AliasName) -> SeenAlias;

    /// Makes what there shall be from the start, and is not yet. Errors: what could not be made, and why.
    fn prepare<'k>(
        &'k self,
        kms: &'k Arc<Kms>,
    ) -> Pin<Box<dyn Future<Output = Result<(), String>> + Send + 'k>>;
}

/// A call that something may happen to.
pub struct FaultSubject<'c> {
    /// The open service.
    pub kms: &'c Kms,
    /// The operation.
    pub op: &'static Op,
    /// The caller's account.
    pub account: AccountId,
    /// The caller's ARN, and that of its role.
    pub callers: [&'c str; 2],
    /// The keys it is about.
    pub keys: Vec<KeyName>,
    /// Whether its answer is to be lost on its way.
    pub is_answer_lost: AtomicBool,
}

/// What an alias names for those who do not know yet what it names now.
pub enum SeenAlias {
    /// What it names.
    Itself,
    /// The key that it named before.
    Key(KeyName),
    /// Nothing: it is too new.
    Nothing,
}
