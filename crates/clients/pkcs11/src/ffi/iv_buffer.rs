//! AWS CloudHSM's convention for CKM_AES_GCM: 12 zero bytes with `ulIvBits` 0 are not an IV, but a
//! buffer that receives a generated one.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};

use cryptoki_sys::{CK_GCM_PARAMS, CK_MECHANISM, CKM_AES_GCM, CKR_MECHANISM_PARAM_INVALID};
use strongroom_key_protocol::mechanism::GCM_IV_BYTES;

use super::parameters::read;
use crate::error::{Result, Rv};
use crate::mechanism::Iv;

/// The maximum number of buffers whose last IV is remembered.
const BUFFERS_MAX: usize = 65_536;
const BUCKET_LENGTH: usize = 16;

/// The last IV of each buffer. Like the buffers, it outlives C_Finalize and fork(), so it is static
/// and has no lock.
static LAST_IVS: [Entry; BUFFERS_MAX] = [const {
    Entry {
        address: AtomicUsize::new(0),
        iv_hash: AtomicU64::new(0),
    }
}; BUFFERS_MAX];

struct Entry {
    address: AtomicUsize,
    iv_hash: AtomicU64,
}

/// A caller's buffer for a generated IV.
pub(super) struct IvBuffer {
    start: *mut Iv,
}

impl IvBuffer {
    /// Returns the buffer if the mechanism requests an IV. A buffer that still holds the IV last
    /// written to it is a request too; otherwise a program that zeroes it only once would repeat
    /// its nonce.
    ///
    /// # Safety
    /// `mechanism` is null or valid with its parameter for as long as the result is used.
    pub(super) unsafe fn requested_by(mechanism: *const CK_MECHANISM) -> Option<Self> {
        // SAFETY: forwards this function's own contract.
        let mechanism = unsafe { mechanism.as_ref() }.filter(|raw| raw.mechanism == CKM_AES_GCM)?;
        // SAFETY: this is the mechanism's structure. The one without `ulIvBits` fails by its size.
        let raw = unsafe { read::<CK_GCM_PARAMS>(mechanism) }.ok()?;
        if raw.ulIvBits != 0 || usize::try_from(raw.ulIvLen) != Ok(GCM_IV_BYTES) {
            return None;
        }
        let start = raw.pIv.cast::<Iv>();
        // SAFETY: null, or 12 bytes as `ulIvLen` says.
        let content = unsafe { start.as_ref() }?;
        let is_request = *content == Iv::default() || was_written(start.addr(), content);
        is_request.then_some(Self { start })
    }

    /// Returns `iv` to the caller.
    ///
    /// # Errors
    /// `CKR_MECHANISM_PARAM_INVALID` if the buffer is in read-only memory.
    pub(super) fn write(self, iv: Iv) -> Result<()> {
        // The zeros may be a constant.
        if !self.probe_writable() {
            return Err(Rv(CKR_MECHANISM_PARAM_INVALID));
        }
        // SAFETY: the buffer has 12 writable bytes.
        unsafe { self.start.write(iv) };
        remember(self.start.addr(), &iv);
        Ok(())
    }

    /// Lets the kernel overwrite the buffer: it reports EFAULT where a store would crash.
    #[cfg(unix)]
    fn probe_writable(&self) -> bool {
        // SAFETY: writes at most the 12 bytes of the buffer.
        let probed = unsafe { libc::syscall(libc::SYS_getrandom, self.start, GCM_IV_BYTES, 0) };
        usize::try_from(probed) == Ok(GCM_IV_BYTES)
    }

    /// Checks both ends of the buffer, which may span two pages.
    #[cfg(windows)]
    fn probe_writable(&self) -> bool {
        let first = self.start.cast_const().cast::<u8>();
        [first, first.wrapping_add(GCM_IV_BYTES - 1)]
            .into_iter()
            .all(super::windows::is_writable)
    }
}

fn was_written(address: usize, iv: &Iv) -> bool {
    bucket(address).iter().any(|entry| {
        entry.address.load(Relaxed) == address && entry.iv_hash.load(Relaxed) == hash(iv)
    })
}

/// In a full bucket the last entry is replaced, so short-lived buffers do not displace older ones.
fn remember(address: usize, iv: &Iv) {
    let bucket = bucket(address);
    let claimed = bucket.iter().find(|entry| {
        let taken = entry
            .address
            .compare_exchange(0, address, Relaxed, Relaxed)
            .err();
        taken.is_none_or(|owner| owner == address)
    });
    if let Some(entry) = claimed.or(bucket.last()) {
        entry.address.store(address, Relaxed);
        entry.iv_hash.store(hash(iv), Relaxed);
    }
}

fn bucket(address: usize) -> &'static [Entry] {
    let index = usize::try_from(hash(address)).unwrap_or(0) % (BUFFERS_MAX / BUCKET_LENGTH);
    LAST_IVS
        .chunks(BUCKET_LENGTH)
        .nth(index)
        .unwrap_or_default()
}

fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}
