//! Finds mistyped names. IAM accepts any action in a policy, so a typo silently matches nothing.

use strongroom_aws::json::Json;
use strongroom_aws::s3::operation::ROUTES;
use strongroom_policy::{Grammar, Listed, Policy, matches_pattern};

use crate::call::Call;
use crate::catalog::Catalog;
use crate::operation::Input;

/// The services for which this server knows every action, so that an unknown action must be a
/// mistake. In other services, AWS has many valid actions that this server lacks.
const COMPLETE_SERVICES: [&str; 3] = ["kms:", "secretsmanager:", "strongroom:"];
/// Valid actions that appear in no operation's list of actions.
const OTHER_ACTIONS: [&str; 1] = ["kms:SynchronizeMultiRegionKey"];
/// The most edits between a name and the one that is suggested for it.
const EDITS_MAX: usize = 2;
/// The most actions of one policy that are checked.
const ACTIONS_MAX: usize = 256;

/// Returns the candidate that `name` is most likely a typo of.
pub fn nearest<S: AsRef<str>>(name: &str, candidates: impl IntoIterator<Item = S>) -> Option<S> {
    let name = name.to_lowercase();
    candidates
        .into_iter()
        .filter(|candidate| candidate.as_ref().len().abs_diff(name.len()) <= EDITS_MAX)
        .map(|candidate| {
            (
                strsim::osa_distance(&name, &candidate.as_ref().to_lowercase()),
                candidate,
            )
        })
        .filter(|(edits, _)| *edits <= EDITS_MAX && edits * 2 <= name.len())
        .min_by_key(|(edits, _)| *edits)
        .map(|(_, candidate)| candidate)
}

/// Returns the actions of this server, some of them repeatedly.
pub fn known_actions(catalog: &Catalog) -> impl Iterator<Item = &'static str> {
    let of_objects = ROUTES
        .iter()
        .flat_map(|route| std::iter::once(route.action).chain(route.version_action));
    let of_operations = catalog
        .rows()
        .iter()
        .flat_map(|row| row.op.actions)
        .copied();
    of_operations.chain(of_objects).chain(OTHER_ACTIONS)
}

/// Returns a warning for each action in a policy of any type that seems to be mistyped.
pub fn unknown_actions(catalog: &Catalog, document: &str) -> Vec<String> {
    let grammars = [Grammar::Identity, Grammar::Key, Grammar::Trust];
    let policy = grammars
        .into_iter()
        .find_map(|grammar| Policy::parse_stored(document, grammar).ok());
    policy.map_or_else(Vec::new, |policy| unknown_actions_in(catalog, &policy))
}

/// As [`unknown_actions`], for a parsed policy.
pub fn unknown_actions_in(catalog: &Catalog, policy: &Policy) -> Vec<String> {
    let known =
        Vec::from_iter(known_actions(catalog).map(|action| (action, action.to_ascii_lowercase())));
    let statements = policy.statements().iter();
    let written = statements
        .flat_map(|statement| &statement.actions)
        .flat_map(Listed::values);
    let warnings = written.take(ACTIONS_MAX).filter_map(|action| {
        let pattern = action.to_ascii_lowercase();
        let (service, name) = pattern.split_once(':')?;
        if known
            .iter()
            .any(|(_, known)| matches_pattern(&pattern, known))
        {
            return None;
        }
        // The candidates are the actions of the same service, and the same action in another
        // service, in case the service is mistyped. A service name of up to three letters is never
        // taken for a typo: `sns` is within two edits of `kms`, but is a real service.
        let related = known.iter().filter(|(_, known)| {
            known
                .split_once(':')
                .is_some_and(|(own_service, own_name)| {
                    own_service == service || (own_name == name && service.len() > "kms".len())
                })
        });
        match nearest(action, related.map(|(known, _)| *known)) {
            Some(meant) => Some(format!("{action} matches no action; did you mean {meant}?")),
            None => COMPLETE_SERVICES
                .iter()
                .any(|service| pattern.starts_with(service))
                .then(|| format!("{action} matches no action")),
        }
    });
    warnings.collect()
}

/// Logs the first unknown action of a policy that `call` has saved. The client is not told, because
/// AWS's responses have no place for a warning.
pub(crate) fn warn_of_saved_policy(call: &Call<'_>) {
    let document = match &call.input {
        Input::Form(form) => form
            .get("PolicyDocument")
            .or_else(|| form.get("AssumeRolePolicyDocument")),
        Input::Json(json) | Input::Cbor(json) => {
            match json.get("Policy").or_else(|| json.get("ResourcePolicy")) {
                Some(Json::String(document)) => Some(&**document),
                _ => None,
            }
        }
    };
    let warnings = document.map(|document| unknown_actions(call.core.catalog, document));
    if let Some(warning) = warnings.iter().flatten().next() {
        tracing::warn!(
            request_id = call.request_id,
            operation = call.op.name,
            warning,
            "a saved policy has an unknown action"
        );
    }
}
