//! Runs commands within one deadline, resends those that the TPM postpones, and flushes every
//! handle that they create.

use std::path::Path;
use std::time::Duration;
use std::{mem, thread};

use strongroom_base::{Env, Instant};

use crate::Error;
use crate::device::{Device, Kind};
use crate::wire::{self, Command, Handle, Reader, ST_NO_SESSIONS, ST_SESSIONS};

/// The time for all commands of one call, including the wait for other users of the TPM.
pub(crate) const CALL_TIME_MAX: Duration = Duration::from_secs(30);
/// The additional time for flushing.
const FLUSH_TIME_MAX: Duration = Duration::from_secs(5);
/// How often a postponed command is sent again. The delays add up to 2.55 seconds.
pub(crate) const RESENDS_MAX: u32 = 8;
const FIRST_RESEND_DELAY: Duration = Duration::from_millis(10);

/// `TPMS_AUTH_COMMAND` with `TPM_RS_PW` and an empty password.
pub(crate) const EMPTY_PASSWORD: &[u8] = &[0x40, 0, 0, 0x09, 0, 0, 0, 0, 0];

/// `TPM_TAG_RSP_COMMAND`, with which a TPM 1.2 answers.
const ST_TPM_1_2: u16 = 0x00c4;
const CAP_HANDLES: [u8; 4] = [0, 0, 0, 1];
const FIRST_TRANSIENT_OBJECT: Handle = [0x80, 0, 0, 0];
const FIRST_LOADED_SESSION: Handle = [0x02, 0, 0, 0];
/// The most abandoned handles of each kind that are flushed.
const ABANDONED_HANDLES_MAX: u32 = 64;

pub(crate) struct Connection<'a> {
    pub(crate) env: &'a Env,
    device: Device,
    deadline: Instant,
    /// The objects and sessions that this connection has created.
    handles: Vec<Handle>,
}

/// A successful response.
pub(crate) struct Response {
    pub(crate) parameters: Vec<u8>,
    /// The `TPMS_AUTH_RESPONSE`, if the command had an authorization.
    pub(crate) authorization: Vec<u8>,
}

impl<'a> Connection<'a> {
    /// Connects, runs `task` and flushes its handles. `task` may run twice if the TPM is full.
    pub(crate) fn run<T>(
        device: &Path,
        env: &'a Env,
        task: &dyn Fn(&mut Self) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let mut tpm = Self {
            env,
            device: Device::open(device)?,
            deadline: Instant(env.clock.monotonic().0 + CALL_TIME_MAX),
            handles: Vec::new(),
        };
        match task(&mut tpm) {
            // swtpm has no resource manager and serves one connection at a time, so any other
            // handle was left by a closed connection. On a device, the kernel may own it.
            Err(Error::Full) if tpm.device.kind == Kind::Socket => {
                tpm.flush_all()?;
                task(&mut tpm)
            }
            outcome => outcome,
        }
    }

    /// Runs a command that returns no handle.
    pub(crate) fn call(
        &mut self,
        command: Command,
        handles: &[Handle],
        authorization: &[u8],
        parameters: &[u8],
    ) -> Result<Response, Error> {
        let body = self.execute(command, handles, authorization, parameters)?;
        Response::parse(Reader(&body), authorization)
    }

    /// Runs a command that returns a handle, which lives as long as the connection.
    pub(crate) fn create_handle(
        &mut self,
        command: Command,
        handles: &[Handle],
        authorization: &[u8],
        parameters: &[u8],
    ) -> Result<(Handle, Response), Error> {
        let body = self.execute(command, handles, authorization, parameters)?;
        let mut body = Reader(&body);
        let handle = body.array()?;
        self.handles.push(handle);
        Ok((handle, Response::parse(body, authorization)?))
    }

    /// Returns what follows the header of a successful response.
    fn execute(
        &mut self,
        command: Command,
        handles: &[Handle],
        authorization: &[u8],
        parameters: &[u8],
    ) -> Result<Vec<u8>, Error> {
        let message = wire::encode(command, handles, authorization, parameters);
        let mut delays = (0..RESENDS_MAX).map(|resend| FIRST_RESEND_DELAY * (1 << resend));
        loop {
            let wait = self.time_left();
            if wait.is_zero() {
                return Err(Error::TimedOut);
            }
            let response = self.device.exchange(&message, wait)?;
            let mut response = Reader(&response);
            let (tag, _size, code) = (response.u16()?, response.u32()?, response.u32()?);
            let error = match (tag, code) {
                (ST_NO_SESSIONS | ST_SESSIONS, 0) => return Ok(response.0.to_vec()),
                (ST_NO_SESSIONS, _) => Error::of_response(command, code),
                (ST_TPM_1_2, _) => Error::Version,
                _ => Error::InvalidResponse,
            };
            // A postponed command has had no effect, not even on the nonces or the lockout counter.
            match (&error, delays.next()) {
                (Error::Busy, Some(delay)) => thread::park_timeout(delay.min(self.time_left())),
                _ => return Err(error),
            }
        }
    }

    fn time_left(&self) -> Duration {
        self.deadline.since(self.env.clock.monotonic())
    }

    /// Flushes all loaded objects and sessions, whoever created them.
    fn flush_all(&mut self) -> Result<(), Error> {
        for first in [FIRST_TRANSIENT_OBJECT, FIRST_LOADED_SESSION] {
            let query = [CAP_HANDLES, first, ABANDONED_HANDLES_MAX.to_be_bytes()].concat();
            let response = self.call(Command::GetCapability, &[], &[], &query)?;
            let mut list = Reader(&response.parameters);
            let [_more_data] = list.array()?;
            list.literal(&CAP_HANDLES)?;
            for _ in 0..list.u32()?.min(ABANDONED_HANDLES_MAX) {
                let handle: Handle = list.array()?;
                self.call(Command::FlushContext, &[], &[], &handle)?;
            }
        }
        self.handles.clear();
        Ok(())
    }
}

impl Drop for Connection<'_> {
    fn drop(&mut self) {
        self.deadline = Instant(self.env.clock.monotonic().0 + FLUSH_TIME_MAX);
        for handle in mem::take(&mut self.handles) {
            // If this fails, the kernel or `flush_all` frees the handle later.
            let _ = self.call(Command::FlushContext, &[], &[], &handle);
        }
        self.device.close(self.time_left());
    }
}

impl Response {
    fn parse(mut body: Reader<'_>, sent_authorization: &[u8]) -> Result<Self, Error> {
        let length = match sent_authorization {
            [] => body.0.len(),
            _ => body.length()?,
        };
        Ok(Self {
            parameters: body.bytes(length)?.to_vec(),
            authorization: body.0.to_vec(),
        })
    }
}
