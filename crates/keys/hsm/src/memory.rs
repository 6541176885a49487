//! The memory budget for the secret arena and for ordinary memory. A failed allocation aborts the
//! process, so requests that retain memory are rejected while a reserve is still free.

use strongroom_key_process::arena::Heap;
use strongroom_key_protocol::error::ErrorCode;

use crate::authorization::Caller;

/// The reserve of ordinary memory. Object tables double in size when they are full.
const ORDINARY_RESERVE_BYTES: usize = 64 << 20;
/// The ordinary memory that loading leaves free. The objects of a full HSM reach into
/// [`ORDINARY_RESERVE_BYTES`], so it could not start again if that applied.
const LOADING_RESERVE_BYTES: usize = 1 << 20;

/// Whether the ordinary memory of `heap` allows token objects to be added or enlarged.
pub(crate) fn has_room_for_objects(heap: Option<&Heap>) -> bool {
    heap.is_none_or(|heap| {
        let unfragmented = heap.unfragmented_ordinary_bytes();
        usable_bytes(heap.free_ordinary_bytes(), unfragmented) >= ORDINARY_RESERVE_BYTES
    })
}

/// Returns how much of the `free` memory counts. Large allocations need contiguous pages, so gaps
/// count for at most a third.
fn usable_bytes(free: usize, unfragmented: usize) -> usize {
    free.min((unfragmented / 2).saturating_mul(3))
}

/// Admits or rejects allocations according to the free memory.
pub struct MemoryBudget {
    free: Box<dyn Fn() -> usize + Send + Sync>,
    /// The free bytes at startup.
    total: usize,
    /// The heap that holds objects. It is `None` in unit tests.
    heap: Option<&'static Heap>,
}

impl MemoryBudget {
    /// Creates the budget for `heap`.
    pub fn new(heap: &'static Heap) -> Self {
        Self {
            heap: Some(heap),
            ..Self::with(|| usable_bytes(heap.free_bytes(), heap.unfragmented_bytes()))
        }
    }

    /// Creates a budget whose free bytes are reported by `free`.
    fn with(free: impl Fn() -> usize + Send + Sync + 'static) -> Self {
        let total = free();
        Self {
            free: Box::new(free),
            total,
            heap: None,
        }
    }

