//! The join port. It answers only those who have the credential that is in its file now.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use strongroom_admin::socket::{self, request};
use strongroom_server::server::Server;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::credential::Credential;
use super::invitations;
use super::protocol::{Reply, Request, STEP_TIMEOUT, receive, send};
use crate::config::cluster::JoinTable;
use crate::config::cluster::identity::check_name;
use crate::{BoxError, ports};

/// The most connections at a time. One more closes the oldest, so that idle connections of
/// strangers cannot keep nodes out.
const CONNECTIONS_MAX: usize = 128;
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

pub(crate) struct JoinPort {
    listener: TcpListener,
    credential_file: PathBuf,
    pub(super) name: String,
}

/// The node that answers.
struct Node {
    name: String,
    credential_file: PathBuf,
    /// Its server and data folder, unless it is empty.
    member: Option<(Arc<Server>, PathBuf)>,
}

impl JoinPort {
    /// Checks the credential, and listens as the node `name`.
    pub(crate) async fn bind(table: &JoinTable, name: String) -> Result<Self, BoxError> {
        Credential::read(&table.credential_file)?;
        let address = table.listen;
        let listener = TcpListener::bind(address).await.map_err(|error| {
            format!("[cluster.join] listen: {}", ports::explain(address, &error))
        })?;
        Ok(Self {
            listener,
            credential_file: table.credential_file.clone(),
            name,
        })
    }

    /// Answers as a node without data until `work` is done.
    pub(super) async fn answer_during<T>(&self, work: impl Future<Output = T>) -> T {
        tokio::select! {
            done = work => done,
            never = self.answer(None) => match never {},
        }
    }

    /// Answers for `server`, whose data folder is `data`, from now on.
    pub(crate) fn answer_for(self, server: Arc<Server>, data: PathBuf) {
        strongroom_workers::spawn(async move { self.answer(Some((server, data))).await });
    }

    async fn answer(&self, member: Option<(Arc<Server>, PathBuf)>) -> Infallible {
        let node = Arc::new(Node {
            name: self.name.clone(),
            credential_file: self.credential_file.clone(),
            member,
        });
        let mut oldest_first = VecDeque::<JoinHandle<()>>::new();
        loop {
            let Ok((stream, peer)) = self.listener.accept().await else {
                sleep(ACCEPT_PAUSE).await;
                continue;
            };
            let node = Arc::clone(&node);
            oldest_first.retain(|task| !task.is_finished());
            oldest_first.push_back(strongroom_workers::spawn(async move {
                if let Err(error) = node.converse(stream).await {
                    tracing::debug!(%peer, error, "a connection to the join port failed");
                }
            }));
            if oldest_first.len() > CONNECTIONS_MAX
                && let Some(oldest) = oldest_first.pop_front()
            {
                oldest.abort();
            }
        }
    }
}

impl Node {
    async fn converse(&self, stream: TcpStream) -> Result<(), String> {
        let credential = Credential::read(&self.credential_file).map_err(|it| it.to_string())?;
        let own = credential.key.public.clone();
        let received = timeout(STEP_TIMEOUT, async {
            let acceptor = credential.key.acceptor(Box::new(move |key| key == own))?;
            let mut stream = acceptor.accept(stream).await?;
            Ok::<_, std::io::Error>((receive(&mut stream).await?, stream))
        });
        let received = received.await.map_err(|it| it.to_string())?;
        let (request, mut stream) = received.map_err(|it| it.to_string())?;
        let reply = self.reply(request, &credential).await;
        let sent = timeout(STEP_TIMEOUT, send(&mut stream, &reply)).await;
        sent.map_err(|it| it.to_string())?
            .map_err(|it| it.to_string())
    }

    async fn reply(&self, request: Request, credential: &Credential) -> Reply {
        let name = self.name.clone();
        let Some((server, data)) = &self.member else {
            return Reply::Empty { name };
        };
        let Request::Invite { name } = request else {
            return Reply::Member { name };
        };
        let refused = |reason| Reply::Refused { reason };
        if let Err(error) = check_name("a node's name", &name) {
            return refused(error.to_string());
        }
        // In a task of its own, so that closing the connection cannot interrupt a commit.
        let (server, credential) = (Arc::clone(server), credential.id());
        let invite = request::InviteJoiner { name, credential };
        match strongroom_workers::spawn(async move { socket::ask(&server, invite).await }).await {
            Ok(Ok(invitation)) => invitations::complete(&invitation.document, data)
                .map_or_else(|error| refused(error.to_string()), Reply::Invitation),
            Ok(Err(refusal)) => refused(refusal.to_string()),
            Err(_) => refused("it could not create an invitation; see its log".to_owned()),
        }
    }
}
