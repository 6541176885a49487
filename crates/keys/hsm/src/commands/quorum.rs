//! Quorum (M of N) commands: tokens, approvals, policies and the keys that users sign with.

use std::sync::Arc;

use strongroom_key_protocol::application::{self as api, QUORUM_MAX, Role, Service};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::wire::{LIST_MAX, List};

use super::RequestContext;
use super::description::Need;
use super::users::{require_admin, user_event};
use crate::authorization::{Action, Caller, Requester, authorize};
use crate::changes::Edit;
use crate::hsm::Hsm;
use crate::jobs::PendingReply;
use crate::objects::Object;
use crate::policies::Policies;
use crate::quorum::{Subject, Token};
use crate::records::{Record, Records};
use crate::users::{MfaKey, User, name};

impl Requester for RequestContext<'_> {
    fn note_request(&self, action: Action, object: Option<&Object>) {
        self.note_use(action, object);
    }

    fn caller(&self) -> Caller {
        self.caller
    }

    fn use_approval(&self, service: Service, key: u64, needed: u8) -> Result<(), ErrorCode> {
        if self.consumed.has(service, key) {
            return Ok(());
        }
        let need = Need {
            service,
            key,
            approvals: needed,
        };
        if self.use_request(need) {
            return Ok(());
        }
        let object = self.object(key);
        let eligible = |users: &[u32]| -> Vec<Arc<User>> {
            let records = self.state.records();
            let users = users.iter().filter_map(|user| records.user(*user));
            let with_key = users.filter(|user| user.mfa_key.is_some());
            with_key
                .filter(|user| self.may_approve(user, object.as_deref()))
                .cloned()
                .collect()
        };
        let tokens = &self.application.tokens;
        let token = tokens.take((service, key), needed, self.now, |users| {
            let users = eligible(users);
            self.state
                .records()
                .count_votes(users.iter().map(|user| user.id))
        })?;
        let approvers = eligible(&token.approvers);
        self.note_token(need, approvers.iter().map(|user| user.name.clone()));
        self.consumed.push(token);
        Ok(())
    }

    fn use_reauthentication(&self, key: u64) -> Result<(), ErrorCode> {
        self.application.use_reauthentication(key, self.now)
    }
}

