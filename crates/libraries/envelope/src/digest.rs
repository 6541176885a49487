//! The digest that a signature is made of. SHA-384 takes longer than encryption, so that of a long message is made beside it,
//! on a thread of its own.

use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::{Builder, JoinHandle};

use strongroom_crypto::digest::{SHA384_BYTES, Sha384};

/// Up to this length a message is digested where it is read or written: a thread would cost more.
const HERE_BYTES_MAX: usize = 1 << 20;
/// The longest piece that is handed over, in bytes, and how many may wait.
const PIECE_BYTES_MAX: usize = 256 << 10;
const PIECES_MAX: usize = 8;

/// The digest of what was appended so far.
pub(crate) enum Digest {
    Here {
        digest: Sha384,
        length: usize,
    },
    Apart {
        pieces: SyncSender<Vec<u8>>,
        thread: JoinHandle<Sha384>,
    },
}

impl Digest {
    pub(crate) fn new() -> Self {
        Self::Here {
            digest: Sha384::new(),
            length: 0,
        }
    }

    pub(crate) fn update(&mut self, bytes: &[u8]) {
        match self {
            Self::Here { digest, length } => {
                digest.update(bytes);
                *length = length.saturating_add(bytes.len());
                if *length > HERE_BYTES_MAX
                    && let Some(apart) = Self::apart(digest)
                {
                    *self = apart;
                }
            }
            Self::Apart { pieces, .. } => {
                for piece in bytes.chunks(PIECE_BYTES_MAX) {
                    // Fails only when the thread is gone, which `finish` tells.
                    let _received = pieces.send(piece.to_vec());
                }
            }
        }
    }

    /// Nothing when the thread that made it is gone.
    pub(crate) fn finish(self) -> Option<[u8; SHA384_BYTES]> {
        let digest = match self {
            Self::Here { digest, .. } => digest,
            Self::Apart { pieces, thread } => {
                drop(pieces);
                thread.join().ok()?
            }
        };
        Some(digest.finish())
    }

    /// The same on a thread of its own; nothing when the system has none to give.
    fn apart(digest: &Sha384) -> Option<Self> {
        let (pieces, received) = sync_channel(PIECES_MAX);
        let digest = digest.clone();
        let thread = Builder::new().spawn(move || digest_all(digest, &received));
        Some(Self::Apart {
            pieces,
            thread: thread.ok()?,
        })
    }
}

fn digest_all(mut digest: Sha384, pieces: &Receiver<Vec<u8>>) -> Sha384 {
    for piece in pieces {
        digest.update(&piece);
    }
    digest
}
