//! Commands that create, list, unlock and delete users, and change their passwords.

use std::sync::Arc;

use strongroom_base::hex;
use strongroom_crypto::digest::sha256;
use strongroom_key_protocol::application::{self as api, Role, Service};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::wire::List;

use super::RequestContext;
use super::login::{ZEROIZE, replace_password};
use crate::attempts::{Attempt, AttemptPurpose, CHANGE_PASSWORD, UNLOCK_USER};
use crate::authorization::Caller;
use crate::changes::{AuditEvent, Edit};
use crate::hsm::Hsm;
use crate::jobs::PendingReply;
use crate::records::{Record, USERS_MAX, user_record};
use crate::users::{Password, User, Verifier, name};

/// The name of the admin that activation creates.
pub(super) const FIRST_ADMIN: &str = "admin";
/// The maximum number of users in a reply.
const LISTED_MAX: usize = 200;

impl Hsm {
    pub(super) fn activate(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::Activate<'_>,
    ) -> Result<(), ErrorCode> {
        if context.state.records().has_admin() {
            return Err(ErrorCode::UserAlreadyLoggedIn);
        }
        if !may_activate(&context.state.certificate, command.password) {
            return Err(ErrorCode::PinIncorrect);
        }
        self.add_user(
            context,
            pending,
            Role::Admin,
            FIRST_ADMIN.to_owned(),
            command.password,
        )
    }

    pub(super) fn create_user(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::CreateUser<'_>,
    ) -> Result<(), ErrorCode> {
        require_admin(context)?;
        context.require_approval_of_credentials(command.role, None)?;
        self.add_user(
            context,
            pending,
            command.role,
            name(command.name)?,
            command.password,
        )
    }

    fn add_user(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        mut pending: PendingReply,
        role: Role,
        name: String,
        password: &[u8],
    ) -> Result<(), ErrorCode> {
        let verifier = self.hash_new_password(context, &mut pending, password)?;
        let records = context.state.records();
        let user = User::new(records.next_user(&*self.random), role, name, verifier);
        if records.user_count() >= USERS_MAX {
            return Err(ErrorCode::DeviceMemory);
        }
        if records.user_named(role, &user.name).is_some() {
            return Err(ErrorCode::ActionProhibited);
        }
        let event = user_event(context, "CN_CREATE_USER", &user.name);
        let edits = vec![Edit::create(Record::User(Arc::new(user)))];
        drop(records);
        self.commit(context, pending, edits, event, ());
        Ok(())
    }

    /// Hashes a new password, once for all runs of a command.
    fn hash_new_password(
        &self,
        context: &RequestContext<'_>,
        pending: &mut PendingReply,
        password: &[u8],
    ) -> Result<Verifier, ErrorCode> {
        if let Some(verifier) = &pending.verifier {
            return Ok(verifier.clone());
        }
        let password = Password::for_storage(password, context.state.is_for_development)?;
        let verifier = Verifier::new(&password, &mut **self.memory(), &*self.random)?;
        Ok(pending.verifier.insert(verifier).clone())
    }

    pub(super) fn delete_user(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::DeleteUser<'_>,
    ) -> Result<(), ErrorCode> {
        let caller = require_admin(context)?;
        let name = name(command.name)?;
        let id = context.id_of(command.role, &name);
        context.check_reservation(&pending, id)?;
        context.require_approval_of_removal(command.role, id)?;
        let records = context.state.records();
        let user = records.user_named(command.role, &name);
        let user = user.ok_or(ErrorCode::ArgumentsBad)?;
        // An admin who deleted itself could leave the cluster without one.
        if user.id == caller || records.owns_objects(user.id) {
            return Err(ErrorCode::ActionProhibited);
        }
        records.check_approvers_without(user)?;
        if records.completes_key_quorum(user.id) {
            return Err(ErrorCode::TooFewApprovers);
        }
        let event = user_event(context, "CN_DELETE_USER", &name);
        let edits = vec![Edit::delete(&records, user_record(user.index))];
        drop(records);
        self.commit(context, pending, edits, event, ());
        Ok(())
    }

