//! Password verification for logins and password changes. An attempt is committed before the
//! password is checked, so no guess goes uncounted. Each user's attempts run one at a time, so
//! concurrent logins with the right password do not lock the user out.

use std::sync::Arc;

use strongroom_key_protocol::application as api;
use strongroom_key_protocol::error::ErrorCode;

use crate::applications::{Application, Login, check_login};
use crate::attempts::{Attempt, AttemptPurpose, LOGIN};
use crate::changes::{AuditEvent, Change, CommitError, Edit};
use crate::connection::Connection;
use crate::hsm::{ClusterState, Hsm};
use crate::read_set::ReadSet;
use crate::records::Record;
use crate::users::{Password, User, Verifier};

/// Logins of unknown users are rejected while this many changes are queued. Anyone can send them,
/// and their audit events must not crowd out the changes of users.
const BACKLOG_MAX: usize = 256;
pub(crate) const ZEROIZE: &str = "CN_ZEROIZE";

impl Hsm {
    /// Starts a login. The reply is sent after the attempt has been committed and verified.
    ///
    /// # Errors
    /// Only the errors that need no commit, such as a malformed password or an existing login.
    pub(crate) fn log_in(
        self: &Arc<Self>,
        state: &ClusterState,
        connection: &Arc<Connection>,
        id: u64,
        command: &api::Login<'_>,
    ) -> Result<(), ErrorCode> {
        let name = crate::users::name(command.name).map_err(|_| ErrorCode::PinIncorrect)?;
        let application = Arc::clone(connection.application()?);
        let current = application.login();
        check_login(current.as_ref(), command.role, &name)?;
        let password = Password::for_verification(command.password)?;
        let user = {
            let records = state.records();
            records.user_named(command.role, &name).map(|user| user.id)
        };
        let Some(user) = user else {
            if state.changes.backlog() >= BACKLOG_MAX {
                return Err(ErrorCode::TokenResourceExceeded);
            }
            let connection = Arc::clone(connection);
            let event = audit_event(LOGIN, name, ErrorCode::PinIncorrect.number());
            let reply = move |_| connection.reply_error(id, ErrorCode::PinIncorrect);
            state.changes.submit(Change::audit(event, reply));
            return Ok(());
        };
        let attempt = Attempt {
            connection: Arc::clone(connection),
            id,
            application,
            user,
            password,
            purpose: AttemptPurpose::LogIn,
        };
        self.start_attempt(state, attempt)
    }

    /// Starts an attempt, or queues it behind the user's earlier ones.
    ///
    /// # Errors
    /// [`ErrorCode::TokenResourceExceeded`] if too many are queued.
    pub(crate) fn start_attempt(
        self: &Arc<Self>,
        state: &ClusterState,
        attempt: Attempt,
    ) -> Result<(), ErrorCode> {
        if let Some(attempt) = state.attempts.begin(attempt)? {
            self.run_attempt(state, attempt);
        }
        Ok(())
    }

    /// Counts an attempt, after screening it if the user has former passwords. A guarded application
    /// has its own limit, which depends on all its failures being counted.
    fn run_attempt(self: &Arc<Self>, state: &ClusterState, attempt: Attempt) {
        let user = state.records().user(attempt.user).cloned();
        match user.filter(|user| user.has_history() && !user.is_locked()) {
            Some(user) if attempt.application.guard().is_none() => {
                self.enqueue_screening(attempt, user)
            }
            _ => self.count_attempt(attempt),
        }
    }

    /// Fails an attempt with a former password without counting it. It comes from an application
    /// that has not been reconfigured yet, whose retries must not lock the others out.
    pub(crate) fn screen_attempt(self: &Arc<Self>, attempt: Attempt, user: &User) {
        let Some(state) = self.state.get() else {
            return;
        };
        if !user.had_password(&attempt.password, &mut **self.memory()) {
            return self.count_attempt(attempt);
        }
        let error = ErrorCode::PinIncorrect;
        let event = audit_event(
            attempt.purpose.operation(),
            user.name.clone(),
            error.number(),
        );
        let hsm = Arc::clone(self);
        // While nothing can be stored, every password gets the same answer.
        let reply = move |stored| match stored {
            Ok(()) => hsm.fail_attempt(attempt, error),
            Err(_) => hsm.fail_attempt(attempt, ErrorCode::DeviceError),
        };
        state.changes.submit(Change::audit(event, reply));
    }

    /// Commits the incremented attempt counter, and then queues the verification.
    fn count_attempt(self: &Arc<Self>, attempt: Attempt) {
        let Some(state) = self.state.get() else {
            return;
        };
        let records = state.records();
        let user = records.user(attempt.user);
        let guard = attempt.application.guard();
        let counted = match user {
            Some(user) if user.is_locked() || guard.is_some_and(|max| user.attempts >= max) => {
                Err(ErrorCode::PinLocked)
            }
            Some(user) => Ok(Arc::new(
                user.with_attempts(user.attempts.saturating_add(1)),
            )),
            None => Err(ErrorCode::PinIncorrect),
        };
        let counted =
            counted.map(|user| (Edit::put(&records, Record::User(Arc::clone(&user))), user));
        drop(records);
        match counted {
            Err(error) => self.end_attempt(state, attempt, error),
            Ok((edit, user)) => {
                let hsm = Arc::clone(self);
                let on_commit = move |stored| match stored {
                    Ok(()) => hsm.enqueue_attempt(attempt, user),
                    Err(CommitError::Conflict) => hsm.count_attempt(attempt),
                    Err(_) => hsm.fail_attempt(attempt, ErrorCode::DeviceError),
                };
                state.changes.submit(Change {
                    edits: vec![edit],
                    reads: ReadSet::default(),
                    event: None,
                    done: Box::new(on_commit),
                });
            }
        }
    }