impl RequestContext<'_> {
    /// Consumes an approved token if the cluster has a quorum for `service`.
    ///
    /// # Errors
    /// The same as [`Requester::use_approval`].
    pub(super) fn require_approval(&self, service: Service) -> Result<(), ErrorCode> {
        let needed = self.state.records().policies().needed(service);
        self.require_quorum(service, needed)
    }

    /// Consumes the approval to choose the credentials of another user, who has this role and, unless
    /// it is new, this id.
    ///
    /// # Errors
    /// [`ErrorCode::QuorumRequired`] or [`ErrorCode::QuorumNotMet`] without enough approvals.
    pub(super) fn require_approval_of_credentials(
        &self,
        role: Role,
        user: Option<u32>,
    ) -> Result<(), ErrorCode> {
        let needed = self.state.records().needed_for_credentials(role, user);
        self.require_quorum(Service::User, needed)
    }

    /// Consumes the approval to delete another user, or its signing key.
    ///
    /// # Errors
    /// The same as [`Requester::use_approval`].
    pub(super) fn require_approval_of_removal(
        &self,
        role: Role,
        user: Option<u32>,
    ) -> Result<(), ErrorCode> {
        let needed = self.state.records().needed_for_removal(role, user);
        self.require_quorum(Service::User, needed)
    }

    /// Returns the approvals that the caller needs to set or remove a signing key.
    pub(super) fn needed_for_signing_key(
        &self,
        command: &api::SetMfaKey<'_>,
    ) -> Result<u8, ErrorCode> {
        let (caller, role) = (self.user_id()?, command.role);
        let records = self.state.records();
        let user = records.user_named(role, &name(command.name)?);
        if let Some(user) = user.filter(|user| user.id == caller) {
            let current = user.mfa_key.as_ref().map(|key| key.public.spki());
            return Ok(match current.unwrap_or_default() == command.public {
                true => 0,
                false => records.needed_for_own_key(user),
            });
        }
        require_admin(self)?;
        let id = user.map(|user| user.id);
        Ok(match command.public {
            [] => records.needed_for_removal(role, id),
            _ => records.needed_for_credentials(role, id),
        })
    }

    /// Consumes the approval with which an admin manages `key` in place of its users, if it has a
    /// quorum. The token names the key, so that it cannot destroy another.
    ///
    /// # Errors
    /// The same as [`Requester::use_approval`].
    pub(super) fn require_override(&self, key: &Object) -> Result<(), ErrorCode> {
        if !key.is_quorum_key() {
            return Ok(());
        }
        let needed = self.state.records().policies().needed_to_override();
        self.use_approval(Service::KeyManagement, key.handle, needed)
    }

    /// Returns the id of the user with this role and name.
    pub(super) fn id_of(&self, role: Role, name: &str) -> Option<u32> {
        let records = self.state.records();
        records.user_named(role, name).map(|user| user.id)
    }

    /// Consumes the approval of `needed` admins, unless that is 0.
    pub(super) fn require_quorum(&self, service: Service, needed: u8) -> Result<(), ErrorCode> {
        match needed {
            0 => Ok(()),
            _ => self.use_approval(service, 0, needed),
        }
    }

    /// Whether `user` may approve the caller's commands on `key`, or on the cluster if there is no
    /// key. Admins approve an admin's commands, and the key's users those of a crypto user.
    pub(super) fn may_approve(&self, user: &User, key: Option<&Object>) -> bool {
        match key.filter(|_| !self.is_admin()) {
            None => user.role == Role::Admin,
            Some(key) => user.role == Role::CryptoUser && key.is_used_by(user.id),
        }
    }

    /// Verifies every approval of `token`, and returns the ids of the approvers.
    fn verify(
        &self,
        token: &Token,
        approvals: &[api::Approval<'_>],
    ) -> Result<Vec<u32>, ErrorCode> {
        let object = match token.key {
            0 => None,
            key => Some(self.object(key).ok_or(ErrorCode::ApprovalInvalid)?),
        };
        let records = self.state.records();
        let verify = |approval: &api::Approval<'_>| {
            let name = name(approval.name).ok()?;
            let user = records.user_named(approval.role, &name)?;
            let mfa_key = user
                .mfa_key
                .as_ref()
                .filter(|_| self.may_approve(user, object.as_deref()))?;
            let verified = mfa_key.verify(&token.digest, approval.signature);
            verified.is_ok().then_some(user.id)
        };
        let approvers = approvals.iter().map(verify).collect::<Option<_>>();
        approvers.ok_or(ErrorCode::ApprovalInvalid)
    }
}

impl Hsm {
    pub(super) fn new_challenge(
        &self,
        context: &RequestContext<'_>,
        _: &api::NewChallenge,
    ) -> Result<api::Challenge, ErrorCode> {
        context.user_id()?;
        let mut digest = [0; 32];
        self.random.fill(&mut digest);
        let lifetimes = context.state.records().policies().lifetimes;
        let tokens = &context.application.tokens;
        tokens.challenge(digest, context.now, lifetimes)?;
        Ok(api::Challenge { digest })
    }

