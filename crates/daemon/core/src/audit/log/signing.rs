//! Requests checkpoint signatures from the key process. The keeper thread sends a request and
//! receives the reply as a message, so writers never wait. A dropped request counts as a failure.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak, mpsc};

use strongroom_audit::log::Link;
use strongroom_audit::{Checkpoint, CheckpointKeyId};

use super::keeper::Message;

/// The content of a checkpoint that is to be signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ToSign {
    /// The log's id.
    pub writer: [u8; 16],
    /// The number of records that the checkpoint covers.
    pub sequence: u64,
    /// The chain hash of the last of those records.
    pub link: Link,
}

/// A checkpoint's signature, and the fields that the key process added before signing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Signature {
    /// The ID of this run of the key process.
    pub boot: [u8; 16],
    /// The time on the key process's clock, in milliseconds since the epoch.
    pub time: u64,
    /// The ID of the signing key.
    pub key: CheckpointKeyId,
    /// The Ed25519 signature.
    pub signature: [u8; 64],
}

/// Signs checkpoints.
pub trait CheckpointSigner: Send + Sync {
    /// Requests a signature without blocking, on any thread. Dropping `answer` reports a failure,
    /// and the request is repeated later.
    fn sign(&self, what: ToSign, answer: SignatureAnswer);
}

/// The reply channel for one signature.
pub struct SignatureAnswer {
    messages: Weak<mpsc::SyncSender<Message>>,
    request: u64,
    what: ToSign,
}

impl SignatureAnswer {
    /// Sends the signature to the keeper thread.
    pub fn give(mut self, signed: Signature) {
        let what = self.what;
        self.send(Some(Checkpoint {
            writer: what.writer,
            boot: signed.boot,
            time: signed.time,
            sequence: what.sequence,
            link: what.link,
            key: signed.key,
            signature: signed.signature,
        }));
    }

    fn send(&mut self, checkpoint: Option<Checkpoint>) {
        let messages = std::mem::take(&mut self.messages);
        if let Some(messages) = messages.upgrade() {
            let request = self.request;
            // If the queue is full, the reply is lost and the keeper repeats its request.
            let _ = messages.try_send(Message::Signed {
                request,
                checkpoint,
            });
        }
    }
}

impl Drop for SignatureAnswer {
    fn drop(&mut self) {
        self.send(None);
    }
}

/// The current signer, if there is one.
pub(super) struct Signing {
    signer: Mutex<Option<Arc<dyn CheckpointSigner>>>,
    messages: Weak<mpsc::SyncSender<Message>>,
}

impl Signing {
    /// Starts without a signer. Replies are sent to `messages`.
    pub(super) fn new(messages: Weak<mpsc::SyncSender<Message>>) -> Self {
        Self {
            signer: Mutex::new(None),
            messages,
        }
    }

    pub(super) fn set(&self, signer: Option<Arc<dyn CheckpointSigner>>) {
        *self.signer() = signer;
    }

    pub(super) fn is_possible(&self) -> bool {
        self.signer().is_some()
    }

    /// Requests a signature from the current signer. Returns `false` if there is none.
    pub(super) fn ask(&self, request: u64, what: ToSign) -> bool {
        let signer = self.signer().clone();
        let Some(signer) = signer else {
            return false;
        };
        let answer = SignatureAnswer {
            messages: self.messages.clone(),
            request,
            what,
        };
        signer.sign(what, answer);
        true
    }

    fn signer(&self) -> MutexGuard<'_, Option<Arc<dyn CheckpointSigner>>> {
        self.signer.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
