//! Passwords that somebody shows, to log in or to set another. That somebody tries is stored before the password is looked at,
//! so that no attempt can be had for free; and a user's attempts wait for each other, so that several programs with the right
//! password do not lock it.

use std::sync::Arc;

use strongroom_hsm_api::application as api;
use strongroom_hsm_api::error::ErrorCode;

use crate::applications::{Application, Login, check_login};
use crate::attempts::{Attempt, Goal, LOGIN};
use crate::changes::{Change, Edit, Happened, Undone};
use crate::connection::Guest;
use crate::hsm::{Hsm, Open};
use crate::read_set::ReadSet;
use crate::records::Record;
use crate::users::{Password, User, Verifier};

/// Logins of unknown users are refused while this many changes wait. Anyone can send them, and their
/// audit events must not crowd out the changes of users.
const BACKLOG_MAX: usize = 256;
pub(crate) const ZEROIZE: &str = "CN_ZEROIZE";

impl Hsm {
    /// Begins to log in; the answer comes later.
    ///
    /// # Errors
    /// What can be said at once.
    pub(crate) fn log_in(
        self: &Arc<Self>,
        open: &Open,
        guest: &Arc<Guest>,
        id: u64,
        command: &api::Login<'_>,
    ) -> Result<(), ErrorCode> {
        let name = crate::users::name(command.name).map_err(|_| ErrorCode::PinIncorrect)?;
        let application = Arc::clone(guest.application()?);
        let present = application.login();
        check_login(present.as_ref(), command.role, &name)?;
        let password = Password::offered(command.password)?;
        let user = {
            let records = open.records();
            records.user_named(command.role, &name).map(|user| user.id)
        };
        let Some(user) = user else {
            if open.changes.backlog() >= BACKLOG_MAX {
                return Err(ErrorCode::TokenResourceExceeded);
            }
            let guest = Arc::clone(guest);
            let event = happened(LOGIN, name, ErrorCode::PinIncorrect.number());
            let reply = move |_| guest.refuse(id, ErrorCode::PinIncorrect);
            open.changes.ask(Change::audit(event, reply));
            return Ok(());
        };
        let attempt = Attempt {
            guest: Arc::clone(guest),
            id,
            application,
            user,
            password,
            goal: Goal::LogIn,
        };
        self.attempt(open, attempt)
    }

    /// Begins an attempt, once the user's earlier ones ended.
    ///
    /// # Errors
    /// [`ErrorCode::TokenResourceExceeded`] when too many wait.
    pub(crate) fn attempt(
        self: &Arc<Self>,
        open: &Open,
        attempt: Attempt,
    ) -> Result<(), ErrorCode> {
        if let Some(attempt) = open.attempts.begin(attempt)? {
            self.count(attempt);
        }
        Ok(())
    }

    /// Stores that there is an attempt, then has the password compared.
    fn count(self: &Arc<Self>, attempt: Attempt) {
        let Some(open) = self.open.get() else {
            return;
        };
        let records = open.records();
        let user = records.user(attempt.user);
        let counted = match user {
            Some(user) if user.is_locked() => Err(ErrorCode::PinLocked),
            Some(user) => Ok(Arc::new(
                user.with_attempts(user.attempts.saturating_add(1)),
            )),
            None => Err(ErrorCode::PinIncorrect),
        };
        let counted =
            counted.map(|user| (Edit::put(&records, Record::User(Arc::clone(&user))), user));
        drop(records);
        match counted {
            Err(refusal) => self.end_attempt(open, attempt, refusal),
            Ok((edit, user)) => {
                let hsm = Arc::clone(self);
                let then = move |stored| match stored {
                    Ok(()) => hsm.enqueue_attempt(attempt, user),
                    Err(Undone::Overtaken) => hsm.count(attempt),
                    Err(Undone::NotStored) => hsm.give_up(attempt, ErrorCode::DeviceError),
                };
                open.changes.ask(Change {
                    edits: vec![edit],
                    reads: ReadSet::default(),
                    event: None,
                    done: Box::new(then),
                });
            }
        }
    }

