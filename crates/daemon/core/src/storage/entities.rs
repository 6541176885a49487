//! The in-memory forms of users, groups, roles, managed policies and guardrails, with their
//! compiled policies. An unreadable policy is an error, so the request is denied.

use std::sync::Arc;

use strongroom_policy::{CompiledPolicy, Grammar, Policy};

use super::records::{
    GroupRecord, InlinePolicyRecord, ManagedPolicyRecord, RoleRecord, UserRecord,
};
use crate::failure::{Failure, Unreadable};
use crate::storage::records::Stored;

/// Defines the entity types that have only inline policies to compile.
macro_rules! entities {
    ($($(#[$doc:meta])* $entity:ident($record:ident);)*) => {$(
        $(#[$doc])*
        pub struct $entity {
            /// The version of the record, which a commit must expect.
            pub version: u64,
            pub record: $record,
            /// Its inline policies, in the order of the record.
            pub inline: Vec<Arc<CompiledPolicy>>,
        }

        impl $entity {
            /// Builds the entity from its record, and compiles its inline policies.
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
    User(UserRecord);
    Group(GroupRecord);
}

pub struct Role {
    /// The version of the record, which a commit must expect.
    pub version: u64,
    pub record: RoleRecord,
    /// Its inline policies, in the order of the record.
    pub inline: Vec<Arc<CompiledPolicy>>,
    /// The trust policy.
    pub trust: CompiledPolicy,
}

impl Role {
    /// Builds a role from its record, and compiles its policies.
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
    /// The version of the record, which a commit must expect.
    pub version: u64,
    pub record: ManagedPolicyRecord,
    /// The default version, compiled.
    pub policy: Arc<CompiledPolicy>,
}

impl ManagedPolicy {
    /// Builds a policy from its record, and compiles its default version.
    pub(crate) fn load(stored: Stored<ManagedPolicyRecord>) -> Result<Self, Failure> {
        let document = stored.record.document().ok_or(Unreadable)?;
        Ok(Self {
            policy: Arc::new(compile(document, Grammar::Identity)?),
            version: stored.version,
            record: stored.record,
        })
    }
}

/// The optional policy that limits every principal of an account.
pub struct Guardrail(pub Option<CompiledPolicy>);

impl Guardrail {
    /// Compiles the guardrail, if there is a document.
    pub(crate) fn load(document: Option<&str>) -> Result<Self, Failure> {
        let policy = document.map(|document| compile(document, Grammar::Identity));
        Ok(Self(policy.transpose()?))
    }
}

/// Compiles a stored policy document. It was valid when it was stored, so an error means damage.
pub fn compile(document: &str, grammar: Grammar) -> Result<CompiledPolicy, Unreadable> {
    let policy = Policy::parse_stored(document, grammar).map_err(|_| Unreadable)?;
    Ok(CompiledPolicy::new(&policy))
}

fn compile_all(policies: &[InlinePolicyRecord]) -> Result<Vec<Arc<CompiledPolicy>>, Unreadable> {
    let compiled = policies.iter();
    compiled
        .map(|policy| compile(&policy.document, Grammar::Identity).map(Arc::new))
        .collect()
}
