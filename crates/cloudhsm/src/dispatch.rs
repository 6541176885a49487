//! Receives frames from connections, and runs each command inline or on a worker thread.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use strongroom_base::Secret;
use strongroom_hsm::serve::connections::Standing;
use strongroom_hsm_api::application::{Activate, Command};
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::frame::RequestFrame;
use strongroom_hsm_api::wire::decode;

use crate::admission::{Stage, is_for_repair};
use crate::authorization::Caller;
use crate::channel::{Broken, Channel};
use crate::connection::{Guest, Outlet};
use crate::hsm::{Hsm, Open};
use crate::jobs::{Job, Pace};

impl Hsm {
    /// Somebody connected.
    ///
    /// # Errors
    /// [`ErrorCode::GeneralError`] while the HSM is not open, and [`ErrorCode::DeviceMemory`] where there is none left.
    pub fn welcome(&self, outlet: Arc<dyn Outlet>) -> Result<Guest, ErrorCode> {
        let open = self.open.get().ok_or(ErrorCode::GeneralError)?;
        self.room.check_for_little()?;
        let channel = Channel::new(&open.tls).map_err(|Broken| ErrorCode::GeneralError)?;
        self.guests.fetch_add(1, Ordering::Relaxed);
        Ok(Guest::new(outlet, channel, self.clock.monotonic()))
    }

    /// Takes what came through a connection. Returns false when the connection shall end.
    pub fn hear(self: &Arc<Self>, guest: &Arc<Guest>, message: &[u8]) -> bool {
        self.listen(guest, message).is_ok()
    }

    fn listen(self: &Arc<Self>, guest: &Arc<Guest>, message: &[u8]) -> Result<(), Broken> {
        let now = self.clock.monotonic();
        self.serving().ok_or(Broken)?;
        guest.activity().record_bytes(now);
        let mut channel = guest.channel();
        let outgoing = channel.take(message)?;
        // Any message can grow the buffers of TLS. Closing the connection releases them.
        let checked = match self.room.check(Caller::Nobody) {
            Err(_) if guest.is_logged_in() => self.room.check_for_buffer(),
            Err(_) if !channel.holds_much() => self.room.check_for_anonymous_buffer(),
            checked => checked,
        };
        checked.map_err(|_| Broken)?;
        if !outgoing.is_empty() && !guest.outlet.send(&outgoing) {
            return Err(Broken);
        }
        loop {
            if channel.has_partial_frame() {
                guest.activity().record_bytes(now);
            }
            let frame = channel.next_frame()?;
            drop(channel);
            let Some(frame) = frame else {
                return Ok(());
            };
            guest.activity().record_frame(now);
            self.hand_out(guest, frame)?;
            channel = guest.channel();
        }
    }

    /// Carries out a command, or leaves it to whoever has the time.
    fn hand_out(
        self: &Arc<Self>,
        guest: &Arc<Guest>,
        frame: Secret<Vec<u8>>,
    ) -> Result<(), Broken> {
        let request: RequestFrame<'_> = decode(frame.expose()).map_err(|_| Broken)?;
        let (open, id) = (self.serving().ok_or(Broken)?, request.id);
        let anchors = Arc::clone(open.records().anchors());
        if !guest.channel().is_admitted(&anchors, &*self.clock) {
            if !anchors.needs_repair() {
                return Err(Broken);
            }
            if !is_for_repair(&request) {
                guest.refuse(id, ErrorCode::ActionProhibited);
                return Ok(());
            }
        }
        let pace = self.pace(open, guest, &request);
        if pace == Pace::Now {
            self.carry_out(guest, frame);
            return Ok(());
        }
        let job = Job::Command {
            guest: Arc::clone(guest),
            frame,
        };
        let queued = self
            .room
            .check_for_queue()
            .and_then(|()| self.enqueue(pace, job));
        if let Err(refusal) = queued {
            guest.refuse(id, refusal);
        }
        Ok(())
    }

    fn pace(&self, open: &Open, guest: &Guest, request: &RequestFrame<'_>) -> Pace {
        match Pace::of(request) {
            Pace::Now => Pace::Now,
            pace if request.command == Activate::NUMBER && !open.records().has_admin() => pace,
            // Every other slow command fails at once without a login, and must not fill a queue.
            _ if !guest.is_logged_in() => Pace::Now,
            // Nobody else waits for this thread, and handing it on takes as long as a tenth of it.
            Pace::Milliseconds if self.guests.load(Ordering::Relaxed) == 1 => Pace::Now,
            pace => pace,
        }
    }

    /// A connection ended.
    pub fn part(&self, guest: &Guest) {
        self.guests.fetch_sub(1, Ordering::Relaxed);
        if let (Some(open), Some(application)) = (self.open.get(), guest.application.get()) {
            open.applications.leave(application);
        }
    }

    /// Whether a connection has timed out or may be evicted.
    pub fn standing(&self, guest: &Guest) -> Standing {
        let stage = match (self.open.get(), guest.application.get()) {
            (Some(open), Some(application)) => match open.revalidate(application).login {
                Some(_) => Stage::LoggedIn,
                None => Stage::Greeted,
            },
            _ => Stage::Connected,
        };
        guest.activity().standing(stage, self.clock.monotonic())
    }

    /// Does the next thing that takes milliseconds.
    pub fn work_in_pool(self: &Arc<Self>) {
        if let Some(job) = self.pooled.next(|| false) {
            self.do_job(job);
        }
    }

    /// Does the next thing that takes long, or makes something ahead of time.
    pub fn work_slowly(self: &Arc<Self>) {
        match self.slow.next(|| self.rsa.wants_spare()) {
            Some(job) => self.do_job(job),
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
        job.map(|job| self.do_job(job)).is_some()
    }

    fn do_job(self: &Arc<Self>, job: Job) {
        if self.serving().is_none() {
            return;
        }
        match job {
            Job::Command { guest, frame } => self.carry_out(&guest, frame),
            Job::Retry(ask) => self.change_something(ask),
            Job::Attempt(attempt, counted) => self.compare_password(attempt, counted),
        }
    }
}