    pub(super) fn change_password(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        mut pending: PendingReply,
        command: &api::ChangePassword<'_>,
    ) -> Result<(), ErrorCode> {
        let name = name(command.name)?;
        let user = {
            let records = context.state.records();
            records.user_named(command.role, &name).cloned()
        };
        let id = user.as_ref().map(|user| user.id);
        context.check_reservation(&pending, id)?;
        let is_own = |user: &User| context.user_id() == Ok(user.id);
        match &user {
            Some(user) if is_own(user) => {
                let new_password =
                    Password::for_storage(command.password, context.state.is_for_development)?;
                return self.start_attempt(
                    context.state,
                    Attempt {
                        connection: Arc::clone(&pending.connection),
                        id: pending.id,
                        application: Arc::clone(context.application),
                        user: user.id,
                        password: Password::for_verification(command.current)?,
                        purpose: AttemptPurpose::ChangePassword(new_password),
                    },
                );
            }
            _ => {
                require_admin(context)?;
                context.require_approval_of_credentials(command.role, id)?;
            }
        }
        let user = user.ok_or(ErrorCode::ArgumentsBad)?;
        let verifier = self.hash_new_password(context, &mut pending, command.password)?;
        let records = context.state.records();
        let current = records.user(user.id).ok_or(ErrorCode::ArgumentsBad)?;
        let event = user_event(context, CHANGE_PASSWORD, &name);
        let changed = Arc::new(replace_password(current, verifier));
        let edits = vec![Edit::put(&records, Record::User(changed))];
        drop(records);
        self.commit(context, pending, edits, event, ());
        Ok(())
    }

    /// Each unlock allows more guesses, so it needs the same approval as a new password.
    pub(super) fn unlock_user(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::UnlockUser<'_>,
    ) -> Result<(), ErrorCode> {
        require_admin(context)?;
        let name = name(command.name)?;
        let id = context.id_of(command.role, &name);
        context.require_approval_of_credentials(command.role, id)?;
        let records = context.state.records();
        let unlocked = records
            .user_named(command.role, &name)
            .ok_or(ErrorCode::ArgumentsBad)?
            .with_attempts(0);
        let event = user_event(context, UNLOCK_USER, &name);
        let edits = vec![Edit::put(&records, Record::User(Arc::new(unlocked)))];
        drop(records);
        self.commit(context, pending, edits, event, ());
        Ok(())
    }

    pub(super) fn reauthenticate(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: &PendingReply,
        command: &api::Reauthenticate<'_>,
    ) -> Result<(), ErrorCode> {
        let attempt = Attempt {
            connection: Arc::clone(&pending.connection),
            id: pending.id,
            application: Arc::clone(context.application),
            user: context.user_id()?,
            password: Password::for_verification(command.password)?,
            purpose: AttemptPurpose::UseKey(command.key, context.epoch),
        };
        self.start_attempt(context.state, attempt)
    }

    pub(super) fn get_token_state(
        &self,
        context: &RequestContext<'_>,
        command: &api::GetTokenState<'_>,
    ) -> Result<api::TokenState, ErrorCode> {
        let records = context.state.records();
        let attempts = |role, user: &[u8]| {
            let user = name(user)
                .ok()
                .and_then(|user| records.user_named(role, &user));
            user.map_or(0, |user| user.attempts)
        };
        Ok(api::TokenState {
            label: records.label().unwrap_or(&context.state.label).to_owned(),
            is_activated: records.has_admin(),
            role: List(match context.caller {
                Caller::User { role, .. } => vec![role],
                Caller::Anonymous => Vec::new(),
            }),
            name: context.user.clone(),
            user_attempts: attempts(Role::CryptoUser, command.user),
            admin_attempts: attempts(Role::Admin, command.admin),
        })
    }

