//! Reports what still depends on the former key, from a new search and not from the moves' results.

use strongroom_aws::strongroom::ReplacementFindingType as Type;
use strongroom_core::access::authorize::Requester;
use strongroom_core::dependents::{self, Dependent, Group};
use strongroom_core::failure::Failure;

use super::Replacement;
use crate::list_key_dependents::{NOT_CHECKED_FOR_OWNER, of_other_accounts};

const NAMES_MAX: usize = 10;

/// Returns false, and reports nothing, while a count is still running.
pub(super) async fn try_report(run: &mut Replacement<'_>) -> Result<bool, Failure> {
    let (core, former) = (run.call.core, run.former.clone());
    let (requester, keys) = (Requester::of_call(run.call)?, std::slice::from_ref(&former));
    let mut own = dependents::find(core, Some(&requester), keys).await?;
    let own = own.remove(&former.arn).unwrap_or_default();
    if own.is_counting {
        return Ok(false);
    }
    let id = former.name.id.as_str();
    for group in &own.groups {
        let remedy = &group.kind.remedy;
        let kind = match remedy.transfer {
            Some(_) if group.live_accounts.is_empty() => continue,
            Some(_) => Type::Unmoved,
            None => Type::Remaining,
        };
        run.add_with(
            kind,
            describe(group),
            Some(&remedy.next_step.replace("KEY", id)),
        );
    }
    own.gaps
        .into_iter()
        .for_each(|gap| run.add(Type::Remaining, gap));
    run.add(Type::Remaining, NOT_CHECKED_FOR_OWNER);
    let mut all = dependents::find(core, None, keys).await?;
    let all = all.remove(&former.arn).unwrap_or_default();
    if let Some(group) = of_other_accounts(&former, &all.groups) {
        let kinds = Vec::from_iter(group.resources.0.iter().map(|kind| kind.name.as_str()));
        let text = format!(
            "Other accounts have data under the former key: {}.",
            kinds.join(", ")
        );
        let next_step = format!(
            "Ask them to move it to {}. It does not hold the former key.",
            run.destination().arn
        );
        run.add_with(Type::Remaining, text, Some(&next_step));
    }
    run.add_with(
        Type::Remaining,
        "Earlier backups still contain the former key and the data under it. They lack the new key, \
         which moved objects need.",
        Some(
            "Create a backup now, and let the earlier ones expire. A restore to an earlier time \
             undoes the replacement, so first read \"Restore to before a replacement\" in the manual.",
        ),
    );
    if run.is_compromised {
        let next_step = format!(
            "Change the passwords, tokens and client keys among them. `strongroom key dependents {}` lists where they are now.",
            run.destination().name.id
        );
        let text = "Every value that the former key protected may have been read.";
        run.add_with(Type::Remaining, text, Some(&next_step));
    }
    Ok(true)
}

fn describe(group: &Group) -> String {
    let is_manual = group.kind.remedy.transfer.is_none();
    let label = |resource: &Dependent| match &resource.note {
        // `key dismiss` needs the ARN.
        Some(_) if is_manual => resource.arn.clone(),
        Some(note) => format!("{} ({note})", resource.name),
        None => resource.name.clone(),
    };
    let mut names = Vec::from_iter(group.resources.iter().take(NAMES_MAX).map(label));
    names.extend((group.count > NAMES_MAX).then(|| "and more".to_owned()));
    format!(
        "{} ({}): {}.",
        group.kind.title,
        group.count,
        names.join(", ")
    )
}
