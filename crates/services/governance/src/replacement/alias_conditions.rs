//! Finds the statements whose meaning for the former key changes when it loses its aliases, because
//! they test kms:ResourceAliases. No replacement may widen the access to that key.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};
use strongroom_aws::strongroom::ReplacementFindingType as Type;
use strongroom_core::failure::Failure;
use strongroom_core::storage::key::KeyName;
use strongroom_policy::{
    Caller, CallerKind, Case, CompiledPolicy, Grammar, MapContext, Policy, Resource, ResourcePolicy,
};

use super::Replacement;
use super::access::{self, Access};
use super::documents::{conditions, statements, texts};

const ALIASES_KEY: &str = "kms:resourcealiases";

/// How a statement changes for the former key.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Effect {
    AllowEnds,
    DenyEnds,
    AllowBegins,
    DenyBegins,
}

/// Reports the affected policies, and returns whether one would allow more.
pub(super) fn report(run: &mut Replacement<'_>, access: &Access) -> Result<bool, Failure> {
    let (key_policy, guardrail) = (access.policy.to_string(), access::guardrail(run.call)?);
    let mentions = access.mentions.iter();
    let documents = mentions
        .map(|(label, mention)| (label.as_str(), &mention.text))
        .chain([("the key policy", &key_policy)])
        .chain(
            guardrail
                .iter()
                .map(|text| ("the account's guardrail", text)),
        );
    let (arn, mut is_wider) = (run.former.arn.clone(), false);
    for (label, document) in documents {
        for effect in effects(document, &run.former.name, &access.aliases) {
            let (what, verb) = match effect {
                Effect::AllowEnds => ("An Allow", "stops"),
                Effect::DenyEnds => ("A Deny", "stops"),
                Effect::AllowBegins => ("An Allow", "starts"),
                Effect::DenyBegins => ("A Deny", "starts"),
            };
            let text = format!(
                "{what} in {label} tests kms:ResourceAliases, and {verb} applying to the former key \
                 when its aliases move."
            );
            let remedy = match effect {
                Effect::AllowEnds | Effect::DenyEnds => {
                    format!(
                        "Add to that policy a copy of the statement without the test, for the \
                         resource {arn}. Remove that copy once the former key is deleted."
                    )
                }
                Effect::AllowBegins | Effect::DenyBegins => {
                    format!("Exclude {arn} from that statement with NotResource.")
                }
            };
            if matches!(effect, Effect::DenyEnds | Effect::AllowBegins) {
                is_wider = true;
                run.add_problem(format!("{text} {remedy}"));
            } else if run.is_rehearsal {
                run.add_with(Type::FailingCaller, text, Some(&remedy));
            }
        }
    }
    Ok(is_wider)
}

/// Returns the changes in `document`, apart from statements that have a copy for the key's ARN.
pub(super) fn effects(document: &str, key: &KeyName, aliases: &[String]) -> BTreeSet<Effect> {
    if !document.to_ascii_lowercase().contains(ALIASES_KEY) {
        return BTreeSet::new();
    }
    let policy = document.parse().unwrap_or_default();
    let has_copy = |statement: &Value| {
        statements(&policy).iter().any(|other| {
            let is_same = |name| other.get(name) == statement.get(name);
            ["Effect", "Action", "NotAction", "Principal", "NotPrincipal"]
                .into_iter()
                .all(is_same)
                && texts(other, "Resource").any(|resource| resource == key.arn())
                && conditions(other)
                    .eq(conditions(statement).filter(|(_, name, _)| !is_alias_test(name)))
        })
    };
    let effect = |statement: &Value| {
        let is_allow = statement
            .get("Effect")
            .is_some_and(|effect| effect == "Allow");
        match (
            applies(statement, key, aliases),
            applies(statement, key, &[]),
            is_allow,
        ) {
            (true, false, _) if has_copy(statement) => None,
            (true, false, true) => Some(Effect::AllowEnds),
            (true, false, false) => Some(Effect::DenyEnds),
            (false, true, true) => Some(Effect::AllowBegins),
            (false, true, false) => Some(Effect::DenyBegins),
            _ => None,
        }
    };
    statements(&policy).iter().filter_map(effect).collect()
}

fn is_alias_test(name: &str) -> bool {
    name.eq_ignore_ascii_case(ALIASES_KEY)
}

/// Has the evaluator decide whether the resources and alias tests of `statement` select `key`.
fn applies(statement: &Value, key: &KeyName, aliases: &[String]) -> bool {
    let mut reduced = Map::from_iter([
        ("Effect".to_owned(), json!("Allow")),
        ("Action".to_owned(), json!("*")),
    ]);
    // A variable has no value here, but can select the key for some caller.
    let resources = ["Resource", "NotResource"]
        .into_iter()
        .find_map(|name| Some((name, statement.get(name)?.clone())));
    let fixed = resources.filter(|(_, patterns)| !patterns.to_string().contains("${"));
    let (name, patterns) = fixed.unwrap_or_else(|| ("Resource", json!("*")));
    reduced.insert(name.to_owned(), patterns);
    let tests = conditions(statement).filter(|(_, name, _)| is_alias_test(name));
    let tests = Map::from_iter(
        tests.map(|(operator, name, values)| (operator.clone(), json!({ name: values }))),
    );
    if tests.is_empty() {
        return false;
    }
    reduced.insert("Condition".to_owned(), tests.into());
    let document = json!({"Version": "2012-10-17", "Statement": [reduced]}).to_string();
    let Ok(policy) = Policy::parse_stored(&document, Grammar::Identity) else {
        return false;
    };
    let (arn, mut context) = (key.arn(), MapContext::default());
    context.set_many(ALIASES_KEY, aliases.to_vec());
    let case = Case {
        action: "kms:Decrypt",
        resource: Resource {
            arn: Some(&arn),
            owner: key.account,
        },
        caller: &Caller {
            account: key.account,
            arn: "",
            kind: CallerKind::Root,
        },
        context: &context,
        guardrails: &[],
        resource_policy: ResourcePolicy::None,
        identity: &[],
        boundary: None,
        session: None,
        grants: &[],
    };
    CompiledPolicy::new(&policy)
        .matches(&case)
        .is_ok_and(|found| !found.is_empty())
}