    /// Compares a password, which takes some milliseconds. `counted` is the user as stored by the
    /// commit that counted this attempt.
    pub(crate) fn compare_password(self: &Arc<Self>, attempt: Attempt, counted: Arc<User>) {
        let Some(open) = self.open.get() else {
            return;
        };
        let is_right = counted.has(&attempt.password, &mut **self.memory());
        match is_right {
            Ok(true) => self.accept(open, attempt, &counted),
            Ok(false) if counted.is_locked() => self.lock_out(open, attempt, counted),
            Ok(false) => self.end_attempt(open, attempt, ErrorCode::PinIncorrect),
            Err(refusal) => self.end_attempt(open, attempt, refusal),
        }
    }

    /// Goes on with a password that was right. A new one takes some milliseconds.
    fn accept(self: &Arc<Self>, open: &Open, attempt: Attempt, user: &User) {
        let chosen = match &attempt.goal {
            Goal::LogIn | Goal::UseKey(..) => Ok(None),
            Goal::ChangePassword(chosen) => {
                Verifier::new(chosen, &mut **self.memory(), &*self.random).map(Some)
            }
        };
        match chosen {
            Ok(chosen) => self.forgive(attempt, user.generation(), chosen),
            Err(refusal) => self.end_attempt(open, attempt, refusal),
        }
    }

    /// Stores that the password of this generation was right, or the new one, then gives the application what it wants.
    fn forgive(self: &Arc<Self>, attempt: Attempt, generation: u32, chosen: Option<Verifier>) {
        let Some(open) = self.open.get() else {
            return;
        };
        let records = open.records();
        // Another password, or another user, since it was compared.
        let present = records
            .user(attempt.user)
            .filter(|present| present.generation() == generation);
        let Some(present) = present else {
            drop(records);
            return self.end_attempt(open, attempt, ErrorCode::PinIncorrect);
        };
        let forgiven = match &chosen {
            None => present.with_attempts(0),
            Some(verifier) => present.with_password(verifier.clone()),
        };
        let edit = Edit::put(&records, Record::User(Arc::new(forgiven)));
        let login = Login::of(present);
        let must_sign = matches!(attempt.goal, Goal::LogIn) && present.must_sign();
        let name = present.name.clone();
        drop(records);
        let outcome = match must_sign {
            true => ErrorCode::MfaRequired.number(),
            false => 0,
        };
        let hsm = Arc::clone(self);
        let event = happened(attempt.goal.operation(), name, outcome);
        let then = move |stored| match stored {
            Ok(()) => hsm.admit(attempt, login, must_sign),
            // Another HSM counted an attempt. This one is not counted again: it would overtake the other's in turn.
            Err(Undone::Overtaken) => hsm.forgive(attempt, generation, chosen),
            Err(Undone::NotStored) => hsm.give_up(attempt, ErrorCode::DeviceError),
        };
        open.changes.ask(Change {
            edits: vec![edit],
            reads: ReadSet::default(),
            event: Some(event),
            done: Box::new(then),
        });
    }

    fn admit(self: &Arc<Self>, attempt: Attempt, login: Login, must_sign: bool) {
        let Attempt {
            guest,
            id,
            application,
            ..
        } = &attempt;
        match attempt.goal {
            Goal::ChangePassword(_) => guest.answer(*id, Ok(())),
            Goal::UseKey(key, epoch) => {
                let now = self.clock.monotonic();
                guest.answer(*id, application.reauthenticate(epoch, key, now));
            }
            Goal::LogIn => {
                let mut challenge = Vec::new();
                let logged_in = match must_sign {
                    true => {
                        challenge = self.have_signed(application, login).to_vec();
                        Ok(())
                    }
                    false => application.log_in(login),
                };
                let state = logged_in.and_then(|()| self.describe(application));
                guest.answer(
                    *id,
                    state.map(|state| api::LoginStatus { challenge, ..state }),
                );
            }
        }
        self.go_on_after(attempt.user);
    }

    /// What the user must sign before it is logged in.
    fn have_signed(&self, application: &Application, login: Login) -> [u8; 32] {
        let mut digest = [0; 32];
        self.random.fill(&mut digest);
        application.await_signature(login, digest, self.clock.monotonic());
        digest
    }