    pub(super) fn new_token(
        &self,
        context: &RequestContext<'_>,
        command: &api::NewToken,
    ) -> Result<api::Token, ErrorCode> {
        let api::NewToken { service, key } = *command;
        context.user_id()?;
        match service {
            Service::KeyManagement if context.is_admin() => {
                let object = context.object(key).ok_or(ErrorCode::ObjectHandleInvalid)?;
                if !object.is_quorum_key() {
                    return Err(ErrorCode::ActionProhibited);
                }
            }
            Service::KeyUsage | Service::KeyManagement => {
                let object = context.object(key);
                let authorized = authorize(context, Action::Read, object.as_deref())?;
                if authorized.object().quorum(service) == 0 {
                    return Err(ErrorCode::ActionProhibited);
                }
            }
            Service::User | Service::Quorum | Service::Cluster => {
                require_admin(context)?;
            }
            Service::Registration => {}
        }
        let is_cluster_service = !matches!(service, Service::KeyUsage | Service::KeyManagement);
        if is_cluster_service && key != 0 {
            return Err(ErrorCode::ArgumentsBad);
        }
        let user = context.user.as_str();
        let subject = Subject { service, key, user };
        let times = (context.now, self.clock.now());
        let lifetimes = context.state.records().policies().lifetimes;
        let tokens = &context.application.tokens;
        let data = tokens.generate(&subject, &*self.random, times, lifetimes)?;
        Ok(api::Token {
            data: data.to_vec(),
        })
    }

    pub(super) fn approve_token(
        &self,
        context: &RequestContext<'_>,
        command: &api::ApproveToken<'_>,
    ) -> Result<(), ErrorCode> {
        context.user_id()?;
        let approvals = &command.approvals.0;
        if approvals.is_empty() || approvals.len() > QUORUM_MAX.into() {
            return Err(ErrorCode::ApprovalInvalid);
        }
        let verify = |token: &Token| context.verify(token, approvals);
        let lifetimes = context.state.records().policies().lifetimes;
        let tokens = &context.application.tokens;
        tokens.approve(command.data, context.now, lifetimes, verify)
    }

    pub(super) fn delete_tokens(
        &self,
        context: &RequestContext<'_>,
        command: &api::DeleteTokens,
    ) -> Result<(), ErrorCode> {
        context.user_id()?;
        if !command.all {
            context.application.tokens.clear();
            return Ok(());
        }
        require_admin(context)?;
        for application in context.state.applications.all() {
            application.tokens.clear();
        }
        Ok(())
    }

    pub(super) fn list_tokens(
        &self,
        context: &RequestContext<'_>,
        _: &api::ListTokens,
    ) -> Result<api::Tokens, ErrorCode> {
        let caller = context.user_id()?;
        let mut all = Vec::new();
        for application in context.state.applications.all() {
            let Some(login) = application.login() else {
                continue;
            };
            if login.id != caller && !context.is_admin() {
                continue;
            }
            let tokens = application.tokens.all();
            let tokens = tokens.iter();
            let waiting = tokens.filter(|token| token.service != Service::Registration);
            let listed = waiting.filter_map(|token| {
                let seconds = token.seconds_left(context.now)?;
                let approvers = token.approvers.iter().copied();
                let votes = context.state.records().count_votes(approvers);
                Some(api::PendingToken {
                    user: login.name.to_string(),
                    service: token.service,
                    key: token.key,
                    needed: context.needed(token, login.role).max(token.required),
                    approvals: u8::try_from(votes).unwrap_or(u8::MAX),
                    seconds,
                })
            });
            all.extend(listed);
        }
        all.truncate(LIST_MAX);
        Ok(api::Tokens { tokens: List(all) })
    }

    pub(super) fn get_policies(
        &self,
        context: &RequestContext<'_>,
        _: &api::GetPolicies,
    ) -> Result<api::Policies, ErrorCode> {
        Ok(context.state.records().policies().to_api())
    }

    pub(super) fn set_quorum_value(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::SetQuorumValue,
    ) -> Result<(), ErrorCode> {
        require_admin(context)?;
        let needed = quorum_value(command.value)?;
        self.change_policies(context, pending, |records| {
            // A quorum that cannot be reached could never be changed again.
            if usize::from(needed) > records.admin_votes() {
                return Err(ErrorCode::TooFewApprovers);
            }
            let changed = records.policies().with(command.service, needed);
            let changed = changed.ok_or(ErrorCode::ArgumentsBad)?;
            // Otherwise fewer admins than the `user` quorum could lower it.
            if changed.needed(Service::User) > changed.needed(Service::Quorum) {
                return Err(ErrorCode::ActionProhibited);
            }
            Ok(changed)
        })
    }

