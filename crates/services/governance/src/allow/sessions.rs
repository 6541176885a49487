//! Ends the sessions that derive from a principal, or from a right that it has lost. Each function
//! returns a note for whatever may stay valid, and authorizes nothing.

pub(super) mod remaining;
pub(crate) mod revocation;

use std::collections::BTreeSet;
use std::sync::Arc;

use strongroom_aws::error::KmsException;
use strongroom_aws::time::iso8601;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, log_failure, refuse_with, skip_damage};
use strongroom_core::identity::Role;
use strongroom_core::identity::ended_sessions::{
    self, End, FEDERATION, KEPT_RIGHTS_MAX, OWN_SESSION, ROLE_SESSION_MAX, Source, earlier,
};
use strongroom_core::storage::records::RoleRecord;
use strongroom_core::storage::scan;
use strongroom_core::threads::aside::aside;
use strongroom_service_cloudtrail::search::{Gap, Sessions, sessions_of};
use strongroom_store::{Cursor, Table};

use super::holder::Holder;
use super::iam::with_remark;
use super::probe::Actor;
use crate::access::directory::can_assume;

const FEDERATE: &str = "sts:GetFederationToken";
const REMEDY: &str = "revoke the sessions of each role that the user could assume";
const UNFINALIZED: &str = "because the server's upgrade is not finalized. To end them earlier, ask \
                           the operator to run `strongroom upgrade finalize`";

/// Returns a user or role as the source of sessions. A group is none.
pub(super) fn source(holder: &Holder) -> Option<Source<'_>> {
    match holder {
        Holder::User(user) => Some(Source::User(&user.entity.id)),
        Holder::Role(role) => Some(Source::Role(role.entity.account, &role.entity.id)),
        Holder::Group(_) => None,
    }
}

/// Ends all sessions of the user or role with the unique ID `id`, and those that they started.
/// Before stored version 5, that works only for a user who is then deleted.
pub(super) async fn end_all(
    call: &Call<'_>,
    source: Source<'_>,
    id: &str,
) -> Result<Vec<String>, Failure> {
    let (records, is_user) = (&call.core.records, matches!(source, Source::User(_)));
    let is_possible = ended_sessions::is_possible(records)?;
    if !is_possible && !is_user {
        return Ok(vec![format!(
            "Sessions of other roles that it has assumed stay valid until they expire, \
             {UNFINALIZED}, and run `strongroom role end-sessions` for those roles."
        )]);
    }
    if is_possible {
        ended_sessions::end(call.core, &[End::all(source)]).await?;
        if !ended_sessions::may_have_earlier_tokens(records)? {
            return Ok(Vec::from_iter(call.core.sessions_on_standbys()));
        }
    }
    // Only the audit log ties an earlier version's tokens to every link of their chains. An
    // unreadable log must not keep a person from being removed.
    let Sessions {
        mut access_key_ids,
        gaps,
    } = sessions_of(call, id).await.unwrap_or_else(|failure| {
        log_failure(&failure, call.request_id, call.op.name);
        Sessions {
            access_key_ids: BTreeSet::new(),
            gaps: [Gap::MissingRecords].into(),
        }
    });
    if is_possible {
        let found = access_key_ids.iter().map(|id| Source::EarlierSession(id));
        ended_sessions::end(call.core, &Vec::from_iter(found.map(End::all))).await?;
    } else {
        access_key_ids.insert(id.to_owned());
        earlier::end(records, &access_key_ids).await?;
    }
    let gap = (!gaps.is_empty()).then(|| match is_user {
        true => format!(
            "The user's role sessions have ended, except any that a build before 0.7.0 issued: \
             the audit log does not show them all. To end those, {REMEDY}."
        ),
        false => "The role's sessions have ended. So have those that they started, except any \
                  from before the upgrade to 0.8.0 was finalized: the audit log does not show them \
                  all. Each lasts for an hour at most."
            .to_owned(),
    });
    Ok(Vec::from_iter(
        gap.into_iter().chain(call.core.sessions_on_standbys()),
    ))
}

/// Ends the sessions that `person` has started through an identity provider, and those that they started.
pub(super) async fn end_sign_ins(
    call: &Call<'_>,
    person: &str,
    is_dry_run: bool,
) -> Result<Vec<String>, Failure> {
    let (records, account) = (&call.core.records, call.caller.account);
    let source = Source::Person(account, person);
    if source.is_behind(&call.caller) {
        let message = "You cannot remove yourself. Ask another administrator.";
        return Err(refuse_with(KmsException::Conflict, message));
    }
    if is_dry_run {
        return Ok(Vec::new());
    }
    if ended_sessions::is_possible(records)? {
        ended_sessions::end(call.core, &[End::all(source)]).await?;
    } else {
        let origin = earlier::origin_of_person(records, account, person)?;
        earlier::end(records, &[origin].into()).await?;
    }
    Ok(Vec::from_iter(call.core.sessions_on_standbys()))
}

