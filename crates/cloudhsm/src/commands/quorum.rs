//! What needs the approval of others, and how they give it.

use std::sync::Arc;

use strongroom_hsm_api::application::{self as api, QUORUM_MAX, Role, Service};
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::wire::{LIST_MAX, List};

use super::Visit;
use super::users::{about_user, require_admin};
use crate::authorization::{Act, Asker, Caller, decide};
use crate::changes::Edit;
use crate::hsm::Hsm;
use crate::jobs::Ask;
use crate::objects::Object;
use crate::policies::Policies;
use crate::quorum::{Subject, Token};
use crate::records::{Record, Records};
use crate::users::{Factor, User, name};

/// Whether `user` may approve commands on `key`, or on the cluster if there is no key.
fn may_approve(user: &User, key: Option<&Object>) -> bool {
    match key {
        None => user.role == Role::Admin,
        Some(key) => user.role == Role::CryptoUser && key.is_used_by(user.id),
    }
}

impl Asker for Visit<'_> {
    fn caller(&self) -> Caller {
        self.caller
    }

    fn use_approval(&self, service: Service, key: u64, needed: u8) -> Result<(), ErrorCode> {
        if self.spent.has(service, key) {
            return Ok(());
        }
        let object = self.object(key);
        let still_approves = |user| {
            let records = self.open.records();
            let user = records.user(user);
            user.is_some_and(|user| user.factor.is_some() && may_approve(user, object.as_deref()))
        };
        let about = (service, key);
        let tokens = &self.application.tokens;
        self.spent
            .push(tokens.take(about, needed, self.now, still_approves)?);
        Ok(())
    }

    fn use_reauthentication(&self, key: u64) -> Result<(), ErrorCode> {
        self.application.use_reauthentication(key, self.now)
    }
}

impl Visit<'_> {
    /// Uses up the approval of other admins, if the cluster demands it for this.
    ///
    /// # Errors
    /// As of [`Asker::use_approval`].
    pub(super) fn require_approval(&self, service: Service) -> Result<(), ErrorCode> {
        let needed = self.open.records().policies().needed(service);
        self.require_quorum(service, needed)
    }

    /// Consumes the approval to choose the credentials of another user with this role.
    ///
    /// # Errors
    /// [`ErrorCode::QuorumRequired`] or [`ErrorCode::QuorumNotMet`] without enough approvals.
    pub(super) fn require_approval_of_credentials(&self, role: Role) -> Result<(), ErrorCode> {
        let needed = self.open.records().policies().needed_for_credentials(role);
        self.require_quorum(Service::User, needed)
    }

    fn require_quorum(&self, service: Service, needed: u8) -> Result<(), ErrorCode> {
        match needed {
            0 => Ok(()),
            _ => self.use_approval(service, 0, needed),
        }
    }

    /// Who signed a token, if all of them may.
    fn verify(
        &self,
        token: &Token,
        approvals: &[api::Approval<'_>],
    ) -> Result<Vec<u32>, ErrorCode> {
        let object = match token.key {
            0 => None,
            key => Some(self.object(key).ok_or(ErrorCode::ApprovalInvalid)?),
        };
        let records = self.open.records();
        let verify = |approval: &api::Approval<'_>| {
            let name = name(approval.name).ok()?;
            let user = records.user_named(approval.role, &name)?;
            let factor = user
                .factor
                .as_ref()
                .filter(|_| may_approve(user, object.as_deref()))?;
            let verified = factor.verify(&token.digest, approval.signature);
            verified.is_ok().then_some(user.id)
        };
        let approvers = approvals.iter().map(verify).collect::<Option<_>>();
        approvers.ok_or(ErrorCode::ApprovalInvalid)
    }
}

