//! Finds out how a decision depends on the parts of a request that the question leaves open, so
//! that a principal with conditional access is not reported as having none.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use strongroom_core::access::authorize::Requester;
use strongroom_core::access::grants;
use strongroom_core::failure::Failure;
use strongroom_core::identity::Identity;
use strongroom_core::storage::key::{Key, KeyName};
use strongroom_core::storage::records::{
    GrantId, GrantOperation, GrantParty, GrantRecord, GrantTerms,
};
use strongroom_core::storage::scan::RECORDS_AT_ONCE;
use strongroom_core::unsealed::Core;
use strongroom_policy::{
    Applicable, Decision, Denial, Effect, Outcome, PolicyType, Word, applicable, folded,
};

use super::asked::{Posed, Resource};
use super::weighed::Weighed;

/// The most grants that one explanation names.
const GRANTS_MAX: usize = 20;

/// The ways in which another request could get another decision.
#[derive(Default)]
pub(super) struct Dependence {
    /// Condition keys that the question does not set.
    pub keys: BTreeSet<String>,
    /// Grants for the principal and the operation that do not cover this request.
    pub grants: Vec<(GrantId, GrantTerms)>,
}

/// The grants to role sessions of the key that was last asked about. No index finds them by role.
#[derive(Default)]
pub(super) struct SessionGrants(Option<(KeyName, Vec<GrantRecord>)>);

