//! How a service moves its resources from one key to another, for `strongroom key replace`.
//!
//! INVARIANT: a step uses only the permissions of the caller, can be repeated, and leaves every
//! value readable if it is interrupted. Moved data always gets new data keys.

use strongroom_base::id::KeyId;

use crate::call::Call;
use crate::catalog::Task;
use crate::failure::Failure;
use crate::storage::key::{Key, KeyName};

/// The steps with which a replacement moves one kind of dependents to the new key.
pub struct Remedy {
    /// Makes a resource use the new key for new data. All resources are redirected before the first
    /// transfer begins.
    pub redirect: Option<Step>,
    /// Encrypts the stored data of a resource under the new key.
    pub transfer: Option<Step>,
    /// A sentence that tells a person what to do about a resource that still depends on the key.
    pub next_step: &'static str,
}

/// One step for one resource. It returns within seconds, and is repeated until it has finished.
pub type Step = for<'m> fn(Move<'m>) -> Task<'m, Result<Progress, Failure>>;

/// The move of one resource of the caller's account.
#[derive(Clone, Copy)]
pub struct Move<'m> {
    /// The call on whose behalf it runs.
    pub call: &'m Call<'m>,
    /// The ARN of the [`Dependent`](super::Dependent). The caller can supply any ARN, and the
    /// resource may no longer exist.
    pub resource_arn: &'m str,
    /// The key that is being replaced.
    pub source: &'m Key,
    /// The new key. In a rehearsal (see `is_rehearsal`), the new key may not exist yet, and this is
    /// then `source`.
    pub destination: &'m Key,
    /// Whether to check the permissions only, and change nothing.
    pub is_rehearsal: bool,
}

/// The result of a [`Step`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The number of values or object versions that have moved since the step last returned for
    /// this resource.
    pub moved: u64,
    /// Whether nothing is left that this step can move.
    pub is_finished: bool,
}

impl Move<'_> {
    /// Returns the name of the new key. In a rehearsal before that key exists, it returns a name
    /// with a random key ID.
    pub fn successor(&self) -> KeyName {
        let mut name = self.destination.name.clone();
        if name == self.source.name {
            name.id = KeyId::generate(&*self.call.core.env.random);
        }
        name
    }
}

impl Remedy {
    /// Returns a remedy without automatic steps, for data that the server does not store and that a
    /// person must therefore move.
    pub const fn manual(next_step: &'static str) -> Self {
        Self {
            redirect: None,
            transfer: None,
            next_step,
        }
    }
}

impl Progress {
    /// Returns the result of a step that has finished.
    pub const fn finished(moved: u64) -> Self {
        Self {
            moved,
            is_finished: true,
        }
    }
}
