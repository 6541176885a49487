//! Drains request bodies that an operation leaves unread, since many clients read the response only
//! after they have sent the whole body.

use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};
use http_body_util::BodyExt;
use tokio::time::timeout;

use crate::body::Incoming;

/// Limits on draining an unread body. Beyond them, the connection is closed.
const DRAIN_BYTES_MAX: usize = 64 << 20;

const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);

/// A body that is handed to its [`Drainer`] when dropped.
pub(crate) struct ReclaimableBody {
    body: Option<Incoming>,
    drainer: Drainer,
}

/// Discards the part of a body that the operation did not read.
#[derive(Clone, Default)]
pub(crate) struct Drainer(Arc<Mutex<Option<Incoming>>>);

impl ReclaimableBody {
    pub(crate) fn wrap(body: Incoming) -> (Incoming, Drainer) {
        let drainer = Drainer::default();
        let reclaimable = Self {
            body: Some(body),
            drainer: drainer.clone(),
        };
        (reclaimable.boxed_unsync(), drainer)
    }
}

impl Drop for ReclaimableBody {
    fn drop(&mut self) {
        let mut slot = self
            .drainer
            .0
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        *slot = self.body.take();
    }
}

impl Body for ReclaimableBody {
    type Data = Bytes;
    type Error = Box<dyn std::error::Error + Send + Sync>;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        match &mut self.body {
            Some(body) => Pin::new(body).poll_frame(context),
            None => Poll::Ready(None),
        }
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(Body::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        let hint = self.body.as_ref().map(Body::size_hint);
        hint.unwrap_or_default()
    }
}

impl Drainer {
    /// Reads and discards the rest of the body, within the limits on size and time.
    pub(crate) async fn drain(self) {
        let unread = self.0.lock().unwrap_or_else(PoisonError::into_inner).take();
        let Some(mut body) = unread.filter(|body| !body.is_end_stream()) else {
            return;
        };
        let drain = async {
            let mut bytes = 0_usize;
            while let Some(Ok(frame)) = body.frame().await {
                bytes = bytes.saturating_add(frame.data_ref().map_or(0, Bytes::len));
                if bytes > DRAIN_BYTES_MAX {
                    return;
                }
            }
        };
        // After a timeout the body stays unread, which closes the connection.
        let _ = timeout(DRAIN_TIMEOUT, drain).await;
    }
}
