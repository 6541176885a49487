//! Users are made, listed and deleted, and get their passwords.

use std::sync::Arc;

use strongroom_hsm_api::application::{self as api, Role, Service};
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::wire::List;

use super::Visit;
use super::login::ZEROIZE;
use crate::attempts::{Attempt, CHANGE_PASSWORD, Goal};
use crate::authorization::Caller;
use crate::changes::{Edit, Happened};
use crate::hsm::Hsm;
use crate::jobs::Ask;
use crate::records::{Record, USERS_MAX, user_record};
use crate::users::{Password, User, Verifier, name};

/// The user whose password anyone may set first.
pub(super) const FIRST_ADMIN: &str = "admin";
/// The most users in an answer.
const LISTED_MAX: usize = 200;

impl Hsm {
    pub(super) fn activate(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::Activate<'_>,
    ) -> Result<(), ErrorCode> {
        if visit.open.records().has_admin() {
            return Err(ErrorCode::UserAlreadyLoggedIn);
        }
        self.add_user(
            visit,
            ask,
            Role::Admin,
            FIRST_ADMIN.to_owned(),
            command.password,
        )
    }

    pub(super) fn create_user(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::CreateUser<'_>,
    ) -> Result<(), ErrorCode> {
        require_admin(visit)?;
        visit.require_approval_of_credentials(command.role)?;
        self.add_user(
            visit,
            ask,
            command.role,
            name(command.name)?,
            command.password,
        )
    }

    fn add_user(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        mut ask: Ask,
        role: Role,
        name: String,
        password: &[u8],
    ) -> Result<(), ErrorCode> {
        let verifier = self.hash_new_password(visit, &mut ask, password)?;
        let records = visit.open.records();
        let made = User::new(records.next_user(&*self.random), role, name, verifier);
        if records.user_count() >= USERS_MAX {
            return Err(ErrorCode::DeviceMemory);
        }
        if records.user_named(role, &made.name).is_some() {
            return Err(ErrorCode::ActionProhibited);
        }
        let event = about_user(visit, "CN_CREATE_USER", &made.name);
        let edits = vec![Edit::create(Record::User(Arc::new(made)))];
        drop(records);
        self.store(visit, ask, edits, event, ());
        Ok(())
    }

    /// Hashes a new password, once for all runs of a command.
    fn hash_new_password(
        &self,
        visit: &Visit<'_>,
        ask: &mut Ask,
        password: &[u8],
    ) -> Result<Verifier, ErrorCode> {
        if let Some(verifier) = &ask.verifier {
            return Ok(verifier.clone());
        }
        let password = Password::chosen(password, visit.open.is_for_development)?;
        let verifier = Verifier::new(&password, &mut **self.memory(), &*self.random)?;
        Ok(ask.verifier.insert(verifier).clone())
    }

    pub(super) fn delete_user(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::DeleteUser<'_>,
    ) -> Result<(), ErrorCode> {
        let caller = require_admin(visit)?;
        let name = name(command.name)?;
        visit.require_approval(Service::User)?;
        let records = visit.open.records();
        let user = records.user_named(command.role, &name);
        let user = user.ok_or(ErrorCode::ArgumentsBad)?;
        // Who deleted itself could leave a cluster without any admin.
        if user.id == caller || records.owns_objects(user.id) {
            return Err(ErrorCode::ActionProhibited);
        }
        records.check_approvers_without(user)?;
        if records.completes_key_quorum(user.id) {
            return Err(ErrorCode::TooFewApprovers);
        }
        let event = about_user(visit, "CN_DELETE_USER", &name);
        let edits = vec![Edit::end(&records, user_record(user.place))];
        drop(records);
        self.store(visit, ask, edits, event, ());
        Ok(())
    }

