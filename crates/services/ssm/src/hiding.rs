//! Decides which parameters GetParametersByPath omits (docs/design/parameters.md, "Authorization").

use strongroom_policy::{Case, CompiledPolicy, Context, Resource, Undetermined, Values};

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

/// Returns whether a policy denies reading the parameter of `case`. A Deny does not count if its
/// NotAction exempts reading by path, and it covers all parameters alike.
pub fn is_hidden(case: &Case<'_>) -> Result<bool, Undetermined> {
    // INVARIANT: the requested path has no say, or a longer one would reveal a denied subtree.
    let root = Case {
        action: BY_PATH,
        resource: Resource {
            arn: case
                .resource
                .arn
                .and_then(|arn| arn.split_inclusive('/').next()),
            ..case.resource
        },
        context: &AnyTags(case.context),
        ..*case
    };
    let mut result = Ok(false);
    for policy in policies(case) {
        for action in ACTIONS {
            match policy.denies_member(
                &Case { action, ..*case },
                &root,
                root.resource.arn.unwrap_or_default(),
            ) {
                Ok(true) => return Ok(true),
                Ok(false) => {}
                Err(undetermined) => result = Err(undetermined),
            }
        }
    }
    result
}

/// Returns false if no parameter can be hidden from the caller of `case`.
pub(crate) fn is_possible(case: &Case<'_>) -> bool {
    policies(case).any(|policy| ACTIONS.iter().any(|action| policy.could_deny(action)))
}

fn policies<'c>(case: &Case<'c>) -> impl Iterator<Item = &'c CompiledPolicy> {
    let lists = [
        case.guardrails,
        case.identity,
        case.session.unwrap_or_default(),
    ];
    lists.into_iter().flatten().copied().chain(case.boundary)
}
