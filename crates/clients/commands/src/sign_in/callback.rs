//! Receives the provider's redirect on the loopback interface (RFC 8252 §7.3).

use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::BoxError;

pub(super) const PATH: &str = "/callback";

const WAIT_MAX: Duration = Duration::from_secs(600);
const CONNECTIONS_MAX: usize = 64;
/// Browsers also send the cookies of other programs on this host.
const HEAD_BYTES_MAX: u64 = 256 * 1024;
const RECEIVED: &str = "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nCache-Control: no-store\r\n\
                        Connection: close\r\n\r\nReturn to the terminal to see the result.\n";
const NOT_FOUND: &str = "HTTP/1.1 404 Not Found\r\nConnection: close\r\n\r\n";

/// Returns the query of the first request for [`PATH`].
pub(super) async fn receive(listener: &TcpListener) -> Result<String, BoxError> {
    timeout(WAIT_MAX, first_query(listener))
        .await
        .map_err(|_| "the sign-in was not completed in time; run `strongroom login` again")?
}

/// Serves connections concurrently, because browsers open some that they never use.
async fn first_query(listener: &TcpListener) -> Result<String, BoxError> {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept(), if connections.len() < CONNECTIONS_MAX => {
                let (stream, _) = accepted?;
                connections.spawn(respond(stream));
            }
            Some(finished) = connections.join_next() => {
                if let Some(query) = finished? {
                    return Ok(query);
                }
            }
        }
    }
}

/// Responds to one request, and returns its query if it is the redirect.
async fn respond(mut stream: TcpStream) -> Option<String> {
    let (reader, mut writer) = stream.split();
    let mut lines = BufReader::new(reader.take(HEAD_BYTES_MAX)).lines();
    let request_line = lines.next_line().await.ok()??;
    // Closing a socket with unread headers would reset the connection.
    while !lines.next_line().await.ok()??.is_empty() {}
    let target = request_line.strip_prefix("GET ")?.split(' ').next()?;
    let query = target
        .strip_prefix(PATH)
        .and_then(|rest| rest.strip_prefix('?'));
    let response = query.map_or(NOT_FOUND, |_| RECEIVED);
    // The login does not depend on the browser showing the response.
    let _unsent = writer.write_all(response.as_bytes()).await;
    query.map(str::to_owned)
}