    /// Verifies a password, which takes several milliseconds. `counted` is the user as stored by
    /// the commit that counted this attempt.
    pub(crate) fn verify_attempt(self: &Arc<Self>, attempt: Attempt, counted: Arc<User>) {
        let Some(state) = self.state.get() else {
            return;
        };
        let is_correct = counted.verify_password(&attempt.password, &mut **self.memory());
        match is_correct {
            Ok(true) => self.accept_password(state, attempt, &counted),
            Ok(false) if counted.is_locked() => self.lock_out(state, attempt, counted),
            Ok(false) => self.end_attempt(state, attempt, ErrorCode::PinIncorrect),
            Err(error) => self.end_attempt(state, attempt, error),
        }
    }

    /// Continues after a correct password, and hashes the new one if there is any.
    fn accept_password(self: &Arc<Self>, state: &ClusterState, attempt: Attempt, user: &User) {
        let new_verifier = match &attempt.purpose {
            AttemptPurpose::LogIn | AttemptPurpose::UseKey(..) => Ok(None),
            AttemptPurpose::ChangePassword(password) => {
                Verifier::new(password, &mut **self.memory(), &*self.random).map(Some)
            }
        };
        match new_verifier {
            Ok(new_verifier) => self.reset_attempts(attempt, user.generation(), new_verifier),
            Err(error) => self.end_attempt(state, attempt, error),
        }
    }

    /// Commits a counter reset or the new password, and then completes the attempt.
    fn reset_attempts(
        self: &Arc<Self>,
        attempt: Attempt,
        generation: u32,
        new_verifier: Option<Verifier>,
    ) {
        let Some(state) = self.state.get() else {
            return;
        };
        let records = state.records();
        // The password may have changed, or the user been deleted, since the verification.
        let current = records
            .user(attempt.user)
            .filter(|current| current.generation() == generation);
        let Some(current) = current else {
            drop(records);
            return self.end_attempt(state, attempt, ErrorCode::PinIncorrect);
        };
        let updated = match &new_verifier {
            None => current.with_attempts(0),
            Some(verifier) => replace_password(current, verifier.clone()),
        };
        let edit = Edit::put(&records, Record::User(Arc::new(updated)));
        let login = Login::new(current);
        let requires_mfa =
            matches!(attempt.purpose, AttemptPurpose::LogIn) && current.requires_mfa();
        let name = current.name.clone();
        drop(records);
        let outcome = match requires_mfa {
            true => ErrorCode::MfaRequired.number(),
            false => 0,
        };
        let hsm = Arc::clone(self);
        let event = audit_event(attempt.purpose.operation(), name, outcome);
        let on_commit = move |stored| match stored {
            Ok(()) => hsm.complete_attempt(attempt, login, requires_mfa),
            // Another HSM counted an attempt. Counting this one again would conflict with that one
            // in turn.
            Err(CommitError::Conflict) => hsm.reset_attempts(attempt, generation, new_verifier),
            Err(_) => hsm.fail_attempt(attempt, ErrorCode::DeviceError),
        };
        state.changes.submit(Change {
            edits: vec![edit],
            reads: ReadSet::default(),
            event: Some(event),
            done: Box::new(on_commit),
        });
    }

    fn complete_attempt(self: &Arc<Self>, attempt: Attempt, login: Login, requires_mfa: bool) {
        let Attempt {
            connection,
            id,
            application,
            ..
        } = &attempt;
        match attempt.purpose {
            AttemptPurpose::ChangePassword(_) => connection.reply(*id, Ok(())),
            AttemptPurpose::UseKey(key, epoch) => {
                let now = self.clock.monotonic();
                connection.reply(*id, application.reauthenticate(epoch, key, now));
            }
            AttemptPurpose::LogIn => {
                let mut challenge = Vec::new();
                let logged_in = match requires_mfa {
                    true => {
                        challenge = self.issue_challenge(application, login).to_vec();
                        Ok(())
                    }
                    false => application.log_in(login),
                };
                let status = logged_in.and_then(|()| self.login_status(application));
                connection.reply(
                    *id,
                    status.map(|status| api::LoginStatus {
                        challenge,
                        ..status
                    }),
                );
            }
        }
        self.start_next_attempt(attempt.user);
    }

    /// Issues the challenge that the user must sign to complete the login.
    fn issue_challenge(&self, application: &Application, login: Login) -> [u8; 32] {
        let mut digest = [0; 32];
        self.random.fill(&mut digest);
        application.await_mfa(login, digest, self.clock.monotonic());
        digest
    }

