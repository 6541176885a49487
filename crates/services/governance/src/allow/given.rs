//! The permissions from `allow` that reach a caller, directly or through its groups.

use strongroom_aws::strongroom::{HeldPermission, HolderType, PermissionLevel};
use strongroom_base::UnixMillis;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::identity::{Caller, Holder, PolicyName, documents_of};
use strongroom_service_iam::ACCESS_POLICY;

use super::assets::describe;
use super::holder;
use super::iam::Iam;
use super::policy::{AccessPolicy, Permission, covers};
use super::rights::Right;

/// A permission that has not ended. Another policy may still deny it.
pub(super) struct Given {
    pub permission: Permission,
    pub end: Option<UnixMillis>,
    /// A name such as `group/shop`.
    pub holder: String,
}

impl Given {
    pub(super) fn to(call: &Call<'_>, caller: &Caller) -> Result<Vec<Self>, Failure> {
        Self::in_documents_of(call, caller, |_| true)
    }

    /// As [`Self::to`], but parses only the policies whose text `is_relevant`.
    pub(super) fn in_documents_of(
        call: &Call<'_>,
        caller: &Caller,
        is_relevant: impl Fn(&str) -> bool,
    ) -> Result<Vec<Self>, Failure> {
        let mut all = Vec::new();
        for document in documents_of(&call.core.records, caller)?.identity {
            let holder = match &document.holder {
                Holder::User(name) => format!("user/{name}"),
                Holder::Group(name) => format!("group/{name}"),
                Holder::Role(name) => format!("role/{name}"),
                Holder::Session | Holder::Root => continue,
            };
            match &document.name {
                PolicyName::Inline(name)
                    if name.eq_ignore_ascii_case(ACCESS_POLICY) && is_relevant(&document.text) =>
                {
                    all.extend(Self::in_document(call, &holder, &document.text));
                }
                _ => {}
            }
        }
        Ok(all)
    }

    /// Returns those in the policy of `holder` itself. Parsing is slow, so it skips a policy without the text `clue`.
    pub(super) fn of(call: &Call<'_>, holder: &holder::Holder, clue: &str) -> Vec<Self> {
        let document = holder.access_document().filter(|text| text.contains(clue));
        document.map_or_else(Vec::new, |text| {
            Self::in_document(call, &holder.label(), text)
        })
    }

    fn in_document(call: &Call<'_>, holder: &str, document: &str) -> Vec<Self> {
        Self::in_policy(
            call,
            holder,
            &AccessPolicy::parse(document).unwrap_or_default(),
        )
    }

    pub(super) fn in_policy(call: &Call<'_>, holder: &str, policy: &AccessPolicy) -> Vec<Self> {
        let mut policy = policy.clone();
        policy.prune(call.core.access_time());
        let all = policy.0.into_iter().map(|(permission, end)| Self {
            permission,
            end,
            holder: holder.to_owned(),
        });
        all.collect()
    }

    /// Returns whether an administrator gave it, and it includes `right` on all of `pattern`.
    /// What an owner shared cannot be passed on, so it never outlasts that owner's own access.
    pub(super) fn backs(&self, right: &Right, pattern: &str) -> bool {
        let own = &self.permission;
        own.giver.owner().is_none()
            && own.right.kind == right.kind
            && own.right.includes(right)
            && covers(&own.pattern, pattern)
    }

    /// Returns whether it lasts until `end`, or for ever if there is none.
    pub(super) fn lasts_until(&self, end: Option<UnixMillis>) -> bool {
        self.end.is_none_or(|own| end.is_some_and(|end| end <= own))
    }

    /// Returns whether somebody with the permissions `all` is an owner who can pass on less without
    /// it. No owner could restore that. Its holder's other permissions may go in the same call.
    pub(super) fn is_needed_to_share(&self, all: &[Self]) -> bool {
        let (right, pattern) = (self.permission.right, self.permission.pattern.as_str());
        let overlaps = |other: &Self| {
            let other = &other.permission;
            other.right.kind == right.kind
                && (covers(&other.pattern, pattern) || covers(pattern, &other.pattern))
        };
        let replaces = |other: &Self| {
            other.holder != self.holder
                && other.backs(right, pattern)
                && other.lasts_until(self.end)
        };
        self.permission.giver.owner().is_none()
            && all.iter().any(|other| other.holder == self.holder)
            && all.iter().any(|other| other.is_share() && overlaps(other))
            && !all.iter().any(replaces)
    }

    pub(super) fn is_share(&self) -> bool {
        self.permission.right.level == PermissionLevel::Share
    }

    /// Returns whether RevokeAccess lets an administrator remove it.
    pub(super) fn is_removable(&self, iam: &Iam<'_>) -> Result<bool, Failure> {
        let holder = holder::Holder::named(iam.call, HolderType::ALL, &self.holder)?;
        holder.map_or(Ok(false), |holder| {
            holder.may_change(iam, &["Put", "Delete"])
        })
    }

    pub(super) fn describe(&self, call: &Call<'_>) -> Result<HeldPermission, Failure> {
        Ok(HeldPermission {
            holder: Some(self.holder.as_str().into()),
            ..describe(call, &self.permission, self.end)?
        })
    }
}
