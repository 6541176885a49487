//! Points out the statements that fail to allow a request for one common mistake.

use strongroom_core::access::spelling::nearest;
use strongroom_policy::{Effect, Listed, Statement, matches_pattern};

use super::asked::Resource;

/// Describes the mistake, if `statement` has exactly one. `aliases` are the ARNs of a key's aliases.
pub(super) fn mistake(
    statement: &Statement,
    action: &str,
    resource: &Resource,
    aliases: &[String],
) -> Option<String> {
    let (Effect::Allow, Some(Listed::These(actions)), Some(Listed::These(patterns))) =
        (statement.effect, &statement.actions, &statement.resources)
    else {
        return None;
    };
    let lower = action.to_ascii_lowercase();
    let has_action = actions
        .iter()
        .any(|pattern| matches_pattern(&pattern.to_ascii_lowercase(), &lower));
    let matching = |arn: &str| {
        patterns
            .iter()
            .find(|pattern| matches_pattern(pattern, arn))
    };
    let arn = resource.arn();
    match (has_action, matching(arn), resource) {
        (false, Some(pattern), _) => {
            let service = lower.split_inclusive(':').next()?;
            let is_related = actions
                .iter()
                .any(|other| other.to_ascii_lowercase().starts_with(service));
            // A statement about all resources is usually there for another purpose.
            let is_general = pattern == "*" && !statement.conditions.is_empty();
            match nearest(action, actions) {
                _ if is_general => None,
                Some(similar) => Some(format!("has {similar}, but not {action}")),
                None => is_related.then(|| format!("covers the resource, but lacks {action}")),
            }
        }
        (true, None, Resource::Secret(_)) => {
            let (stem, _) = arn.rsplit_once('-')?;
            if let Some(pattern) = matching(stem) {
                return Some(format!(
                    "names the secret without the suffix of its ARN; write {pattern}-??????"
                ));
            }
            let is_namesake = |pattern: &String| {
                pattern.len() == arn.len() && pattern.starts_with(&format!("{stem}-"))
            };
            patterns.iter().any(is_namesake).then(|| {
                format!("has the suffix of another secret of this name; write {stem}-??????")
            })
        }
        (true, None, Resource::Key(..)) => {
            let alias = aliases.iter().find_map(|alias| matching(alias))?;
            Some(format!(
                "names the alias {alias}, which does not stand for its key; write {arn}"
            ))
        }
        (true, None, _) => {
            let pattern = matching(&arn.replace(":parameter/", ":parameter//"))?;
            Some(format!("has two slashes after 'parameter' in {pattern}"))
        }
        _ => None,
    }
}
