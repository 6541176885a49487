//! Rejects new bucket policies with parts that can never match, such as a Deny of a misspelled
//! action. Stored policies are never validated again.

use std::fmt;

use super::names::{
    BUCKET_ACTIONS, EXISTING_TAG, GLOBAL_KEYS, OBJECT_ACTIONS, OTHER_KEYS, SCOPED_KEYS,
    SESSION_KEY_SERVICES,
};
use crate::document::{Effect, Listed, Statement};
use crate::pattern::matches_ignoring_case;
use crate::policy::Policy;

/// Why a statement is invalid, with the offending value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InvalidStatement<'p> {
    /// This required element is missing.
    Missing(&'static str),
    /// Allow is combined with NotPrincipal.
    AllowWithNotPrincipal,
    /// The action matches no S3 action on buckets or objects.
    Action(&'p str),
    /// The resource is outside the bucket.
    Resource(&'p str),
    /// The action applies to none of the statement's resources.
    ActionWithoutResource(&'p str),
    /// The condition key does not exist.
    ConditionKey(&'p str),
    /// None of the statement's actions has this condition key.
    ConditionWithoutAction(&'p str),
}

/// Each message starts with the text that S3 returns.
impl fmt::Display for InvalidStatement<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Missing(element) => write!(out, "Missing required field {element}"),
            Self::AllowWithNotPrincipal => write!(
                out,
                "Invalid principal in policy: use NotPrincipal only with Deny"
            ),
            Self::Action(action) => write!(out, "Policy has invalid action: {action}"),
            Self::Resource(resource) => write!(out, "Policy has invalid resource: {resource}"),
            Self::ActionWithoutResource(action) => write!(
                out,
                "Action does not apply to any resource(s) in statement: {action}. Bucket actions \
                 need the bucket's ARN; object actions need that ARN followed by /* or a key"
            ),
            Self::ConditionKey(key) => write!(out, "Policy has an invalid condition key: {key}"),
            Self::ConditionWithoutAction(key) => write!(
                out,
                "Conditions do not apply to combination of actions and resources in statement: \
                 {key}"
            ),
        }
    }
}

/// Validates a new policy for the bucket `bucket_arn`.
///
/// # Errors
/// The first problem found.
pub fn validate<'p>(policy: &'p Policy, bucket_arn: &str) -> Result<(), InvalidStatement<'p>> {
    policy.statements().iter().try_for_each(|statement| {
        if let (Effect::Allow, Some(Listed::AllBut(_))) = (statement.effect, &statement.principals)
        {
            return Err(InvalidStatement::AllowWithNotPrincipal);
        }
        let candidates = actions_on_resources(statement, bucket_arn)?;
        let actions = matched_actions(statement, candidates)?;
        let mut conditions = statement.conditions.iter();
        conditions.try_for_each(|condition| {
            check_key(&condition.key, &actions)?;
            check_deny_by_tag(statement, &condition.key, &actions)
        })
    })
}

/// Returns all actions that apply to at least one resource of `statement`.
fn actions_on_resources<'p>(
    statement: &'p Statement,
    bucket_arn: &str,
) -> Result<Vec<&'static str>, InvalidStatement<'p>> {
    let resources = statement.resources.as_ref();
    let resources = resources.ok_or(InvalidStatement::Missing("Resource"))?;
    let (mut bucket, mut some_objects, mut all_objects) = (false, false, false);
    for resource in resources.values() {
        match resource.strip_prefix(bucket_arn) {
            None if resource == "*" => (bucket, all_objects) = (true, true),
            Some("") => bucket = true,
            // No object has an empty key.
            Some("/") => {}
            Some("/*") => all_objects = true,
            Some(path) if path.starts_with('/') => some_objects = true,
            _ => return Err(InvalidStatement::Resource(resource)),
        }
    }
    let (bucket, objects) = match resources {
        Listed::These(_) => (bucket, some_objects || all_objects),
        Listed::AllBut(_) => (!bucket, !all_objects),
    };
    let on_bucket = BUCKET_ACTIONS.iter().filter(|_| bucket);
    let on_objects = OBJECT_ACTIONS.iter().filter(|_| objects);
    Ok(on_bucket.chain(on_objects).copied().collect())
}

