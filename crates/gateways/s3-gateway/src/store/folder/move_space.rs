//! Keeps moves to another key from taking the disk space that applications need. A move can grow the
//! folder, because copies stop sharing their file.

use std::sync::atomic::{AtomicU64, Ordering};

use strongroom_aws::s3::{Code, Error};

use super::FREE_BYTES_RESERVE;
use crate::store::StoreError;

/// The free space that moves leave.
const FREE_BYTES_MIN: u64 = 4 * FREE_BYTES_RESERVE;

/// The number of bytes that the running rewrites have claimed.
#[derive(Default)]
pub(super) struct MoveSpace(AtomicU64);

/// The space of one rewrite, which is released on drop.
pub(super) struct Claim<'c> {
    space: &'c MoveSpace,
    bytes: u64,
}

impl MoveSpace {
    /// Claims `bytes`, unless all claims together would leave too little of `free_bytes`.
    pub(super) fn claim(&self, bytes: u64, free_bytes: u64) -> Result<Claim<'_>, StoreError> {
        let others = self.0.fetch_add(bytes, Ordering::Relaxed);
        let claim = Claim { space: self, bytes };
        if free_bytes.saturating_sub(others).saturating_sub(bytes) >= FREE_BYTES_MIN {
            return Ok(claim);
        }
        let text = format!(
            "The gateway's disk is too full, because a move leaves {} MiB free for applications. \
             Free some space, and repeat the command.",
            FREE_BYTES_MIN >> 20
        );
        Err(StoreError::Client(Error::new(Code::InvalidRequest, text)))
    }
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        self.space.0.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}
