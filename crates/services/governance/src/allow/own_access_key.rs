//! Lets a user, or each member of a group, replace their own access key.

use serde_json::json;
use strongroom_aws::strongroom::{ChangeAccessResponse, HolderType, PrincipalName};
use strongroom_core::failure::Failure;
use strongroom_core::identity::iam_arn;

use super::holder::Holder;
use super::iam::{Iam, PARTITION};
use super::invalid;
use super::verification::{self, Goal};
use crate::permissions::SIMULATE;
use crate::question::text_list;

const POLICY_NAME: &str = "strongroom-own-access-key";
/// Without UpdateAccessKey, nobody can reactivate a key that an administrator has deactivated.
const ACTIONS: [&str; 4] = [
    "iam:CreateAccessKey",
    "iam:DeleteAccessKey",
    "iam:GetAccessKeyLastUsed",
    "iam:ListAccessKeys",
];

/// Puts or deletes the inline policy, with the caller's own IAM permissions.
pub(super) async fn change(
    iam: &Iam<'_>,
    principal: &PrincipalName,
    goal: Goal,
    is_dry_run: bool,
) -> Result<ChangeAccessResponse, Failure> {
    iam.require_call()?;
    let _guard = iam.lock().await;
    let holder = Holder::find(iam, HolderType::ALL, principal.as_str()).await?;
    holder.require(iam, SIMULATE)?;
    if holder.kind() == HolderType::Role {
        return Err(invalid(
            "A role has no access keys. Name a user or a group.",
        ));
    }
    // A user's ARN has its path before its name.
    let own = ["user/${aws:username}", "user/*/${aws:username}"];
    let resources = own.map(|name| iam_arn(PARTITION, &iam.call.caller.account, name));
    let statement = json!({"Effect": "Allow", "Action": ACTIONS, "Resource": resources});
    let document = format!(
        "{:#}",
        json!({"Version": "2012-10-17", "Statement": [statement]})
    );
    let (name, mut inline) = (("PolicyName", POLICY_NAME), holder.policies().inline.iter());
    let step = match goal {
        Goal::Access => Some(holder.step("Put{}Policy", &[name, ("PolicyDocument", &document)])),
        Goal::NoAccess => inline
            .any(|policy| policy.name.eq_ignore_ascii_case(POLICY_NAME))
            .then(|| holder.step("Delete{}Policy", &[name])),
    };
    if let Some(step) = step {
        iam.send(&step, is_dry_run, None).await?;
    }
    let problems = match is_dry_run {
        true => Vec::new(),
        false => {
            verification::of_own_access_key(iam, &holder.members(iam.call).await?, goal).await?
        }
    };
    Ok(ChangeAccessResponse {
        principal: holder.label().into(),
        policy_name: POLICY_NAME.into(),
        policy: (goal == Goal::Access).then(|| document.into()),
        problems: text_list(problems),
        ..ChangeAccessResponse::default()
    })
}
