//! Decides which parameters GetParametersByPath omits (docs/design/parameters.md, "Authorization").

use strongroom_policy::{
    At, Case, CompiledPolicy, Context, Coverage, PolicyType, Resource, Undetermined, Values,
};

/// The action that reads a path.
pub const BY_PATH: &str = "ssm:GetParametersByPath";
/// The beginnings of the condition keys for the tags of a parameter, in lower case.
pub const TAG_PREFIXES: [&str; 2] = ["aws:resourcetag/", "ssm:resourcetag/"];
const ACTIONS: [&str; 3] = ["ssm:GetParameter", "ssm:GetParameters", BY_PATH];

/// A request about any parameter, whatever its tags.
struct AnyTags<'c>(&'c dyn Context);

impl Context for AnyTags<'_> {
    fn values(&self, key: &str) -> Result<Values<'_>, Undetermined> {
        match TAG_PREFIXES.iter().any(|prefix| key.starts_with(prefix)) {
            true => Err(Undetermined),
            false => self.0.values(key),
        }
    }
}

/// Returns whether a policy denies reading the parameter of `case`, and does not spare its path.
pub fn is_hidden(case: &Case<'_>) -> Result<bool, Undetermined> {
    let listing = Case {
        action: BY_PATH,
        context: &AnyTags(case.context),
        ..*case
    };
    let mut result = Ok(false);
    for (_, _, policy) in policies(case) {
        for action in ACTIONS {
            match policy.denies_member(&Case { action, ..*case }, &listing) {
                Ok(true) => return Ok(true),
                Ok(false) => {}
                Err(undetermined) => result = Err(undetermined),
            }
        }
    }
    result
}

/// Returns the statements that can hide parameters below the path of `case`.
pub fn denials_below(case: &Case<'_>) -> Vec<(At, Coverage)> {
    let path = case.resource.arn.unwrap_or_default();
    let prefix = format!("{}/", path.trim_end_matches('/'));
    let listing = Case {
        action: BY_PATH,
        resource: Resource {
            arn: Some(&prefix),
            ..case.resource
        },
        context: &AnyTags(case.context),
        ..*case
    };
    let mut found = Vec::new();
    for (policy_type, index, policy) in policies(case) {
        for (statement, coverage) in policy.member_denials(&ACTIONS, &listing) {
            let at = At {
                policy_type,
                policy: index,
                statement,
            };
            found.push((at, coverage));
        }
    }
    found
}

/// Returns the ARNs of the paths above a parameter, with and without a trailing slash. Only a
/// recursive read reaches it from further than its parent.
pub fn paths_above(arn: &str, is_recursive: bool) -> impl Iterator<Item = &str> {
    let height = if is_recursive { usize::MAX } else { 1 };
    let slashes = arn.rmatch_indices('/').take(height);
    let paths = slashes.flat_map(|(at, _)| [arn.get(..at), arn.get(..=at)]);
    paths.flatten().filter(|path| path.contains('/'))
}

/// Returns false if no parameter can be hidden from the caller of `case`.
pub(crate) fn is_possible(case: &Case<'_>) -> bool {
    policies(case).any(|(_, _, policy)| ACTIONS.iter().any(|action| policy.could_deny(action)))
}

/// Returns each policy with its type, and its index among those of that type.
fn policies<'c>(case: &Case<'c>) -> impl Iterator<Item = (PolicyType, usize, &'c CompiledPolicy)> {
    let lists = [
        (PolicyType::Guardrail, case.guardrails),
        (PolicyType::Identity, case.identity),
        (PolicyType::Session, case.session.unwrap_or_default()),
    ];
    let listed = lists.into_iter().flat_map(|(policy_type, list)| {
        let numbered = list.iter().enumerate();
        numbered.map(move |(index, policy)| (policy_type, index, *policy))
    });
    listed.chain(
        case.boundary
            .map(|policy| (PolicyType::Boundary, 0, policy)),
    )
}
