//! Finds the permissions from `allow` that the caller once had. A policy keeps no trace of a revoked
//! permission, but the audit log has every version of the policy, and every change of a membership.
//!
//! INVARIANT: a group's permission counts only if the caller was a member while the group had it,
//! and nothing counts that another user, group or role had under the same name. Whatever the log
//! cannot show is left out.

use std::collections::BTreeMap;

use strongroom_aws::strongroom::HolderType;
use strongroom_base::UnixMillis;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, log_failure};
use strongroom_core::identity::Identity;
use strongroom_core::threads::aside::aside;
use strongroom_core::threads::locks::LockClass;
use strongroom_service_cloudtrail::search::{IamChange, admit_unauthorized, iam_changes};
use strongroom_service_iam::ACCESS_POLICY;

use crate::allow::holder::Holder;
use crate::allow::policy::{AccessPolicy, Permission};

/// The most pages that are read about the caller, and the most about its groups.
const PAGES_MAX: usize = 4;
/// The most present and past memberships that are examined.
const MEMBERSHIPS_MAX: usize = 32;
/// Anybody can ask, so each account takes only one place among the waiting searches of the log.
const LOCK: LockClass = LockClass("past permissions");
const OPERATIONS: [&str; 13] = [
    "AddUserToGroup",
    "CreateGroup",
    "CreateRole",
    "CreateUser",
    "DeleteGroupPolicy",
    "DeleteRolePolicy",
    "DeleteUserPolicy",
    "PutGroupPolicy",
    "PutRolePolicy",
    "PutUserPolicy",
    "RemoveUserFromGroup",
    "UpdateGroup",
    "UpdateUser",
];

/// Selects the permissions that a question is about.
type Wanted<'w> = &'w (dyn Fn(&Permission) -> bool + Sync);
/// A permission, and when it ended.
type Ended = (Permission, UnixMillis);

/// A period in which the caller had the permissions of one holder.
struct Tenure {
    kind: HolderType,
    /// In lower case.
    name: String,
    start: UnixMillis,
    end: Option<UnixMillis>,
}

enum Event {
    /// The holder's generated policy was replaced or deleted.
    Written(AccessPolicy),
    Joined(String),
    Left(String),
    /// The holder got its name, so earlier events are those of another.
    Named,
}

struct Change {
    kind: HolderType,
    /// In lower case.
    name: String,
    time: UnixMillis,
    event: Event,
}

/// The changes of some holders.
struct History {
    /// The newest first.
    changes: Vec<Change>,
    /// The time from which none is missing.
    start: UnixMillis,
}

/// Returns the `wanted` permission that the caller lost last. While its account asks too often, this
/// does without the log.
pub(super) async fn last_ended(
    call: &Call<'_>,
    wanted: Wanted<'_>,
) -> Result<Option<Ended>, Failure> {
    let holder = match &call.caller.identity {
        Identity::User(user) => Holder::User(user.record.clone()),
        Identity::Role(role, _) => Holder::Role(role.record.clone()),
        _ => return Ok(None),
    };
    let own = Tenure {
        kind: holder.kind(),
        name: holder.entity().name.to_ascii_lowercase(),
        start: holder.entity().created.into(),
        end: None,
    };
    // The stored policy has an expired permission until its next change, so that needs no log.
    let mut ended = own.ended_in(call, &holder.access_policy().unwrap_or_default(), None);
    if admit_unauthorized(call) {
        let groups = holder.group_names(call)?;
        ended.extend(ended_in_log(call, &own, &groups, wanted).await);
    }
    ended.retain(|(permission, _)| wanted(permission));
    Ok(ended.into_iter().max_by_key(|(_, time)| *time))
}

/// Returns what the log shows that the caller has lost. It is now a member of the `groups`.
async fn ended_in_log(
    call: &Call<'_>,
    own: &Tenure,
    groups: &[String],
    wanted: Wanted<'_>,
) -> Vec<Ended> {
    let _guard = call.core.locks.write(LOCK, &call.caller.account).await;
    let names = std::slice::from_ref(&own.name);
    let Some(history) = History::read(call, names, own.start, wanted).await else {
        return Vec::new();
    };
    let mut ended = history.ended(call, own);
    let memberships = history.memberships(own, groups);
    let names = Vec::from_iter(memberships.iter().map(|group| group.name.clone()));
    if !names.is_empty()
        && let Some(history) = History::read(call, &names, UnixMillis(0), wanted).await
    {
        for group in &memberships {
            ended.extend(history.ended(call, group));
        }
    }
    ended
}

impl Tenure {
    /// Returns what the caller has lost of a version of the policy that applied `until` some time.
    fn ended_in(
        &self,
        call: &Call<'_>,
        version: &AccessPolicy,
        until: Option<UnixMillis>,
    ) -> Vec<Ended> {
        let now = call.core.access_time();
        let ended = version.0.iter().filter_map(|(permission, end)| {
            let expiry = end.filter(|end| *end <= now);
            let time = expiry.into_iter().chain(until).min()?;
            (time > self.start).then(|| (permission.clone(), time))
        });
        ended.collect()
    }
}

