//! A cluster as an application sees it: one HSM that is always there, though connections come and go. Each call has a connection to
//! itself. The application stays with one HSM while that answers, as its session objects are there alone.

use std::fmt;
use std::io::{self, ErrorKind};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use rustls::ClientConfig;
use strongroom_base::env::SystemClock;
use strongroom_base::{Clock as _, Instant, Secret};
use strongroom_hsm_api::application::{self as api, Command, Role, is_key_command, is_retryable};
use strongroom_hsm_api::error::{ErrorCode, SUCCESS};
use strongroom_hsm_api::frame::{ReplyFrame, append_request};
use strongroom_hsm_api::wire::{Field, decode};

use crate::certificate;
use crate::connection::{Connection, Lost};
use crate::diagnosis;
use crate::endpoints;
use crate::{Cluster, Endpoint, Trust};

/// The most connections that are kept for the next call.
const IDLE_MAX: usize = 16;
/// How often a call is tried: connections that were kept may all be old.
const TRIES_MAX: usize = IDLE_MAX + 1;
/// How long an HSM may take to begin while there are others.
const PATIENCE_BESIDE_OTHERS: Duration = Duration::from_millis(500);
/// For how long it is believed that two HSMs of the cluster answer.
const CERTAINTY: Duration = Duration::from_secs(1);
/// How long it may take when there are none. One that is sealed does not answer at all.
const PATIENCE: Duration = Duration::from_secs(10);

/// How often it is tried to reach an HSM whose server ended a moment ago, and whether a user is still locked.
const PAUSE: Duration = Duration::from_millis(50);
/// How often a locked user is asked for again. Where more HSMs than a user has attempts compare its right password at one time, it
/// is locked until the first is done.
const LOCKED_LOOKS_MAX: u32 = 5;

/// A cluster.
pub struct Hsm {
    cluster: Cluster,
    tls: Arc<ClientConfig>,
    /// The connections that nobody uses, all to the same HSM.
    idle: Mutex<Vec<Connection>>,
    /// The HSM that the application is with; nothing before the first connection.
    present: Mutex<Option<Arc<Endpoint>>>,
    /// The key that the cluster's certificate proved. All its HSMs have the same.
    proven: OnceLock<Vec<u8>>,
    /// What lets new connections join the application; empty before the first.
    ticket: Mutex<Arc<Secret<Vec<u8>>>>,
    /// When two HSMs answered, if that is looked at.
    were_two: Mutex<Option<Instant>>,
    /// Held while connecting: two first connections would be two applications.
    connecting: Mutex<()>,
    connect_error: Mutex<Option<String>>,
}

/// Why a call has no reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientError {
    /// The HSM says no.
    Refused(ErrorCode),
    /// No HSM is there, or all are others.
    Unreachable,
    /// Fewer than two HSMs of the cluster answer, and the configuration wants two.
    TooFewHsms,
    /// The connection was lost while the HSM had a command that changes something: nobody knows whether it did.
    OutcomeUnknown,
}

/// Why there is no connection.
enum Missed {
    /// There is a socket, and nobody listens any more.
    Ended,
    Failed(ClientError),
}

impl From<ClientError> for Missed {
    fn from(failure: ClientError) -> Self {
        Self::Failed(failure)
    }
}

impl From<Missed> for ClientError {
    fn from(missed: Missed) -> Self {
        match missed {
            Missed::Ended => Self::Unreachable,
            Missed::Failed(failure) => failure,
        }
    }
}

impl fmt::Display for ClientError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(refusal) => write!(
                out,
                "the HSM refused with PKCS#11 error {:#x}",
                *refusal as u16
            ),
            Self::Unreachable => out.write_str("the HSM cannot be reached, or is another one"),
            Self::TooFewHsms => out.write_str("fewer than two HSMs of the cluster answer"),
            Self::OutcomeUnknown => {
                out.write_str("the connection was lost before the HSM answered")
            }
        }
    }
}

impl std::error::Error for ClientError {}

impl From<ErrorCode> for ClientError {
    fn from(refusal: ErrorCode) -> Self {
        Self::Refused(refusal)
    }
}

