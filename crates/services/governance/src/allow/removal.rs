//! RemovePrincipal: deletes a user, group or role with everything that it holds. The first step ends
//! the direct access of a user or role; its sessions end before it is deleted. A repeated
//! call finishes an interrupted one.

use std::collections::BTreeSet;

use strongroom_audit::cloudtrail::session_name;
use strongroom_aws::error::KmsException;
use strongroom_aws::json::Json;
use strongroom_aws::strongroom::{
    AssetType, EventTime, HolderType, RemovePrincipalRequest, RemovePrincipalResponse, TextList,
};
use strongroom_base::UnixMillis;
use strongroom_base::id::uuid;
use strongroom_core::access::authorize::{
    Authorized, Operation, Requester, ResourceRef, Target, Verdict,
};
use strongroom_core::access::grants;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::identity::iam_arn;
use strongroom_core::request::{self, nested::Nested};
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::{GrantParty, GrantRecord, KeyRecord};
use strongroom_core::storage::scan;
use strongroom_core::threads::aside::aside;
use strongroom_service_iam::holdings::{self, Belonging};
use strongroom_store::Table;

use super::administrators::{Change, require_one_left};
use super::assets::{describe, may_list};
use super::holder::Holder;
use super::iam::{Iam, PARTITION, Step, with_remark};
use super::succession::{Loss, Succession};
use super::{invalid, is_on, sessions};
use crate::permissions::may;
use crate::question::text_list;

const DENY_ALL: &str = "arn:aws:iam::aws:policy/AWSDenyAll";

pub(crate) struct RemovePrincipal;

#[derive(Default)]
struct Plan {
    holdings: Vec<String>,
    /// Whether the first step sets the boundary AWSDenyAll.
    blocks_first: bool,
    steps: Vec<Step>,
    /// The serial numbers of the MFA devices that the steps unassign.
    devices: Vec<String>,
    grants: Vec<GrantRecord>,
    /// The Regions that have a key, and so a secret.
    regions: BTreeSet<String>,
}

impl Operation for RemovePrincipal {
    type Input = RemovePrincipalRequest;
    type Output = RemovePrincipalResponse;

    fn targets(input: &RemovePrincipalRequest) -> Vec<Target<'_>> {
        vec![Target::rule(|call| authorize(call, input))]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<RemovePrincipalResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let mut iam = Iam::new(call)?;
        let _guard = iam.lock().await;
        if is_on(input.is_single_sign_on) {
            return remove_person(&iam, input).await;
        }
        let holder = Holder::find(&iam, HolderType::ALL, input.principal.as_str()).await?;
        iam.is_removing_group = holder.kind() == HolderType::Group;
        holder.require(&iam, "iam:Delete{}")?;
        holder.note_permissions(call);
        let entity = holder.entity();
        if input.id.as_ref().is_some_and(|id| id.as_str() != entity.id) {
            let message = format!(
                "{} was replaced meanwhile, so nothing was changed.",
                holder.label()
            );
            return Err(refuse_with(KmsException::Conflict, message));
        }
        require_one_left(&iam, &Change::deleting(&holder)).await?;
        let members = holder.members(call).await?;
        require_other(call, &holder, &members)?;
        let mut plan = Plan::read(&iam, &holder, &members).await?;
        plan.add_keys(&iam, &holder).await?;
        for step in &plan.steps {
            iam.rehearse(step)
                .await
                .map_err(|failure| with_remark(failure, "Nothing was changed."))?;
        }
        let is_dry_run = is_on(input.is_dry_run);
        let succession = Succession::plan(&iam, Loss::Principal(&holder)).await?;
        let shares = succession.settle(input.shares.as_ref(), is_dry_run).await?;
        let notes = match is_dry_run {
            true => Vec::new(),
            false => {
                let notes = plan.run(&iam, &holder).await;
                // Even after a failure, because a repeated call does not know the former members.
                let of_members = match holder {
                    Holder::Group(_) => sessions::end_disallowed(call, &members).await,
                    Holder::User(_) | Holder::Role(_) => Ok(Vec::new()),
                };
                [notes?, of_members?].concat()
            }
        };
        Ok(RemovePrincipalResponse {
            arn: holder.arn().into(),
            id: entity.id.as_str().into(),
            created: EventTime(entity.created.into()),
            holdings: text_list(plan.holdings),
            regions: text_list(plan.regions),
            orphaned: shares.orphaned,
            settled: shares.settled,
            notes: text_list(notes),
        })
    }
}