    /// Completes a login with its MFA signature. A wrong signature is audited, and the reply is
    /// [`ErrorCode::SignatureInvalid`].
    ///
    /// # Errors
    /// [`ErrorCode::OperationNotInitialized`] if no login awaits a signature.
    pub(crate) fn verify_mfa(
        self: &Arc<Self>,
        state: &ClusterState,
        connection: &Arc<Connection>,
        id: u64,
        command: &api::VerifyMfa<'_>,
    ) -> Result<(), ErrorCode> {
        let application = Arc::clone(connection.application()?);
        let waiting = application.take_pending_mfa(self.clock.monotonic());
        let (login, digest) = waiting.ok_or(ErrorCode::OperationNotInitialized)?;
        let verified = {
            let records = state.records();
            let user = records
                .user(login.id)
                .filter(|user| user.generation() == login.generation);
            let mfa_key = user.and_then(|user| user.mfa_key.as_ref());
            mfa_key.map_or(Err(ErrorCode::SignatureInvalid), |mfa_key| {
                mfa_key.verify(&digest, command.signature)
            })
        };
        let number = verified.err().map_or(0, ErrorCode::number);
        let event = audit_event(LOGIN, login.name.to_string(), number);
        let (hsm, connection) = (Arc::clone(self), Arc::clone(connection));
        // The login takes effect only after its audit event is durable.
        let on_commit = move |stored: Result<(), CommitError>| {
            let outcome = stored.map_err(ErrorCode::from).and(verified);
            let outcome = outcome.and_then(|()| application.log_in(login));
            connection.reply(id, outcome.and_then(|()| hsm.login_status(&application)));
        };
        state.changes.submit(Change::audit(event, on_commit));
        Ok(())
    }

    fn login_status(&self, application: &Application) -> Result<api::LoginStatus, ErrorCode> {
        let state = self.state.get().ok_or(ErrorCode::GeneralError)?;
        let (tickets, now) = (&state.keys.tickets, self.clock.now());
        Ok(application.describe(&state.label, tickets, &*self.random, now))
    }

    /// Audits a failed attempt, and then replies.
    fn end_attempt(self: &Arc<Self>, state: &ClusterState, attempt: Attempt, error: ErrorCode) {
        let name = state
            .records()
            .user(attempt.user)
            .map(|user| user.name.clone());
        let event = audit_event(
            attempt.purpose.operation(),
            name.unwrap_or_default(),
            error.number(),
        );
        let hsm = Arc::clone(self);
        let reply = move |_| hsm.fail_attempt(attempt, error);
        state.changes.submit(Change::audit(event, reply));
    }

    /// Fails the attempt that was counted as the user's last. No other attempt zeroizes an HSM,
    /// even if the user is locked by the time that it fails.
    fn lock_out(self: &Arc<Self>, state: &ClusterState, attempt: Attempt, counted: Arc<User>) {
        let error = ErrorCode::PinIncorrect;
        // Its subject, the locked user, tells this event from those of earlier failures.
        let event = AuditEvent {
            subject: counted.name.clone(),
            ..audit_event(
                attempt.purpose.operation(),
                counted.name.clone(),
                error.number(),
            )
        };
        let hsm = Arc::clone(self);
        let on_commit = move |_| match hsm.state.get() {
            Some(state) if must_zeroize(state, &counted) => {
                let reply = move || attempt.connection.reply_error(attempt.id, error);
                state
                    .changes
                    .zeroize(audit_event(ZEROIZE, String::new(), 0), reply);
            }
            _ => hsm.fail_attempt(attempt, error),
        };
        state.changes.submit(Change::audit(event, on_commit));
    }

    fn fail_attempt(self: &Arc<Self>, attempt: Attempt, error: ErrorCode) {
        attempt.connection.reply_error(attempt.id, error);
        self.start_next_attempt(attempt.user);
    }

    fn start_next_attempt(self: &Arc<Self>, user: u32) {
        if let Some(state) = self.serving()
            && let Some(next) = state.attempts.next(user)
        {
            self.run_attempt(state, next);
        }
    }
}

/// Whether the policy demands zeroization, and the lock that `counted` set still stands. Any later
/// successful login or new password replaces that record.
fn must_zeroize(state: &ClusterState, counted: &Arc<User>) -> bool {
    let records = state.records();
    let current = records.user(counted.id);
    current.is_some_and(|current| Arc::ptr_eq(current, counted))
        && records.policies().zeroizes_for(counted.role)
        && !records.suspends_zeroize_policy()
}

fn audit_event(operation: &'static str, user: String, outcome: u16) -> AuditEvent {
    AuditEvent {
        operation,
        outcome,
        user,
        subject: String::new(),
        object: 0,
        details: Default::default(),
    }
}

/// Returns `user` with a new password. Admins have no history, so all their failures count.
pub(super) fn replace_password(user: &User, verifier: Verifier) -> User {
    let changed = user.with_password(verifier);
    match user.role == api::Role::CryptoUser {
        true => changed,
        false => changed.without_history(),
    }
}
