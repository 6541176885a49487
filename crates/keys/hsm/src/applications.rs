//! Applications: the state that all connections of one client program share. They have one login
//! and the same session objects, which last until the final connection closes.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::atomic::{AtomicU8, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};

use strongroom_approval::RequestFile;
use strongroom_base::{Instant, Random, Secret, UnixMillis};
use strongroom_key_protocol::application::{self as api, Role, TOKEN_SECONDS};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::wire::List;

use crate::objects::{Object, is_key};
use crate::operations::Operations;
use crate::quorum::{ConsumedTokens, Tokens};
use crate::records::Records;
use crate::sealing::SealingKey;
use crate::ticket::Ticket;
use crate::users::User;

/// The maximum number of session objects per application.
const OBJECTS_MAX: usize = 4096;
/// The maximum number of session objects without a login.
const ANONYMOUS_OBJECTS_MAX: usize = 64;
/// The maximum number of unused context-specific logins per application. The oldest is dropped
/// first.
const REAUTHENTICATIONS_MAX: usize = 1024;

/// A client program with one or more connections.
pub(crate) struct Application {
    id: [u8; 16],
    /// Locked before any other field.
    state: RwLock<LoginState>,
    objects: Mutex<BTreeMap<u64, Arc<Object>>>,
    pub(crate) operations: Operations,
    /// The key and time of each unused context-specific login.
    reauthentications: Mutex<VecDeque<(u64, Instant)>>,
    /// The quorum tokens that this application requested.
    pub(crate) tokens: Tokens,
    /// The signed request for approval that was submitted last.
    request: Mutex<Option<Arc<RequestFile>>>,
    /// A login that awaits its MFA signature, with the challenge and the time it was issued.
    pending_mfa: Mutex<Option<(Login, [u8; 32], Instant)>>,
    connections: AtomicUsize,
    /// The limit from GuardLogin, or 0.
    guard: AtomicU8,
}

/// The login of an application at one moment.
#[derive(Clone)]
pub(crate) struct LoginState {
    pub(crate) login: Option<Login>,
    pub(crate) epoch: Epoch,
}

/// The period between two logouts of an application.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Epoch(u64);

/// The user that an application is logged in as.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Login {
    pub(crate) id: u32,
    /// The user's [password generation](User::generation) at the time of login.
    pub(crate) generation: u32,
    pub(crate) role: Role,
    pub(crate) name: Arc<str>,
}

impl Login {
    pub(crate) fn new(user: &User) -> Self {
        Self {
            id: user.id,
            generation: user.generation(),
            role: user.role,
            name: user.name.as_str().into(),
        }
    }

    /// Whether the user still exists and has the same password.
    pub(crate) fn is_valid(&self, records: &Records) -> bool {
        let user = records.user(self.id);
        user.is_some_and(|user| user.generation() == self.generation)
    }
}

impl Application {
    fn new(id: [u8; 16], login: Option<Login>, random: &dyn Random) -> Self {
        let epoch = Epoch::default();
        Self {
            id,
            state: RwLock::new(LoginState { login, epoch }),
            objects: Mutex::default(),
            operations: Operations::new(random),
            reauthentications: Mutex::default(),
            tokens: Tokens::default(),
            request: Mutex::default(),
            pending_mfa: Mutex::default(),
            connections: AtomicUsize::new(0),
            guard: AtomicU8::new(0),
        }
    }

    /// Returns the number of failed attempts from which this application's logins are refused, if
    /// it has sent GuardLogin.
    pub(crate) fn guard(&self) -> Option<u8> {
        Some(self.guard.load(Ordering::Relaxed)).filter(|attempts_max| *attempts_max > 0)
    }

    pub(crate) fn set_guard(&self, attempts_max: u8) {
        self.guard.store(attempts_max, Ordering::Relaxed);
    }

    /// Returns the login without checking that it is still valid.
    pub(crate) fn login(&self) -> Option<Login> {
        self.state().login
    }

    fn state(&self) -> LoginState {
        let state = self.state.read().unwrap_or_else(PoisonError::into_inner);
        state.clone()
    }

    /// Logs out if the login is no longer valid, and returns the resulting state.
    pub(crate) fn revalidate(&self, is_valid: impl FnOnce(&Login) -> bool) -> LoginState {
        let state = self.state();
        if state.login.as_ref().is_none_or(is_valid) {
            return state;
        }
        LoginState {
            login: None,
            epoch: self.log_out(state.epoch),
        }
    }

    /// Runs `add`, which creates state that a logout must remove, and blocks logouts meanwhile.
    ///
    /// # Errors
    /// [`ErrorCode::UserNotLoggedIn`] if `epoch` has ended, and the errors of `add`.
    pub(crate) fn during<T>(
        &self,
        epoch: Epoch,
        add: impl FnOnce() -> Result<T, ErrorCode>,
    ) -> Result<T, ErrorCode> {
        let state = self.state.read().unwrap_or_else(PoisonError::into_inner);
        if state.epoch != epoch {
            return Err(ErrorCode::UserNotLoggedIn);
        }
        add()
    }