impl Hsm {
    /// The HSMs of `cluster`. Nothing is connected yet.
    ///
    /// # Errors
    /// [`ClientError::Unreachable`] when this machine cannot speak to any.
    pub fn new(cluster: &Cluster) -> Result<Self, ClientError> {
        let tls = crate::channel::configure(cluster);
        Ok(Self {
            cluster: cluster.clone(),
            tls: tls.map_err(|_| ClientError::Unreachable)?,
            idle: Mutex::default(),
            present: Mutex::default(),
            proven: OnceLock::new(),
            ticket: Mutex::new(Arc::new(Secret::new(Vec::new()))),
            were_two: Mutex::default(),
            connecting: Mutex::default(),
            connect_error: Mutex::default(),
        })
    }

    /// Has the HSM carry out a command.
    ///
    /// # Errors
    /// [`ClientError`], as it says.
    pub fn call<'a, C: Command<'a>>(&self, command: &C) -> Result<C::Reply, ClientError> {
        if self.cluster.availability_check && is_key_command(C::NUMBER) {
            self.check_two()?;
        }
        let question = question(command);
        for _ in 0..TRIES_MAX {
            let mut connection = self.connection()?;
            match connection.ask(question.expose()) {
                Ok(answer) => {
                    self.keep(connection);
                    return read(answer.expose());
                }
                // It was old: the HSM ended it, or is another process by now.
                Err(Lost::Before) => {}
                Err(Lost::After) if is_retryable(C::NUMBER) => {}
                Err(Lost::After) => return Err(ClientError::OutcomeUnknown),
            }
        }
        Err(ClientError::Unreachable)
    }

    /// Tells what the HSM is, and who the application is there.
    ///
    /// # Errors
    /// As of [`Hsm::call`].
    pub fn greet(&self) -> Result<api::Greeting, ClientError> {
        let (connection, greeting) = self.connect()?;
        self.keep(connection);
        Ok(greeting)
    }

    /// The HSMs of the cluster that answer now, with what they say. Who only asks this is no application of theirs afterwards.
    pub fn greet_all(&self) -> Vec<(Arc<Endpoint>, api::Greeting)> {
        let _alone = hold(&self.connecting);
        let endpoints = endpoints::in_order(&self.cluster.endpoints, None).into_iter();
        let answers = endpoints.filter_map(|endpoint| {
            let (_, greeting) = self.connect_to(&endpoint, PATIENCE_BESIDE_OTHERS).ok()?;
            Some((endpoint, greeting))
        });
        answers.collect()
    }

    /// Returns the cause and remedy of the most recent failure to connect.
    pub fn connect_error(&self) -> Option<String> {
        hold(&self.connect_error).clone()
    }

    fn unreachable(&self, endpoint: &Endpoint, cause: &str) -> Missed {
        *hold(&self.connect_error) = Some(diagnosis::at(endpoint, cause));
        ClientError::Unreachable.into()
    }

    fn check_two(&self) -> Result<(), ClientError> {
        let mut were_two = hold(&self.were_two);
        let now = SystemClock.monotonic();
        if were_two.is_some_and(|then| now.since(then) < CERTAINTY) {
            return Ok(());
        }
        *were_two = Some(now).filter(|_| self.greet_all().len() > 1);
        were_two.map(drop).ok_or(ClientError::TooFewHsms)
    }

    /// Logs the application in.
    ///
    /// # Errors
    /// As of [`Hsm::call`]; [`ErrorCode::MfaRequired`] of a user who must sign, too.
    pub fn log_in(&self, role: Role, name: &str, password: &[u8]) -> Result<(), ClientError> {
        match self.begin_login(role, name, password)? {
            None => Ok(()),
            Some(_) => Err(ErrorCode::MfaRequired.into()),
        }
    }

    /// Logs the application in, unless the user must sign something first: that is what this returns.
    ///
    /// # Errors
    /// As of [`Hsm::call`].
    pub fn begin_login(
        &self,
        role: Role,
        name: &str,
        password: &[u8],
    ) -> Result<Option<Vec<u8>>, ClientError> {
        let login = api::Login {
            role,
            name: name.as_bytes(),
            password,
        };
        let mut logged_in = self.call(&login);
        for _ in 0..LOCKED_LOOKS_MAX {
            if !matches!(logged_in, Err(ClientError::Refused(ErrorCode::PinLocked))) {
                break;
            }
            pause();
            logged_in = self.call(&login);
        }
        let logged_in = logged_in?;
        if !logged_in.challenge.is_empty() {
            return Ok(Some(logged_in.challenge));
        }
        self.take_ticket(logged_in.ticket);
        Ok(None)
    }

