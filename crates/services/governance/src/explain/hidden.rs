//! Adds to the explanation of an allowed GetParametersByPath the parameters that it omits.

use strongroom_core::access::authorize::Requester;
use strongroom_core::failure::Failure;
use strongroom_policy::{Coverage, ResourcePolicy};
use strongroom_service_ssm::hiding;

use super::asked::Posed;
use super::weighed::Weighed;
use super::{Explanation, deny};

const NOTES_MAX: usize = 5;

/// Decides by the policies alone, so that it reveals no parameter.
pub(super) fn add(
    posed: &Posed,
    requester: &Requester<'_>,
    weighed: &Weighed,
    explanation: &mut Explanation,
) -> Result<(), Failure> {
    if !explanation.allowed || posed.action != hiding::BY_PATH {
        return Ok(());
    }
    let (resource_ref, fill) = (posed.resource.resource_ref(), posed.fill());
    let context = requester.context(&posed.action, &resource_ref, &fill);
    let denials = requester.evaluate(
        &posed.action,
        &resource_ref,
        &context,
        ResourcePolicy::None,
        &[],
        hiding::denials_below,
    );
    if let Some((at, _)) = denials.iter().find(|(_, all)| *all == Coverage::Whole) {
        let reason = "the call itself is allowed, but a Deny hides every parameter of this path";
        deny(explanation, "explicit-deny", reason);
        explanation.statements.push(weighed.at(*at)?);
        return Ok(());
    }
    for (at, _) in denials.into_iter().take(NOTES_MAX) {
        let statement = weighed.at(at)?;
        explanation.notes.push(format!(
            "statement {} of {} can hide some parameters of this path",
            statement.number, statement.policy
        ));
    }
    Ok(())
}
