//! ApplyIamChange: one call of IAM, with the safeguards of the access commands. It spares the last
//! administrator, settles the shares of an owner, and ends the sessions that lose their right. As in
//! AWS, IAM itself does none of that.

use std::collections::BTreeSet;

use strongroom_aws::strongroom::{
    ApplyIamChangeRequest, ApplyIamChangeResponse, HolderType, IamOperation, PolicyText,
    PrincipalName, ResourceName,
};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::identity::Uncommitted;
use strongroom_core::storage::records::PolicyReference;
use strongroom_service_iam::ACCESS_POLICY;

use super::administrators::{Change, require_one_left};
use super::holder::Holder;
use super::iam::{Iam, Step};
use super::succession::{Loss, Settlement, Succession};
use super::{invalid, is_on, sessions};
use crate::question::text_list;

pub(crate) struct ApplyIamChange;

/// What an operation of IAM changes.
#[derive(Clone, Copy)]
enum Effect {
    /// It gives a holder another policy or group, which takes a right away only with a Deny.
    Addition(HolderType),
    /// It takes a managed policy from a holder.
    Detachment(HolderType),
    /// It replaces or deletes an inline policy of a holder.
    InlinePolicy(HolderType),
    /// It takes a user out of a group.
    Departure,
    /// It changes a managed policy.
    ManagedPolicy,
    /// It changes a credential or a trust policy, but no permission.
    SignIn,
}

impl Operation for ApplyIamChange {
    type Input = ApplyIamChangeRequest;
    type Output = ApplyIamChangeResponse;

    /// IAM authorizes the rehearsal, which precedes everything else.
    fn targets(_: &ApplyIamChangeRequest) -> Vec<Target<'_>> {
        vec![Target::Caller]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ApplyIamChangeResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let (iam, step, effect) = (Iam::new(call)?, step(input), Effect::of(input.operation));
        let (is_dry_run, is_guarded) = (is_on(input.is_dry_run), needs_lockout_check(call, input)?);
        let _guard = match is_guarded && !is_dry_run {
            true => {
                // A caller whom IAM denies must not delay the changes of others.
                iam.rehearse(&step).await?;
                Some(iam.lock().await)
            }
            false => None,
        };
        let change = Change::of_step(&iam, &step).await?;
        require_known_parameters(input.operation, &step)?;
        if is_guarded {
            require_one_left(&iam, &change).await?;
        }
        let holder = effect
            .kind()
            .map(|kind| named(call, input, kind))
            .transpose()?;
        let shares = match &holder {
            Some(holder) => settle_shares(&iam, input, holder).await?,
            None => Settlement::default(),
        };
        let notes = match is_dry_run {
            true => Vec::new(),
            false => {
                let members = match &holder {
                    Some(holder) => holder.members(call).await?,
                    None => users_of_policy(call, &change.written).await?,
                };
                if matches!(effect, Effect::Addition(_)) {
                    sessions::end_denied_by(call, &members, iam.run(&step)).await?
                } else {
                    iam.run(&step).await?;
                    sessions::end_disallowed(call, &members).await?
                }
            }
        };
        Ok(ApplyIamChangeResponse {
            orphaned: shares.orphaned,
            settled: shares.settled,
            notes: text_list(notes),
        })
    }
}

impl Effect {
    fn of(operation: IamOperation) -> Self {
        use HolderType::{Group, Role, User};
        use IamOperation as Name;
        match operation {
            Name::AddUserToGroup | Name::AttachUserPolicy => Self::Addition(User),
            Name::AttachGroupPolicy => Self::Addition(Group),
            Name::AttachRolePolicy => Self::Addition(Role),
            Name::DetachUserPolicy => Self::Detachment(User),
            Name::DetachGroupPolicy => Self::Detachment(Group),
            Name::DetachRolePolicy => Self::Detachment(Role),
            Name::DeleteUserPolicy | Name::PutUserPolicy => Self::InlinePolicy(User),
            Name::DeleteGroupPolicy | Name::PutGroupPolicy => Self::InlinePolicy(Group),
            Name::DeleteRolePolicy | Name::PutRolePolicy => Self::InlinePolicy(Role),
            Name::RemoveUserFromGroup => Self::Departure,
            Name::CreatePolicyVersion => Self::ManagedPolicy,
            Name::DeactivateMfaDevice
            | Name::DeleteAccessKey
            | Name::UpdateAccessKey
            | Name::UpdateAssumeRolePolicy => Self::SignIn,
        }
    }

    /// Returns the type of the one holder whose permissions change.
    fn kind(self) -> Option<HolderType> {
        match self {
            Self::Addition(kind) | Self::Detachment(kind) | Self::InlinePolicy(kind) => Some(kind),
            Self::Departure => Some(HolderType::User),
            Self::ManagedPolicy | Self::SignIn => None,
        }
    }
}

/// Returns the call of IAM, whose parameters have the names of the request's members.
fn step(input: &ApplyIamChangeRequest) -> Step {
    let is_default = input.is_default_version.map(|switch| switch.0.to_string());
    let members = [
        (
            "UserName",
            input.user_name.as_ref().map(PrincipalName::as_str),
        ),
        (
            "GroupName",
            input.group_name.as_ref().map(PrincipalName::as_str),
        ),
        (
            "RoleName",
            input.role_name.as_ref().map(PrincipalName::as_str),
        ),
        (
            "PolicyArn",
            input.policy_arn.as_ref().map(ResourceName::as_str),
        ),
        (
            "PolicyName",
            input.policy_name.as_ref().map(ResourceName::as_str),
        ),
        (
            "PolicyDocument",
            input.policy_document.as_ref().map(PolicyText::as_str),
        ),
        ("SetAsDefault", is_default.as_deref()),
        (
            "AccessKeyId",
            input.access_key_id.as_ref().map(ResourceName::as_str),
        ),
        ("Status", input.status.as_ref().map(ResourceName::as_str)),
        (
            "SerialNumber",
            input.serial_number.as_ref().map(ResourceName::as_str),
        ),
    ];
    let given = members
        .into_iter()
        .filter_map(|(name, value)| Some((name, value?)));
    Step::new(input.operation.as_str(), given)
}

