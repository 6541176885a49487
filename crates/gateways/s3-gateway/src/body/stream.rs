//! Reads an HTTP body, with a timeout for clients that stall or send too slowly.

use std::time::Duration;

use bytes::Bytes;
use http_body::Body as _;
use http_body_util::BodyExt;
use strongroom_aws::s3::{Code, Error};
use tokio::time::{Instant, timeout};

/// A streaming request body.
pub type Incoming =
    http_body_util::combinators::UnsyncBoxBody<Bytes, Box<dyn std::error::Error + Send + Sync>>;

/// Maximum time that a client may go without sending data.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// Each byte extends an unauthenticated client's timeout by this much, so it must sustain 1 kB/s.
const TIME_PER_BYTE: Duration = Duration::from_millis(1);

/// Whether the client's signature was verified before its body is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sender {
    Authenticated,
    Unauthenticated,
}

/// Reads a body without interpreting it.
pub(crate) struct BodyStream {
    body: Incoming,
    sender: Sender,
    /// The remaining timeout. Only time spent waiting for the client counts against it.
    allowance: Duration,
}

impl BodyStream {
    pub(crate) fn new(body: Incoming, sender: Sender) -> Self {
        Self {
            body,
            sender,
            allowance: IDLE_TIMEOUT,
        }
    }

    /// Returns the next data, or `None` at the end. Fails with RequestTimeout or IncompleteBody.
    pub(crate) async fn next_data(&mut self) -> Result<Option<Bytes>, Error> {
        while !self.body.is_end_stream() {
            let started = Instant::now();
            let frame = timeout(self.allowance, self.body.frame()).await;
            let Some(frame) = frame.map_err(|_| Code::RequestTimeout)? else {
                break;
            };
            let data = frame
                .map_err(|_| Code::IncompleteBody)?
                .into_data()
                .unwrap_or_default();
            if self.sender == Sender::Unauthenticated {
                let earned =
                    TIME_PER_BYTE.saturating_mul(data.len().try_into().unwrap_or(u32::MAX));
                let remaining = self.allowance.saturating_sub(started.elapsed());
                self.allowance = remaining.saturating_add(earned).min(IDLE_TIMEOUT);
            }
            if !data.is_empty() {
                return Ok(Some(data));
            }
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use std::pin::Pin;
    use std::task::{Context, Poll};

    use http_body::{Body, Frame};
    use tokio::time::{Interval, interval};

    use super::{BodyExt, BodyStream, Bytes, Code, Duration, Sender};

    /// Sends the same number of bytes at each tick, forever.
    struct Paced(Interval, usize);

    impl Body for Paced {
        type Data = Bytes;
        type Error = Box<dyn std::error::Error + Send + Sync>;

        fn poll_frame(
            mut self: Pin<&mut Self>,
            context: &mut Context<'_>,
        ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
            let tick = self.0.poll_tick(context);
            tick.map(|_| Some(Ok(Frame::data(vec![0; self.1].into()))))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn unauthenticated_clients_must_sustain_a_minimum_rate() {
        for (sender, bytes, seconds, expected) in [
            (Sender::Unauthenticated, 1, 5, Some(Code::RequestTimeout)),
            (Sender::Unauthenticated, 6000, 5, None),
            (Sender::Authenticated, 1, 29, None),
            (
                Sender::Authenticated,
                1 << 20,
                31,
                Some(Code::RequestTimeout),
            ),
        ] {
            let body = Paced(interval(Duration::from_secs(seconds)), bytes);
            let mut stream = BodyStream::new(body.boxed_unsync(), sender);
            let mut first_error = None;
            for _ in 0..10 {
                first_error = first_error.or(stream.next_data().await.err().map(|it| it.code));
            }
            assert_eq!(
                first_error, expected,
                "{sender:?}: {bytes} bytes in {seconds} s"
            );
        }
    }
}