impl History {
    /// Returns `None` if the log may lack a change since `start`. The explanation then does without it.
    async fn read(
        call: &Call<'_>,
        names: &[String],
        start: UnixMillis,
        wanted: Wanted<'_>,
    ) -> Option<Self> {
        // The log of a standby lacks the changes of the main site.
        if call.core.records.following().is_some() {
            return None;
        }
        let (mut changes, mut reach, mut position) = (Vec::new(), start, None::<String>);
        let mut oldest = UnixMillis(i64::MAX);
        for _ in 0..PAGES_MAX {
            let period = start..=UnixMillis(i64::MAX);
            let page = iam_changes(call, &OPERATIONS, names, period, position.as_deref()).await;
            let page = page
                .inspect_err(|failure| log_failure(failure, call.request_id, call.op.name))
                .ok()
                .filter(|page| !page.has_gap)?;
            for change in &page.changes {
                aside().await;
                oldest = change.time;
                changes.extend(Change::of(change, wanted));
            }
            reach = page.log_start.map_or(reach, |time| time.max(reach));
            position = page.next;
            if position.is_none() {
                break;
            }
        }
        let start = position.map_or(reach, |_| oldest.max(reach));
        Some(Self { changes, start })
    }

    /// Returns the changes of the holder of `tenure` up to its end, the newest first.
    fn of(&self, tenure: &Tenure) -> Vec<&Change> {
        let mut own = Vec::new();
        for change in &self.changes {
            if (change.kind, &change.name) == (tenure.kind, &tenure.name)
                && tenure.end.is_none_or(|end| change.time <= end)
            {
                if matches!(change.event, Event::Named) {
                    break;
                }
                own.push(change);
            }
        }
        own
    }

    /// Returns what the caller had during `tenure`, each with the end of each version that gave it.
    fn ended(&self, call: &Call<'_>, tenure: &Tenure) -> Vec<Ended> {
        let (mut ended, mut until) = (Vec::new(), tenure.end);
        for change in self.of(tenure) {
            if let Event::Written(version) = &change.event {
                // A version can repeat a permission that had expired before.
                let lost = tenure.ended_in(call, version, until).into_iter();
                ended.extend(lost.filter(|(_, time)| *time >= change.time));
                until = Some(change.time);
            }
        }
        ended
    }

    /// Returns the past and present memberships of `user`, who is now in the `groups`.
    fn memberships(&self, user: &Tenure, groups: &[String]) -> Vec<Tenure> {
        let tenure = |name: String, start, end| Tenure {
            kind: HolderType::Group,
            name,
            start,
            end,
        };
        let mut ends =
            BTreeMap::from_iter(groups.iter().map(|name| (name.to_ascii_lowercase(), None)));
        let mut all = Vec::new();
        for Change { event, time, .. } in self.of(user) {
            match event {
                Event::Left(group) => _ = ends.insert(group.clone(), Some(*time)),
                Event::Joined(group) => {
                    all.extend(
                        ends.remove(group)
                            .map(|end| tenure(group.clone(), *time, end)),
                    );
                }
                Event::Written(_) | Event::Named => {}
            }
        }
        // The user joined the remaining present groups before the part of the log that has its name.
        let naming = self.changes.iter().find(|change| {
            matches!(change.event, Event::Named)
                && (change.kind, &change.name) == (user.kind, &user.name)
        });
        let start = naming.map_or(self.start, |change| change.time.max(self.start));
        let present = ends.into_iter().filter(|(_, end)| end.is_none());
        let present = present.map(|(group, _)| tenure(group, start, None));
        present.chain(all).take(MEMBERSHIPS_MAX).collect()
    }
}

impl Change {
    fn of(change: &IamChange, wanted: Wanted<'_>) -> Option<Self> {
        let text = |member: &str| change.parameters.get(member)?.as_str();
        let name = |member: &str| text(member).map(str::to_ascii_lowercase);
        let operation = change.operation.as_str();
        let (kind, member) = match operation {
            "UpdateUser" => (HolderType::User, "newUserName"),
            "UpdateGroup" => (HolderType::Group, "newGroupName"),
            _ if operation.contains("User") => (HolderType::User, "userName"),
            _ if operation.contains("Group") => (HolderType::Group, "groupName"),
            _ => (HolderType::Role, "roleName"),
        };
        let event = match operation {
            "AddUserToGroup" => Event::Joined(name("groupName")?),
            "RemoveUserFromGroup" => Event::Left(name("groupName")?),
            _ if !operation.ends_with("Policy") => Event::Named,
            _ if !text("policyName")?.eq_ignore_ascii_case(ACCESS_POLICY) => return None,
            _ => {
                // A deleted or edited policy has no permissions from `allow`.
                let version = text("policyDocument").and_then(AccessPolicy::parse);
                let mut version = version.unwrap_or_default();
                version.0.retain(|permission, _| wanted(permission));
                Event::Written(version)
            }
        };
        Some(Self {
            kind,
            name: name(member)?,
            time: change.time,
            event,
        })
    }
}
