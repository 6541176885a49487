//! A client connection: its TLS channel, its application, and the replies sent on it.

use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use strongroom_base::{Instant, Secret};
use strongroom_key_protocol::error::{ErrorCode, SUCCESS};
use strongroom_key_protocol::frame::append_reply_with_status;
use strongroom_key_protocol::wire::Field;

use crate::admission::Activity;
use crate::applications::Application;
use crate::channel::Channel;
use crate::source::{Origin, Source};

/// The sending half of a client connection.
pub trait Transport: Send + Sync {
    /// Sends a message. Returns false if it cannot be delivered.
    fn send(&self, message: &[u8]) -> bool;

    /// Returns the process that opened the connection.
    fn origin(&self) -> Origin {
        Origin::Unknown
    }
}

/// A connection from an application.
pub struct Connection {
    pub(crate) transport: Arc<dyn Transport>,
    channel: Mutex<Channel>,
    activity: Mutex<Activity>,
    /// Set by Greet.
    pub(crate) application: OnceLock<Arc<Application>>,
    /// Set by the first message.
    pub(crate) source: OnceLock<Source>,
}

impl Connection {
    pub(crate) fn new(transport: Arc<dyn Transport>, channel: Channel, now: Instant) -> Self {
        Self {
            transport,
            channel: Mutex::new(channel),
            activity: Mutex::new(Activity::new(now)),
            application: OnceLock::new(),
            source: OnceLock::new(),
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

    /// Returns the application that the connection belongs to.
    ///
    /// # Errors
    /// [`ErrorCode::FunctionFailed`] before Greet.
    pub(crate) fn application(&self) -> Result<&Arc<Application>, ErrorCode> {
        self.application.get().ok_or(ErrorCode::FunctionFailed)
    }

    /// Attaches the connection to `application`, or returns it if the connection already has one.
    pub(crate) fn attach(&self, application: Arc<Application>) -> Result<(), Arc<Application>> {
        self.channel().mark_greeted();
        self.application.set(application)
    }

    /// Sends the reply to the command `id`.
    pub(crate) fn reply<'a, R: Field<'a>>(&self, id: u64, reply: Result<R, ErrorCode>) {
        match reply {
            Ok(reply) => self.reply_success(id, SUCCESS, &reply),
            Err(error) => self.reply_error(id, error),
        }
    }

    pub(crate) fn reply_success<'a, R: Field<'a>>(&self, id: u64, status: u16, reply: &R) {
        self.send(id, status, |out| reply.write(out));
    }

    pub(crate) fn reply_error(&self, id: u64, error: ErrorCode) {
        self.send(id, error.number(), |_| {});
    }

    fn send(&self, id: u64, status: u16, write: impl FnOnce(&mut Vec<u8>)) {
        let mut frame = Vec::with_capacity(256);
        append_reply_with_status(&mut frame, id, status, write);
        let frame = Secret::new(frame);
        let mut channel = self.channel();
        // Send under the lock to keep TLS records in order. The reading thread detects a closed
        // peer.
        if let Ok(bytes) = channel.encrypt(frame.expose()) {
            let _sent = self.transport.send(&bytes);
        }
    }
}
