//! The sandbox (jail) that the key process enters before it sees any secret. It has two
//! irreversible steps, and threads can be created only between them.

use std::io;
use std::os::fd::BorrowedFd;

use crate::arena::MemoryProtection;

mod descriptors;
mod landlock;
mod limits;
mod panics;
mod peers;
mod privileges;
mod protections;
mod seccomp;
mod signals;

pub use peers::Peer;
pub use protections::{Protection, Protections};

/// Why the key process must not start.
#[derive(Debug, thiserror::Error)]
pub enum JailError {
    /// There is more than one thread, and most restrictions apply only to the calling thread.
    #[error("the jail must be entered before any thread is started")]
    Threads,
    /// The process is still dumpable, so its user may trace it.
    #[error("the process could not be made undumpable")]
    Dumpable(#[source] io::Error),
    /// no_new_privs could not be set.
    #[error("no_new_privs could not be set")]
    NoNewPrivileges(#[source] io::Error),
    /// The process could not drop its capabilities.
    #[error("privileges could not be dropped")]
    Privileges(#[source] io::Error),
    /// The seccomp filter could not be built or applied.
    #[error("the seccomp filter could not be applied")]
    Seccomp(#[source] seccompiler::Error),
}

/// The peers of a key process, which determine the additional system calls that it may make.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Contacts {
    /// Only its service, through the sockets that it was started with.
    Service,
    /// Applications too, which connect to a socket that it was started with.
    Applications,
}

/// A process after the first step: it has lost files, network and privileges, but can still create
/// threads.
#[must_use = "without apply_seccomp any system call is still allowed"]
pub struct Confined {
    protections: Protections,
    contacts: Contacts,
}

/// Makes the process undumpable, so that other processes of the same user can neither attach to it
/// with ptrace nor open its /proc/pid/mem. Call it before anything else, because a process that has
/// already attached or opened that file keeps its access.
///
/// # Errors
/// [`JailError::Dumpable`] when the kernel refuses.
pub fn forbid_dumping() -> Result<(), JailError> {
    privileges::forbid_dumping().map_err(JailError::Dumpable)
}

/// Enters the first step of the sandbox. It closes every descriptor but `channels` and standard
/// error, and gives up access to files, the network and all privileges. The process can still
/// create threads. `contacts` decides how many descriptors it may have open, because a process that
/// serves applications must accept their connections.
///
/// Call it with one thread, after the heap has entered the arena that `protection` describes.
/// `docs/design/jail.md` gives the order of the restrictions.
///
/// # Errors
/// [`JailError`] when a mandatory protection does not hold; the process should end then.
pub fn confine(
    channels: &[BorrowedFd<'_>],
    protection: MemoryProtection,
    contacts: Contacts,
) -> Result<Confined, JailError> {
    if privileges::is_multithreaded() {
        return Err(JailError::Threads);
    }
    panics::install_hook();
    signals::restore_defaults();
    let mut held = Protections::of_arena(protection);
    held.set(
        Protection::FewDescriptors,
        descriptors::close_others(channels),
    );
    held.set(Protection::NoCore, limits::forbid_core_dumps());
    held.set(
        Protection::DescriptorLimit,
        limits::limit_descriptors(contacts),
    );
    privileges::forbid_dumping().map_err(JailError::Dumpable)?;
    // This precedes Landlock, which an unprivileged process may use only with no_new_privs.
    privileges::forbid_new_privileges().map_err(JailError::NoNewPrivileges)?;
    held.set(Protection::NoNewPrivileges, true);
    landlock::deny_everything(&mut held);
    privileges::drop_all(&mut held).map_err(JailError::Privileges)?;
    // Repeated, because changing the user has reset the dumpable flag to the system's default.
    privileges::forbid_dumping().map_err(JailError::Dumpable)?;
    held.set(Protection::NotDumpable, true);
    Ok(Confined {
        protections: held,
        contacts,
    })
}

impl Confined {
    /// Returns the protections that are in effect so far.
    pub fn protections(&self) -> Protections {
        self.protections
    }

    /// Applies the seccomp filter to every thread. No thread can be created afterwards.
    ///
    /// # Errors
    /// [`JailError::Seccomp`]; the process should end then.
    pub fn apply_seccomp(self) -> Result<Protections, JailError> {
        detect_cpu_features();
        seccomp::apply(self.contacts).map_err(JailError::Seccomp)?;
        let mut held = self.protections;
        held.set(Protection::Seccomp, true);
        Ok(held)
    }
}

/// Triggers the detection of the processor's vector registers now. Libraries do that on first use,
/// with system calls that the seccomp filter forbids.
fn detect_cpu_features() {
    crate::threads::wipe_registers();
}
