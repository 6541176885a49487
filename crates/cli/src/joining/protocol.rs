//! One request and one reply for each connection to a join port, as JSON after its length.

use std::io;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use strongroom_core::nodes::files::Invitation;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// More than an invitation takes.
const MESSAGE_BYTES_MAX: u32 = 512 * 1024;
/// How long connecting, and sending a message, may each take.
pub(super) const STEP_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Serialize, Deserialize)]
pub(super) enum Request {
    /// Asks for [`Reply::Empty`] or [`Reply::Member`].
    Describe,
    /// Asks for an invitation for the node `name`.
    Invite { name: String },
}

#[derive(Serialize, Deserialize)]
pub(super) enum Reply {
    /// The node has no data.
    Empty {
        name: String,
    },
    /// The node has data, and may be sealed.
    Member {
        name: String,
    },
    Invitation(Invitation),
    Refused {
        reason: String,
    },
}

pub(super) async fn send(
    stream: &mut (impl AsyncWrite + Unpin),
    message: &(impl Serialize + Sync),
) -> io::Result<()> {
    let bytes = serde_json::to_vec(message)?;
    let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
    stream.write_u32(length).await?;
    stream.write_all(&bytes).await?;
    stream.flush().await
}

pub(super) async fn receive<M: DeserializeOwned>(
    stream: &mut (impl AsyncRead + Unpin),
) -> io::Result<M> {
    let unknown =
        || io::Error::other("its message is not understood; run one version on all nodes");
    let length = stream.read_u32().await?;
    if length > MESSAGE_BYTES_MAX {
        return Err(unknown());
    }
    let mut bytes = Vec::new();
    stream.take(length.into()).read_to_end(&mut bytes).await?;
    serde_json::from_slice(&bytes).map_err(|_| unknown())
}
