//! A login on the HSMs of this node: one connection for each worker thread, with failover.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use strongroom_base::Secret;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::application::is_retryable;
use strongroom_key_protocol::error::ErrorCode;
use strongroom_workers::{PerWorker, number};
use tokio::time::Instant;

use super::link::{Link, LinkError, Request};
use super::login::{Credentials, UserError, log_in};
use crate::queries::HsmQueries;
use crate::records::{ClusterStage, HsmClusterRecord};
use crate::registry::HsmRegistry;

/// The number of connections on which one request is tried.
const CONNECTIONS_PER_REQUEST_MAX: usize = 3;
/// How long a failure to connect is reported without another attempt.
const FAILURE_CACHE_TIME: Duration = Duration::from_millis(500);
/// HSMs hang if connecting to them fails only after this time.
const HANG_TIME: Duration = Duration::from_secs(1);

/// The connections and the login of one crypto user.
pub(super) struct Session {
    pub(super) credentials: Credentials,
    links: PerWorker<Mutex<Option<Arc<Link>>>>,
    /// Held while connecting, so that all connections share one password check.
    login: tokio::sync::Mutex<LoginState>,
    is_rejected: AtomicBool,
    /// While this is set, requests go to other nodes at once, and one task at a time reconnects.
    is_hanging: AtomicBool,
    is_reconnecting: AtomicBool,
    /// Counts lost connections, so that the next one goes to another HSM.
    failovers: AtomicUsize,
}

struct LoginState {
    ticket: Secret<Vec<u8>>,
    last_failure: Option<(Instant, UserError)>,
}

/// The HSMs of this node.
struct LocalHsms {
    sockets: Vec<PathBuf>,
    /// Absent only for a development cluster whose HSM has never run.
    key: Option<Vec<u8>>,
}

impl Session {
    pub(super) fn new(credentials: Credentials) -> Self {
        Self {
            credentials,
            links: PerWorker::new(Mutex::default),
            login: tokio::sync::Mutex::new(LoginState {
                ticket: Secret::new(Vec::new()),
                last_failure: None,
            }),
            is_rejected: AtomicBool::new(false),
            is_hanging: AtomicBool::new(false),
            is_reconnecting: AtomicBool::new(false),
            failovers: AtomicUsize::new(0),
        }
    }