    /// Ends a login whose password was right.
    ///
    /// # Errors
    /// [`ErrorCode::OperationNotInitialized`] when none waits for a signature, [`ErrorCode::SignatureInvalid`] when this is not it.
    pub(crate) fn prove_factor(
        self: &Arc<Self>,
        open: &Open,
        guest: &Arc<Guest>,
        id: u64,
        command: &api::VerifyMfa<'_>,
    ) -> Result<(), ErrorCode> {
        let application = Arc::clone(guest.application()?);
        let waiting = application.take_awaited(self.clock.monotonic());
        let (login, digest) = waiting.ok_or(ErrorCode::OperationNotInitialized)?;
        let verified = {
            let records = open.records();
            let user = records
                .user(login.id)
                .filter(|user| user.generation() == login.generation);
            let factor = user.and_then(|user| user.factor.as_ref());
            factor.map_or(Err(ErrorCode::SignatureInvalid), |factor| {
                factor.verify(&digest, command.signature)
            })
        };
        let number = verified.err().map_or(0, ErrorCode::number);
        let event = happened(LOGIN, login.name.to_string(), number);
        let (hsm, guest) = (Arc::clone(self), Arc::clone(guest));
        // Nobody is logged in before the audit log says so.
        let then = move |stored: Result<(), Undone>| {
            let outcome = stored.map_err(ErrorCode::from).and(verified);
            let outcome = outcome.and_then(|()| application.log_in(login));
            guest.answer(id, outcome.and_then(|()| hsm.describe(&application)));
        };
        open.changes.ask(Change::audit(event, then));
        Ok(())
    }

    /// What an application is told of itself.
    fn describe(&self, application: &Application) -> Result<api::LoginStatus, ErrorCode> {
        let open = self.open.get().ok_or(ErrorCode::GeneralError)?;
        let (tickets, now) = (&open.cluster.tickets, self.clock.now());
        Ok(application.describe(tickets, &*self.random, now))
    }

    /// Records that an attempt failed, then says so.
    fn end_attempt(self: &Arc<Self>, open: &Open, attempt: Attempt, refusal: ErrorCode) {
        let name = open
            .records()
            .user(attempt.user)
            .map(|user| user.name.clone());
        let event = happened(
            attempt.goal.operation(),
            name.unwrap_or_default(),
            refusal.number(),
        );
        let hsm = Arc::clone(self);
        let reply = move |_| hsm.give_up(attempt, refusal);
        open.changes.ask(Change::audit(event, reply));
    }

    /// Fails the attempt that was counted as the user's last. No other attempt zeroizes an HSM,
    /// even if the user is locked by the time that it fails.
    fn lock_out(self: &Arc<Self>, open: &Open, attempt: Attempt, counted: Arc<User>) {
        let refusal = ErrorCode::PinIncorrect;
        let event = happened(
            attempt.goal.operation(),
            counted.name.clone(),
            refusal.number(),
        );
        let hsm = Arc::clone(self);
        let then = move |_| match hsm.open.get() {
            Some(open) if must_zeroize(open, &counted) => {
                let reply = move || attempt.guest.refuse(attempt.id, refusal);
                open.changes
                    .zeroize(happened(ZEROIZE, String::new(), 0), reply);
            }
            _ => hsm.give_up(attempt, refusal),
        };
        open.changes.ask(Change::audit(event, then));
    }

    fn give_up(self: &Arc<Self>, attempt: Attempt, refusal: ErrorCode) {
        attempt.guest.refuse(attempt.id, refusal);
        self.go_on_after(attempt.user);
    }

    fn go_on_after(self: &Arc<Self>, user: u32) {
        let next = self.serving().and_then(|open| open.attempts.next(user));
        if let Some(next) = next {
            self.count(next);
        }
    }
}

/// Whether the policy demands zeroization, and the lock that `counted` set still stands. Any later
/// successful login or new password replaces that record.
fn must_zeroize(open: &Open, counted: &Arc<User>) -> bool {
    let records = open.records();
    let current = records.user(counted.id);
    current.is_some_and(|current| Arc::ptr_eq(current, counted))
        && records.policies().wipes_for(counted.role)
}

fn happened(operation: &'static str, user: String, outcome: u16) -> Happened {
    Happened {
        operation,
        outcome,
        user,
        subject: String::new(),
        object: 0,
    }
}
