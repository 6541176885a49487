//! The principals that a resource's policy or grants admit, apart from the account's users and roles.

use strongroom_core::access::authorize::Requester;
use strongroom_core::access::spelling::unknown_actions_in;
use strongroom_core::failure::Failure;
use strongroom_policy::PolicyType;

use super::assets::Asset;
use crate::access::directory::Directory;
use crate::access::evaluator::Evaluator;
use crate::access::subject::Kind;
use crate::access::subjects::{List, others};
use crate::permissions::may_read_policy;

/// Returns a note for each of them, and for each unknown action in that policy. The `evaluator`
/// must have only the sight of the caller.
pub(super) async fn notes(
    evaluator: &mut Evaluator<'_>,
    asset: &Asset,
) -> Result<Vec<String>, Failure> {
    let (call, name, mut notes) = (evaluator.call, &asset.name, Vec::new());
    let rules = evaluator.rules(&asset.resource).await?;
    if rules.has_policy() && !may_read_policy(call, &asset.resource)? {
        return Ok(vec![format!(
            "You may not read the policy of {name}, so the other accounts that can use it are not listed."
        )]);
    }
    if rules.hidden.contains(&"kms:ListGrants") {
        notes.push(format!(
            "You may not list the grants of {name}, which can admit other accounts."
        ));
    }
    for document in
        Requester::of_call(call)?.documents(&asset.resource.resource_ref(), PolicyType::Resource)?
    {
        for text in unknown_actions_in(call.core.catalog, &document.parse()?) {
            notes.push(format!("In the policy of {name}: {text}"));
        }
    }
    let mut list = List::default();
    for subject in others(call, &Directory::default(), &rules.classes).await? {
        if subject.account != call.caller.account
            || !matches!(subject.kind, Kind::User | Kind::Role)
        {
            list.add(evaluator, &rules, subject, &[]).await?;
        }
    }
    for (subject, operations, _) in list.into_operations() {
        let (who, operations) = (subject.name, operations.join(", "));
        notes.push(format!(
            "The policy or a grant of {name} also admits {who} for {operations}, subject to any conditions."
        ));
    }
    Ok(notes)
}
