//! Decides for the key inventory which parts of each KMS key in the caller's account the caller may
//! read. It works from a compact copy of each key ([`KeyFacts`]).
//!
//! INVARIANT: the answers equal those of [`Requester::decide`]. Decisions are cached only for the
//! duration of one request.

use std::collections::HashMap;
use std::sync::Arc;

use strongroom_base::id::KeyId;
use strongroom_policy::{
    Classifier, Context, Excerpt, Grammar, Outcome, Policy, ResourcePolicy, Signature,
    StatementPool, Undetermined, Values, decide,
};

use super::conditions::{KeyTraits, Keys};
use super::decision::{Requester, ResourceRef, Verdict};
use crate::access::grants;
use crate::failure::{Failure, Unreadable};
use crate::storage::key::{Key, KeyName};
use crate::storage::records::{GrantOperation, GrantParty, KeyRecord, TagRecord};
use crate::storage::repository::Repository;
use crate::usage::quotas::ALIASES_PER_KEY_MAX;

/// The actions of [`KeyRead`], in its order.
const ACTIONS: [&str; 5] = [
    "kms:DescribeKey",
    "kms:ListResourceTags",
    "kms:GetKeyRotationStatus",
    "kms:ListKeyRotations",
    "kms:GetKeyLastUsage",
];
/// The most decisions that a request caches. Each is cached by a [`Signature`], which all keys that
/// match the same policy statements share.
const SIGNATURES_MAX: usize = 1024;
/// If a key has more grants than this, [`KeyFacts`] does not list their grantees.
const GRANTS_MAX: usize = 16;
/// The estimated memory of an allocation, apart from its content.
const ALLOCATION_BYTES: usize = 24;

/// A part of a key that has its own permission.
#[derive(Clone, Copy)]
pub enum KeyRead {
    /// kms:DescribeKey.
    Metadata,
    /// kms:ListResourceTags.
    Tags,
    /// kms:GetKeyRotationStatus.
    Rotation,
    /// kms:ListKeyRotations.
    Materials,
    /// kms:GetKeyLastUsage.
    LastUse,
}

/// The parts of a key that a caller may read. The default is none.
#[derive(Clone, Copy, Default)]
pub struct KeyReads([bool; ACTIONS.len()]);

/// The inputs of the decisions on one key, apart from its aliases.
pub struct KeyFacts {
    /// The spec, usage and origin.
    pub traits: KeyTraits,
    /// The tags.
    pub tags: Box<[TagRecord]>,
    policy: Excerpt,
    /// The grantees of the key's grants that allow `DescribeKey`, or `None` if the key has more
    /// than [`GRANTS_MAX`] grants.
    grantees: Option<Box<[GrantParty]>>,
}

/// Decides what one caller may read of many KMS keys in its account and Region.
pub struct KeyReader<'r> {
    requester: &'r Requester<'r>,
    classifier: Classifier<'r>,
    grantee_names: Vec<GrantParty>,
    signature: Signature,
    decided: HashMap<Signature, KeyReads>,
}

/// Adds the condition keys of a KMS key to those of a request.
struct KeyContext<'c> {
    request: &'c dyn Context,
    traits: KeyTraits,
    aliases: &'c [Arc<str>],
}

impl KeyReads {
    /// Returns the parts of `key` that the caller may read, from a full authorization of each
    /// action.
    pub fn of(requester: &Requester<'_>, key: &Key) -> Result<Self, Failure> {
        let mut reads = Self::default();
        for (is_allowed, action) in reads.0.iter_mut().zip(ACTIONS) {
            let verdict = requester.decide(action, &ResourceRef::Key(key), &|_| {})?;
            *is_allowed = matches!(verdict, Verdict::Allowed);
        }
        Ok(reads)
    }

    /// Returns whether the caller may read this part.
    pub fn allows(self, read: KeyRead) -> bool {
        self.0.get(read as usize) == Some(&true)
    }

    /// Returns the actions that are denied.
    pub fn denied(self) -> impl Iterator<Item = &'static str> {
        let decisions = ACTIONS.into_iter().zip(self.0);
        decisions.filter_map(|(action, is_allowed)| (!is_allowed).then_some(action))
    }
}