    /// Returns the approvals of a command that had no effect, unless their login has ended.
    pub(crate) fn refund(&self, epoch: Epoch, consumed: &ConsumedTokens) {
        let state = self.state.read().unwrap_or_else(PoisonError::into_inner);
        if state.epoch == epoch {
            consumed.refund(&self.tokens);
        }
    }

    pub(crate) fn request(&self) -> Option<Arc<RequestFile>> {
        lock(&self.request).clone()
    }

    pub(crate) fn set_request(&self, request: Option<RequestFile>) {
        *lock(&self.request) = request.map(Arc::new);
    }

    /// Logs the application in.
    ///
    /// # Errors
    /// [`ErrorCode::UserAlreadyLoggedIn`] or [`ErrorCode::UserAnotherAlreadyLoggedIn`] if it is
    /// already logged in.
    pub(crate) fn log_in(&self, login: Login) -> Result<(), ErrorCode> {
        let mut state = self.state.write().unwrap_or_else(PoisonError::into_inner);
        check_login(state.login.as_ref(), login.role, &login.name)?;
        state.login = Some(login);
        Ok(())
    }

    /// Ends the login of `epoch` with its private session objects (PKCS#11 3.1 §5.6.10), operations
    /// and approvals. Returns the current epoch.
    pub(crate) fn log_out(&self, epoch: Epoch) -> Epoch {
        let mut state = self.state.write().unwrap_or_else(PoisonError::into_inner);
        if state.epoch != epoch {
            return state.epoch;
        }
        state.login = None;
        state.epoch = Epoch(epoch.0.wrapping_add(1));
        let is_public = |_: &u64, object: &mut Arc<Object>| {
            !object.flag(strongroom_key_protocol::attribute::PRIVATE)
        };
        self.objects().retain(is_public);
        self.operations.clear();
        self.tokens.clear();
        self.set_request(None);
        lock(&self.reauthentications).clear();
        *lock(&self.pending_mfa) = None;
        state.epoch
    }

    /// Records a context-specific login, which permits one use of `key`.
    ///
    /// # Errors
    /// [`ErrorCode::UserNotLoggedIn`] if `epoch` has ended.
    pub(crate) fn reauthenticate(
        &self,
        epoch: Epoch,
        key: u64,
        now: Instant,
    ) -> Result<(), ErrorCode> {
        self.during(epoch, || {
            let mut unused = lock(&self.reauthentications);
            if unused.len() >= REAUTHENTICATIONS_MAX {
                unused.pop_front();
            }
            unused.push_back((key, now));
            Ok(())
        })
    }

    /// Consumes one context-specific login for `key`.
    ///
    /// # Errors
    /// [`ErrorCode::UserNotLoggedIn`] if there is none, or it has expired.
    pub(crate) fn use_reauthentication(&self, key: u64, now: Instant) -> Result<(), ErrorCode> {
        let mut unused = lock(&self.reauthentications);
        unused.retain(|(_, since)| now.since(*since).as_secs() < u64::from(TOKEN_SECONDS));
        let index = unused.iter().position(|(permitted, _)| *permitted == key);
        unused.remove(index.ok_or(ErrorCode::UserNotLoggedIn)?);
        Ok(())
    }

    /// Holds `login` back until the user has signed the challenge `digest`.
    pub(crate) fn await_mfa(&self, login: Login, digest: [u8; 32], now: Instant) {
        *lock(&self.pending_mfa) = Some((login, digest, now));
    }

    /// Removes and returns the login that awaits MFA, with its challenge, unless it has expired.
    pub(crate) fn take_pending_mfa(&self, now: Instant) -> Option<(Login, [u8; 32])> {
        let (login, digest, since) = lock(&self.pending_mfa).take()?;
        let age = now.since(since).as_secs();
        (age < TOKEN_SECONDS.into()).then_some((login, digest))
    }

    pub(crate) fn object(&self, handle: u64) -> Option<Arc<Object>> {
        self.objects().get(&handle).cloned()
    }

    /// Returns the session objects with handles above `after`, in order.
    pub(crate) fn objects_after(&self, after: u64) -> Vec<Arc<Object>> {
        let objects = self.objects();
        let above = objects.range(after.saturating_add(1)..);
        above.map(|(_, object)| Arc::clone(object)).collect()
    }

    /// Adds new session objects, all or none.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] if the application would have too many.
    pub(crate) fn add_objects(&self, new: &[Arc<Object>]) -> Result<(), ErrorCode> {
        let limit = match new.iter().any(|object| object.owner == 0) {
            true => ANONYMOUS_OBJECTS_MAX,
            false => OBJECTS_MAX,
        };
        let mut objects = self.objects();
        if objects.len() + new.len() > limit {
            return Err(ErrorCode::DeviceMemory);
        }
        objects.extend(new.iter().map(|object| (object.handle, Arc::clone(object))));
        Ok(())
    }

