//! The definition of a public policy for Block Public Access (S3 User Guide, "The meaning of
//! 'public'").

use crate::context::folds_to;
use crate::document::{Comparison, Condition, Effect, Listed, SetOperator, Statement};
use crate::policy::Policy;
use crate::principal::Principal;
use crate::resource::split_arn;
use crate::value::parse_block;

/// Condition keys that make a statement non-public if it requires fixed values for them.
const RESTRICTING_KEYS: &[&str] = &[
    "aws:principalaccount",
    "aws:principalarn",
    "aws:principalorgid",
    "aws:principalorgpaths",
    "aws:sourceaccount",
    "aws:sourcearn",
    "aws:sourceorgid",
    "aws:sourceorgpaths",
    "aws:sourceowner",
    "aws:sourcevpc",
    "aws:sourcevpce",
    "aws:userid",
    "s3:dataaccesspointaccount",
    "s3:dataaccesspointarn",
];
/// An address range whose prefix is shorter than this counts as public. No private IPv4 range has a
/// shorter prefix.
const IPV4_PREFIX_MIN: u32 = 8;
const IPV6_PREFIX_MIN: u32 = 32;

/// Returns whether a statement allows access to any principal without restricting it to fixed
/// identities or networks.
pub fn is_public(policy: &Policy) -> bool {
    policy.statements().iter().any(|statement| {
        statement.effect == Effect::Allow
            && names_anyone(statement)
            && !statement.conditions.iter().any(restricts)
    })
}

fn names_anyone(statement: &Statement) -> bool {
    match &statement.principals {
        Some(Listed::These(principals)) => principals.contains(&Principal::Anyone),
        // NotPrincipal with Allow matches no caller.
        Some(Listed::AllBut(_)) | None => false,
    }
}

fn restricts(condition: &Condition) -> bool {
    let operator = &condition.operator;
    // IfExists and ForAllValues both match requests that lack the key, so they restrict nothing.
    if operator.if_exists || operator.set == Some(SetOperator::ForAllValues) {
        return false;
    }
    let key = condition.key.to_ascii_lowercase();
    let mut values = condition.values.iter();
    match operator.comparison {
        Comparison::IpAddress => key == "aws:sourceip" && values.all(|value| is_narrow(value)),
        Comparison::StringEquals
        | Comparison::StringEqualsIgnoreCase
        | Comparison::StringLike
        | Comparison::ArnEquals
        | Comparison::ArnLike => {
            RESTRICTING_KEYS.contains(&key.as_str()) && values.all(|value| is_fixed(&key, value))
        }
        _ => false,
    }
}

fn is_fixed(key: &str, value: &str) -> bool {
    let value = match split_arn(value) {
        // The name of an access point may vary if its account does not.
        Some([.., account, _]) if key == "s3:dataaccesspointarn" => account,
        _ => value,
    };
    // Every unsigned request has "anonymous" as its aws:userid and aws:PrincipalAccount.
    !value.contains(['*', '?', '$']) && !folds_to(value, "anonymous")
}

/// Returns whether `range` is too small to count as public. It uses the evaluator's parser, so that
/// this check and the evaluator agree on the addresses in a range.
fn is_narrow(range: &str) -> bool {
    match parse_block(range) {
        Some(block) if block.is_ipv4() => block.prefix_length() >= IPV4_PREFIX_MIN,
        Some(block) => block.prefix_length() >= IPV6_PREFIX_MIN,
        None => false,
    }
}