    pub(crate) fn heap(&self) -> Option<&'static Heap> {
        self.heap
    }

    /// Checks that a token object may be added or enlarged.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] if ordinary memory is low.
    pub(crate) fn check_for_object(&self) -> Result<(), ErrorCode> {
        match has_room_for_objects(self.heap) {
            true => Ok(()),
            false => Err(ErrorCode::DeviceMemory),
        }
    }

    /// Checks that a stored record may be loaded.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] if the arena is low or ordinary memory is exhausted.
    pub(crate) fn check_for_loading(&self) -> Result<(), ErrorCode> {
        self.check_for_staging(0)?;
        self.check_for_small_allocation()
    }

    /// Checks that staged records of `bytes` in total may be applied.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] if they would exhaust ordinary memory.
    pub(crate) fn check_for_staging(&self, bytes: usize) -> Result<(), ErrorCode> {
        let needed = LOADING_RESERVE_BYTES.saturating_add(bytes);
        match self.heap {
            Some(heap) if heap.free_ordinary_bytes() < needed => Err(ErrorCode::DeviceMemory),
            _ => Ok(()),
        }
    }

    /// Checks that stored objects may add `bytes` to the arena.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] if less than an eighth would remain free.
    pub(crate) fn check_for_growth(&self, bytes: usize) -> Result<(), ErrorCode> {
        self.check_reserve((self.total / 8).saturating_add(bytes))
    }

    /// Checks that `caller` may retain more memory. The last third is reserved for connections and
    /// commands, and anonymous callers cannot use the last half.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] if less than the caller's reserve is free.
    pub(crate) fn check(&self, caller: Caller) -> Result<(), ErrorCode> {
        match caller {
            Caller::User { .. } => self.check_for_user(),
            Caller::Anonymous => self.check_reserve(self.total / 2),
        }
    }

    /// Checks that a user's object or cached key may be kept. This fails before connections are
    /// rejected, so that users can still connect to a full HSM and delete objects.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] if less than a third is free.
    pub(crate) fn check_for_user(&self) -> Result<(), ErrorCode> {
        self.check_reserve(self.total / 3)
    }

    /// Checks that a user may begin a multi-part operation, which must work in an HSM that is
    /// full of objects. This fails before connections are rejected, so that one application's
    /// operations cannot lock out the others.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] if less than two sevenths are free.
    pub(crate) fn check_for_operation(&self) -> Result<(), ErrorCode> {
        self.check_reserve(self.total / 7 * 2)
    }

    /// Allocates a large buffer for a user.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] if less than a third would remain free.
    pub(crate) fn allocate(&self, capacity: usize) -> Result<Vec<u8>, ErrorCode> {
        self.check_reserve((self.total / 3).saturating_add(capacity))?;
        let mut buffer = Vec::new();
        buffer
            .try_reserve_exact(capacity)
            .map_err(|_| ErrorCode::DeviceMemory)?;
        // Another thread may have passed the first check at the same time.
        self.check_for_user()?;
        Ok(buffer)
    }

    /// Checks that a small allocation, such as a connection or a loaded record, may be made.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] if less than a quarter is free.
    pub(crate) fn check_for_small_allocation(&self) -> Result<(), ErrorCode> {
        self.check_reserve(self.total / 4)
    }

    /// Checks that a command may wait in a queue. In a small arena, full queues would not fit.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] if less than a sixth is free.
    pub(crate) fn check_for_queue(&self) -> Result<(), ErrorCode> {
        self.check_reserve(self.total / 6)
    }

    /// Checks that a connection without a login may keep its buffers.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] if less than a fifth is free.
    pub(crate) fn check_for_anonymous_buffer(&self) -> Result<(), ErrorCode> {
        self.check_reserve(self.total / 5)
    }

    /// Checks that a logged-in connection may keep its buffers.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] if less than an eighth is free, which running commands need.
    pub(crate) fn check_for_buffer(&self) -> Result<(), ErrorCode> {
        self.check_reserve(self.total / 8)
    }

    fn check_reserve(&self, reserve: usize) -> Result<(), ErrorCode> {
        if (self.free)() < reserve {
            return Err(ErrorCode::DeviceMemory);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use strongroom_key_protocol::application::Role;

    use super::*;

    #[test]
    fn gaps_alone_do_not_make_up_the_ordinary_reserve() {
        let reserve = ORDINARY_RESERVE_BYTES;
        assert!(usable_bytes(8 * reserve, reserve / 2) < reserve);
        // Deleting objects from a full HSM makes room for new ones.
        assert_eq!(usable_bytes(reserve, reserve / 4 * 3), reserve);
    }

    #[test]
    fn operations_begin_when_objects_no_longer_fit() {
        let budget = |free| MemoryBudget {
            total: 1000,
            ..MemoryBudget::with(move || free)
        };
        assert_eq!(budget(284).check_for_user(), Err(ErrorCode::DeviceMemory));
        assert_eq!(budget(284).check_for_operation(), Ok(()));
        assert_eq!(
            budget(283).check_for_operation(),
            Err(ErrorCode::DeviceMemory)
        );
        assert_eq!(budget(283).check_for_small_allocation(), Ok(()));
        assert!(budget(433).allocate(100).is_ok());
        assert_eq!(budget(432).allocate(100), Err(ErrorCode::DeviceMemory));
    }

    #[test]
    fn anonymous_callers_cannot_exhaust_the_memory_of_users() {
        let free = Arc::new(AtomicUsize::new(1000));
        let seen = Arc::clone(&free);
        let budget = MemoryBudget::with(move || seen.load(Ordering::Relaxed));
        let user = Caller::User {
            id: 1,
            role: Role::CryptoUser,
        };
        let rejects = |bytes| {
            free.store(bytes, Ordering::Relaxed);
            let checks = [
                budget.check(Caller::Anonymous),
                budget.check(user),
                budget.check_for_small_allocation(),
            ];
            checks.map(|checked| checked == Err(ErrorCode::DeviceMemory))
        };
        assert_eq!(rejects(500), [false, false, false]);
        assert_eq!(rejects(499), [true, false, false]);
        assert_eq!(rejects(333), [true, false, false]);
        assert_eq!(rejects(332), [true, true, false]);
        assert_eq!(rejects(250), [true, true, false]);
        assert_eq!(rejects(249), [true, true, true]);
    }
}