    /// Replaces a session object. Returns false if `base` was changed or destroyed meanwhile.
    pub(crate) fn replace_object(&self, base: &Arc<Object>, changed: Object) -> bool {
        match self.objects().get_mut(&base.handle) {
            Some(current) if Arc::ptr_eq(current, base) => {
                *current = Arc::new(changed);
                true
            }
            _ => false,
        }
    }

    /// Destroys a session object.
    pub(crate) fn destroy_object(&self, handle: u64) {
        self.objects().remove(&handle);
    }

    fn objects(&self) -> MutexGuard<'_, BTreeMap<u64, Arc<Object>>> {
        lock(&self.objects)
    }

    /// Returns the login status with a fresh ticket from the cluster `issuer`.
    pub(crate) fn describe(
        &self,
        issuer: &str,
        key: &SealingKey,
        random: &dyn Random,
        now: UnixMillis,
    ) -> api::LoginStatus {
        let login = self.login();
        let ticket = Ticket {
            application: self.id,
            user: login.as_ref().map_or(0, |login| login.id),
            generation: login.as_ref().map_or(0, |login| login.generation),
            issued: now.0,
            issuer: issuer.to_owned(),
        };
        api::LoginStatus {
            ticket: Secret::new(ticket.seal(key, random)),
            role: List(login.iter().map(|login| login.role).collect()),
            name: login.map_or_else(String::new, |login| login.name.to_string()),
            challenge: Vec::new(),
        }
    }
}

/// Checks that an application with the login `current` may log in.
///
/// # Errors
/// The same as [`Application::log_in`].
pub(crate) fn check_login(
    current: Option<&Login>,
    role: Role,
    name: &str,
) -> Result<(), ErrorCode> {
    match current {
        None => Ok(()),
        Some(login) if login.role == role && &*login.name == name => {
            Err(ErrorCode::UserAlreadyLoggedIn)
        }
        Some(_) => Err(ErrorCode::UserAnotherAlreadyLoggedIn),
    }
}

/// The applications that have at least one connection.
#[derive(Default)]
pub(crate) struct Applications(Mutex<HashMap<[u8; 16], Arc<Application>>>);

impl Applications {
    pub(crate) fn all(&self) -> Vec<Arc<Application>> {
        lock(&self.0).values().map(Arc::clone).collect()
    }

    /// Adds a connection to the ticket's application, or to a new one if there is no ticket. An
    /// application that this HSM does not know gets the ticket's login, if `find` returns its user.
    /// Also returns whether the connection is the first of its application.
    pub(crate) fn join(
        &self,
        ticket: Option<Ticket>,
        find: impl FnOnce(&Ticket) -> Option<Arc<User>>,
        random: &dyn Random,
    ) -> (Arc<Application>, bool) {
        // `find` locks the records, so calling it under the lock below could deadlock.
        let login = ticket.as_ref().and_then(find).map(|user| Login::new(&user));
        let mut all = lock(&self.0);
        let application =
            match ticket {
                Some(ticket) => Arc::clone(all.entry(ticket.application).or_insert_with(|| {
                    Arc::new(Application::new(ticket.application, login, random))
                })),
                None => {
                    let mut id = [0; 16];
                    random.fill(&mut id);
                    let application = Arc::new(Application::new(id, None, random));
                    all.insert(id, Arc::clone(&application));
                    application
                }
            };
        let is_first = application.connections.fetch_add(1, Ordering::Relaxed) == 0;
        (application, is_first)
    }

    /// Frees memory while `is_memory_low`: first operations, which can be repeated, and then the
    /// session objects of one application after another, starting with the largest.
    pub(crate) fn release_memory(&self, mut is_memory_low: impl FnMut() -> bool) {
        let mut all = self.all();
        for application in &all {
            if !is_memory_low() {
                return;
            }
            application.operations.clear();
        }
        all.sort_by_cached_key(|application| {
            let objects = application.objects();
            Reverse(objects.values().map(|object| object.size()).sum::<usize>())
        });
        for application in all {
            if !is_memory_low() {
                break;
            }
            application.objects().clear();
        }
    }

    /// Counts applications, connections and session keys.
    pub(crate) fn usage(&self) -> Usage {
        let all = lock(&self.0);
        let connections =
            |application: &Arc<Application>| application.connections.load(Ordering::Relaxed);
        let keys = |application: &Arc<Application>| {
            let objects = application.objects();
            objects
                .values()
                .filter(|object| is_key(object.class()))
                .count()
        };
        Usage {
            applications: all.len(),
            connections: all.values().map(connections).sum(),
            keys: all.values().map(keys).sum(),
        }
    }

    /// Removes a connection, and with the last one the application.
    pub(crate) fn leave(&self, application: &Application) {
        let mut all = lock(&self.0);
        // Decrement under the lock, so that no connection joins an application that is being
        // removed.
        if application.connections.fetch_sub(1, Ordering::Relaxed) == 1 {
            all.remove(&application.id);
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The number of applications, and of their connections and session keys.
pub(crate) struct Usage {
    pub(crate) applications: usize,
    pub(crate) connections: usize,
    pub(crate) keys: usize,
}

#[cfg(test)]
mod tests;
