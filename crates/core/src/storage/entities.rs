//! Users, groups, roles, managed policies and guardrails with their policies compiled, as they are kept in memory. A policy that
//! cannot be read is an error, and so a denial.

use std::sync::Arc;

use strongroom_policy::{CompiledPolicy, Grammar, Policy};

use super::records::{
    GroupRecord, InlinePolicyRecord, ManagedPolicyRecord, RoleRecord, UserRecord,
};
use crate::failure::{Failure, Unreadable};
use crate::storage::records::Stored;

/// Writes the entities that have inline policies.
macro_rules! entities {
    ($($(#[$doc:meta])* $entity:ident($record:ident);)*) => {$(
        $(#[$doc])*
        pub struct $entity {
            /// The version of its record, which a change must rely on.
            pub version: u64,
            /// Its record.
            pub record: $record,
            /// Its inline policies, in the order of the record.
            pub inline: Vec<Arc<CompiledPolicy>>,
        }

        impl $entity {
            /// The entity that a record describes.
            pub(crate) fn load(stored: Stored<$record>) -> Result<Self, Failure> {
                Ok(Self {
                    inline: compile_all(&stored.record.policies.inline)?,
                    version: stored.version,
                    record: stored.record,
                })
            }
        }
    )*};
}

entities! {
    /// A user.
    User(UserRecord);
    /// A group.
    Group(GroupRecord);
}

/// A role.
pub struct Role {
    /// The version of its record, which a change must rely on.
    pub version: u64,
    /// Its record.
    pub record: RoleRecord,
    /// Its inline policies, in the order of the record.
    pub inline: Vec<Arc<CompiledPolicy>>,
    /// Who may assume it.
    pub trust: CompiledPolicy,
}

impl Role {
    /// The role that a record describes.
    pub(crate) fn load(stored: Stored<RoleRecord>) -> Result<Self, Failure> {
        Ok(Self {
            inline: compile_all(&stored.record.policies.inline)?,
            trust: compile(&stored.record.trust, Grammar::Trust)?,
            version: stored.version,
            record: stored.record,
        })
    }
}

/// A managed policy of an account.
pub struct ManagedPolicy {
    /// The version of its record, which a change must rely on.
    pub version: u64,
    /// Its record.
    pub record: ManagedPolicyRecord,
    /// The version in force.
    pub policy: Arc<CompiledPolicy>,
}

impl ManagedPolicy {
    /// The policy that a record describes.
    pub(crate) fn load(stored: Stored<ManagedPolicyRecord>) -> Result<Self, Failure> {
        let document = stored.record.document().ok_or(Unreadable)?;
        Ok(Self {
            policy: Arc::new(compile(document, Grammar::Identity)?),
            version: stored.version,
            record: stored.record,
        })
    }
}

/// What limits every principal of an account, if anything does.
pub struct Guardrail(pub Option<CompiledPolicy>);

impl Guardrail {
    /// The guardrail with this document.
    pub(crate) fn load(document: Option<&str>) -> Result<Self, Failure> {
        let policy = document.map(|document| compile(document, Grammar::Identity));
        Ok(Self(policy.transpose()?))
    }
}

/// Compiles a stored document; one that was accepted once and cannot be read now is damaged.
pub fn compile(document: &str, grammar: Grammar) -> Result<CompiledPolicy, Unreadable> {
    let policy = Policy::parse_kept(document, grammar).map_err(|_| Unreadable)?;
    Ok(CompiledPolicy::new(&policy))
}

fn compile_all(policies: &[InlinePolicyRecord]) -> Result<Vec<Arc<CompiledPolicy>>, Unreadable> {
    let compiled = policies.iter();
    compiled
        .map(|policy| compile(&policy.document, Grammar::Identity).map(Arc::new))
        .collect()
}
