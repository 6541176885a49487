//! The operators' socket: one JSON line in, one out, on a Unix socket that only the server's own user
//! and root can open. It answers while the server is sealed. Only an account that is drafted takes a second line.

mod forwarding;
mod handlers;
pub mod reply;
pub mod request;
mod status;
pub mod status_lines;

use std::io;
use std::path::PathBuf;
use std::pin::pin;
use std::sync::Arc;
use std::task::Context;
use std::time::Duration;

use strongroom_base::file_fault::without_input;
use strongroom_core::audit::operator::{self, Operator};
use strongroom_core::nodes::NodeId;
use strongroom_core::threads::queue::Party;
use strongroom_core::threads::{scope, uncopied};
use strongroom_server::listening::serve_each;
use strongroom_server::server::Server;
pub use strongroom_service_s3::adoption::Adoption;
use strongroom_workers::BoxFuture;
use tokio::io::{
    AsyncBufRead, AsyncBufReadExt, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader,
};
use tokio::net::{UnixListener, UnixStream};

pub use crate::refusal::Refusal;
use crate::{node_conditions, nodes, read_only, slots};
use handlers::accounts;
use reply::{Answer, Reply};
use request::{AdminRequest, DraftAccount, Request};
pub use status::{AnchorAnswer, AuditAnswer, PositionAnswer, StatusAnswer, StoreAnswer};

/// The socket's name in the data folder.
pub const SOCKET_FILE: &str = "admin.sock";

/// A secret from a backup fits, and the node link can forward it.
const LINE_BYTES_MAX: u64 = 15 * 1024 * 1024;
const CONNECTIONS_MAX: usize = 16;
const RECEIVE_TIME_MAX: Duration = Duration::from_secs(30);
/// How long the credentials of a drafted account may take to be shown. Nothing waits meanwhile but one connection.
const SHOW_TIME_MAX: Duration = Duration::from_secs(300);

/// Binds the socket. One that an earlier server left behind is removed: the folder's lock says that it
/// is not in use.
pub fn bind(server: &Server) -> io::Result<UnixListener> {
    let path = socket_path(server.folder().path())?;
    match std::fs::remove_file(&path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    // The folder is 0700: there is no moment in which others could connect.
    let listener = UnixListener::bind(&path)?;
    std::fs::set_permissions(&path, std::os::unix::fs::PermissionsExt::from_mode(0o600))?;
    Ok(listener)
}

/// Where the socket of a data folder is.
pub fn socket_path(data: &std::path::Path) -> io::Result<PathBuf> {
    let path = std::path::absolute(data)?.join(SOCKET_FILE);
    // sockaddr_un has room for 108 bytes with the final zero.
    if path.as_os_str().len() >= 108 {
        return Err(io::Error::new(
            io::ErrorKind::InvalidInput,
            "the path of the data folder is too long for a Unix socket (at most 96 bytes)",
        ));
    }
    Ok(path)
}

/// Answers operators until the server ends.
#[inline(never)]
pub fn serve(server: Arc<Server>, listener: UnixListener) -> BoxFuture<'static, ()> {
    forwarding::register(&server);
    node_conditions::register(&server);
    nodes::register(&server);
    read_only::register(&server);
    slots::register(&server);
    server.describe_with(handlers::status::lines_for_console);
    Box::pin(accept_all(server, listener))
}

async fn accept_all(server: Arc<Server>, listener: UnixListener) {
    let accept = |cx: &mut Context<'_>| listener.poll_accept(cx);
    serve_each(CONNECTIONS_MAX, accept, |stream| {
        let server = Arc::clone(&server);
        async move {
            // An operator who goes away gets no answer.
            let _ = converse(&server, stream).await;
        }
    })
    .await;
}

async fn converse(server: &Arc<Server>, stream: UnixStream) -> io::Result<()> {
    let peer = stream.peer_cred()?;
    let operator = Operator::of_process(peer.uid(), peer.pid());
    let conversation = pin!(converse_with(server, stream, peer.uid()));
    operator::act_for(Some(operator), conversation).await
}

async fn converse_with(server: &Arc<Server>, mut stream: UnixStream, peer: u32) -> io::Result<()> {
    let (read, mut write) = stream.split();
    let mut lines = BufReader::new(read.take(LINE_BYTES_MAX));
    let mut answer = if peer != 0 && peer != rustix::process::geteuid().as_raw() {
        Answer::Refused {
            reason: "only the server's user and root can use the admin socket".to_owned(),
        }
    } else {
        match tokio::time::timeout(RECEIVE_TIME_MAX, receive(&mut lines)).await?? {
            Ok(AdminRequest::DraftAccount(DraftAccount { id, administrator })) => {
                match accounts::draft(server, id, administrator).await {
                    Ok(account) => {
                        send(&mut write, &accounts::credentials(&account).into_answer()).await?;
                        match tokio::time::timeout(SHOW_TIME_MAX, receive(&mut lines)).await?? {
                            Ok(AdminRequest::StoreAccount(_)) => {
                                Answer::of(accounts::store(server, &account).await)
                            }
                            _ => return Ok(()),
                        }
                    }
                    Err(refusal) => refusal.into(),
                }
            }
            Ok(question) => forwarding::answer(server, question).await,
            Err(refused) => refused,
        }
    };
    if let (Some(reason), Some(core)) = (answer.reason_mut(), server.core()) {
        *reason = core.direct_commands(reason);
    }
    send(&mut write, &answer).await
}

/// Handles `request` as the admin socket would.
pub async fn ask<R: Request>(server: &Arc<Server>, request: R) -> Result<R::Reply, Refusal> {
    ask_any(server, request.into()).await.into_reply()
}

/// Boxes the future, so that a caller in another crate does not compile the handlers again.
#[inline(never)]
fn ask_any(server: &Arc<Server>, question: AdminRequest) -> BoxFuture<'_, Answer> {
    Box::pin(forwarding::answer(server, question))
}

/// The question in the next line, or what is answered to a line that is none.
async fn receive(
    lines: &mut (impl AsyncBufRead + Unpin),
) -> io::Result<Result<AdminRequest, Answer>> {
    let mut line = String::new();
    lines.read_line(&mut line).await?;
    Ok(
        serde_json::from_str(&line).map_err(|error| Answer::Refused {
            reason: format!(
                "invalid admin request: {}",
                without_input(&error.to_string())
            ),
        }),
    )
}

async fn send(write: &mut (impl AsyncWrite + Unpin), answer: &Answer) -> io::Result<()> {
    let mut reply = serde_json::to_vec(answer)?;
    reply.push(b'\n');
    write.write_all(&reply).await
}

/// Answers on this server. In a cluster, the operator is at the node `asking`.
async fn answer(server: &Arc<Server>, question: AdminRequest, asking: NodeId) -> Answer {
    let answering = pin!(async {
        let answer = question.handle(&handlers::Context { server, asking }).await;
        match server.core().filter(|_| scope::take_revocation()) {
            Some(core) => match core.records.copy_revocation().await {
                Ok(()) => answer,
                Err(failure) => Refusal::failed(failure).into(),
            },
            None => answer,
        }
    });
    match uncopied::watch(pin!(scope::run(Party::Server, answering))).await {
        (answer, true) => Answer::Uncopied {
            reply: Box::new(answer),
        },
        (answer, false) => answer,
    }
}

#[cfg(test)]
mod tests;
