//! Memory: the arena, and ordinary memory for what is no secret. An allocation that fails ends the process, so whatever stays because
//! others asked for it is refused in time.

use strongroom_hsm::arena::Heap;
use strongroom_hsm_api::error::ErrorCode;

use crate::authorization::Caller;

/// What of the ordinary memory stays free: tables of objects double when they are full.
const ORDINARY_BYTES_KEPT: usize = 64 << 20;

/// What is left of the memory.
pub struct Room {
    free: Box<dyn Fn() -> usize + Send + Sync>,
    /// What was free at first.
    whole: usize,
    /// Where objects are kept; in the memory of the tests without.
    heap: Option<&'static Heap>,
}

impl Room {
    /// The memory of `heap`.
    pub fn of(heap: &'static Heap) -> Self {
        Self {
            heap: Some(heap),
            // Large allocations need contiguous pages, so gaps count for at most a third.
            ..Self::with(|| {
                heap.free_bytes()
                    .min((heap.unfragmented_bytes() / 2).saturating_mul(3))
            })
        }
    }

    /// Memory of which `free` bytes are free.
    fn with(free: impl Fn() -> usize + Send + Sync + 'static) -> Self {
        let whole = free();
        Self {
            free: Box::new(free),
            whole,
            heap: None,
        }
    }

    /// Where objects are kept.
    pub(crate) fn heap(&self) -> Option<&'static Heap> {
        self.heap
    }

    /// Refuses to keep one more object that lasts where there is little ordinary memory left.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`], as it says.
    pub(crate) fn check_for_object(&self) -> Result<(), ErrorCode> {
        match self.heap {
            Some(heap) if heap.free_ordinary_bytes() < ORDINARY_BYTES_KEPT => {
                Err(ErrorCode::DeviceMemory)
            }
            _ => Ok(()),
        }
    }

    /// Refuses to keep anything more where there is little left. The last third is for connections and commands, and half is out of
    /// reach of those who are not logged in.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`], as it says.
    pub(crate) fn check(&self, caller: Caller) -> Result<(), ErrorCode> {
        match caller {
            Caller::User { .. } => self.check_for_user(),
            Caller::Nobody => self.check_kept(self.whole / 2),
        }
    }

    /// Checks that a user's object or cached key may be kept. This fails before connections are
    /// refused, so that users can still connect to a full HSM and delete objects.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] if less than a third is free.
    pub(crate) fn check_for_user(&self) -> Result<(), ErrorCode> {
        self.check_kept(self.whole / 3)
    }

    /// Checks that a user may begin a multi-part operation, which must work in an HSM that is
    /// full of objects.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] if less than a quarter is free.
    pub(crate) fn check_for_operation(&self) -> Result<(), ErrorCode> {
        self.check_kept(self.whole / 4)
    }

    /// Allocates a large buffer for a user.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] if less than a third would remain free.
    pub(crate) fn allocate(&self, capacity: usize) -> Result<Vec<u8>, ErrorCode> {
        self.check_kept((self.whole / 3).saturating_add(capacity))?;
        let mut buffer = Vec::new();
        buffer
            .try_reserve_exact(capacity)
            .map_err(|_| ErrorCode::DeviceMemory)?;
        // Another thread may have passed the first check at the same time.
        self.check_for_user()?;
        Ok(buffer)
    }

    /// The same for what everybody may have, and what takes little.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`], as it says.
    pub(crate) fn check_for_little(&self) -> Result<(), ErrorCode> {
        self.check_kept(self.whole / 4)
    }

    /// Checks that a command may wait in a queue. In a small arena, full queues would not fit.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] if less than a sixth is free.
    pub(crate) fn check_for_queue(&self) -> Result<(), ErrorCode> {
        self.check_kept(self.whole / 6)
    }

    /// Checks that a connection without a login may keep its buffers.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] if less than a fifth is free.
    pub(crate) fn check_for_anonymous_buffer(&self) -> Result<(), ErrorCode> {
        self.check_kept(self.whole / 5)
    }

    /// Checks that a logged-in connection may keep its buffers.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] if less than an eighth is free, which running commands need.
    pub(crate) fn check_for_buffer(&self) -> Result<(), ErrorCode> {
        self.check_kept(self.whole / 8)
    }

    fn check_kept(&self, kept: usize) -> Result<(), ErrorCode> {
        if (self.free)() < kept {
            return Err(ErrorCode::DeviceMemory);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use strongroom_hsm_api::application::Role;

    use super::*;

    #[test]
    fn operations_begin_when_objects_no_longer_fit() {
        let room = |free| Room {
            whole: 1000,
            ..Room::with(move || free)
        };
        assert_eq!(room(250).check_for_user(), Err(ErrorCode::DeviceMemory));
        assert_eq!(room(250).check_for_operation(), Ok(()));
        assert_eq!(
            room(249).check_for_operation(),
            Err(ErrorCode::DeviceMemory)
        );
        assert!(room(433).allocate(100).is_ok());
        assert_eq!(room(432).allocate(100), Err(ErrorCode::DeviceMemory));
    }

    #[test]
    fn strangers_cannot_take_the_memory_of_users() {
        let free = Arc::new(AtomicUsize::new(1000));
        let seen = Arc::clone(&free);
        let room = Room::with(move || seen.load(Ordering::Relaxed));
        let user = Caller::User {
            id: 1,
            role: Role::CryptoUser,
        };
        let refuses = |bytes| {
            free.store(bytes, Ordering::Relaxed);
            let checks = [
                room.check(Caller::Nobody),
                room.check(user),
                room.check_for_little(),
            ];
            checks.map(|checked| checked == Err(ErrorCode::DeviceMemory))
        };
        assert_eq!(refuses(500), [false, false, false]);
        assert_eq!(refuses(499), [true, false, false]);
        assert_eq!(refuses(333), [true, false, false]);
        assert_eq!(refuses(332), [true, true, false]);
        assert_eq!(refuses(250), [true, true, false]);
        assert_eq!(refuses(249), [true, true, true]);
    }
}