/// Returns the `candidates` that the Action or NotAction element of `statement` matches.
fn matched_actions<'p>(
    statement: &'p Statement,
    mut candidates: Vec<&'static str>,
) -> Result<Vec<&'static str>, InvalidStatement<'p>> {
    let listed = statement.actions.as_ref();
    let listed = listed.ok_or(InvalidStatement::Missing("Action"))?;
    let (patterns, is_negated) = (listed.values(), matches!(listed, Listed::AllBut(_)));
    for pattern in patterns {
        let matches = |action: &&str| matches_action(pattern, action);
        if !BUCKET_ACTIONS.iter().chain(OBJECT_ACTIONS).any(matches) {
            return Err(InvalidStatement::Action(pattern));
        }
        if !is_negated && !candidates.iter().any(matches) {
            return Err(InvalidStatement::ActionWithoutResource(pattern));
        }
    }
    candidates
        .retain(|action| patterns.iter().any(|one| matches_action(one, action)) != is_negated);
    if candidates.is_empty() {
        return Err(InvalidStatement::ActionWithoutResource("NotAction"));
    }
    Ok(candidates)
}

fn matches_action(pattern: &str, action: &str) -> bool {
    match pattern.split_once(':') {
        Some((service, name)) => {
            service.eq_ignore_ascii_case("s3") && matches_ignoring_case(name, action)
        }
        None => pattern == "*",
    }
}

fn check_key<'p>(key: &'p str, actions: &[&str]) -> Result<(), InvalidStatement<'p>> {
    let unknown = InvalidStatement::ConditionKey(key);
    let (prefix, name) = key.split_once(':').ok_or(unknown)?;
    let is_known = match prefix.to_ascii_lowercase().as_str() {
        "aws" => matches_any(GLOBAL_KEYS, name),
        "s3" => match SCOPED_KEYS.iter().find(|(keys, _)| matches_any(keys, name)) {
            Some((_, scope)) if actions.iter().any(|action| matches_any(scope, action)) => true,
            Some(_) => return Err(InvalidStatement::ConditionWithoutAction(key)),
            None => matches_any(OTHER_KEYS, name),
        },
        "kms" => return Err(InvalidStatement::ConditionWithoutAction(key)),
        service if SESSION_KEY_SERVICES.contains(&service) => true,
        // Any other prefix must be the host of an identity provider. On a private network a host
        // can lack a dot, and it is then recognized by a standard claim.
        host => {
            // A port puts another colon before the claim.
            let claim = name.rsplit(':').next().unwrap_or(name);
            host.contains('.') || matches_any(&["amr", "aud", "sub"], claim)
        }
    };
    is_known.then_some(()).ok_or(unknown)
}

/// If a Deny tests `s3:ExistingObjectTag`, requires each action that it lists to support that
/// condition key. `DeleteObject` and `PutObject` do not, so listing them beside `GetObject` would
/// only appear to protect the object.
fn check_deny_by_tag<'p>(
    statement: &Statement,
    key: &'p str,
    actions: &[&str],
) -> Result<(), InvalidStatement<'p>> {
    let is_tag = key
        .split_once(':')
        .is_some_and(|(_, name)| matches_ignoring_case(EXISTING_TAG, name));
    if is_tag
        && statement.effect == Effect::Deny
        && let Some(Listed::These(patterns)) = &statement.actions
    {
        for pattern in patterns {
            let mut matched = actions.to_vec();
            matched.retain(|action| matches_action(pattern, action));
            check_key(key, &matched)?;
        }
    }
    Ok(())
}

fn matches_any(patterns: &[&str], name: &str) -> bool {
    patterns
        .iter()
        .any(|pattern| matches_ignoring_case(pattern, name))
}
