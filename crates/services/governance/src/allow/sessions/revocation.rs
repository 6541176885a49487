//! RevokeSessions and RevokeAccessKey. Both need only permissions of IAM.

use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::{
    HolderType, RevokeAccessKeyRequest, RevokeAccessKeyResponse, RevokeSessionsRequest,
    RevokeSessionsResponse, Switch,
};
use strongroom_aws::time::iso8601;
use strongroom_core::access::authorize::{Authorized, Operation, ResourceRef, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::identity::ended_sessions::{self, End, SESSION_MAX, Source};
use strongroom_core::identity::iam_arn;
use strongroom_store::StoreVersion;

use super::{UNFINALIZED, end_all, end_disallowed, source};
use crate::allow::holder::{self, Holder};
use crate::allow::iam::{Iam, PARTITION, with_remark};
use crate::allow::{invalid, is_on, not_found};
use crate::question::text_list;

pub(crate) struct RevokeSessions;
pub(crate) struct RevokeAccessKey;

impl Operation for RevokeSessions {
    type Input = RevokeSessionsRequest;
    type Output = RevokeSessionsResponse;

    fn targets(input: &RevokeSessionsRequest) -> Vec<Target<'_>> {
        vec![Target::rule(|call| {
            authorize_sessions(call, input).map(drop)
        })]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<RevokeSessionsResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let records = &call.core.records;
        let (kind, name) = (input.kind, input.name.as_str());
        let is_selective = is_on(input.is_disallowed_only);
        let deleted = input.deleted_id.as_ref().map(|id| id.as_str());
        let holder = authorize_sessions(call, input)?;
        let refuse = |message| refuse_with(KmsException::UnsupportedOperation, message);
        records.require_version(StoreVersion::V5, "Ending sessions", refuse)?;
        let notes = match (&holder, deleted) {
            (Some(holder), _) => match source(holder).filter(|_| !is_selective) {
                Some(source) => end_all(call, source, &holder.entity().id).await?,
                None => end_disallowed(call, &holder.members(call).await?).await?,
            },
            (None, Some(id)) => end_all(call, deleted_source(call, kind, id)?, id).await?,
            (None, None) => return Err(not_found(kind.as_str(), name, None, "")),
        };
        Ok(RevokeSessionsResponse {
            notes: text_list(notes),
        })
    }
}

/// Requires the permission to end the sessions, and returns their principal unless it was deleted.
fn authorize_sessions(
    call: &Call<'_>,
    input: &RevokeSessionsRequest,
) -> Result<Option<Holder>, Failure> {
    let (iam, kind, name) = (Iam::new(call)?, input.kind, input.name.as_str());
    let (is_selective, deleted) = (is_on(input.is_disallowed_only), &input.deleted_id);
    let action = match (kind, is_selective, deleted) {
        (HolderType::Role, false, Some(_)) => "iam:DeleteRole",
        (HolderType::User, false, Some(_)) => "iam:DeleteUser",
        (HolderType::User, false, None) => "iam:DeleteAccessKey",
        (HolderType::User, true, None) => "iam:PutUserPolicy",
        (HolderType::Group, true, None) => "iam:PutGroupPolicy",
        (HolderType::Role, _, None) => "iam:PutRolePolicy",
        _ => {
            return Err(invalid(
                "A group needs DisallowedOnly, and DeletedId is only for all sessions of a user or role.",
            ));
        }
    };
    let holder = Holder::read(call, kind, name)?.filter(|_| deleted.is_none());
    match &holder {
        Some(holder) if is_selective && may_withdraw(&iam, holder)? => {}
        Some(holder) => holder.require(&iam, action)?,
        None => require_on_missing(&iam, action, kind, name)?,
    }
    Ok(holder)
}

