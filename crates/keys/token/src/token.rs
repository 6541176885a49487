//! Shares the token between requests: a pool of sessions under one login, which is renewed when the
//! token has gone away.
//!
//! PKCS#11 has one login for the whole process. The pool therefore exists only with a PIN file, and
//! a person's PIN is accepted only without one.

use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use std::{mem, thread};

use cryptoki::session::Session;
use strongroom_base::env::SystemClock;
use strongroom_base::{Clock as _, Instant};
use strongroom_token_api::refusal::{Code, Refusal};

use crate::decryption::DamageCode;
use crate::failure_log::FailureLog;
use crate::fault::{Fault, Result};
use crate::gcm::IvChoice;
use crate::kms_keys::Handles;
use crate::lock;
use crate::login::{Login, Module, Pin};
use crate::pin_file::PinFile;
use crate::settings::Settings;
use crate::watchdog::Watchdog;

/// How long a request waits for a session.
const QUEUE_TIME_MAX: Duration = Duration::from_secs(5);
/// How long a failure to log in also answers the operations that follow it.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// How long running calls may delay the end of the program.
const CLOSING_TIME_MAX: Duration = Duration::from_secs(5);
const CLOSING_POLL_INTERVAL: Duration = Duration::from_millis(5);

pub(crate) struct Token {
    module: Module,
    pin_file: Option<PinFile>,
    watchdog: Watchdog,
    settings: Settings,
    failures: FailureLog,
    pool: Mutex<Pool>,
    released: Condvar,
    /// Held to generate a key, and for the whole login of a person.
    exclusive: Mutex<()>,
}

/// What an operation works with.
pub(crate) struct Context<'c> {
    pub session: &'c Session,
    pub login: &'c Login,
    pub learned: &'c Learned,
    pub watchdog: &'c Watchdog,
    pub settings: &'c Settings,
}

/// What is known about the token until the login ends.
#[derive(Default)]
pub(crate) struct Learned {
    pub handles: Handles,
    pub iv_choice: IvChoice,
    pub gcm_damage: DamageCode,
    pub oaep_damage: DamageCode,
}

#[derive(Default)]
struct Pool {
    /// `None` if the next request must log in, once no session is leased.
    login: Option<Arc<(Login, Learned)>>,
    idle: Vec<Session>,
    /// The sessions in use, or 1 while a request logs in.
    leased: usize,
    waiting: usize,
    is_closing: bool,
    last_failure: Option<(Instant, Refusal)>,
}

struct Lease {
    login: Arc<(Login, Learned)>,
    session: Session,
}

/// The failure of one attempt at an operation.
struct Failure {
    refusal: Refusal,
    has_ended_login: bool,
}

impl Token {
    pub(crate) fn new(
        module: Module,
        pin_file: Option<PinFile>,
        watchdog: Watchdog,
        settings: Settings,
    ) -> Self {
        Self {
            module,
            pin_file,
            watchdog,
            settings,
            failures: FailureLog::default(),
            pool: Mutex::default(),
            released: Condvar::new(),
            exclusive: Mutex::default(),
        }
    }

