//! Reads and writes whole messages, within limits on size and time.

use std::io::{self, ErrorKind};
use std::time::Duration;

use strongroom_base::Secret;
use strongroom_kmip_protocol::ttlv::HEADER_BYTES;
use strongroom_kmip_protocol::{Rejection, request_length};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;

/// The time for a handshake, for a request from its first byte, and for a response.
pub(crate) const TRANSFER_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) enum Frame {
    Request(Secret<Vec<u8>>),
    /// The start of the next request cannot be found, so the connection must close.
    Rejected(Rejection),
    /// The client closed the connection between requests.
    End,
}

/// Reads the next request, unless `evicted` completes before it begins.
pub(crate) async fn read(
    stream: &mut (impl AsyncRead + Unpin),
    idle_timeout: Duration,
    evicted: impl Future<Output = ()>,
) -> io::Result<Frame> {
    let first = tokio::select! {
        biased;
        first = within(idle_timeout, "waiting for a request", stream.read_u8()) => first,
        () = evicted => return Err(io::Error::other("evicted at the connection limit")),
    };
    let first = match first {
        // Many clients close without a close_notify alert.
        Err(error)
            if matches!(
                error.kind(),
                ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset
            ) =>
        {
            return Ok(Frame::End);
        }
        first => first?,
    };
    within(TRANSFER_TIMEOUT, "reading a request", async {
        let mut header = [first; HEADER_BYTES];
        let [_, rest @ ..] = &mut header;
        stream.read_exact(rest).await?;
        let mut message = match request_length(header) {
            Ok(length) => Secret::new(vec![0; length]),
            Err(rejection) => return Ok(Frame::Rejected(rejection)),
        };
        header
            .as_slice()
            .chain(stream)
            .read_exact(message.expose_mut())
            .await?;
        Ok(Frame::Request(message))
    })
    .await
}

pub(crate) async fn write(
    stream: &mut (impl AsyncWrite + Unpin),
    message: &[u8],
) -> io::Result<()> {
    within(TRANSFER_TIMEOUT, "sending a response", async {
        stream.write_all(message).await?;
        stream.flush().await
    })
    .await
}

/// Limits the duration of `work`, and names the `step` in its errors.
pub(crate) async fn within<T>(
    limit: Duration,
    step: &str,
    work: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    let (kind, cause) = match timeout(limit, work).await {
        Ok(Ok(value)) => return Ok(value),
        Ok(Err(error)) if error.kind() == ErrorKind::UnexpectedEof => {
            (error.kind(), "the client disconnected".to_owned())
        }
        Ok(Err(error)) => (error.kind(), error.to_string()),
        Err(_) => (ErrorKind::TimedOut, format!("timed out after {limit:?}")),
    };
    Err(io::Error::new(kind, format!("{step}: {cause}")))
}