/// Requires the operation's own action. The permission to delete the principal replaces a missing
/// Allow, because each step is a call of IAM with the caller's permissions.
fn authorize(call: &Call<'_>, input: &RemovePrincipalRequest) -> Result<(), Failure> {
    let (iam, account) = (Iam::new(call)?, ResourceRef::Own("*", &[]));
    if !is_on(input.is_single_sign_on)
        && let Verdict::Denied(denied) =
            Requester::of_call(call)?.decide(iam.action(), &account, &|_| {})?
        && denied.is_of_callers_side()
        && let Ok(Some(holder)) = Holder::named(call, HolderType::ALL, input.principal.as_str())
        && holder.may(&iam, "iam:Delete{}")?
    {
        return Ok(());
    }
    iam.require_call()
}

impl Plan {
    async fn read(iam: &Iam<'_>, holder: &Holder, members: &[Holder]) -> Result<Self, Failure> {
        let (call, mut plan) = (iam.call, Self::default());
        plan.regions.insert(call.region.to_string());
        let (groups, policies) = (holder.group_names(call)?, holder.policies());
        // Removing a policy or a group can remove a Deny, so that requires the boundary.
        let may_lose_deny =
            !groups.is_empty() || !policies.attached.is_empty() || !policies.inline.is_empty();
        plan.blocks_first = holder.kind() != HolderType::Group
            && (may_lose_deny || holder.may(iam, "iam:Put{}PermissionsBoundary")?);
        if plan.blocks_first {
            plan.steps.push(holder.step(
                "Put{}PermissionsBoundary",
                &[("PermissionsBoundary", DENY_ALL)],
            ));
        }
        let mut add = |title: &str, action: &str, parameter: &[(&str, &str)]| {
            let value = String::from_iter(parameter.iter().map(|(_, value)| format!(" {value}")));
            plan.holdings.push(format!("{title}{value}"));
            plan.steps.push(holder.step(action, parameter));
        };
        match holder {
            Holder::User(user) => {
                for belonging in holdings::of_user(call, user)? {
                    let (title, action, parameter) = deletion(&belonging);
                    add(title, action, parameter.as_slice());
                    if let Belonging::MfaDevice(serial_number) = belonging {
                        plan.devices.push(serial_number);
                    }
                }
            }
            Holder::Group(_) => {
                for name in members.iter().map(|member| &member.entity().name) {
                    add("member", "RemoveUserFromGroup", &[("UserName", name)]);
                }
            }
            Holder::Role(role) => {
                for name in &holdings::instance_profiles_of(call, role).await? {
                    add(
                        "place in instance profile",
                        "RemoveRoleFromInstanceProfile",
                        &[("InstanceProfileName", name)],
                    );
                }
            }
        }
        for name in &groups {
            add(
                "membership in",
                "RemoveUserFromGroup",
                &[("GroupName", name)],
            );
        }
        for arn in &holder.attached_arns(iam)? {
            add("attached policy", "Detach{}Policy", &[("PolicyArn", arn)]);
        }
        for name in policies.inline.iter().map(|policy| &policy.name) {
            add("inline policy", "Delete{}Policy", &[("PolicyName", name)]);
        }
        if !holder.may(iam, "iam:Get{}Policy")? {
            return Ok(plan);
        }
        for (permission, end) in &holder.access_policy().unwrap_or_default().0 {
            let region = permission.region();
            plan.regions.insert(region.to_owned());
            let held = describe(call, permission, *end)?;
            plan.holdings.push(format!(
                "'{}' on {} {} in {region}",
                held.level.as_str(),
                held.kind.as_str(),
                held.name.as_str()
            ));
        }
        Ok(plan)
    }