    /// The other replies have the cluster's own label, because older clients cannot tell clones apart.
    pub(super) fn get_inherited_label(
        &self,
        context: &RequestContext<'_>,
        _: &api::GetInheritedLabel,
    ) -> Result<api::InheritedLabel, ErrorCode> {
        let state = context.state;
        let label = match state.token_label == state.label {
            true => String::new(),
            false => state.token_label.clone(),
        };
        Ok(api::InheritedLabel {
            label,
            created: state.created,
        })
    }

    pub(super) fn zeroize(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
    ) -> Result<(), ErrorCode> {
        require_admin(context)?;
        // Only the account's approvers can allow the destruction of a protected cluster.
        if context.state.records().is_protected() {
            return Err(ErrorCode::ActionProhibited);
        }
        let needed = context.state.records().needed_for_zeroization();
        context.require_quorum(Service::Cluster, needed)?;
        let event = context.with_details(context.audit_event(ZEROIZE, 0), &[]);
        let (hsm, status) = (Arc::clone(self), self.watch_copy(&pending));
        let zeroize = move |pending: PendingReply| {
            let (connection, id) = (pending.connection, pending.id);
            let reply = move || connection.reply_success(id, status(), &());
            if let Some(state) = hsm.state.get() {
                state.changes.zeroize(event, reply);
            }
        };
        // A zeroization writes no record, and its request must not work again on the next HSM.
        match context.is_approved_by_request() {
            true => self.submit(context, pending, Vec::new(), None, zeroize),
            false => zeroize(pending),
        }
        Ok(())
    }

    pub(super) fn list_users(
        &self,
        context: &RequestContext<'_>,
        command: &api::ListUsers,
    ) -> Result<api::Users, ErrorCode> {
        let records = context.state.records();
        let after = records.users_after(command.after);
        let has_more = after.len() > LISTED_MAX;
        let users = after
            .into_iter()
            .take(LISTED_MAX)
            .map(|user| describe_user(user));
        let users = List(users.collect());
        Ok(api::Users { users, has_more })
    }

    pub(super) fn log_out(
        &self,
        context: &RequestContext<'_>,
        _: &api::Logout,
    ) -> Result<api::LoginStatus, ErrorCode> {
        // The client cannot know whether a password change or a restart has ended its login.
        context.application.log_out(context.epoch);
        let (tickets, now) = (&context.state.keys.tickets, self.clock.now());
        let (application, issuer) = (context.application, &context.state.label);
        Ok(application.describe(issuer, tickets, &*self.random, now))
    }
}

/// Returns whether the cluster's owner has left activation open, or reserved it for `password`.
fn may_activate(certificate: &[u8], password: &[u8]) -> bool {
    let has = |text: &str| {
        certificate
            .windows(text.len())
            .any(|part| part == text.as_bytes())
    };
    let mark = api::ACTIVATION_MARK;
    !has(mark) || has(&format!("{mark}{}", hex::encode(&sha256(&[password]))))
}

/// Returns the public information about a user.
pub(super) fn describe_user(user: &User) -> api::User {
    api::User {
        id: user.index,
        role: user.role,
        name: user.name.clone(),
        is_locked: user.is_locked(),
        has_mfa: user.requires_mfa(),
        can_approve: user.mfa_key.is_some(),
    }
}

/// Checks that the caller is an admin, and returns its id.
pub(super) fn require_admin(context: &RequestContext<'_>) -> Result<u32, ErrorCode> {
    match context.caller {
        Caller::User {
            id,
            role: Role::Admin,
        } => Ok(id),
        Caller::User { .. } => Err(ErrorCode::UserTypeInvalid),
        Caller::Anonymous => Err(ErrorCode::UserNotLoggedIn),
    }
}

pub(super) fn user_event(
    context: &RequestContext<'_>,
    operation: &'static str,
    subject: &str,
) -> AuditEvent {
    AuditEvent {
        subject: subject.to_owned(),
        ..context.audit_event(operation, 0)
    }
}