    /// Ends a login with the signature over what [`Hsm::begin_login`] returned.
    ///
    /// # Errors
    /// As of [`Hsm::call`].
    pub fn finish_login(&self, signature: &[u8]) -> Result<(), ClientError> {
        let logged_in = self.call(&api::VerifyMfa { signature })?;
        self.take_ticket(logged_in.ticket);
        Ok(())
    }

    /// Logs the application out. It is logged out afterwards even if the call fails.
    ///
    /// # Errors
    /// As of [`Hsm::call`].
    pub fn log_out(&self) -> Result<(), ClientError> {
        // The old ticket would restore the login when the HSM is back.
        let logged_out = self.call(&api::Logout {}).inspect_err(|_| self.reset())?;
        self.take_ticket(logged_out.ticket);
        Ok(())
    }

    /// Ends all connections that nobody uses, and forgets who the application was.
    pub fn reset(&self) {
        self.take_ticket(Secret::new(Vec::new()));
        hold(&self.idle).clear();
    }

    fn connection(&self) -> Result<Connection, ClientError> {
        let mut idle = std::iter::from_fn(|| hold(&self.idle).pop());
        match idle.find(|connection| !connection.is_stale()) {
            Some(connection) => Ok(connection),
            None => self.connect().map(|(connection, _)| connection),
        }
    }

    /// A connection to the HSM that the application is with, or to the next one that answers.
    fn connect(&self) -> Result<(Connection, api::Greeting), ClientError> {
        let _alone = hold(&self.connecting);
        let present = hold(&self.present).clone();
        let (was_there, began) = (present.is_some(), SystemClock.monotonic());
        let endpoints = endpoints::in_order(&self.cluster.endpoints, present);
        *hold(&self.connect_error) = match endpoints.is_empty() {
            true => diagnosis::of_empty_folders(&self.cluster),
            false => None,
        };
        loop {
            match self.connect_to_any(&endpoints) {
                // Its server was killed, and left the socket: it may be back soon.
                Err(Missed::Ended)
                    if was_there && SystemClock.monotonic().since(began) < PATIENCE =>
                {
                    pause();
                }
                connected => return Ok(connected?),
            }
        }
    }

    fn connect_to_any(
        &self,
        endpoints: &[Arc<Endpoint>],
    ) -> Result<(Connection, api::Greeting), Missed> {
        let rounds: &[Duration] = match endpoints.len() {
            0 | 1 => &[PATIENCE],
            _ => &[PATIENCE_BESIDE_OTHERS, PATIENCE],
        };
        let mut failure = Missed::Failed(ClientError::Unreachable);
        for (patience, endpoint) in rounds
            .iter()
            .flat_map(|patience| endpoints.iter().map(move |endpoint| (patience, endpoint)))
        {
            match self.connect_to(endpoint, *patience) {
                Ok(connected) => {
                    self.stay_with(endpoint);
                    return Ok(connected);
                }
                Err(missed @ (Missed::Ended | Missed::Failed(ClientError::Refused(_)))) => {
                    failure = missed;
                }
                Err(Missed::Failed(_)) => {}
            }
        }
        Err(failure)
    }

    /// Opens a connection. Without a configured id, a name that looks like one is tried as the id.
    /// It may be only a name, so a server that rejects it is asked for its default cluster.
    fn open(&self, endpoint: &Arc<Endpoint>, patience: Duration) -> io::Result<Connection> {
        let open = |endpoint: &Arc<Endpoint>| {
            Connection::open(endpoint, &self.cluster.trust, &self.tls, patience)
        };
        if let Endpoint::Address {
            address,
            cluster: None,
        } = &**endpoint
            && Cluster::is_id(&self.cluster.name)
        {
            let named = Arc::new(Endpoint::Address {
                address: address.clone(),
                cluster: Some(self.cluster.name.clone()),
            });
            match open(&named) {
                Ok(mut connection) => {
                    connection.endpoint = Arc::clone(endpoint);
                    return Ok(connection);
                }
                Err(error) if diagnosis::is_closed(&error) => {}
                Err(error) => return Err(error),
            }
        }
        open(endpoint)
    }

