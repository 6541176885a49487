//! One connection to `strongroom-token`. Its callers apply the timeouts.

use std::path::Path;

use strongroom_base::Secret;
use strongroom_token_api::protocol::{Inbox, VERSION, decode_reply};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;

use super::TokenError;

pub(super) struct Link {
    stream: UnixStream,
    inbox: Inbox,
}

impl Link {
    pub(super) async fn open(socket: &Path) -> Result<Self, TokenError> {
        let stream = UnixStream::connect(socket).await;
        let mut link = Self {
            stream: stream.map_err(|error| TokenError::Unreachable(error.kind()))?,
            inbox: Inbox::default(),
        };
        let greeting = link.receive().await?;
        match decode_reply::<u8>(greeting.expose())?.map_err(TokenError::Refused)? {
            VERSION => Ok(link),
            _ => Err(TokenError::Incompatible),
        }
    }

    pub(super) async fn send(&mut self, frames: &[u8]) -> Result<(), TokenError> {
        let written = self.stream.write_all(frames).await;
        written.map_err(|_| TokenError::Closed)
    }

    /// Returns the body of the next reply.
    pub(super) async fn receive(&mut self) -> Result<Secret<Vec<u8>>, TokenError> {
        loop {
            if let Some(body) = self.inbox.next_frame()? {
                return Ok(Secret::new(body.to_vec()));
            }
            match self.stream.read(self.inbox.space()).await {
                Ok(0) | Err(_) => return Err(TokenError::Closed),
                Ok(count) => self.inbox.advance(count),
            }
        }
    }

    /// Wipes the replies that have been received.
    pub(super) fn wipe(&mut self) {
        self.inbox.space();
    }
}