impl Hsm {
    pub(super) fn new_challenge(
        &self,
        visit: &Visit<'_>,
        _: &api::NewChallenge,
    ) -> Result<api::Challenge, ErrorCode> {
        visit.user_id()?;
        let mut digest = [0; 32];
        self.random.fill(&mut digest);
        let seconds = visit.open.records().policies().seconds;
        let tokens = &visit.application.tokens;
        tokens.challenge(digest, visit.now, seconds)?;
        Ok(api::Challenge { digest })
    }

    pub(super) fn new_token(
        &self,
        visit: &Visit<'_>,
        command: &api::NewToken,
    ) -> Result<api::Token, ErrorCode> {
        let api::NewToken { service, key } = *command;
        visit.user_id()?;
        match service {
            Service::KeyUsage | Service::KeyManagement => {
                let object = visit.object(key);
                let allowed = decide(visit, Act::See, object.as_deref())?;
                if allowed.object().quorum(service) == 0 {
                    return Err(ErrorCode::ActionProhibited);
                }
            }
            Service::User | Service::Quorum | Service::Cluster => {
                require_admin(visit)?;
            }
            Service::Registration => {}
        }
        let about_cluster = !matches!(service, Service::KeyUsage | Service::KeyManagement);
        if about_cluster && key != 0 {
            return Err(ErrorCode::ArgumentsBad);
        }
        let user = visit.user.as_str();
        let subject = Subject { service, key, user };
        let times = (visit.now, self.clock.now());
        let seconds = visit.open.records().policies().seconds;
        let tokens = &visit.application.tokens;
        let data = tokens.make(&subject, &*self.random, times, seconds)?;
        Ok(api::Token {
            data: data.to_vec(),
        })
    }

    pub(super) fn approve_token(
        &self,
        visit: &Visit<'_>,
        command: &api::ApproveToken<'_>,
    ) -> Result<(), ErrorCode> {
        visit.user_id()?;
        let approvals = &command.approvals.0;
        if approvals.is_empty() || approvals.len() > QUORUM_MAX.into() {
            return Err(ErrorCode::ApprovalInvalid);
        }
        let verify = |token: &Token| visit.verify(token, approvals);
        let seconds = visit.open.records().policies().seconds;
        let tokens = &visit.application.tokens;
        tokens.approve(command.data, visit.now, seconds, verify)
    }

    pub(super) fn delete_tokens(
        &self,
        visit: &Visit<'_>,
        command: &api::DeleteTokens,
    ) -> Result<(), ErrorCode> {
        visit.user_id()?;
        if !command.all {
            visit.application.tokens.clear();
            return Ok(());
        }
        require_admin(visit)?;
        for application in visit.open.applications.all() {
            application.tokens.clear();
        }
        Ok(())
    }

    pub(super) fn list_tokens(
        &self,
        visit: &Visit<'_>,
        _: &api::ListTokens,
    ) -> Result<api::Tokens, ErrorCode> {
        let caller = visit.user_id()?;
        let mut all = Vec::new();
        for application in visit.open.applications.all() {
            let Some(login) = application.login() else {
                continue;
            };
            if login.id != caller && !visit.is_admin() {
                continue;
            }
            let tokens = application.tokens.all();
            let tokens = tokens.iter();
            let waiting = tokens.filter(|token| token.service != Service::Registration);
            let shown = waiting.filter_map(|token| {
                let seconds = token.seconds_left(visit.now)?;
                Some(api::PendingToken {
                    user: login.name.to_string(),
                    service: token.service,
                    key: token.key,
                    needed: visit.needed(token).max(token.demanded),
                    approvals: u8::try_from(token.approvers.len()).unwrap_or(u8::MAX),
                    seconds,
                })
            });
            all.extend(shown);
        }
        all.truncate(LIST_MAX);
        Ok(api::Tokens { tokens: List(all) })
    }

    pub(super) fn get_policies(
        &self,
        visit: &Visit<'_>,
        _: &api::GetPolicies,
    ) -> Result<api::Policies, ErrorCode> {
        Ok(visit.open.records().policies().show())
    }

