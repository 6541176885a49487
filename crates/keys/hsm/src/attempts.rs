//! Password attempts, queued per user so that only one is in progress at a time.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use strongroom_key_protocol::error::ErrorCode;

use crate::applications::{Application, Epoch};
use crate::connection::Connection;
use crate::users::Password;

/// The maximum number of queued attempts per user.
const WAITING_MAX: usize = 256;

pub(crate) const LOGIN: &str = "CN_LOGIN";
pub(crate) const CHANGE_PASSWORD: &str = "CN_CHANGE_PSWD";
pub(crate) const UNLOCK_USER: &str = "CN_UNLOCK_USER";

/// A password that awaits verification.
pub(crate) struct Attempt {
    pub(crate) connection: Arc<Connection>,
    /// The id of the request.
    pub(crate) id: u64,
    pub(crate) application: Arc<Application>,
    pub(crate) user: u32,
    pub(crate) password: Password,
    pub(crate) purpose: AttemptPurpose,
}

/// The action that follows a successful attempt.
pub(crate) enum AttemptPurpose {
    LogIn,
    /// A context-specific login for one use of this key.
    UseKey(u64, Epoch),
    /// A change to this password.
    ChangePassword(Password),
}

impl AttemptPurpose {
    /// Returns the opcode for the audit log, as in AWS CloudHSM.
    pub(crate) fn operation(&self) -> &'static str {
        match self {
            Self::LogIn | Self::UseKey(..) => LOGIN,
            Self::ChangePassword(_) => CHANGE_PASSWORD,
        }
    }
}

/// The queued attempts of each user who has one in progress.
#[derive(Default)]
pub(crate) struct Attempts(Mutex<HashMap<u32, VecDeque<Attempt>>>);

impl Attempts {
    /// Returns the attempt if it can start now, and queues it otherwise.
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

    /// Returns the user's next attempt, after the previous one has finished.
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