    pub(super) fn set_lockout_policy(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::SetLockoutPolicy,
    ) -> Result<(), ErrorCode> {
        require_admin(context)?;
        self.change_policies(context, pending, |records| {
            let changed = records.policies().with_lockout(command.policy);
            match changed.zeroizes_for(Role::Admin) && records.suspends_zeroize_policy() {
                true => Err(ErrorCode::ActionProhibited),
                false => Ok(changed),
            }
        })
    }

    pub(super) fn set_token_seconds(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::SetTokenSeconds,
    ) -> Result<(), ErrorCode> {
        require_admin(context)?;
        self.change_policies(context, pending, |records| {
            let policies = records.policies();
            policies.with_lifetimes(command.generated, command.approved)
        })
    }

    fn change_policies(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        change: impl FnOnce(&Records) -> Result<Policies, ErrorCode>,
    ) -> Result<(), ErrorCode> {
        let records = context.state.records();
        let current = records.policies();
        let changed = change(&records);
        let needed = records.needed_to_adopt(&changed.unwrap_or(current));
        let edit = changed.map(|changed| Edit::put(&records, Record::Policies(changed)));
        drop(records);
        context.require_quorum(Service::Quorum, needed)?;
        let edits = vec![edit?];
        let event = context.audit_event("CN_SET_M_VALUE", 0);
        self.commit(context, pending, edits, event, ());
        Ok(())
    }

    pub(super) fn set_mfa_key(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::SetMfaKey<'_>,
    ) -> Result<(), ErrorCode> {
        context.user_id()?;
        let name = name(command.name)?;
        let found = {
            let records = context.state.records();
            records.user_named(command.role, &name).cloned()
        };
        context.check_reservation(&pending, found.as_ref().map(|user| user.id))?;
        context.require_quorum(Service::User, context.needed_for_signing_key(command)?)?;
        let user = found.ok_or(ErrorCode::ArgumentsBad)?;
        let mfa_key = match command.public {
            [] => None,
            public => {
                if let Some(token) = context.application.tokens.take_registration(context.now) {
                    context.consumed.push(token);
                }
                let digest = context
                    .consumed
                    .registration()
                    .ok_or(ErrorCode::ApprovalInvalid)?;
                let (is_for_login, signature) = (command.is_for_login, command.signature);
                Some(MfaKey::register(public, is_for_login, &digest, signature)?)
            }
        };
        let records = context.state.records();
        let user = records.user(user.id).ok_or(ErrorCode::ArgumentsBad)?;
        match &mfa_key {
            Some(key) => records.check_own_vote(user, key.public.spki())?,
            None => records.check_approvers_without(user)?,
        }
        let changed = Arc::new(user.with_mfa_key(mfa_key));
        let edits = vec![Edit::put(&records, Record::User(changed))];
        drop(records);
        let event = user_event(context, "CN_REGISTER_PUB_KEY", &name);
        self.commit(context, pending, edits, event, ());
        Ok(())
    }
}

impl RequestContext<'_> {
    /// Returns the usual quorum for a token of a user with this role.
    fn needed(&self, token: &Token, role: Role) -> u8 {
        match token.key {
            0 => self.state.records().policies().needed(token.service),
            _ if role == Role::Admin => self.state.records().policies().needed_to_override(),
            key => self
                .object(key)
                .map_or(0, |object| object.quorum(token.service)),
        }
    }
}

/// Returns the stored form of a quorum value, in which 0 stands for no quorum.
pub(super) fn quorum_value(value: u8) -> Result<u8, ErrorCode> {
    match value {
        0 | 1 => Ok(0),
        2..=QUORUM_MAX => Ok(value),
        _ => Err(ErrorCode::ArgumentsBad),
    }
}
