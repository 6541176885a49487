//! Points the aliases, and the tags of KMIP clients, at the successor. Callers use it from then on.

use strongroom_aws::strongroom::ReplacementFindingType as Type;
use strongroom_core::failure::Failure;

use super::access::Access;
use super::changes::{self, Change, Outcome};
use super::{Replacement, handover};

/// Moves some of them. A dry run has already `checked` that many.
pub(super) async fn advance(run: &mut Replacement<'_>, checked: usize) -> Result<Outcome, Failure> {
    let _guard = run.lock().await?;
    if run.has(|record| record.has_aliases) {
        return Ok(Outcome::Finished);
    }
    let name = handover::successor_name(run);
    let access = Access::read(run.call, &run.former, &name).await?;
    if run.is_rehearsal && checked == 0 {
        describe(run, &access);
    }
    let tags = access
        .mentions
        .iter()
        .filter(|(_, mention)| mention.is_setting());
    let mut all = changes::of_mentions(tags, &run.former.name, &name);
    all.extend(access.aliases.iter().map(|alias| Change::Alias(alias)));
    let outcome = changes::apply(run, &all, checked).await?;
    if outcome == Outcome::Finished {
        run.update(|record| record.has_aliases = true).await?;
    }
    Ok(outcome)
}

fn describe(run: &mut Replacement<'_>, access: &Access) {
    for alias in &access.aliases {
        run.add(Type::Step, format!("Move {alias} to the new key."));
    }
}
