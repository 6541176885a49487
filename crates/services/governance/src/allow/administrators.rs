//! Keeps an account from losing the last principal who can sign in and give permissions.

use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::HolderType;
use strongroom_core::access::authorize::{ResourceRef, Verdict};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::identity::{self, Identity, documents_of, iam_arn};
use strongroom_core::storage::records::UserRecord;
use strongroom_core::threads::aside::aside;
use strongroom_service_iam::credential_report::Credentials;

use super::holder::Holder;
use super::iam::{Iam, PARTITION};
use crate::explain::{Posed, Resource, caller_with_id};

/// With these, a principal can make another administrator.
const POWERS: [&str; 3] = [
    "iam:CreateUser",
    "iam:AttachUserPolicy",
    "iam:CreateAccessKey",
];

/// A change that takes permissions away.
#[derive(Clone, Copy)]
pub(super) enum Change<'c> {
    None,
    Removal(&'c Holder),
    Departure { user: &'c Holder, group: &'c Holder },
}

#[derive(PartialEq, Eq)]
enum Administrators {
    /// One is calling, or has an active access key.
    CanSignIn,
    /// Only this many roles, whose identity provider may be gone or may admit no person.
    Roles(usize),
}

/// Refuses `change` if it removes an administrator, and no other is known to be able to sign in.
pub(super) async fn require_one_left(iam: &Iam<'_>, change: Change<'_>) -> Result<(), Failure> {
    if matches!(iam.call.caller.identity, Identity::Root) || has_active_key(iam, None).await? {
        return Ok(());
    }
    let after = administrators(iam, change).await?;
    if after == Administrators::CanSignIn || after == administrators(iam, Change::None).await? {
        return Ok(());
    }
    let message = "This would remove the last administrator, so nothing was changed. \
                   First add another: strongroom user add NAME --administrator";
    Err(refuse_with(KmsException::Conflict, message))
}

async fn administrators(iam: &Iam<'_>, change: Change<'_>) -> Result<Administrators, Failure> {
    let mut roles = Vec::new();
    for holder in Holder::all(iam.call, HolderType::Role).await? {
        aside().await;
        if let Holder::Role(role) = &holder
            && is_administrator(iam, &holder, change)?
        {
            let caller = &iam.call.caller;
            if caller.person_id().is_none() && caller.unique_id() == role.entity.id {
                return Ok(Administrators::CanSignIn);
            }
            let role = iam.call.core.records.role_with_id(&role.entity.id)?;
            roles.extend(role.map(|role| Resource::Role(holder.arn(), role)));
        }
    }
    for holder in Holder::all(iam.call, HolderType::User).await? {
        aside().await;
        let mut has_power = is_administrator(iam, &holder, change)?;
        for role in &roles {
            let resource_ref = role.resource_ref();
            has_power =
                has_power || may_all(iam, &holder, change, &["sts:AssumeRole"], &resource_ref)?;
        }
        if let (true, Holder::User(user)) = (has_power, &holder)
            && has_active_key(iam, Some(user)).await?
        {
            return Ok(Administrators::CanSignIn);
        }
    }
    Ok(Administrators::Roles(roles.len()))
}

fn is_administrator(iam: &Iam<'_>, holder: &Holder, change: Change<'_>) -> Result<bool, Failure> {
    let any_user = iam_arn(PARTITION, &iam.call.caller.account, "user/*");
    may_all(
        iam,
        holder,
        change,
        &POWERS,
        &ResourceRef::Own(&any_user, &[]),
    )
}

/// Returns whether `holder` has `actions` after `change`, with a second factor if it needs one.
fn may_all(
    iam: &Iam<'_>,
    holder: &Holder,
    change: Change<'_>,
    actions: &[&str],
    resource_ref: &ResourceRef<'_>,
) -> Result<bool, Failure> {
    let (home, id) = (&iam.home, &holder.entity().id);
    let lost_group = match change {
        Change::Removal(removed) if removed.entity().id == *id => return Ok(false),
        Change::Removal(group @ Holder::Group(_)) => Some(group),
        Change::Departure { user, group } if user.entity().id == *id => Some(group),
        _ => None,
    };
    let Some(caller) = caller_with_id(home.core, id, &home.region)? else {
        return Ok(false);
    };
    let mut posed = Posed::plain(
        &caller,
        "",
        &Resource::Nothing,
        home.source.clone(),
        &home.region,
    );
    if !home.core.records.list_held_mfa_devices(id, 1)?.is_empty() {
        posed.stated.set_one("aws:MultiFactorAuthPresent", "true");
        posed.stated.set_one("aws:MultiFactorAuthAge", "0");
    }
    let mut requester = posed.requester(home.core)?;
    if let Some(group) = lost_group {
        let lost = identity::Holder::Group(group.entity().name.clone());
        let mut documents = documents_of(&home.core.records, &caller)?
            .identity
            .into_iter();
        requester.policies.own.identity.retain(|_| {
            documents
                .next()
                .is_some_and(|document| document.holder != lost)
        });
    }
    for action in actions {
        if let Verdict::Denied(_) = requester.decide(action, resource_ref, &|_| {})? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Looks at `user`, or else at the root.
async fn has_active_key(iam: &Iam<'_>, user: Option<&UserRecord>) -> Result<bool, Failure> {
    Ok(Credentials::read(iam.call, user)
        .await?
        .access_keys
        .iter()
        .any(|key| key.is_active))
}
