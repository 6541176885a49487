//! Batches admission requests. A round trip to the service costs more than a decision, so requests
//! that a worker handles in the same scheduler pass share one message.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use strongroom_aws::s3::Error;
use strongroom_aws::s3::admission::{Admit, AdmitAll, Admitted, Details};
use tokio::sync::oneshot;

use super::{Service, unavailable};

/// Maximum size of a batch. The service reads at most one megabyte.
const MESSAGE_BYTES_MAX: usize = 256 << 10;

/// The admission requests waiting for the next batch.
#[derive(Default)]
pub(super) struct Queue(Mutex<Vec<Pending>>);

struct Pending {
    /// The serialized [`Admit`] message.
    json: Vec<u8>,
    reply: oneshot::Sender<Result<Admitted, Error>>,
}

impl Queue {
    fn lock(&self) -> MutexGuard<'_, Vec<Pending>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Service {
    /// Has the service authenticate and authorize a request.
    pub(crate) async fn admit(self: &Arc<Self>, message: &Admit<'_>) -> Result<Admitted, Error> {
        let json = serde_json::to_vec(message).map_err(|error| unavailable(&error))?;
        let (reply, receiver) = oneshot::channel();
        let pending = Pending { json, reply };
        let service = Arc::clone(self);
        if matches!(message.details, Details::Deletions { .. }) {
            // Authorizing many keys is slow, so it must not delay other requests.
            strongroom_workers::spawn(async move { service.send_batch(vec![pending]).await });
        } else if self.add(pending) {
            // This task runs after the other ready tasks, which may add to the batch.
            strongroom_workers::spawn(async move { service.flush().await });
        }
        receiver
            .await
            .unwrap_or_else(|_| Err(unavailable(&"an admission request got no reply")))
    }

    /// Queues a request, and returns whether it is the first of its batch.
    fn add(&self, pending: Pending) -> bool {
        let mut queue = self.queue.here().lock();
        queue.push(pending);
        queue.len() == 1
    }

    /// Sends all queued requests, in as many messages as their size requires.
    async fn flush(self: Arc<Self>) {
        let queue = std::mem::take(&mut *self.queue.here().lock());
        let mut messages = split_batches(queue);
        let last = messages.pop().unwrap_or_default();
        for message in messages {
            let service = Arc::clone(&self);
            strongroom_workers::spawn(async move { service.send_batch(message).await });
        }
        self.send_batch(last).await;
    }

    async fn send_batch(&self, batch: Vec<Pending>) {
        let replies = match self.call_serialized::<AdmitAll>(json_array(&batch)).await {
            Ok(replies) => replies,
            Err(error) => batch.iter().map(|_| Err(error.clone())).collect(),
        };
        for (pending, reply) in batch.into_iter().zip(replies) {
            // The client may have disconnected.
            let _ = pending.reply.send(reply);
        }
    }
}

/// Splits requests into batches of at most [`MESSAGE_BYTES_MAX`].
fn split_batches(batch: Vec<Pending>) -> Vec<Vec<Pending>> {
    let (mut messages, mut bytes) = (vec![Vec::new()], 0_usize);
    for pending in batch {
        bytes = bytes.saturating_add(pending.json.len());
        match messages.last_mut() {
            Some(last) if bytes <= MESSAGE_BYTES_MAX || last.is_empty() => last.push(pending),
            _ => {
                bytes = pending.json.len();
                messages.push(vec![pending]);
            }
        }
    }
    messages
}

/// Joins serialized requests into a JSON array.
fn json_array(batch: &[Pending]) -> Vec<u8> {
    let bytes = batch.iter().map(|pending| pending.json.len());
    let mut list = Vec::with_capacity(bytes.sum::<usize>().saturating_add(batch.len() + 1));
    list.push(b'[');
    for pending in batch {
        if list.len() > 1 {
            list.push(b',');
        }
        list.extend_from_slice(&pending.json);
    }
    list.push(b']');
    list
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::{MESSAGE_BYTES_MAX, Pending, json_array, split_batches};

    fn pending(json: Vec<u8>) -> Pending {
        let (reply, _) = oneshot::channel();
        Pending { json, reply }
    }

    #[test]
    fn requests_are_joined_into_an_array() {
        let batch: Vec<_> = ["1", "[2]", "3"]
            .map(|json| pending(json.into()))
            .into_iter()
            .collect();
        assert_eq!(json_array(&batch), b"[1,[2],3]");
        assert_eq!(json_array(&[]), b"[]");
    }

    #[test]
    fn batches_respect_the_size_limit() {
        let half = MESSAGE_BYTES_MAX / 2;
        let lengths = [half, half, 1, MESSAGE_BYTES_MAX + 1, 1, half];
        let batch = lengths.map(|length| pending(vec![b'1'; length]));
        let messages = split_batches(batch.into());
        let counts: Vec<_> = messages.iter().map(Vec::len).collect();
        assert_eq!(counts, [2, 1, 1, 2]);
    }
}
