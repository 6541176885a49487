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

use super::{UNFINALIZED, end_all, source};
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
        let holder = authorize_sessions(call, input)?;
        let refuse = |message| refuse_with(KmsException::UnsupportedOperation, message);
        let records = &call.core.records;
        records.require_version(StoreVersion::V5, "Ending sessions", refuse)?;
        let found = holder
            .as_ref()
            .and_then(|holder| source(holder).zip(Some(holder)));
        let (source, holder) =
            found.ok_or_else(|| not_found(input.kind.as_str(), input.name.as_str(), None, ""))?;
        let notes = end_all(call, source, &holder.entity().id).await?;
        Ok(RevokeSessionsResponse {
            notes: text_list(notes),
        })
    }
}

/// Requires the permission to end the sessions, and returns their principal if it exists.
fn authorize_sessions(
    call: &Call<'_>,
    input: &RevokeSessionsRequest,
) -> Result<Option<Holder>, Failure> {
    let (iam, kind, name) = (Iam::new(call)?, input.kind, input.name.as_str());
    let action = match kind {
        HolderType::User => "iam:DeleteAccessKey",
        HolderType::Role => "iam:PutRolePolicy",
        HolderType::Group => {
            return Err(invalid("A group has no sessions. Name a user or a role."));
        }
    };
    let holder = Holder::read(call, kind, name)?;
    match &holder {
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
        let iam = Iam::new(call)?;
        // The key may have leaked, so this takes no lock and does not spare the last administrator.
        // IAM refuses the key of another user.
        iam.run(&step).await?;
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
