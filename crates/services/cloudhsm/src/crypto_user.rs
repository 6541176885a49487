//! The server as a crypto user of one of its clusters. It uses the application protocol like any
//! other client, so the cluster's admins control its access. It never locks the user out.

pub mod aes;
mod forwarding;
mod link;
mod login;
mod session;

use std::sync::Arc;

use strongroom_base::Secret;
use strongroom_core::storage::records::SecretText;
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::application::Command;
use strongroom_key_protocol::wire::{Field, decode};
use strongroom_workers::BoxFuture;

use super::queries::ResourceName;
use forwarding::Forwarder;
use link::Request;
use session::Session;

pub(crate) use forwarding::{close_idle_sessions, serve};
pub(crate) use link::connect_to;
pub use login::{ATTEMPTS_MAX, Credentials, UserError};

/// A client that logs in on first use, and logs out when it is dropped.
pub struct CryptoUser {
    session: Arc<Session>,
    forwarder: Forwarder,
}

impl CryptoUser {
    /// Creates a client without connecting. It does not send a rejected password again, and neither
    /// does another node for the same `epoch`.
    pub fn new(
        cluster: ResourceName,
        name: &str,
        password: Secret<String>,
        epoch: u64,
        source: &str,
    ) -> Self {
        Self::with_credentials(Credentials {
            cluster,
            name: name.to_owned(),
            password: SecretText::from(password),
            attempts_max: ATTEMPTS_MAX,
            is_password_generated: false,
            epoch,
            source: Some(source.to_owned()),
        })
    }

    /// As [`CryptoUser::new`], with control over login attempts.
    pub fn with_credentials(credentials: Credentials) -> Self {
        Self {
            session: Arc::new(Session::new(credentials)),
            forwarder: Forwarder::default(),
        }
    }

    /// Returns whether this client logs in like `other`, with a password that was not rejected.
    pub fn can_replace(&self, other: &Self) -> bool {
        let (own, other) = (&self.session.credentials, &other.session.credentials);
        (&own.cluster.id, &own.name) == (&other.cluster.id, &other.name)
            && own.password.expose() == other.password.expose()
            && self.session.check_password().is_ok()
    }

    /// Executes a command on an HSM of this node, or else of another node. A command that changes
    /// state is never sent twice. The future can be dropped at any time.
    ///
    /// The future is boxed and does not borrow the command: the compiler cannot prove that a future
    /// is `Send` if its type depends on the lifetime of [`Command`].
    pub fn call<'a, 's, C: Command<'a>>(
        &'s self,
        core: &'s Core,
        command: &C,
    ) -> BoxFuture<'s, Result<C::Reply, UserError>>
    where
        C::Reply: 'static,
    {
        Box::pin(self.send(core, Request::of(command)))
    }

    /// Executes a command on every HSM that serves, and returns all replies.
    pub fn call_each<'a, 's, C: Command<'a>>(
        &'s self,
        core: &'s Core,
        command: &C,
    ) -> BoxFuture<'s, Result<Vec<C::Reply>, UserError>>
    where
        C::Reply: Send + 'static,
    {
        Box::pin(self.send_to_each(core, Request::of(command)))
    }

    async fn send<R: for<'b> Field<'b>>(
        &self,
        core: &Core,
        request: Request,
    ) -> Result<R, UserError> {
        read(&self.execute(core, &request).await?)
    }

    async fn send_to_each<R: for<'b> Field<'b>>(
        &self,
        core: &Core,
        request: Request,
    ) -> Result<Vec<R>, UserError> {
        let mut bodies = self.session.execute_on_each(core, &request).await?;
        bodies.extend(forwarding::execute_on_each(core, &self.session, &request).await?);
        match bodies.is_empty() {
            true => Err(UserError::Unavailable),
            false => bodies.iter().map(read).collect(),
        }
    }

    async fn execute(&self, core: &Core, request: &Request) -> Result<Secret<Vec<u8>>, UserError> {
        if let Some(body) = self.session.execute(core, request).await? {
            return Ok(body);
        }
        // Boxed, so that it does not enlarge the future of every call.
        Box::pin(self.forwarder.execute(core, &self.session, request)).await
    }
}

fn read<R: for<'b> Field<'b>>(body: &Secret<Vec<u8>>) -> Result<R, UserError> {
    decode(body.expose()).map_err(|_| UserError::Unavailable)
}
