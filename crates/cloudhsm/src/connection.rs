//! A client connection: its TLS channel, its application, and the replies sent on it.

use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use strongroom_base::{Instant, Secret};
use strongroom_hsm_api::error::{ErrorCode, SUCCESS};
use strongroom_hsm_api::frame::append_reply_with_status;
use strongroom_hsm_api::wire::Field;

use crate::admission::Activity;
use crate::applications::Application;
use crate::channel::Channel;

/// Where bytes for an application go.
pub trait Outlet: Send + Sync {
    /// Sends a message. Returns false when nobody takes it.
    fn send(&self, message: &[u8]) -> bool;
}

/// A connection of an application.
pub struct Guest {
    pub(crate) outlet: Arc<dyn Outlet>,
    channel: Mutex<Channel>,
    activity: Mutex<Activity>,
    /// Once it has greeted.
    pub(crate) application: OnceLock<Arc<Application>>,
}

impl Guest {
    pub(crate) fn new(outlet: Arc<dyn Outlet>, channel: Channel, now: Instant) -> Self {
        Self {
            outlet,
            channel: Mutex::new(channel),
            activity: Mutex::new(Activity::new(now)),
            application: OnceLock::new(),
        }
    }

    pub(crate) fn channel(&self) -> MutexGuard<'_, Channel> {
        self.channel.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn activity(&self) -> MutexGuard<'_, Activity> {
        self.activity.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The client certificate, if one was presented.
    pub(crate) fn certificate(&self) -> Option<Vec<u8>> {
        self.channel().certificate().map(<[u8]>::to_vec)
    }

    pub(crate) fn is_logged_in(&self) -> bool {
        let application = self.application.get();
        application.is_some_and(|application| application.login().is_some())
    }

    /// The application that it belongs to.
    ///
    /// # Errors
    /// [`ErrorCode::FunctionFailed`] before it has greeted.
    pub(crate) fn application(&self) -> Result<&Arc<Application>, ErrorCode> {
        self.application.get().ok_or(ErrorCode::FunctionFailed)
    }

    /// Says which application it belongs to, once.
    pub(crate) fn belong(&self, application: Arc<Application>) -> Result<(), Arc<Application>> {
        self.channel().trust();
        self.application.set(application)
    }

    /// Answers a command.
    pub(crate) fn answer<'a, R: Field<'a>>(&self, id: u64, reply: Result<R, ErrorCode>) {
        match reply {
            Ok(reply) => self.say(id, SUCCESS, |out| reply.write(out)),
            Err(refusal) => self.refuse(id, refusal),
        }
    }

    pub(crate) fn refuse(&self, id: u64, refusal: ErrorCode) {
        self.say(id, refusal.number(), |_| {});
    }

    fn say(&self, id: u64, status: u16, write: impl FnOnce(&mut Vec<u8>)) {
        let mut frame = Vec::with_capacity(256);
        append_reply_with_status(&mut frame, id, status, write);
        let frame = Secret::new(frame);
        let mut channel = self.channel();
        // Sent under the lock: the records of a channel have an order. Who is gone is noticed by whoever waits for them.
        if let Ok(bytes) = channel.say(frame.expose()) {
            let _sent = self.outlet.send(&bytes);
        }
    }
}
