//! Receives frames from connections, and runs each command inline or on a worker thread.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use strongroom_base::Secret;
use strongroom_key_process::serve::connections::Standing;
use strongroom_key_protocol::application::{Activate, Command};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::frame::RequestFrame;
use strongroom_key_protocol::wire::decode;

use crate::admission::{Stage, is_for_repair};
use crate::authorization::Caller;
use crate::channel::{Channel, ChannelError};
use crate::connection::{Connection, Transport};
use crate::hsm::{ClusterState, Hsm};
use crate::jobs::{Job, Worker};
use crate::source::Source;
use crate::uses::Running;

impl Hsm {
    /// Accepts a connection.
    ///
    /// # Errors
    /// [`ErrorCode::GeneralError`] before the HSM serves, and [`ErrorCode::DeviceMemory`] if memory
    /// is low.
    pub fn accept(&self, transport: Arc<dyn Transport>) -> Result<Connection, ErrorCode> {
        let state = self.state.get().ok_or(ErrorCode::GeneralError)?;
        self.budget.check_for_small_allocation()?;
        let channel = Channel::new(&state.tls).map_err(|ChannelError| ErrorCode::GeneralError)?;
        self.connection_count.fetch_add(1, Ordering::Relaxed);
        Ok(Connection::new(transport, channel, self.clock.monotonic()))
    }

    /// Processes bytes from a connection. Returns false if the connection must be closed.
    pub fn receive(self: &Arc<Self>, connection: &Arc<Connection>, message: &[u8]) -> bool {
        self.process_message(connection, message).is_ok()
    }

    fn process_message(
        self: &Arc<Self>,
        connection: &Arc<Connection>,
        message: &[u8],
    ) -> Result<(), ChannelError> {
        let now = self.clock.monotonic();
        self.serving().ok_or(ChannelError)?;
        // INVARIANT: `now` is read after the message, so a valid lease covers every change that was
        // acknowledged before the client sent it.
        if !self.lease.is_valid(now) || self.uses.is_stopped() {
            return Err(ChannelError);
        }
        if connection.source.get().is_none() {
            let (source, is_announcement) = Source::of(connection.transport.origin(), message);
            connection.source.get_or_init(|| source);
            if is_announcement {
                return Ok(());
            }
        }
        connection.activity().record_bytes(now);
        let mut channel = connection.channel();
        let outgoing = channel.receive(message)?;
        // Any message can grow the TLS buffers. Closing the connection releases them.
        let checked = match self.budget.check(Caller::Anonymous) {
            Err(_) if connection.is_logged_in() => self.budget.check_for_buffer(),
            Err(_) if !channel.has_large_buffer() => self.budget.check_for_anonymous_buffer(),
            checked => checked,
        };
        checked.map_err(|_| ChannelError)?;
        if !outgoing.is_empty() && !connection.transport.send(&outgoing) {
            return Err(ChannelError);
        }
        loop {
            if channel.has_partial_frame() {
                connection.activity().record_bytes(now);
            }
            let frame = channel.next_frame()?;
            drop(channel);
            let Some(frame) = frame else {
                return Ok(());
            };
            connection.activity().record_frame(now);
            self.dispatch(connection, frame)?;
            channel = connection.channel();
        }
    }

    /// Executes a command inline, or queues it for a worker.
    fn dispatch(
        self: &Arc<Self>,
        connection: &Arc<Connection>,
        frame: Secret<Vec<u8>>,
    ) -> Result<(), ChannelError> {
        let request: RequestFrame<'_> = decode(frame.expose()).map_err(|_| ChannelError)?;
        let (state, id) = (self.serving().ok_or(ChannelError)?, request.id);
        let anchors = Arc::clone(state.records().anchors());
        if !connection.channel().is_admitted(&anchors, &*self.clock) {
            let certificate = connection.certificate();
            if !anchors.admits_for_repair(certificate.as_deref(), self.clock.now()) {
                return Err(ChannelError);
            }
            if !is_for_repair(&request) {
                connection.reply_error(id, ErrorCode::ActionProhibited);
                return Ok(());
            }
        }
        let worker = self.select_worker(state, connection, &request);
        if worker == Worker::Inline {
            let _running = self.begin_command().ok_or(ChannelError)?;
            self.execute(connection, frame);
            return Ok(());
        }
        let job = Job::Command {
            connection: Arc::clone(connection),
            frame,
        };
        let queued = self
            .budget
            .check_for_queue()
            .and_then(|()| self.enqueue(worker, job));
        if let Err(error) = queued {
            connection.reply_error(id, error);
        }
        Ok(())
    }

    fn select_worker(
        &self,
        state: &ClusterState,
        connection: &Connection,
        request: &RequestFrame<'_>,
    ) -> Worker {
        match Worker::for_request(request) {
            Worker::Inline => Worker::Inline,
            worker if request.command == Activate::NUMBER && !state.records().has_admin() => worker,
            // Every other slow command fails at once without a login, and must not fill a queue.
            _ if !connection.is_logged_in() => Worker::Inline,
            // With one connection no other client is delayed, and a handoff would add a tenth to
            // the latency.
            Worker::Pool if self.connection_count.load(Ordering::Relaxed) == 1 => Worker::Inline,
            worker => worker,
        }
    }

    /// Releases a closed connection.
    pub fn close(&self, connection: &Connection) {
        self.connection_count.fetch_sub(1, Ordering::Relaxed);
        if let (Some(state), Some(application)) = (self.state.get(), connection.application.get()) {
            state.applications.leave(application);
        }
    }

    /// Whether a connection has timed out or may be evicted.
    pub fn standing(&self, connection: &Connection) -> Standing {
        let now = self.clock.monotonic();
        if !self.lease.is_valid(now) || self.uses.is_stopped() {
            return Standing::TimedOut;
        }
        let stage = match (self.state.get(), connection.application.get()) {
            (Some(state), Some(application)) => match state.revalidate(application).login {
                Some(_) => Stage::LoggedIn,
                None => Stage::Greeted,
            },
            _ => Stage::Connected,
        };
        connection.activity().standing(stage, now)
    }

    /// Waits for the next job in the pool's queue and runs it.
    pub fn run_pool_job(self: &Arc<Self>) {
        if let Some(job) = self.pooled.next(|| false) {
            self.run_job(job);
        }
    }

    /// Runs the next slow job, or pregenerates an RSA key if there is none.
    pub fn run_slow_job(self: &Arc<Self>) {
        match self.slow.next(|| self.rsa.wants_spare()) {
            Some(job) => self.run_job(job),
            None => self.rsa.make_spare(),
        }
    }

    /// Runs one queued job without blocking, and returns whether there was one. A simulation calls
    /// this instead of running worker threads.
    pub fn run_queued_job(self: &Arc<Self>) -> bool {
        let job = self
            .pooled
            .next(|| true)
            .or_else(|| self.slow.next(|| true));
        job.map(|job| self.run_job(job)).is_some()
    }

    /// Returns `None` if the HSM has stopped serving. Otherwise its totals of uses are not final
    /// until the result is dropped.
    fn begin_command(&self) -> Option<Running<'_>> {
        self.uses.admit().filter(|_| self.serving().is_some())
    }

    fn run_job(self: &Arc<Self>, job: Job) {
        let Some(_running) = self.begin_command() else {
            return;
        };
        match job {
            Job::Command { connection, frame } => self.execute(&connection, frame),
            Job::Retry(pending) => self.execute_mutating(pending),
            Job::Screening(attempt, user) => self.screen_attempt(attempt, &user),
            Job::Attempt(attempt, counted) => self.verify_attempt(attempt, counted),
        }
    }
}
