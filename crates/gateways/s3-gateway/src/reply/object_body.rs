//! Streams an object's plaintext as a response body.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};
use http_body_util::BodyExt;
use http_body_util::combinators::UnsyncBoxBody;

use crate::reader::ObjectReader;

/// A response body.
pub type ResponseBody = UnsyncBoxBody<Bytes, StreamAborted>;

/// The rest of an object could not be read or authenticated. This aborts the connection, so that
/// the client cannot mistake the partial body for the whole object.
#[derive(Debug, thiserror::Error)]
#[error("the rest of the object cannot be read")]
pub struct StreamAborted;

/// A response body that streams an object. Each frame is authenticated before it is sent, and the
/// next is read only on demand.
pub(crate) struct ObjectBody {
    /// The frame that was read in advance.
    first: Option<Bytes>,
    state: ReadState,
    remaining: u64,
}

type Next = Result<(Option<Bytes>, ObjectReader), StreamAborted>;

enum ReadState {
    Idle(ObjectReader),
    Reading(Pin<Box<dyn Future<Output = Next> + Send>>),
    Ended,
}

impl ObjectBody {
    /// Returns a body of `length` bytes: `first`, followed by the output of `reader`.
    pub(crate) fn boxed(first: Option<Bytes>, reader: ObjectReader, length: u64) -> ResponseBody {
        let content = Self {
            first,
            state: ReadState::Idle(reader),
            remaining: length,
        };
        content.boxed_unsync()
    }

    fn emit(&mut self, data: Bytes) -> Poll<Option<Result<Frame<Bytes>, StreamAborted>>> {
        self.remaining = self.remaining.saturating_sub(data.len() as u64);
        Poll::Ready(Some(Ok(Frame::data(data))))
    }
}

impl Body for ObjectBody {
    type Data = Bytes;
    type Error = StreamAborted;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, StreamAborted>>> {
        if let Some(first) = self.first.take() {
            return self.emit(first);
        }
        if self.remaining == 0 {
            return Poll::Ready(None);
        }
        let mut reading = match std::mem::replace(&mut self.state, ReadState::Ended) {
            ReadState::Idle(reader) => Box::pin(next(reader)),
            ReadState::Reading(reading) => reading,
            ReadState::Ended => return Poll::Ready(Some(Err(StreamAborted))),
        };
        let Poll::Ready(next) = reading.as_mut().poll(context) else {
            self.state = ReadState::Reading(reading);
            return Poll::Pending;
        };
        let (Some(data), reader) = next? else {
            return Poll::Ready(Some(Err(StreamAborted)));
        };
        self.state = ReadState::Idle(reader);
        self.emit(data)
    }

    fn is_end_stream(&self) -> bool {
        self.remaining == 0
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.remaining)
    }
}

async fn next(mut reader: ObjectReader) -> Next {
    match reader.next().await {
        Ok(data) => Ok((data, reader)),
        Err(error) => {
            tracing::error!(%error, "an object could not be read to its end");
            Err(StreamAborted)
        }
    }
}
