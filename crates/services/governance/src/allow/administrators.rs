//! Keeps an account from losing the last principal who can sign in and give permissions. It judges
//! the account as a change would leave it, so the kind of change does not matter.

mod sign_in;

use std::sync::Arc;

use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::{HolderType, LOCKOUT_REFUSAL};
use strongroom_core::access::authorize::{ResourceRef, Verdict};
use strongroom_core::failure::{Failure, refuse_with, skip_damage};
use strongroom_core::identity::ended_sessions::Source;
use strongroom_core::identity::second_factors::serial_number;
use strongroom_core::identity::{Identity, Role, Uncommitted, iam_arn, policies_after, role_arn};
use strongroom_core::storage::records::UserRecord;
use strongroom_core::storage::repository::DeviceName;
use strongroom_core::threads::aside::aside;
use strongroom_service_iam::credential_report::Credentials;

use super::holder::Holder;
use super::iam::{Iam, PARTITION, Step};
use crate::explain::{Posed, Resource, caller_with_id};

/// With these, a principal can make another administrator.
const POWERS: [&str; 3] = [
    "iam:CreateUser",
    "iam:AttachUserPolicy",
    "iam:CreateAccessKey",
];

/// By then, every Deny with a start has begun, and every Allow with an end has ended.
const FAR_FUTURE: &[(&str, &str)] = &[
    ("aws:CurrentTime", "9999-01-01T00:00:00Z"),
    ("aws:EpochTime", "253370764800"),
];

/// The effect of a change on an account. The default is no change.
#[derive(Default)]
pub(super) struct Change<'c> {
    /// The users, groups, roles and policies that it replaces.
    pub written: Uncommitted,
    /// The unique ID of the user or role that it deletes.
    deleted: Option<&'c str>,
    /// The ID of the access key that it deletes or deactivates.
    lost_key: Option<&'c str>,
    /// The serial number of the MFA device that it deactivates.
    lost_device: Option<&'c str>,
}

/// When a change would leave an account without an administrator.
enum Lockout {
    Now,
    Later,
}

/// Who administers an account, from the worst to the best.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Administrators {
    /// Only this many roles, whose identity provider may be gone or may admit no person.
    Roles(usize),
    /// One has an active access key, or has signed in through a provider and is calling.
    CanSignIn,
}

/// An account as a change would leave it.
struct Outcome<'o> {
    iam: &'o Iam<'o>,
    change: &'o Change<'o>,
    /// The condition keys that replace the present time.
    time: &'o [(&'o str, &'o str)],
}

impl<'c> Change<'c> {
    /// Rehearses a call of IAM, and fails as that call would. A credential that it names counts as lost.
    pub(super) async fn of_step(iam: &Iam<'_>, step: &'c Step) -> Result<Self, Failure> {
        let (written, Step(form)) = (iam.foresee(step).await?, step);
        Ok(Self {
            written,
            deleted: None,
            lost_key: form.get("AccessKeyId"),
            lost_device: form.get("SerialNumber"),
        })
    }

    pub(super) fn deleting(holder: &'c Holder) -> Self {
        match holder {
            Holder::Group(group) => Self {
                written: Uncommitted::emptying(group),
                ..Self::default()
            },
            Holder::User(_) | Holder::Role(_) => Self {
                deleted: Some(holder.entity().id.as_str()),
                ..Self::default()
            },
        }
    }
}

/// Refuses `change` if it removes an administrator, and no other is known to be able to sign in.
/// Call it under the account's lock.
pub(super) async fn require_one_left(iam: &Iam<'_>, change: &Change<'_>) -> Result<(), Failure> {
    // The damaged record of another principal must not prevent a revocation.
    let Some(lockout) = skip_damage(lockout(iam, change).await)?.flatten() else {
        return Ok(());
    };
    let remedy = match (lockout, change.lost_key) {
        (Lockout::Later, _) => {
            "The lockout would begin at a later date. First add an administrator who has an access \
             key, and whose permissions do not end. A leaked access key can always be revoked \
             together with its sessions."
        }
        (Lockout::Now, Some(_)) => {
            "First create another access key, or add another administrator. If the key has leaked, \
             revoke it together with its sessions."
        }
        (Lockout::Now, None) => {
            "First add another administrator who has an access key. To contain a compromised \
             administrator now, revoke a user's access keys, or remove the intruder from a role's \
             trust policy, and then end its sessions. The API of IAM has no such check, and can \
             also make this change."
        }
    };
    let message = format!("{LOCKOUT_REFUSAL}, so nothing was changed. {remedy}");
    Err(refuse_with(KmsException::Conflict, message))
}

async fn lockout(iam: &Iam<'_>, change: &Change<'_>) -> Result<Option<Lockout>, Failure> {
    if matches!(iam.call.caller.identity, Identity::Root) {
        return Ok(None);
    }
    let mut can_sign_in = false;
    for (lockout, time) in [(Lockout::Now, [].as_slice()), (Lockout::Later, FAR_FUTURE)] {
        let after = Outcome { iam, change, time }.administrators().await?;
        if after == Administrators::CanSignIn {
            can_sign_in = true;
            continue;
        }
        let change = &Change::default();
        let before = Outcome { iam, change, time }.administrators().await?;
        // While somebody can sign in, the number of roles that would outlast them does not matter.
        if after < before && (!can_sign_in || before == Administrators::CanSignIn) {
            let root = Credentials::read(iam.call, None).await?;
            let has_key = root.access_keys.iter().any(|key| key.is_active);
            return Ok((!has_key).then_some(lockout));
        }
    }
    Ok(None)
}