impl KeyFacts {
    /// Reads the policy and grants of a key, bypassing the caches. Also returns an estimate of the
    /// bytes that the result has allocated.
    pub fn read(
        records: &Repository,
        record: &KeyRecord,
        pool: &mut StatementPool,
    ) -> Result<(Self, usize), Failure> {
        let name = KeyName::of(record);
        let document = records.key_policy_text(record)?;
        let policy = Policy::parse_stored(&document, Grammar::Key).map_err(|_| Unreadable)?;
        let (policy, policy_bytes) = pool.excerpt(&policy, &ACTIONS);
        let grants = records.list_grants(&name, None, GRANTS_MAX)?;
        let grantees: Box<[GrantParty]> = grants
            .records
            .into_iter()
            .filter(|grant| {
                grant
                    .terms
                    .operations
                    .contains(&GrantOperation::DescribeKey)
            })
            .map(|grant| grant.terms.grantee)
            .collect();
        let text_bytes: usize = record
            .tags
            .iter()
            .flat_map(|tag| [tag.key.as_str(), tag.value.as_str()])
            .chain(grantees.iter().map(GrantParty::index_name))
            .map(|text| size_of::<String>() + ALLOCATION_BYTES + text.len())
            .sum();
        let facts = Self {
            traits: KeyTraits::of(record),
            tags: record.tags.as_slice().into(),
            policy,
            grantees: grants.next.is_none().then_some(grantees),
        };
        Ok((facts, policy_bytes + text_bytes))
    }
}

impl<'r> KeyReader<'r> {
    /// Prepares the policies of `requester`.
    pub fn new(requester: &'r Requester<'r>) -> Self {
        let (own, guardrail) = (
            &requester.policies.own,
            requester.policies.guardrail.as_deref(),
        );
        let policies = own
            .identity
            .iter()
            .chain(own.session.iter().flatten())
            .map(|named| &*named.policy)
            .chain(guardrail.and_then(|guardrail| guardrail.0.as_ref()));
        let boundary = own.boundary.as_ref().map(|named| &*named.policy);
        Self {
            requester,
            classifier: Classifier::new(requester.caller.principal(), boundary, policies, &ACTIONS),
            grantee_names: grants::names(&requester.caller)
                .into_iter()
                .map(|(name, _)| name)
                .collect(),
            signature: Signature::default(),
            decided: HashMap::new(),
        }
    }

    /// Returns the parts of the key `id` that the caller may read.
    pub fn reads(
        &mut self,
        id: &KeyId,
        facts: &KeyFacts,
        aliases: &[Arc<str>],
    ) -> Result<KeyReads, Failure> {
        let requester = self.requester;
        let name = KeyName {
            account: requester.caller.account,
            region: requester.region.clone(),
            id: id.clone(),
        };
        let reads = self.without_grants(&name.arn(), facts, aliases);
        // Of `ACTIONS`, a grant can allow only DescribeKey. So the whole key is loaded and
        // evaluated only if the policies deny DescribeKey and a grant may name the caller.
        let is_named = |grantees: &[GrantParty]| {
            grantees
                .iter()
                .any(|grantee| self.grantee_names.contains(grantee))
        };
        if reads.allows(KeyRead::Metadata) || !facts.grantees.as_deref().is_none_or(is_named) {
            return Ok(reads);
        }
        match requester.core.records.key(&name)? {
            Some(key) => KeyReads::of(requester, &key),
            None => Ok(KeyReads::default()),
        }
    }

    fn without_grants(&mut self, arn: &str, facts: &KeyFacts, aliases: &[Arc<str>]) -> KeyReads {
        let (requester, resource_ref) = (self.requester, ResourceRef::Own(arn, &facts.tags));
        let no_input = |_: &mut Keys<'_>| {};
        // The condition keys have the same values for all of `ACTIONS`, so one context serves them
        // all.
        let request = requester.context(ACTIONS[0], &resource_ref, &no_input);
        let context = KeyContext {
            request: &request,
            traits: facts.traits,
            aliases,
        };
        self.classifier
            .classify(arn, &facts.policy, &context, &mut self.signature);
        if let Some(reads) = self.decided.get(&self.signature) {
            return *reads;
        }
        let policy = facts.policy.policy(&ACTIONS);
        let reads = KeyReads(ACTIONS.map(|action| {
            let decision = requester.evaluate(
                action,
                &resource_ref,
                &context,
                ResourcePolicy::Sole(&policy),
                &[],
                decide,
            );
            matches!(decision.outcome, Outcome::Allowed)
        }));
        if self.decided.len() < SIGNATURES_MAX {
            self.decided.insert(self.signature.clone(), reads);
        }
        reads
    }
}

impl Context for KeyContext<'_> {
    fn values(&self, key: &str) -> Result<Values<'_>, Undetermined> {
        match key.strip_prefix("kms:") {
            Some("resourcealiases") if self.aliases.len() > ALIASES_PER_KEY_MAX => {
                Err(Undetermined)
            }
            Some("resourcealiases") => Ok(Values::Many(
                self.aliases.iter().map(|alias| (&**alias).into()).collect(),
            )),
            Some(name) => match self.traits.values(name) {
                Values::Absent => self.request.values(key),
                found => Ok(found),
            },
            None if key.starts_with("iam:resourcetag/") => Ok(Values::Absent),
            None => self.request.values(key),
        }
    }
}
