//! Password attempts, queued per user so that only one is in progress at a time.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use strongroom_hsm_api::error::ErrorCode;

use crate::applications::{Application, Epoch};
use crate::connection::Guest;
use crate::users::Password;

/// The most attempts of one user that wait.
const WAITING_MAX: usize = 256;

pub(crate) const LOGIN: &str = "CN_LOGIN";
pub(crate) const CHANGE_PASSWORD: &str = "CN_CHANGE_PSWD";

/// Somebody who shows a password.
pub(crate) struct Attempt {
    pub(crate) guest: Arc<Guest>,
    /// That of the command.
    pub(crate) id: u64,
    pub(crate) application: Arc<Application>,
    pub(crate) user: u32,
    pub(crate) password: Password,
    pub(crate) goal: Goal,
}

/// What for.
pub(crate) enum Goal {
    LogIn,
    /// A context-specific login for one use of this key.
    UseKey(u64, Epoch),
    /// To have this one from now on.
    ChangePassword(Password),
}

impl Goal {
    /// As AWS CloudHSM's log names it.
    pub(crate) fn operation(&self) -> &'static str {
        match self {
            Self::LogIn | Self::UseKey(..) => LOGIN,
            Self::ChangePassword(_) => CHANGE_PASSWORD,
        }
    }
}

/// The attempts of users that have one under way, which is not among them.
#[derive(Default)]
pub(crate) struct Attempts(Mutex<HashMap<u32, VecDeque<Attempt>>>);

impl Attempts {
    /// Gives the attempt back if it may begin.
    pub(crate) fn begin(&self, attempt: Attempt) -> Result<Option<Attempt>, ErrorCode> {
        let mut all = self.all();
        let Some(waiting) = all.get_mut(&attempt.user) else {
            all.insert(attempt.user, VecDeque::new());
            return Ok(Some(attempt));
        };
        if waiting.len() >= WAITING_MAX {
            return Err(ErrorCode::TokenResourceExceeded);
        }
        waiting.push_back(attempt);
        Ok(None)
    }

    /// The next attempt of a user, whose last one ended.
    pub(crate) fn next(&self, user: u32) -> Option<Attempt> {
        let mut all = self.all();
        let next = all.get_mut(&user)?.pop_front();
        if next.is_none() {
            all.remove(&user);
        }
        next
    }

    fn all(&self) -> MutexGuard<'_, HashMap<u32, VecDeque<Attempt>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
