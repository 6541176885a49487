//! Working memory for one slow computation (Argon2id), outside the arena because it is larger than
//! the arena may be. Its contents must be wiped when the computation ends.

use std::io;

use strongroom_crypto::kdf::Argon2Block;

use super::kernel::{Accounting, Kernel};
use super::mapping::Mapping;
use super::{ARENA_BYTES_MIN, MemoryProtection, wipe};

/// The most that one computation may use, in bytes.
pub const SCRATCH_BYTES_MAX: usize = 64 << 20;

/// Secret memory up to this size is kept between computations: every HSM login needs it, and
/// obtaining it takes longer than hashing the password.
const RETAINED_BYTES_MAX: usize = 8 << 20;

/// Zeroed working memory of up to [`SCRATCH_BYTES_MAX`].
pub struct Scratch {
    kernel: &'static dyn Kernel,
    /// The limit on the secret memory of all processes of the user, if the kernel has one.
    user_limit: Option<usize>,
    /// The best-protected memory that could be reserved at start.
    reserved: Mapping,
    /// Secret memory that an earlier computation obtained.
    retained: Option<Mapping>,
}

impl Scratch {
    /// Reserves secret memory if the kernel can guarantee it, else locked memory if the limit
    /// allows, else ordinary memory that is excluded from core dumps.
    ///
    /// # Errors
    /// The kernel's error if it has no memory at all.
    pub fn reserve(kernel: &'static dyn Kernel) -> io::Result<Self> {
        let accounting = Accounting::detect(kernel);
        let protected = match accounting {
            Some(Accounting::PerProcess) => Mapping::secret(kernel, SCRATCH_BYTES_MAX),
            Some(Accounting::PerUser) | None => Mapping::locked(kernel, SCRATCH_BYTES_MAX),
        };
        let reserved = protected.or_else(|_| Mapping::ordinary(kernel, SCRATCH_BYTES_MAX))?;
        Ok(Self {
            kernel,
            user_limit: (accounting == Some(Accounting::PerUser)).then(|| kernel.lock_limit()),
            reserved,
            retained: None,
        })
    }

    /// Returns the protection that every computation is guaranteed.
    pub fn protection(&self) -> MemoryProtection {
        self.reserved.protection()
    }

    /// Runs `work` on `count` blocks of the best-protected memory available now, and wipes them.
    /// Returns false, without running it, if there is not enough memory.
    pub fn lend(&mut self, count: usize, work: &mut dyn FnMut(&mut [Argon2Block])) -> bool {
        let bytes = count.saturating_mul(size_of::<Argon2Block>());
        if bytes > SCRATCH_BYTES_MAX {
            return false;
        }
        let secret = self.obtain_secret(bytes);
        let mapping = secret.as_ref().unwrap_or(&self.reserved);
        if !mapping.obtain(bytes) {
            return false;
        }
        let start = mapping.base().as_ptr();
        // SAFETY: `bytes` are accessible, page-aligned and borrowed exclusively through `self`. A
        // block is 128 integers without padding, so any bytes are a valid value.
        work(unsafe { std::slice::from_raw_parts_mut(start.cast(), count) });
        // SAFETY: the same bytes; the borrow has ended.
        unsafe { wipe(start, bytes) };
        self.retained = secret.filter(|_| bytes <= RETAINED_BYTES_MAX);
        true
    }

    /// Returns the pages to the kernel. The reservation stays, because the sandboxed process may
    /// lack the privilege to make another.
    pub fn release(&mut self) {
        self.retained = None;
        self.reserved.release_pages();
    }

    /// Tries to get `bytes` of secret memory now. This applies only to a kernel that limits secret
    /// memory per user, where it cannot be reserved in advance.
    fn obtain_secret(&mut self, bytes: usize) -> Option<Mapping> {
        // Do not try unless the limit leaves room for an arena too. The attempt would fail, but
        // only after briefly taking all the secret pages that the user's arenas may need.
        if bytes + ARENA_BYTES_MIN > self.user_limit? {
            return None;
        }
        let is_usable = |mapping: &Mapping| mapping.obtain(bytes);
        let retained = self.retained.take().filter(is_usable);
        retained.or_else(|| Mapping::secret(self.kernel, bytes).ok().filter(is_usable))
    }
}