/// Requires the permission to delete or deactivate the user's access keys.
fn authorize_access_key(call: &Call<'_>, input: &RevokeAccessKeyRequest) -> Result<(), Failure> {
    let (iam, name) = (Iam::new(call)?, input.user.as_str());
    let action = match is_on(input.is_deactivation) {
        true => "iam:UpdateAccessKey",
        false => "iam:DeleteAccessKey",
    };
    match Holder::read(call, HolderType::User, name)? {
        Some(user) => user.require(&iam, action),
        None => require_on_missing(&iam, action, HolderType::User, name),
    }
}

/// Requires `action` on the ARN that a principal of this name would have.
fn require_on_missing(
    iam: &Iam<'_>,
    action: &str,
    kind: HolderType,
    name: &str,
) -> Result<(), Failure> {
    let label = format!("{}/{name}", kind.as_str());
    let arn = iam_arn(PARTITION, &iam.call.caller.account, &label);
    iam.require(action, &ResourceRef::Own(&arn, &[]), &label)
}

/// Returns the user or role that had the unique ID `id`, and refuses one that still exists.
fn deleted_source<'s>(
    call: &Call<'_>,
    kind: HolderType,
    id: &'s str,
) -> Result<Source<'s>, Failure> {
    let records = &call.core.records;
    match kind {
        HolderType::User if id.starts_with("AIDA") && records.user_with_id(id)?.is_none() => {
            Ok(Source::User(id))
        }
        HolderType::Role if id.starts_with("AROA") && records.role_with_id(id)?.is_none() => {
            Ok(Source::Role(call.caller.account, id))
        }
        _ => Err(invalid(format!(
            "DeletedId is not the ID of a deleted {}.",
            kind.as_str()
        ))),
    }
}

/// Returns whether the caller can take permissions from `holder`.
fn may_withdraw(iam: &Iam<'_>, holder: &Holder) -> Result<bool, Failure> {
    Ok(holder.may(iam, "iam:Delete{}Policy")? || holder.may(iam, "iam:Detach{}Policy")?)
}

impl Operation for RevokeAccessKey {
    type Input = RevokeAccessKeyRequest;
    type Output = RevokeAccessKeyResponse;

    fn targets(input: &RevokeAccessKeyRequest) -> Vec<Target<'_>> {
        vec![Target::rule(|call| authorize_access_key(call, input))]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<RevokeAccessKeyResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let (name, id) = (input.user.as_str(), input.access_key_id.as_str());
        let (key, user) = (("AccessKeyId", id), HolderType::User);
        let step = match is_on(input.is_deactivation) {
            true => holder::step(
                user,
                name,
                "UpdateAccessKey",
                &[key, ("Status", "Inactive")],
            ),
            false => holder::step(user, name, "DeleteAccessKey", &[key]),
        };
        let stored = call.core.records.access_key(id)?;
        // IAM refuses the key of another user.
        Iam::new(call)?.run(&step).await?;
        let owner = stored.and_then(|stored| stored.record.user.clone());
        let owner = owner.ok_or(Failure::Conflict)?;
        if !ended_sessions::is_possible(&call.core.records)? {
            let latest = iso8601(call.core.env.clock.now().plus(SESSION_MAX));
            return Ok(RevokeAccessKeyResponse {
                have_sessions_ended: Switch(false),
                notes: text_list([format!(
                    "Its sessions may stay valid until {latest}, {UNFINALIZED}, and run \
                     `strongroom user end-sessions {name}`."
                )]),
            });
        }
        let result = match is_on(input.is_for_all_sessions) {
            true => end_all(call, Source::User(&owner), &owner).await,
            false => {
                let ends = [Source::AccessKey(id), Source::UnnamedAccessKey(&owner)].map(End::all);
                let result = ended_sessions::end(call.core, &ends).await;
                result.map(|()| Vec::from_iter(call.core.sessions_on_standbys()))
            }
        };
        let notes = result.map_err(|failure| {
            let remark = format!(
                "The key is revoked, but its sessions may remain. End them with `strongroom user \
                 end-sessions {name}`."
            );
            with_remark(failure, &remark)
        })?;
        Ok(RevokeAccessKeyResponse {
            have_sessions_ended: Switch(true),
            notes: text_list(notes),
        })
    }
}
