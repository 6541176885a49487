//! The bodies of requests to a remote store.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Bytes, BytesMut};
use http_body::{Body, Frame, SizeHint};
use http_body_util::{BodyExt, Empty, Full};
use strongroom_http_client::Flowing;
use tokio::sync::mpsc;

use crate::store::{SealedStream, StoreError};

/// The number of body frames that are queued for the connection.
const QUEUED_FRAMES_MAX: usize = 1;

/// A request body and its length.
pub(super) type RequestBody = (Flowing, u64);

pub(super) fn empty_body() -> RequestBody {
    (
        Empty::new().map_err(|never| match never {}).boxed_unsync(),
        0,
    )
}

/// Returns a body that is held in memory.
pub(super) fn full_body(body: impl Into<Bytes>) -> RequestBody {
    let body = body.into();
    let length = body.len() as u64;
    (
        Full::new(body)
            .map_err(|never| match never {})
            .boxed_unsync(),
        length,
    )
}

/// Buffers a whole stream, and returns it once it is verified.
pub(super) async fn buffer(stream: &mut dyn SealedStream) -> Result<BytesMut, StoreError> {
    let mut buffered = BytesMut::new();
    while let Some(piece) = stream.next().await? {
        buffered.extend_from_slice(&piece);
    }
    Ok(buffered)
}

/// A request body that is fed through a channel by [`pump`].
pub(super) struct ChannelBody {
    pieces: mpsc::Receiver<Bytes>,
    remaining: u64,
}

impl ChannelBody {
    pub(super) fn new(length: u64) -> (mpsc::Sender<Bytes>, Self) {
        let (sender, pieces) = mpsc::channel(QUEUED_FRAMES_MAX);
        let remaining = length;
        (sender, Self { pieces, remaining })
    }
}

impl Body for ChannelBody {
    type Data = Bytes;
    type Error = Box<dyn std::error::Error + Send + Sync>;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        if self.remaining == 0 {
            return Poll::Ready(None);
        }
        let Some(piece) = ready!(self.pieces.poll_recv(context)) else {
            return Poll::Ready(Some(Err("the body ended early".into())));
        };
        self.remaining = self.remaining.saturating_sub(piece.len() as u64);
        Poll::Ready(Some(Ok(Frame::data(piece))))
    }

    fn is_end_stream(&self) -> bool {
        self.remaining == 0
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.remaining)
    }
}

pub(super) async fn pump(
    stream: &mut dyn SealedStream,
    pieces: mpsc::Sender<Bytes>,
) -> Result<(), StoreError> {
    while let Some(piece) = stream.next().await? {
        if pieces.send(piece).await.is_err() {
            // The store responded early or the connection closed. The request reports the error.
            return Ok(());
        }
    }
    Ok(())
}
