//! Groups resources by the statements that match them, so that one decision serves a whole group.
//!
//! A decision depends only on the effect of each statement and on whether it matches. A
//! [`Signature`] records exactly that for one resource and a fixed *action list* of at most 32
//! actions. The condition keys must have the same values for all of these actions.

use std::collections::HashSet;
use std::sync::Arc;

use super::{CompiledPolicy, CompiledStatement, PolicyRequest, Resources};
use crate::case::{Caller, Word};
use crate::context::{Context, Undetermined};
use crate::context_cache::ContextCache;
use crate::document::{Effect, Listed, Statement};
use crate::pattern::ActionPattern;
use crate::policy::Policy;
use crate::resource::{ResourcePattern, split_arn};

/// The estimated memory of a principal, resource or condition value, apart from its text.
const VALUE_BYTES: usize = 96;

/// The statements of a resource policy that cover any action of the action list.
pub struct Excerpt(Box<[Arc<Rule>]>);

/// Shares equal statements between excerpts.
#[derive(Default)]
pub struct StatementPool {
    rules: HashSet<Arc<Rule>>,
    /// When the pool has more rules than this, those that no excerpt uses are dropped.
    sweep_above: usize,
}

/// The statements that match one resource. For one caller, resources with equal signatures have
/// equal decisions, apart from grants.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub struct Signature {
    resource: Vec<(u32, Effect, Match)>,
    caller: Vec<Match>,
}

/// Computes the signatures of resources for one caller.
pub struct Classifier<'c> {
    caller: Caller<'c>,
    boundary: Option<&'c CompiledPolicy>,
    /// The caller's statements that can match one resource and not another.
    varying: Vec<&'c CompiledStatement>,
}

type Match = Result<Option<Word>, Undetermined>;

/// A statement without its Sid, whose actions are replaced by one bit for each action of the action
/// list.
#[derive(PartialEq, Eq, Hash)]
struct Rule {
    actions: u32,
    statement: CompiledStatement,
}

impl StatementPool {
    /// Returns the excerpt of `policy`, and an estimate of its memory in bytes. Statements that
    /// another excerpt already holds are not counted.
    pub fn excerpt(&mut self, policy: &Policy, actions: &[&str]) -> (Excerpt, usize) {
        if self.rules.len() > self.sweep_above {
            self.rules.retain(|rule| Arc::strong_count(rule) > 1);
            self.sweep_above = self.rules.len() + self.rules.len() / 16;
        }
        let (mut rules, mut bytes) = (Vec::new(), 0);
        for written in policy.statements() {
            let mut statement = CompiledStatement::new(policy, written);
            let covered = with_bits(actions).filter(|(_, action)| statement.has_action(action));
            let actions: u32 = covered.map(|(bit, _)| bit).sum();
            if actions == 0 {
                continue;
            }
            (statement.sid, statement.actions) = (None, None);
            let rule = Rule { actions, statement };
            let known = self.rules.get(&rule);
            if known.is_none_or(|known| Arc::strong_count(known) == 1) {
                bytes += estimated_bytes(written);
            }
            let rule = known.cloned().unwrap_or_else(|| Arc::new(rule));
            self.rules.insert(Arc::clone(&rule));
            rules.push(rule);
        }
        bytes += size_of_val(rules.as_slice());
        (Excerpt(rules.into()), bytes)
    }
}

impl Excerpt {
    /// Returns a policy that is equivalent to the original for `actions`, which must be the list
    /// that this excerpt was made with.
    pub fn policy(&self, actions: &[&str]) -> CompiledPolicy {
        let statements = self.0.iter().map(|rule| {
            let covered = with_bits(actions).filter(|(bit, _)| rule.actions & bit != 0);
            let patterns = covered.map(|(_, action)| ActionPattern::new(action));
            CompiledStatement {
                actions: Some(Listed::These(patterns.collect())),
                ..rule.statement.clone()
            }
        });
        CompiledPolicy {
            index: None,
            statements: statements.collect(),
        }
    }
}

impl<'c> Classifier<'c> {
    /// Creates a classifier for the action list `actions`. `policies` are all guardrails, identity
    /// policies and session policies of the caller.
    pub fn new(
        caller: Caller<'c>,
        boundary: Option<&'c CompiledPolicy>,
        policies: impl Iterator<Item = &'c CompiledPolicy>,
        actions: &[&str],
    ) -> Self {
        let statements = policies
            .chain(boundary)
            .flat_map(|policy| policy.statements.iter());
        let varying = statements.filter(|statement| {
            !is_unconditional(statement)
                && actions.iter().any(|action| statement.has_action(action))
        });
        Self {
            caller,
            boundary,
            varying: varying.collect(),
        }
    }

    /// Replaces `signature` with that of the resource `arn`.
    pub fn classify(
        &self,
        arn: &str,
        policy: &Excerpt,
        context: &dyn Context,
        signature: &mut Signature,
    ) {
        let question = PolicyRequest {
            action: "",
            resource: split_arn(arn),
            caller: &self.caller,
            boundary: self.boundary,
            context_cache: ContextCache::of(context),
            favoured: None,
        };
        signature.resource.clear();
        for rule in &policy.0 {
            let found = match_any_action(&rule.statement, &question);
            if found != Ok(None) {
                signature
                    .resource
                    .push((rule.actions, rule.statement.effect, found));
            }
        }
        signature.caller.clear();
        for statement in &self.varying {
            signature
                .caller
                .push(match_any_action(statement, &question));
        }
    }
}

fn match_any_action<'q>(statement: &'q CompiledStatement, question: &PolicyRequest<'q>) -> Match {
    let Some(word) = statement.names(question) else {
        return Ok(None);
    };
    Ok(
        (statement.has_resource(question)? && statement.holds(&question.context_cache)?)
            .then_some(word),
    )
}

fn is_unconditional(statement: &CompiledStatement) -> bool {
    statement.clauses.is_empty()
        && matches!(&statement.resources, Resources::Listed(listed)
            if listed.values() == [ResourcePattern::Everything])
}

fn with_bits<'a>(actions: &'a [&'a str]) -> impl Iterator<Item = (u32, &'a str)> {
    (0..u32::BITS)
        .map(|index| 1 << index)
        .zip(actions.iter().copied())
}

fn estimated_bytes(statement: &Statement) -> usize {
    let principals = statement.principals.iter().flat_map(Listed::values);
    let resources = statement.resources.iter().flat_map(Listed::values);
    let conditions = statement.conditions.iter();
    let texts = resources.chain(conditions.flat_map(|test| test.values.iter().chain([&test.key])));
    size_of::<Rule>()
        + principals.count() * VALUE_BYTES
        + texts.map(|text| VALUE_BYTES + text.len()).sum::<usize>()
}
