//! Describes the caller for audit records. Nothing here affects authorization.

use strongroom_audit::cloudtrail::STARTED_BY;
use strongroom_audit::record::IdentityView;
use strongroom_audit::{Identity as RecordedIdentity, IdentityKind, Issuer, Session, Value};
use strongroom_base::id::AccountId;

use super::Call;
use crate::identity::oidc::WebIdentity;
use crate::identity::{Caller, Identity, User, root_arn, user_arn};
use crate::storage::records::SessionRecord;

impl Call<'_> {
    /// Returns the caller as the audit record describes it (CloudTrail User Guide, userIdentity).
    pub(super) fn recorded_identity(&self) -> RecordedIdentity {
        match self.web_identity.get() {
            Some(who) => self.identity_of_token(who),
            None => audit_identity(&self.caller),
        }
    }

    /// Returns a borrowed form of [`Self::recorded_identity`], or `None` if the caller has a
    /// session or an OIDC token.
    pub(super) fn recorded_identity_view(&self) -> Option<IdentityView<'_>> {
        let caller = &self.caller;
        if self.web_identity.get().is_some() || caller.session.is_some() {
            return None;
        }
        Some(IdentityView {
            kind: kind(&caller.identity),
            principal_id: &caller.user_id,
            arn: &caller.arn,
            access_key_id: &caller.access_key_id,
            session: None,
        })
    }

    /// Describes the subject of an OIDC token, with `PROVIDER:audience:subject` in place of an ARN.
    fn identity_of_token(&self, who: &WebIdentity) -> RecordedIdentity {
        let provider = who.provider_arn(self.caller.partition(), &self.caller.account);
        RecordedIdentity {
            kind: IdentityKind::WebIdentityUser,
            principal_id: who.subject.clone(),
            arn: format!("{provider}:{}:{}", who.audience, who.subject),
            access_key_id: String::new(),
            session: None,
        }
    }
}

/// Returns `caller` as an audit record describes it.
pub fn audit_identity(caller: &Caller) -> RecordedIdentity {
    RecordedIdentity {
        kind: kind(&caller.identity),
        principal_id: caller.user_id.clone(),
        arn: caller.arn.clone(),
        access_key_id: caller.access_key_id.clone(),
        session: session(caller),
    }
}

/// Returns the name by which the audit records of `account` identify `caller` when it starts a role
/// session there. If the caller belongs to another account, the name has only the caller's account
/// ID and user ID, which the events of `account` already contain.
pub fn person_for(caller: &Caller, account: AccountId) -> Option<String> {
    match &caller.identity {
        Identity::Service | Identity::Web(_) | Identity::Anonymous => None,
        _ if caller.account != account => Some(format!("{}:{}", caller.account, caller.user_id)),
        Identity::FederatedUser(user) => Some(issuer(caller, user.as_deref()).arn),
        _ => Some(person(caller).unwrap_or(&caller.arn).to_owned()),
    }
}

/// Returns the additional data that names the person behind the session of `caller`.
pub fn person_member(caller: &Caller) -> Option<(String, Value)> {
    person(caller).map(|person| (STARTED_BY.to_owned(), person.into()))
}

fn person(caller: &Caller) -> Option<&str> {
    caller.session.as_ref()?.record.person.as_deref()
}

fn kind(identity: &Identity) -> IdentityKind {
    match identity {
        Identity::Root => IdentityKind::Root,
        Identity::User(_) => IdentityKind::IamUser,
        Identity::Role(..) | Identity::FormerRole(_) => IdentityKind::AssumedRole,
        Identity::FederatedUser(_) => IdentityKind::FederatedUser,
        Identity::Service => IdentityKind::AwsService,
        Identity::Web(_) => IdentityKind::WebIdentityUser,
        Identity::Anonymous => IdentityKind::Anonymous,
    }
}

pub fn session(caller: &Caller) -> Option<Session> {
    let record: &SessionRecord = &caller.session.as_deref()?.record;
    let (role, federated_by) = match &caller.identity {
        Identity::Role(_, arn) | Identity::FormerRole(arn) => (Some(arn.clone()), None),
        Identity::FederatedUser(user) => (None, Some(issuer(caller, user.as_deref()))),
        Identity::Root
        | Identity::User(_)
        | Identity::Service
        | Identity::Web(_)
        | Identity::Anonymous => (None, None),
    };
    Some(Session {
        created: record.issued.into(),
        mfa: record.second_factor.is_some(),
        role,
        federated_by,
        source_identity: record.source_identity.clone(),
        provider: record.provider.clone(),
    })
}

/// Returns the issuer of a federated user's session: `user`, or else the root.
fn issuer(caller: &Caller, user: Option<&User>) -> Issuer {
    match user {
        Some(User { record, .. }) => Issuer {
            principal_id: record.entity.id.clone(),
            arn: user_arn(caller.partition(), &record.entity),
        },
        None => Issuer {
            principal_id: caller.account.to_string(),
            arn: root_arn(caller.partition(), &caller.account),
        },
    }
}