impl Dependence {
    pub(super) fn of(
        (posed, requester): (&Posed, &Requester<'_>),
        (decision, weighed): (&Decision, &Weighed),
        sessions: &mut SessionGrants,
    ) -> Result<Self, Failure> {
        let (resource_ref, fill) = (posed.resource.resource_ref(), posed.fill());
        let context = requester.context(&posed.action, &resource_ref, &fill);
        let statements =
            requester.statements(&posed.action, &resource_ref, &context, applicable)?;
        let is_open = |key: &String| posed.leaves_open(&context, key);
        let open_keys = |is_wanted: &dyn Fn(&Applicable) -> bool| -> BTreeSet<String> {
            let wanted = statements.iter().filter(|it| is_wanted(it));
            let keys = wanted.flat_map(|it| weighed.condition_keys(it.at));
            keys.filter(is_open).collect()
        };
        let mut keys = open_keys(&|_| true);
        let Outcome::Denied(denial) = decision.outcome else {
            return Ok(Self {
                keys,
                grants: Vec::new(),
            });
        };
        let mut allows = statements.iter().filter(|it| it.effect == Effect::Allow);
        // A resource policy or a grant that names the account is of use only to these.
        let has_account_rights = matches!(requester.caller.identity, Identity::Root)
            || (allows.clone()).any(|it| it.at.policy_type == PolicyType::Identity);
        let is_named =
            allows.any(|it| it.at.policy_type == PolicyType::Resource && it.word != Word::Account);
        let closeness = match has_account_rights {
            true => Word::Account,
            false => Word::Role,
        };
        let grants = match &posed.resource {
            Resource::Key(key, _) => grants_for((posed, requester), key, closeness, sessions)?,
            _ => Vec::new(),
        };
        let could_change = match denial {
            Denial::Explicit(at) => !open_keys(&|it| it.at == at).is_empty(),
            Denial::Missing(PolicyType::Guardrail) => {
                !open_keys(&|it| it.at.policy_type == PolicyType::Guardrail).is_empty()
            }
            Denial::Missing(_) | Denial::Undetermined => {
                !grants.is_empty() || !open_keys(&|it| it.effect == Effect::Allow).is_empty()
            }
        };
        if !could_change || !(has_account_rights || is_named || !grants.is_empty()) {
            return Ok(Self::default());
        }
        let of_grants =
            (grants.iter()).flat_map(|(_, terms)| constraint_keys(&posed.action, terms));
        keys.extend(of_grants.filter(is_open));
        Ok(Self { keys, grants })
    }

    /// Describes each grant that needs a different request.
    pub(super) fn notes(&self, action: &str) -> impl Iterator<Item = String> {
        self.grants.iter().filter_map(move |(id, terms)| {
            let (id, keys) = (grants::id_text(id), constraint_keys(action, terms));
            let session = session_of(&terms.grantee);
            let session = session.map(|(_, name)| format!(" to the role session '{name}'"));
            let constraint =
                (!keys.is_empty()).then(|| format!(" for certain values of {}", keys.join(", ")));
            let limits: String = session.into_iter().chain(constraint).collect();
            (!limits.is_empty()).then(|| format!("the grant {id} allows the action{limits}"))
        })
    }
}

impl SessionGrants {
    fn of(&mut self, core: &Core, key: &KeyName) -> Result<&[GrantRecord], Failure> {
        let grants = match self.0.take() {
            Some((name, grants)) if name == *key => grants,
            _ => read_session_grants(core, key)?,
        };
        Ok(&self.0.insert((key.clone(), grants)).1)
    }
}

/// Returns grants for the action that name the principal at least as closely as `closeness`, or
/// one of its sessions.
fn grants_for(
    (posed, requester): (&Posed, &Requester<'_>),
    key: &Key,
    closeness: Word,
    sessions: &mut SessionGrants,
) -> Result<Vec<(GrantId, GrantTerms)>, Failure> {
    let mut found = Vec::new();
    let Some(operation) = grants::operation(&posed.action) else {
        return Ok(found);
    };
    let mut add = |id: &GrantId, terms: &GrantTerms| {
        if found.len() >= GRANTS_MAX {
            return ControlFlow::Break(());
        }
        let is_new = found.iter().all(|(known, _)| known != id);
        if is_new && terms.operations.contains(&operation) {
            found.push((*id, terms.clone()));
        }
        ControlFlow::Continue(())
    };
    for (grantee, word) in grants::names(&requester.caller) {
        if word >= closeness {
            (requester.core.records).for_each_grant_to(&key.name, &grantee, &mut add)?;
        }
    }
    if let Some(role) = posed.role_id() {
        let all = sessions.of(requester.core, &key.name)?.iter();
        let mut own =
            all.filter(|it| session_of(&it.terms.grantee).is_some_and(|(id, _)| id == role));
        let _ = own.try_for_each(|grant| add(&grant.id, &grant.terms));
    }
    Ok(found)
}

fn read_session_grants(core: &Core, key: &KeyName) -> Result<Vec<GrantRecord>, Failure> {
    let (mut found, mut after) = (Vec::new(), None);
    loop {
        let page = core
            .records
            .list_grants(key, after.as_ref(), RECORDS_AT_ONCE)?;
        let grants = page.records.into_iter();
        found.extend(grants.filter(|grant| session_of(&grant.terms.grantee).is_some()));
        after = page.next;
        if after.is_none() {
            return Ok(found);
        }
    }
}

/// Returns the role's unique ID and the session name, if the grantee is a role session.
fn session_of(grantee: &GrantParty) -> Option<(&str, &str)> {
    match grantee {
        GrantParty::Identity(_, id) => id.split_once(':'),
        GrantParty::Principal(..) | GrantParty::Service(_) => None,
    }
}

/// Returns the condition keys that correspond to a grant's constraints on `action`.
fn constraint_keys(action: &str, terms: &GrantTerms) -> Vec<String> {
    let mut keys = match grants::operation(action) {
        Some(GrantOperation::DescribeKey | GrantOperation::GetPublicKey) => Vec::new(),
        // The new grant must be no wider than this one.
        Some(GrantOperation::CreateGrant) => vec!["kms:grantoperations".to_owned()],
        _ => (terms.context_equals.iter().chain(&terms.context_subset))
            .flat_map(|pairs| pairs.keys())
            .map(|name| folded(&format!("kms:encryptioncontext:{name}")))
            .collect(),
    };
    keys.extend(
        terms
            .source_arn
            .as_ref()
            .map(|_| "aws:sourcearn".to_owned()),
    );
    keys
}