/// Ends the sessions that `members` could not start again, and those that these started. Call it
/// after a change of their permissions, and last, because the caller's own session may end.
pub(super) async fn end_disallowed(
    call: &Call<'_>,
    members: &[Holder],
) -> Result<Vec<String>, Failure> {
    if members.is_empty() {
        return Ok(Vec::new());
    }
    let result = narrow(call, members).await;
    result.map_err(|failure| {
        let remark = "The change is made, but sessions may remain. End them with `strongroom user \
                      end-sessions` or `strongroom role end-sessions`.";
        with_remark(failure, remark)
    })
}

async fn narrow(call: &Call<'_>, members: &[Holder]) -> Result<Vec<String>, Failure> {
    let roles = roles_within_reach(call, members).await?;
    if !ended_sessions::is_possible(&call.core.records)? {
        let latest = iso8601(call.core.env.clock.now().plus(ROLE_SESSION_MAX));
        return Ok(Vec::from_iter((!roles.is_empty()).then(|| {
            format!(
                "Role sessions that are already open may stay valid until {latest}, {UNFINALIZED}, \
                 and run `strongroom user end-sessions`."
            )
        })));
    }
    let mut ends = Vec::new();
    for member in members {
        if let Some(source) = source(member) {
            ends.push(End::except(source, rights(call, member, &roles).await?));
        }
    }
    ended_sessions::end(call.core, &ends).await?;
    Ok(Vec::from_iter(call.core.sessions_on_standbys()))
}

/// Makes a `change` that gives `members` more policies. If one of those denies a member a session
/// that it could start before, it then acts like [`end_disallowed`] for that member.
pub(super) async fn end_denied_by(
    call: &Call<'_>,
    members: &[Holder],
    change: impl Future<Output = Result<(), Failure>>,
) -> Result<Vec<String>, Failure> {
    let roles = roles_within_reach(call, members).await?;
    let mut earlier_rights = Vec::new();
    for member in members {
        earlier_rights.push(rights(call, member, &roles).await?);
    }
    change.await?;
    let mut denied = Vec::new();
    for (member, before) in members.iter().zip(earlier_rights) {
        let after = rights(call, member, &roles).await;
        if !after.is_ok_and(|after| before.is_subset(&after)) {
            denied.push(member.clone());
        }
    }
    end_disallowed(call, &denied).await
}

/// Returns the rights with which `member` can start a session now, given the `roles` in question.
async fn rights(
    call: &Call<'_>,
    member: &Holder,
    roles: &[Arc<Role>],
) -> Result<BTreeSet<String>, Failure> {
    let mut rights = BTreeSet::new();
    let Some(Actor { subject, .. }) = Actor::with_id(call, &member.entity().id)? else {
        return Ok(rights);
    };
    rights.insert(OWN_SESSION.to_owned());
    if subject.could_have(FEDERATE) && !subject.is_barred_from(FEDERATE) {
        rights.insert(FEDERATION.to_owned());
    }
    for role in roles {
        aside().await;
        if rights.len() < KEPT_RIGHTS_MAX && can_assume(call, &subject, role)? {
            rights.insert(role.record.entity.id.clone());
        }
    }
    Ok(rights)
}

/// Returns the roles of the caller's account, and then those of others that may trust `members`.
/// A damaged role is left out, so that its sessions end.
async fn roles_within_reach(
    call: &Call<'_>,
    members: &[Holder],
) -> Result<Vec<Arc<Role>>, Failure> {
    let (records, account) = (&call.core.records, call.caller.account);
    // Stored policies name users and roles by their unique IDs.
    let ids = members.iter().map(|member| member.entity().id.as_str());
    let names = Vec::from_iter(ids.chain([account.as_str(), "*"]));
    let list = |after: Option<&Cursor>, limit| {
        let page = records.list_readable::<RoleRecord>(Table::Roles, &[], after, limit)?;
        let mut page = page.without_versions();
        page.records.retain(|role| {
            role.entity.account == account || names.iter().any(|name| role.trust.contains(name))
        });
        Ok(page.map(|role| role.entity))
    };
    let mut entities = scan::all(list).await?;
    entities.sort_by_key(|entity| entity.account != account);
    let mut roles = Vec::new();
    for entity in &entities {
        aside().await;
        roles.extend(skip_damage(records.role_with_id(&entity.id))?.flatten());
    }
    Ok(roles)
}