    /// Checks the login, and renews it if necessary, however recently that has failed.
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        self.retry(Duration::ZERO, &|context| {
            context.login.check(context.session)
        })
    }

    /// Ends a pause of logins and logs in. Returns whether there was a pause.
    pub(crate) fn resume(&self) -> Result<bool, Refusal> {
        let _exclusive = lock(&self.exclusive);
        let was_paused = self.pin_file.as_ref().ok_or(Code::NoPinFile)?.end_pause()?;
        if was_paused {
            tracing::info!("an operator ended the pause of logins");
        }
        self.check().map(|()| was_paused)
    }

    /// Runs an operation that may be repeated.
    pub(crate) fn run<T>(&self, work: impl Fn(&Context<'_>) -> Result<T>) -> Result<T, Refusal> {
        self.retry(RETRY_DELAY, &work)
    }

    /// Runs an operation that may generate a key, beside no other such operation. It may be
    /// repeated: tpm2-pkcs11 frees the memory of the TPM only when the login ends.
    pub(crate) fn run_generation<T>(
        &self,
        work: impl Fn(&Context<'_>) -> Result<T>,
    ) -> Result<T, Refusal> {
        self.check()?;
        let _exclusive = lock(&self.exclusive);
        self.retry(Duration::ZERO, &work)
    }

    /// Logs in with a person's PIN, runs one operation, and logs out.
    pub(crate) fn run_with_pin<T>(
        &self,
        pin: &[u8],
        work: impl Fn(&Context<'_>) -> Result<T>,
    ) -> Result<T, Refusal> {
        if self.pin_file.is_some() {
            return Err(Code::HasPinFile.into());
        }
        let _exclusive = lock(&self.exclusive);
        let (login, sessions) = self
            .log_in(&Pin::Person(pin))
            .inspect_err(|refusal| self.failures.record(refusal))?;
        let result = self.watchdog.watch(|| {
            work(&Context {
                session: sessions.first().ok_or(Code::Busy)?,
                login: &login,
                learned: &Learned::default(),
                watchdog: &self.watchdog,
                settings: &self.settings,
            })
        });
        self.watchdog.watch(|| self.module.finalize(sessions));
        result
            .map_err(Fault::into_refusal)
            .inspect_err(|refusal| self.failures.record(refusal))
    }

    /// Logs out, unless the module stays in use, and calls `exit` before any request can follow.
    pub(crate) fn close<T>(&self, exit: impl FnOnce() -> T) -> T {
        lock(&self.pool).is_closing = true;
        self.released.notify_all();
        let start = SystemClock.monotonic();
        // SoftHSM rewrites a token's file during each login, and loses the token if interrupted.
        let (exclusive, mut pool) = loop {
            let (exclusive, pool) = (self.exclusive.try_lock(), lock(&self.pool));
            let is_idle = exclusive.is_ok() && pool.leased == 0;
            if is_idle || SystemClock.monotonic().since(start) > CLOSING_TIME_MAX {
                break (exclusive, pool);
            }
            drop((exclusive, pool));
            thread::park_timeout(CLOSING_POLL_INTERVAL);
        };
        self.watchdog.watch(|| {
            if exclusive.is_ok() && pool.leased == 0 {
                self.module.finalize(mem::take(&mut pool.idle));
            }
            exit()
        })
    }

    /// Tries again if the login turns out to have ended, so that a token's return costs no request.
    fn retry<T>(
        &self,
        delay: Duration,
        work: &dyn Fn(&Context<'_>) -> Result<T>,
    ) -> Result<T, Refusal> {
        let (mut result, pool) = self.attempt(self.lease(lock(&self.pool), delay)?, work);
        if result
            .as_ref()
            .is_err_and(|failure| failure.has_ended_login)
        {
            // The pool has stayed locked, so other requests cannot fill a small token first.
            result = self.attempt(self.lease(pool, delay)?, work).0;
        }
        result.map_err(|failure| failure.refusal)
    }

    fn attempt<T>(
        &self,
        Lease { login, session }: Lease,
        work: &dyn Fn(&Context<'_>) -> Result<T>,
    ) -> (Result<T, Failure>, MutexGuard<'_, Pool>) {
        let (login, learned) = &*login;
        let result = self.watchdog.watch(|| {
            let context = Context {
                session: &session,
                login,
                learned,
                watchdog: &self.watchdog,
                settings: &self.settings,
            };
            work(&context).map_err(|fault| Failure {
                has_ended_login: fault.ends_login()
                    || matches!(fault, Fault::Module(_)) && login.check(&session).is_err(),
                refusal: fault.into_refusal(),
            })
        });
        if let Err(failure) = &result {
            self.failures.record(&failure.refusal);
        }
        let mut pool = lock(&self.pool);
        pool.idle.push(session);
        pool.leased -= 1;
        if let Err(failure) = &result
            && failure.has_ended_login
            && pool.login.take().is_some()
        {
            tracing::warn!(cause = failure.refusal.detail, "the login has ended");
        }
        if pool.waiting > 0 {
            self.released.notify_one();
        }
        (result, pool)
    }

    /// Takes a session. A failure to log in that is more recent than `delay` is returned at once.
    fn lease<'t>(
        &'t self,
        mut pool: MutexGuard<'t, Pool>,
        delay: Duration,
    ) -> Result<Lease, Refusal> {
        let pin_file = self.pin_file.as_ref().ok_or(Code::NoPinFile)?;
        let start = SystemClock.monotonic();
        loop {
            if pool.is_closing {
                return Err(Code::Busy.because("it is stopping"));
            }
            if let Some(login) = pool.login.clone() {
                if let Some(session) = pool.idle.pop() {
                    pool.leased += 1;
                    return Ok(Lease { login, session });
                }
            } else if let Some((time, refusal)) = &pool.last_failure
                && start.since(*time) <= delay
            {
                return Err(refusal.clone());
            } else if pool.leased == 0 {
                pool = self.renew(pool, pin_file);
                continue;
            }
            let waited = SystemClock.monotonic().since(start);
            let left = QUEUE_TIME_MAX.checked_sub(waited).ok_or(Code::Busy)?;
            pool.waiting += 1;
            let woken = self.released.wait_timeout(pool, left);
            (pool, _) = woken.unwrap_or_else(PoisonError::into_inner);
            pool.waiting -= 1;
        }
    }

    /// Replaces the login, or notes the failure. Other requests wait for the outcome.
    fn renew<'t>(
        &'t self,
        mut pool: MutexGuard<'t, Pool>,
        pin_file: &PinFile,
    ) -> MutexGuard<'t, Pool> {
        pool.leased = 1;
        let stale = mem::take(&mut pool.idle);
        drop(pool);
        if !stale.is_empty() {
            self.watchdog.watch(|| self.module.finalize(stale));
        }
        let candidate = pin_file.candidate();
        let outcome = candidate.and_then(|candidate| self.log_in(&Pin::File(candidate)));

        let mut pool = lock(&self.pool);
        pool.leased = 0;
        let last_refusal = pool.last_failure.take().map(|(_, refusal)| refusal);
        match outcome {
            Ok((login, sessions)) => {
                tracing::info!(token = login.name(), sessions = sessions.len(), "logged in");
                pool.login = Some(Arc::new((login, Learned::default())));
                pool.idle = sessions;
            }
            Err(refusal) => {
                if last_refusal.as_ref() != Some(&refusal) {
                    tracing::error!(transient = refusal.code.is_transient(), "{refusal}");
                }
                pool.last_failure = Some((SystemClock.monotonic(), refusal));
            }
        }
        self.released.notify_all();
        pool
    }

    fn log_in(&self, pin: &Pin<'_>) -> Result<(Login, Vec<Session>), Refusal> {
        self.watchdog.watch(|| {
            self.module.log_in(pin).map_err(|fault| {
                self.module.finalize(Vec::new());
                fault.into_refusal()
            })
        })
    }
}
