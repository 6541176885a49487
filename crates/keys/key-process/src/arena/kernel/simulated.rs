//! A simulated kernel, so that tests cover both kinds of [`Accounting`] on any machine and under
//! any limit. Secret pages are inaccessible until [`Kernel::obtain`] has been called for them, so a
//! premature access ends the test.

use std::collections::BTreeSet;
use std::io;
use std::ops::Range;
use std::ptr::NonNull;
use std::sync::{Mutex, MutexGuard};

use rustix::mm::{MapFlags, MprotectFlags, ProtFlags};

use super::{Accounting, Kernel, Source, kernel_page_bytes};

/// The kernel as one process sees it.
pub(crate) struct Simulated {
    accounting: Option<Accounting>,
    limit: usize,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    has_ipc_lock: bool,
    /// The mappings charged to the process.
    locked: Vec<Range<usize>>,
    /// The addresses of the obtained secret pages.
    obtained: BTreeSet<usize>,
    /// The secret memory of the user's other processes.
    foreign_bytes: usize,
}

impl Simulated {
    pub(crate) fn per_process(limit: usize) -> &'static Self {
        Self::leak(Some(Accounting::PerProcess), limit)
    }

    pub(crate) fn per_user(limit: usize) -> &'static Self {
        Self::leak(Some(Accounting::PerUser), limit)
    }

    pub(crate) fn without_secret_memory(limit: usize) -> &'static Self {
        Self::leak(None, limit)
    }

    /// Grants CAP_IPC_LOCK, which lifts the per-process limit but not the per-user limit.
    pub(crate) fn privileged(&self) -> &Self {
        self.state().has_ipc_lock = true;
        self
    }

    /// Sets the amount of secret memory that the user's other processes hold.
    pub(crate) fn others_hold(&self, bytes: usize) -> &Self {
        self.state().foreign_bytes = bytes;
        self
    }

    pub(crate) fn obtained_bytes(&self) -> usize {
        self.state().obtained.len() * kernel_page_bytes()
    }

    pub(crate) fn is_secret(&self, address: *const u8) -> bool {
        let page = address.addr() & !(kernel_page_bytes() - 1);
        self.state().obtained.contains(&page)
    }

    pub(crate) fn is_locked(&self, address: *const u8) -> bool {
        let state = self.state();
        state
            .locked
            .iter()
            .any(|range| range.contains(&address.addr()))
    }

    fn leak(accounting: Option<Accounting>, limit: usize) -> &'static Self {
        Box::leak(Box::new(Self {
            accounting,
            limit,
            state: Mutex::default(),
        }))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    fn charge_process(&self, start: usize, bytes: usize) -> io::Result<()> {
        let mut state = self.state();
        if !state.has_ipc_lock && state.locked_bytes() + bytes > self.limit {
            return Err(io::Error::from_raw_os_error(libc::EAGAIN));
        }
        state.locked.push(start..start + bytes);
        Ok(())
    }
}

impl State {
    fn locked_bytes(&self) -> usize {
        self.locked.iter().map(Range::len).sum()
    }
}

// SAFETY: anonymous mappings are zero-filled, and `obtain` makes a page accessible.
unsafe impl Kernel for Simulated {
    fn map_secret(&self, bytes: usize) -> io::Result<NonNull<u8>> {
        let accounting = self.accounting.ok_or(io::ErrorKind::Unsupported)?;
        let (anywhere, access) = (std::ptr::null_mut(), ProtFlags::empty());
        // SAFETY: a fresh mapping at an address of the kernel's choice touches no existing object.
        let base =
            unsafe { rustix::mm::mmap_anonymous(anywhere, bytes, access, MapFlags::PRIVATE) }?;
        if accounting == Accounting::PerProcess {
            self.charge_process(base.addr(), bytes)?;
        }
        Ok(NonNull::new(base.cast()).unwrap())
    }

    unsafe fn obtain(&self, page: *mut u8) -> bool {
        let (mut state, bytes) = (self.state(), kernel_page_bytes());
        let total = state.foreign_bytes + (state.obtained.len() + 1) * bytes;
        if self.accounting == Some(Accounting::PerUser) && total > self.limit {
            return false;
        }
        // The real `obtain` overwrites the page's first byte, so a second call would corrupt a page
        // that is in use.
        assert!(state.obtained.insert(page.addr()), "obtained twice");
        let access = MprotectFlags::READ | MprotectFlags::WRITE;
        // SAFETY: the page belongs to a mapping from `map_secret`.
        unsafe { rustix::mm::mprotect(page.cast(), bytes, access) }.is_ok()
    }

    unsafe fn lock(&self, start: *mut u8, bytes: usize) -> io::Result<()> {
        self.charge_process(start.addr(), bytes)
    }

    unsafe fn unmap(&self, start: *mut u8, bytes: usize) {
        let (mut state, range) = (self.state(), start.addr()..start.addr() + bytes);
        state.locked.retain(|locked| *locked != range);
        state.obtained.retain(|page| !range.contains(page));
        // SAFETY: the caller gives up the range.
        unsafe { Source::Anonymous.unmap(start, bytes) };
    }

    fn lock_limit(&self) -> usize {
        self.limit
    }

    fn locked_kib(&self) -> Option<usize> {
        Some(self.state().locked_bytes() >> 10)
    }
}