impl Outcome<'_> {
    async fn administrators(&self) -> Result<Administrators, Failure> {
        let (call, records) = (self.iam.call, &self.iam.call.core.records);
        // The caller is usually an administrator, and then nobody else needs to be read.
        if let Some(id) = call.caller.person_id()
            && let Some(user) = records.user_with_id(id)?
            && user.record.entity.account == call.caller.account
            && self.can_sign_in(&user.record, &[])?
        {
            return Ok(Administrators::CanSignIn);
        }
        let roles = self.administering_roles().await?;
        if roles.iter().any(|role| self.still_admits_caller(role)) {
            return Ok(Administrators::CanSignIn);
        }
        for holder in Holder::all(call, HolderType::User).await? {
            aside().await;
            if let Holder::User(user) = &holder
                && self.can_sign_in(user, &roles)?
            {
                return Ok(Administrators::CanSignIn);
            }
        }
        Ok(Administrators::Roles(roles.len()))
    }

    /// Returns the stored roles that administer, or from which a chain leads to one that does.
    async fn administering_roles(&self) -> Result<Vec<Arc<Role>>, Failure> {
        let (call, mut others) = (self.iam.call, Vec::new());
        for holder in Holder::all(call, HolderType::Role).await? {
            aside().await;
            others.extend(call.core.records.role_with_id(&holder.entity().id)?);
        }
        let (mut found, mut latest) = (Vec::new(), Vec::new());
        loop {
            let mut next = Vec::new();
            for role in std::mem::take(&mut others) {
                aside().await;
                // Whoever assumes a role can bring a second factor.
                match self.administers(&role.record.entity.id, true, &latest)? {
                    true => next.push(role),
                    false => others.push(role),
                }
            }
            found.append(&mut latest);
            if next.is_empty() {
                return Ok(found);
            }
            latest = next;
        }
    }

    /// Returns whether the caller has entered `stored` through an identity provider, and could again.
    fn still_admits_caller(&self, stored: &Arc<Role>) -> bool {
        let (caller, entity) = (&self.iam.call.caller, &stored.record.entity);
        caller.person_id().is_none()
            && Source::Role(entity.account, &entity.id).is_behind(caller)
            && sign_in::is_kept(caller, stored, self.change.written.role_after(stored))
    }

    /// Returns whether `user` keeps an active access key, and administers.
    fn can_sign_in(&self, user: &UserRecord, roles: &[Arc<Role>]) -> Result<bool, Failure> {
        let (records, id) = (&self.iam.call.core.records, &user.entity.id);
        let mut has_key = false;
        for key_id in &user.access_keys {
            has_key |= self.change.lost_key != Some(key_id.as_str())
                && records
                    .access_key(key_id)?
                    .is_some_and(|key| !key.record.inactive);
        }
        if !has_key {
            return Ok(false);
        }
        // A change deactivates at most one device, so two suffice to tell.
        let devices = records.list_held_mfa_devices(id, 2)?;
        let lost = self.change.lost_device.unwrap_or_default();
        let has_device = devices.into_iter().any(|held| {
            let device = DeviceName {
                account: user.entity.account,
                name: held.name,
            };
            !serial_number(PARTITION, &device).eq_ignore_ascii_case(lost)
        });
        self.administers(id, has_device, roles)
    }

    /// Returns whether the user or role with the unique ID `id` has the [`POWERS`], or may assume one
    /// of the stored `roles`.
    fn administers(
        &self,
        id: &str,
        has_second_factor: bool,
        roles: &[Arc<Role>],
    ) -> Result<bool, Failure> {
        let (home, written) = (&self.iam.home, &self.change.written);
        let caller = caller_with_id(home.core, id, &home.region)?;
        let Some(caller) = caller.filter(|_| self.change.deleted != Some(id)) else {
            return Ok(false);
        };
        let source = home.source.clone();
        let mut posed = Posed::plain(&caller, "", &Resource::Nothing, source, &home.region);
        if has_second_factor {
            posed.stated.set_one("aws:MultiFactorAuthPresent", "true");
            posed.stated.set_one("aws:MultiFactorAuthAge", "0");
        }
        for &(key, value) in self.time {
            posed.stated.set_one(key, value);
        }
        let mut requester = posed.requester(home.core)?;
        requester.policies.own = policies_after(&home.core.records, &caller, written)?;
        let may = |action: &str, resource_ref: &ResourceRef<'_>| {
            let verdict = requester.decide(action, resource_ref, &|_| {});
            verdict.map(|verdict| matches!(verdict, Verdict::Allowed))
        };
        for stored in roles {
            let arn = role_arn(PARTITION, &stored.record.entity);
            let role = Resource::Role(arn, Arc::clone(written.role_after(stored)));
            if may("sts:AssumeRole", &role.resource_ref())? {
                return Ok(true);
            }
        }
        let any_user = iam_arn(PARTITION, &caller.account, "user/*");
        for action in POWERS {
            if !may(action, &ResourceRef::Own(&any_user, &[]))? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
