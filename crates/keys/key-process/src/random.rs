//! Buffers the kernel's random bytes across the commands of one message, because a system call for
//! each salt would cost more than generating its bytes. The buffer is wiped before a thread waits.
//! Otherwise a machine that is cloned with its memory would reuse salts and nonces.

use std::cell::RefCell;

use strongroom_base::Random;
use strongroom_base::env::RandomBuffer;

/// Enough for the salts and nonces of four commands, the usual number in one message on a busy
/// server.
const DRAWN_BYTES: usize = 128;

thread_local! {
    // Thread-local storage lies in the arena, with the thread's stack.
    static DRAWN: RefCell<RandomBuffer<DRAWN_BYTES>> = const { RefCell::new(RandomBuffer::empty()) };
}

/// A buffered source of randomness. A thread that uses it must call [`forget`] before it waits.
pub(crate) struct BufferedRandom;

impl Random for BufferedRandom {
    fn fill(&self, out: &mut [u8]) {
        DRAWN.with_borrow_mut(|drawn| drawn.fill(out));
    }
}

/// Wipes this thread's unused random bytes.
pub(crate) fn forget() {
    DRAWN.with_borrow_mut(RandomBuffer::forget);
}