    /// Returns the body of the reply, or `None` if another node may try the request.
    pub(super) async fn execute(
        self: &Arc<Self>,
        core: &Core,
        request: &Request,
    ) -> Result<Option<Secret<Vec<u8>>>, UserError> {
        for _ in 0..CONNECTIONS_PER_REQUEST_MAX {
            let link = match self.link(core).await {
                Err(UserError::Unavailable) => break,
                link => link?,
            };
            match link.execute(request).await {
                Ok(body) => return Ok(Some(body)),
                Err(LinkError::Refused(ErrorCode::UserNotLoggedIn)) => {
                    self.close(&link);
                    if self.credentials.is_password_generated {
                        self.note(UserError::WrongPassword);
                    }
                }
                Err(LinkError::Lost) if is_retryable(request.command) => self.fail_over(&link),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(None)
    }

    /// Executes a request on each HSM of this node.
    pub(super) async fn execute_on_each(
        self: &Arc<Self>,
        core: &Core,
        request: &Request,
    ) -> Result<Vec<Secret<Vec<u8>>>, UserError> {
        let LocalHsms { sockets, key } = self.local_hsms(core)?;
        let mut bodies = Vec::new();
        for socket in sockets {
            let mut login = self.login.lock().await;
            let link = self.open(&mut login, socket, key.as_deref()).await?;
            drop(login);
            bodies.push(link.execute(request).await?);
        }
        Ok(bodies)
    }

    /// Remembers a rejected password, and returns `error`.
    pub(super) fn note(&self, error: UserError) -> UserError {
        if error == UserError::WrongPassword {
            self.is_rejected.store(true, Ordering::Relaxed);
        }
        error
    }

    /// Reads the cluster, unless the password was rejected.
    pub(super) fn cluster(&self, core: &Core) -> Result<HsmClusterRecord, UserError> {
        self.check_password()?;
        let stored = core.records.hsm_cluster(&self.credentials.cluster);
        let stored = stored.map_err(|_| UserError::Unavailable)?;
        let cluster = stored.map(|stored| stored.record);
        let cluster = cluster.filter(|cluster| cluster.stage != ClusterStage::Deleting);
        cluster.ok_or(UserError::ClusterNotFound)
    }

    pub(super) fn check_password(&self) -> Result<(), UserError> {
        match self.is_rejected.load(Ordering::Relaxed) {
            true => Err(UserError::WrongPassword),
            false => Ok(()),
        }
    }

    fn local_hsms(&self, core: &Core) -> Result<LocalHsms, UserError> {
        let cluster = self.cluster(core)?;
        Ok(LocalHsms {
            sockets: HsmRegistry::of(core).sockets(&cluster.id),
            key: cluster.identity.map(|identity| identity.public_key),
        })
    }

    async fn link(self: &Arc<Self>, core: &Core) -> Result<Arc<Link>, UserError> {
        if let Some(link) = self.open_link() {
            return Ok(link);
        }
        let id = &self.credentials.cluster.id;
        if core.nodes().is_some() && HsmRegistry::of(core).sockets(id).is_empty() {
            return Err(UserError::Unavailable);
        }
        let hsms = self.local_hsms(core)?;
        if core.nodes().is_some() && self.is_hanging.load(Ordering::Relaxed) {
            if !self.is_reconnecting.swap(true, Ordering::Relaxed) {
                strongroom_workers::spawn(Arc::clone(self).reconnect(hsms));
            }
            return Err(UserError::Unavailable);
        }
        // In its own task, so that a rejection is remembered even if the caller stops waiting.
        let connecting = strongroom_workers::spawn(Arc::clone(self).connect(hsms));
        connecting.await.unwrap_or(Err(UserError::Unavailable))
    }

    async fn reconnect(self: Arc<Self>, hsms: LocalHsms) {
        let _remembered = Arc::clone(&self).connect(hsms).await;
        self.is_reconnecting.store(false, Ordering::Relaxed);
    }

    fn open_link(&self) -> Option<Arc<Link>> {
        locked(self.links.here())
            .clone()
            .filter(|link| link.is_open())
    }

    async fn connect(self: Arc<Self>, hsms: LocalHsms) -> Result<Arc<Link>, UserError> {
        let mut login = self.login.lock().await;
        if let Some(link) = self.open_link() {
            return Ok(link);
        }
        let lost = locked(self.links.here()).clone();
        if let Some(link) = lost {
            self.fail_over(&link);
        }
        if let Some((time, error)) = login.last_failure
            && time.elapsed() < FAILURE_CACHE_TIME
        {
            return Err(error);
        }
        let LocalHsms { mut sockets, key } = hsms;
        let first = number().wrapping_add(self.failovers.load(Ordering::Relaxed));
        let first = first
            .checked_rem(sockets.len())
            .ok_or(UserError::Unavailable)?;
        sockets.rotate_left(first);
        let (start, mut result) = (Instant::now(), Err(UserError::Unavailable));
        for socket in sockets {
            result = self.open(&mut login, socket, key.as_deref()).await;
            if !matches!(result, Err(UserError::Unavailable)) {
                break;
            }
        }
        let is_hanging =
            matches!(result, Err(UserError::Unavailable)) && start.elapsed() >= HANG_TIME;
        self.is_hanging.store(is_hanging, Ordering::Relaxed);
        login.last_failure = result.as_ref().err().map(|error| (Instant::now(), *error));
        let link = Arc::new(result?);
        *locked(self.links.here()) = Some(Arc::clone(&link));
        Ok(link)
    }

    async fn open(
        &self,
        login: &mut LoginState,
        socket: PathBuf,
        key: Option<&[u8]>,
    ) -> Result<Link, UserError> {
        self.check_password()?;
        let link = Link::open(socket, key, self.credentials.source.as_deref()).await;
        let link = link.map_err(|_| UserError::Unavailable)?;
        let ticket = log_in(&link, &self.credentials, login.ticket.expose()).await;
        login.ticket = ticket.map_err(|error| self.note(error))?;
        Ok(link)
    }

    fn fail_over(&self, link: &Arc<Link>) {
        if self.close(link) {
            self.failovers.fetch_add(1, Ordering::Relaxed);
            tracing::debug!(socket = %link.socket.display(), "lost the connection to an HSM");
        }
    }

    /// Stops using `link`. Returns false if another request has already done so.
    fn close(&self, link: &Arc<Link>) -> bool {
        let mut current = locked(self.links.here());
        current
            .take_if(|current| Arc::ptr_eq(current, link))
            .is_some()
    }
}