    pub(super) fn change_password(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        mut ask: Ask,
        command: &api::ChangePassword<'_>,
    ) -> Result<(), ErrorCode> {
        let name = name(command.name)?;
        let user = {
            let records = visit.open.records();
            records.user_named(command.role, &name).cloned()
        };
        let is_own = |user: &User| visit.user_id() == Ok(user.id);
        match &user {
            Some(user) if is_own(user) => {
                let chosen = Password::chosen(command.password, visit.open.is_for_development)?;
                return self.attempt(
                    visit.open,
                    Attempt {
                        guest: Arc::clone(&ask.guest),
                        id: ask.id,
                        application: Arc::clone(visit.application),
                        user: user.id,
                        password: Password::offered(command.current)?,
                        goal: Goal::ChangePassword(chosen),
                    },
                );
            }
            _ => {
                require_admin(visit)?;
                visit.require_approval_of_credentials(command.role)?;
            }
        }
        let user = user.ok_or(ErrorCode::ArgumentsBad)?;
        let verifier = self.hash_new_password(visit, &mut ask, command.password)?;
        let records = visit.open.records();
        let present = records.user(user.id).ok_or(ErrorCode::ArgumentsBad)?;
        let event = about_user(visit, CHANGE_PASSWORD, &name);
        let changed = Arc::new(present.with_password(verifier));
        let edits = vec![Edit::put(&records, Record::User(changed))];
        drop(records);
        self.store(visit, ask, edits, event, ());
        Ok(())
    }

    pub(super) fn reauthenticate(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: &Ask,
        command: &api::Reauthenticate<'_>,
    ) -> Result<(), ErrorCode> {
        let attempt = Attempt {
            guest: Arc::clone(&ask.guest),
            id: ask.id,
            application: Arc::clone(visit.application),
            user: visit.user_id()?,
            password: Password::offered(command.password)?,
            goal: Goal::UseKey(command.key, visit.epoch),
        };
        self.attempt(visit.open, attempt)
    }

    pub(super) fn get_token_state(
        &self,
        visit: &Visit<'_>,
        command: &api::GetTokenState<'_>,
    ) -> Result<api::TokenState, ErrorCode> {
        let records = visit.open.records();
        let attempts = |role, user: &[u8]| {
            let user = name(user)
                .ok()
                .and_then(|user| records.user_named(role, &user));
            user.map_or(0, |user| user.attempts)
        };
        Ok(api::TokenState {
            label: records.label().unwrap_or(&visit.open.label).to_owned(),
            is_activated: records.has_admin(),
            role: List(match visit.caller {
                Caller::User { role, .. } => vec![role],
                Caller::Nobody => Vec::new(),
            }),
            name: visit.user.clone(),
            user_attempts: attempts(Role::CryptoUser, command.user),
            admin_attempts: attempts(Role::Admin, command.admin),
        })
    }

    pub(super) fn zeroize(&self, visit: &Visit<'_>, ask: &Ask) -> Result<(), ErrorCode> {
        require_admin(visit)?;
        visit.require_approval(Service::Cluster)?;
        let (guest, id) = (Arc::clone(&ask.guest), ask.id);
        let reply = move || guest.answer(id, Ok(()));
        visit
            .open
            .changes
            .zeroize(visit.happened(ZEROIZE, 0), reply);
        Ok(())
    }

    pub(super) fn list_users(
        &self,
        visit: &Visit<'_>,
        command: &api::ListUsers,
    ) -> Result<api::Users, ErrorCode> {
        let records = visit.open.records();
        let after = records.users_after(command.after);
        let has_more = after.len() > LISTED_MAX;
        let users = after.into_iter().take(LISTED_MAX).map(|user| show(user));
        let users = List(users.collect());
        Ok(api::Users { users, has_more })
    }

    pub(super) fn log_out(
        &self,
        visit: &Visit<'_>,
        _: &api::Logout,
    ) -> Result<api::LoginStatus, ErrorCode> {
        // The client cannot know whether a password change or a restart has ended its login.
        visit.application.log_out(visit.epoch);
        let (tickets, now) = (&visit.open.cluster.tickets, self.clock.now());
        Ok(visit.application.describe(tickets, &*self.random, now))
    }
}

/// What everybody may know of a user.
pub(super) fn show(user: &User) -> api::User {
    api::User {
        id: user.place,
        role: user.role,
        name: user.name.clone(),
        is_locked: user.is_locked(),
        has_mfa: user.must_sign(),
        can_approve: user.factor.is_some(),
    }
}

/// The number of the admin who asks.
pub(super) fn require_admin(visit: &Visit<'_>) -> Result<u32, ErrorCode> {
    match visit.caller {
        Caller::User {
            id,
            role: Role::Admin,
        } => Ok(id),
        Caller::User { .. } => Err(ErrorCode::UserTypeInvalid),
        Caller::Nobody => Err(ErrorCode::UserNotLoggedIn),
    }
}

pub(super) fn about_user(visit: &Visit<'_>, operation: &'static str, subject: &str) -> Happened {
    Happened {
        subject: subject.to_owned(),
        ..visit.happened(operation, 0)
    }
}
