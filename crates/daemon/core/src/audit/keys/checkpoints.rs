//! Signs the log's checkpoints with the keys of an unsealed server. It never blocks the log: the
//! command goes to the key process immediately, and a separate task awaits the reply.

use std::sync::Arc;

use tokio::runtime::Handle;

use super::AuditKeys;
use crate::audit::log::{CheckpointSigner, SignatureAnswer, ToSign};

/// The signer of checkpoints.
pub struct Checkpoints {
    keys: Arc<AuditKeys>,
    runtime: Handle,
}

impl Checkpoints {
    /// Returns a signer that uses `keys` and awaits replies on the current runtime.
    pub fn new(keys: Arc<AuditKeys>) -> Self {
        let runtime = Handle::current();
        Self { keys, runtime }
    }
}

impl CheckpointSigner for Checkpoints {
    fn sign(&self, what: ToSign, answer: SignatureAnswer) {
        let asked = (self.keys).sign_checkpoint(what.writer, what.sequence, what.link);
        self.runtime.spawn(async move {
            match asked.await {
                Ok(signature) => answer.give(signature),
                Err(unsigned) => {
                    tracing::debug!(
                        %unsigned,
                        "cannot sign an audit checkpoint; retrying"
                    );
                }
            }
        });
    }
}