    /// Adds the key policies that name it and its grants in all Regions, as far as the caller may
    /// list them.
    async fn add_keys(&mut self, iam: &Iam<'_>, holder: &Holder) -> Result<(), Failure> {
        let call = iam.call;
        let (records, account) = (&call.core.records, call.caller.account);
        let grantee = GrantParty::Identity(account, holder.entity().id.clone());
        let may_list_keys = may_list(call, AssetType::Key)?;
        for name in all_keys(call).await? {
            aside().await;
            self.regions.insert(name.region.to_string());
            if may_list_keys {
                self.holdings.extend(key_policy(iam, &name, holder)?);
            }
            let found =
                scan::all(|after, limit| records.list_grants_to(&name, &grantee, after, limit))
                    .await?;
            if !found.is_empty()
                && let Some(key) = records.key(&name)?
                && may(call, "kms:ListGrants", &ResourceRef::Key(&key))?
            {
                self.holdings.extend(
                    found.iter().map(|grant| {
                        format!("grant {} on {}", grants::id_text(&grant.id), key.arn)
                    }),
                );
                self.grants.extend(found);
            }
        }
        Ok(())
    }

    /// Returns a note for each grant or MFA device that is left, and for sessions that may be.
    async fn run(&self, iam: &Iam<'_>, holder: &Holder) -> Result<Vec<String>, Failure> {
        for (done, step) in self.steps.iter().enumerate() {
            let result = iam.run(step).await;
            result.map_err(|failure| self.with_progress(failure, done))?;
        }
        let mut notes = Vec::new();
        if let Some(source) = sessions::source(holder) {
            notes.extend(sessions::end_all(iam.call, source, &holder.entity().id).await?);
        }
        let result = iam.run(&holder.step("Delete{}", &[])).await;
        result.map_err(|failure| self.with_progress(failure, self.steps.len()))?;
        for device in &self.devices {
            let step = Step::new(
                "DeleteVirtualMFADevice",
                [("SerialNumber", device.as_str())],
            );
            if let Err(failure) = iam.run(&step).await {
                notes.push(format!(
                    "The unassigned MFA device {device} could not be deleted: {}.",
                    failure.refusal().exception.name()
                ));
            }
        }
        for grant in &self.grants {
            if let Err(failure) = revoke(iam.call, grant).await {
                notes.push(format!(
                    "Grant {} gives nothing any more, but could not be revoked: {}.",
                    grants::id_text(&grant.id),
                    failure.refusal().exception.name()
                ));
            }
        }
        Ok(notes)
    }

    /// Adds the effects of the first `done` steps to a refusal.
    fn with_progress(&self, failure: Failure, done: usize) -> Failure {
        let boundary = self.blocks_first.then(|| "set AWSDenyAll".to_owned());
        // Each further step removes the holding at its position.
        let removals = self.holdings.iter().map(|held| format!("removed {held}"));
        let effects = Vec::from_iter(boundary.into_iter().chain(removals).take(done));
        match effects.is_empty() {
            true => with_remark(failure, "Nothing was changed."),
            false => with_remark(failure, &format!("Done so far: {}.", effects.join("; "))),
        }
    }
}

/// Returns the title of a belonging, and the action and parameter that delete it.
fn deletion(belonging: &Belonging) -> (&str, &str, Option<(&str, &str)>) {
    let (title, action, parameter, id) = match belonging {
        Belonging::AccessKey(id) => ("access key", "DeleteAccessKey", "AccessKeyId", id),
        Belonging::MfaDevice(id) => ("MFA device", "DeactivateMFADevice", "SerialNumber", id),
        Belonging::Certificate(id) => (
            "signing certificate",
            "DeleteSigningCertificate",
            "CertificateId",
            id,
        ),
        Belonging::SshKey(id) => ("SSH key", "DeleteSSHPublicKey", "SSHPublicKeyId", id),
        Belonging::Password => return ("password", "DeleteLoginProfile", None),
    };
    (title, action, Some((parameter, id)))
}