    pub(super) fn set_quorum_value(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::SetQuorumValue,
    ) -> Result<(), ErrorCode> {
        require_admin(visit)?;
        let needed = match command.value {
            0 | 1 => 0,
            value if value <= QUORUM_MAX => value,
            _ => return Err(ErrorCode::ArgumentsBad),
        };
        self.change_policies(visit, ask, |records| {
            // Nobody could ever change it again.
            if usize::from(needed) > records.approvers() {
                return Err(ErrorCode::TooFewApprovers);
            }
            let changed = records.policies().with(command.service, needed);
            let changed = changed.ok_or(ErrorCode::ArgumentsBad)?;
            // Else fewer people could lower the number than it asks for.
            if changed.needed(Service::User) > changed.needed(Service::Quorum) {
                return Err(ErrorCode::ActionProhibited);
            }
            Ok(changed)
        })
    }

    pub(super) fn set_lockout_policy(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::SetLockoutPolicy,
    ) -> Result<(), ErrorCode> {
        require_admin(visit)?;
        self.change_policies(visit, ask, |records| {
            Ok(records.policies().with_lockout(command.policy))
        })
    }

    pub(super) fn set_token_seconds(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::SetTokenSeconds,
    ) -> Result<(), ErrorCode> {
        require_admin(visit)?;
        self.change_policies(visit, ask, |records| {
            let policies = records.policies();
            policies.with_seconds(command.generated, command.approved)
        })
    }

    fn change_policies(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        change: impl FnOnce(&Records) -> Result<Policies, ErrorCode>,
    ) -> Result<(), ErrorCode> {
        let records = visit.open.records();
        let current = records.policies();
        let changed = change(&records);
        let needed = current.needed_to_adopt(changed.as_ref().unwrap_or(&current));
        let edit = changed.map(|changed| Edit::put(&records, Record::Policies(changed)));
        drop(records);
        visit.require_quorum(Service::Quorum, needed)?;
        let edits = vec![edit?];
        let event = visit.happened("CN_SET_M_VALUE", 0);
        self.store(visit, ask, edits, event, ());
        Ok(())
    }

    pub(super) fn set_factor(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::SetMfaKey<'_>,
    ) -> Result<(), ErrorCode> {
        let caller = visit.user_id()?;
        let name = name(command.name)?;
        let found = {
            let records = visit.open.records();
            records.user_named(command.role, &name).cloned()
        };
        if found.as_ref().is_none_or(|user| user.id != caller) {
            require_admin(visit)?;
            match command.public {
                [] => visit.require_approval(Service::User)?,
                _ => visit.require_approval_of_credentials(command.role)?,
            }
        }
        let user = found.ok_or(ErrorCode::ArgumentsBad)?;
        let factor = match command.public {
            [] => None,
            public => {
                if let Some(token) = visit.application.tokens.take_registration(visit.now) {
                    visit.spent.push(token);
                }
                let digest = visit
                    .spent
                    .registration()
                    .ok_or(ErrorCode::ApprovalInvalid)?;
                let (is_for_login, signature) = (command.is_for_login, command.signature);
                Some(Factor::proven(public, is_for_login, &digest, signature)?)
            }
        };
        let records = visit.open.records();
        let user = records.user(user.id).ok_or(ErrorCode::ArgumentsBad)?;
        if factor.is_none() {
            records.check_approvers_without(user)?;
        }
        let changed = Arc::new(user.with_factor(factor));
        let edits = vec![Edit::put(&records, Record::User(changed))];
        drop(records);
        let event = about_user(visit, "CN_REGISTER_PUB_KEY", &name);
        self.store(visit, ask, edits, event, ());
        Ok(())
    }
}

impl Visit<'_> {
    fn needed(&self, token: &Token) -> u8 {
        match token.key {
            0 => self.open.records().policies().needed(token.service),
            key => self
                .object(key)
                .map_or(0, |object| object.quorum(token.service)),
        }
    }
}