/// Refuses a member of the request that `operation` would ignore.
fn require_known_parameters(operation: IamOperation, Step(form): &Step) -> Result<(), Failure> {
    use IamOperation as Name;
    let known: &[&str] = match operation {
        Name::AddUserToGroup | Name::RemoveUserFromGroup => &["GroupName", "UserName"],
        Name::AttachGroupPolicy | Name::DetachGroupPolicy => &["GroupName", "PolicyArn"],
        Name::AttachRolePolicy | Name::DetachRolePolicy => &["RoleName", "PolicyArn"],
        Name::AttachUserPolicy | Name::DetachUserPolicy => &["UserName", "PolicyArn"],
        Name::CreatePolicyVersion => &["PolicyArn", "PolicyDocument", "SetAsDefault"],
        Name::DeactivateMfaDevice => &["UserName", "SerialNumber"],
        Name::DeleteAccessKey => &["UserName", "AccessKeyId"],
        Name::DeleteGroupPolicy => &["GroupName", "PolicyName"],
        Name::DeleteRolePolicy => &["RoleName", "PolicyName"],
        Name::DeleteUserPolicy => &["UserName", "PolicyName"],
        Name::PutGroupPolicy => &["GroupName", "PolicyName", "PolicyDocument"],
        Name::PutRolePolicy => &["RoleName", "PolicyName", "PolicyDocument"],
        Name::PutUserPolicy => &["UserName", "PolicyName", "PolicyDocument"],
        Name::UpdateAccessKey => &["UserName", "AccessKeyId", "Status"],
        Name::UpdateAssumeRolePolicy => &["RoleName", "PolicyDocument"],
    };
    for (name, _) in &form.parameters {
        if !known.contains(&name.as_str()) {
            let action = &form.action;
            return Err(invalid(format!("{action} does not take {name}. Omit it.")));
        }
    }
    Ok(())
}

/// Returns whether the change must spare the last administrator. Somebody else's access key may have
/// leaked, so its revocation always acts at once.
fn needs_lockout_check(call: &Call<'_>, input: &ApplyIamChangeRequest) -> Result<bool, Failure> {
    let status = input.status.as_ref().map(ResourceName::as_str);
    match input.operation {
        IamOperation::UpdateAccessKey if status == Some("Active") => Ok(false),
        IamOperation::DeleteAccessKey | IamOperation::UpdateAccessKey => {
            let (Some(id), Some(key)) = (call.caller.person_id(), &input.access_key_id) else {
                return Ok(false);
            };
            let (user, key) = (call.core.records.user_with_id(id)?, key.as_str());
            Ok(user.is_some_and(|user| {
                user.record
                    .access_keys
                    .iter()
                    .any(|own| own.as_str() == key)
            }))
        }
        _ => Ok(true),
    }
}

/// Returns the holder of type `kind` that `input` names, and that its rehearsal has found.
fn named(
    call: &Call<'_>,
    input: &ApplyIamChangeRequest,
    kind: HolderType,
) -> Result<Holder, Failure> {
    let name = match kind {
        HolderType::User => &input.user_name,
        HolderType::Group => &input.group_name,
        HolderType::Role => &input.role_name,
    };
    let name = name.as_ref().map_or("", PrincipalName::as_str);
    // A conflict repeats the call, and IAM then reports that the holder is gone.
    Holder::read(call, kind, name)?.ok_or(Failure::Conflict)
}

/// Applies the caller's choice to the shares that lose their owner by this change of `holder`.
async fn settle_shares(
    iam: &Iam<'_>,
    input: &ApplyIamChangeRequest,
    holder: &Holder,
) -> Result<Settlement, Failure> {
    let policy = input.policy_name.as_ref().map_or("", ResourceName::as_str);
    let group;
    let loss = match Effect::of(input.operation) {
        Effect::Departure => {
            group = named(iam.call, input, HolderType::Group)?;
            Loss::Membership {
                group: &group,
                user: holder,
            }
        }
        Effect::InlinePolicy(_) if policy.eq_ignore_ascii_case(ACCESS_POLICY) => {
            Loss::Policy(holder)
        }
        _ => return Ok(Settlement::default()),
    };
    let succession = Succession::plan(iam, loss).await?;
    succession
        .settle(input.shares.as_ref(), is_on(input.is_dry_run))
        .await
}

/// Returns the users and roles to which the managed policy in `written` applies, if it has one.
async fn users_of_policy(call: &Call<'_>, written: &Uncommitted) -> Result<Vec<Holder>, Failure> {
    let Some(policy) = written.policies.first() else {
        return Ok(Vec::new());
    };
    let reference = PolicyReference::Customer(policy.record.entity.name.to_ascii_lowercase());
    let mut holders = Vec::new();
    for kind in HolderType::ALL {
        holders.extend(Holder::all(call, *kind).await?);
    }
    let direct = holders.iter().filter(|holder| {
        let policies = holder.policies();
        policies.attached.contains(&reference) || policies.boundary.as_ref() == Some(&reference)
    });
    let ids = BTreeSet::from_iter(direct.map(|holder| holder.entity().id.clone()));
    holders.retain(|holder| {
        holder.kind() != HolderType::Group && holder.source_ids().iter().any(|id| ids.contains(id))
    });
    Ok(holders)
}