    fn connect_to(
        &self,
        endpoint: &Arc<Endpoint>,
        patience: Duration,
    ) -> Result<(Connection, api::Greeting), Missed> {
        let opened = self.open(endpoint, patience);
        let mut connection = opened.map_err(|error| {
            let missed = self.unreachable(endpoint, &diagnosis::of_connecting(endpoint, &error));
            match error.kind() {
                ErrorKind::ConnectionRefused => Missed::Ended,
                _ => missed,
            }
        })?;
        // INVARIANT: nothing secret is said before the HSM is known. Until a certificate has proven its key, no ticket is.
        let authority = match (&self.cluster.trust, self.proven.get()) {
            (Trust::Ca(_), Some(proven)) if proven != connection.key() => {
                return Err(self.unreachable(endpoint, diagnosis::UNTRUSTED));
            }
            (Trust::Ca(authority), None) => Some(authority),
            _ => None,
        };
        let ticket = Arc::clone(&hold(&self.ticket));
        let question = question(&api::Greet {
            version: api::VERSION,
            ticket: match authority {
                Some(_) => &[],
                None => ticket.expose(),
            },
        });
        let answer = connection.ask(question.expose());
        let answer = answer
            .map_err(|_| self.unreachable(endpoint, diagnosis::of_rejection(&self.cluster)))?;
        let mut greeting: api::Greeting = read(answer.expose())?;
        if let Some(authority) = authority {
            if !certificate::proves(&greeting.certificate, connection.key(), authority) {
                return Err(self.unreachable(endpoint, diagnosis::UNTRUSTED));
            }
            let _first = self.proven.set(connection.key().to_vec());
        }
        connection.trust().map_err(|_| ClientError::Unreachable)?;
        let fresh = std::mem::replace(&mut greeting.state.ticket, Secret::new(Vec::new()));
        // Only if nobody logged in or out meanwhile.
        let mut present = hold(&self.ticket);
        if Arc::ptr_eq(&present, &ticket) {
            *present = Arc::new(fresh);
        }
        drop(present);
        Ok((connection, greeting))
    }

    /// What is kept for the next call is of the HSM at `endpoint` from now on.
    fn stay_with(&self, endpoint: &Arc<Endpoint>) {
        let before = hold(&self.present).replace(Arc::clone(endpoint));
        if before.is_some_and(|before| before != *endpoint) {
            hold(&self.idle).clear();
        }
    }

    fn keep(&self, connection: Connection) {
        let is_present = hold(&self.present).as_ref() == Some(&connection.endpoint);
        let mut idle = hold(&self.idle);
        if is_present && idle.len() < IDLE_MAX {
            idle.push(connection);
        }
    }

    fn take_ticket(&self, ticket: Secret<Vec<u8>>) {
        *hold(&self.ticket) = Arc::new(ticket);
    }
}

#[allow(
    clippy::disallowed_methods,
    reason = "nobody tells a library without threads when a server is back, or a user no longer locked"
)]
fn pause() {
    std::thread::sleep(PAUSE);
}

fn hold<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn question<'a, C: Command<'a>>(command: &C) -> Secret<Vec<u8>> {
    let mut question = Vec::with_capacity(512);
    append_request(&mut question, 0, 0, C::NUMBER, |out| command.write(out));
    question.into()
}

fn read<R: for<'b> Field<'b>>(answer: &[u8]) -> Result<R, ClientError> {
    let broken = |_| ClientError::Unreachable;
    let frame: ReplyFrame<'_> = decode(answer).map_err(broken)?;
    if frame.status == SUCCESS {
        return decode(frame.body).map_err(broken);
    }
    let refusal = decode(&frame.status.to_be_bytes());
    Err(ClientError::Refused(
        refusal.unwrap_or(ErrorCode::GeneralError),
    ))
}