/// Ends the sessions of a person who signs in through an identity provider, and so has no user.
async fn remove_person(
    iam: &Iam<'_>,
    input: &RemovePrincipalRequest,
) -> Result<RemovePrincipalResponse, Failure> {
    let (call, name) = (iam.call, input.principal.as_str());
    let arn = iam_arn(
        PARTITION,
        &call.caller.account,
        &format!("user/{}", session_name(name)),
    );
    iam.require("iam:DeleteUser", &ResourceRef::Own(&arn, &[]), &arn)?;
    if input.shares.is_some() {
        return Err(invalid(
            "What a person shared belongs to their role, so nothing was changed.",
        ));
    }
    let notes = sessions::end_sign_ins(call, name, is_on(input.is_dry_run)).await?;
    Ok(RemovePrincipalResponse {
        arn: name.into(),
        id: name.into(),
        created: EventTime(UnixMillis(0)),
        holdings: TextList::default(),
        regions: text_list(vec![call.region.to_string()]),
        orphaned: None,
        settled: None,
        notes: text_list(notes),
    })
}

/// Returns the account's keys in all Regions.
async fn all_keys(call: &Call<'_>) -> Result<Vec<KeyName>, Failure> {
    let leading = [call.caller.account.as_str().as_bytes()];
    scan::all(|after, limit| {
        let listed =
            call.core
                .records
                .list_readable::<KeyRecord>(Table::Keys, &leading, after, limit)?;
        Ok(listed.without_versions().map(|key| KeyName::of(&key)))
    })
    .await
}

/// Describes the policy of a key if it names `holder`, who may be its only administrator.
fn key_policy(iam: &Iam<'_>, name: &KeyName, holder: &Holder) -> Result<Option<String>, Failure> {
    let (call, records) = (iam.call, &iam.call.core.records);
    let policy = records.policy(name)?;
    // Stored policies name users and roles by their unique IDs.
    if policy.is_none_or(|policy| !policy.record.document.contains(&holder.entity().id)) {
        return Ok(None);
    }
    let Some(key) = records.key(name)? else {
        return Ok(None);
    };
    // The operation's own action suffices, because the warning matters most if only `holder` has access.
    if !iam.may_call()? && !may(call, "kms:GetKeyPolicy", &ResourceRef::Key(&key))? {
        return Ok(None);
    }
    let warning = match may(call, "kms:PutKeyPolicy", &ResourceRef::Key(&key))? {
        true => "",
        false => {
            ", which you cannot change; if nobody else can, only an operator can restore access to the key"
        }
    };
    Ok(Some(format!(
        "a place in the policy of {}{warning}",
        key.arn
    )))
}

/// A caller who removed its own permissions could not finish.
fn require_other(call: &Call<'_>, holder: &Holder, members: &[Holder]) -> Result<(), Failure> {
    let is_own = |holder: &Holder| call.caller.unique_id() == holder.entity().id;
    let is_behind_caller = sessions::source(holder).is_some_and(|it| it.is_behind(&call.caller));
    let message = match holder {
        Holder::Group(_) if members.iter().any(is_own) => "You are in this group. Leave it first.",
        _ if is_own(holder) || is_behind_caller => {
            "You cannot remove yourself. Ask another administrator."
        }
        _ => return Ok(()),
    };
    Err(refuse_with(KmsException::Conflict, message))
}

async fn revoke(call: &Call<'_>, grant: &GrantRecord) -> Result<(), Failure> {
    let request_id = uuid(&*call.core.env.random);
    let request = Nested {
        service: "kms",
        operation: "RevokeGrant",
        region: Some(grant.region.clone()),
        source: call.source.clone(),
        input: Json::Object(vec![
            ("KeyId".into(), Json::String(grant.key.as_str().into())),
            (
                "GrantId".into(),
                Json::String(grants::id_text(&grant.id).into()),
            ),
        ]),
    };
    let (inner, run) = request.prepare(call, &request_id)?;
    Box::pin(request::answer(&inner, run)).await.map(drop)
}
