//! Finds out why the children of this process get no *secret memory*: memory from memfd_secret(2),
//! which even root cannot read. Probing this process is enough, because the children share its
//! kernel and inherit its seccomp filters and limits.

use std::io;
use std::os::fd::{FromRawFd, OwnedFd, RawFd};

use rustix::process::{Resource, getrlimit};
use strongroom_key_protocol::launch::RAISE_LOCK_LIMIT;

/// The first version of Linux that has memfd_secret(2).
const LINUX_SUPPORTED: (u32, u32) = (5, 14);
/// The first version of Linux that enables memfd_secret(2) by default.
const LINUX_ENABLED: (u32, u32) = (6, 5);
const ALLOW_CALL: &str = "allow it in the unit's SystemCallFilter= or the container's seccomp \
    profile, and restart the server";

/// Returns the cause and the remedy if this process cannot have any secret memory.
pub fn unavailability() -> Option<String> {
    let error = probe().err()?;
    let uname = rustix::system::uname();
    Some(explain(&error, &uname.release().to_string_lossy()))
}

/// Returns the cause and the remedy for a child whose keys are not all in secret memory.
pub fn advice() -> String {
    // The hard limit is the relevant one, because a key process raises its soft limit to it.
    unavailability().unwrap_or_else(|| match getrlimit(Resource::Memlock).maximum {
        Some(bytes) => format!(
            "the locked-memory limit of {} KiB is used up; {RAISE_LOCK_LIMIT}, and restart the \
             server",
            bytes / 1024
        ),
        None => "the kernel refused more secret memory, although the locked-memory limit is \
            unlimited; free memory, and restart the server"
            .to_owned(),
    })
}

fn probe() -> io::Result<OwnedFd> {
    // SAFETY: memfd_secret takes one flag word and no pointer.
    let result = unsafe { libc::syscall(libc::SYS_memfd_secret, libc::O_CLOEXEC) };
    match RawFd::try_from(result) {
        // SAFETY: the call has just opened this descriptor, so nothing else owns it.
        Ok(descriptor @ 0..) => Ok(unsafe { OwnedFd::from_raw_fd(descriptor) }),
        _ => Err(io::Error::last_os_error()),
    }
}

fn explain(error: &io::Error, release: &str) -> String {
    let is_before = |other| version(release).is_some_and(|own| own < other);
    match error.raw_os_error() {
        _ if is_before(LINUX_SUPPORTED) => {
            format!("Linux {release} has no secret memory; upgrade to 5.14 or newer")
        }
        Some(libc::ENOSYS) if is_before(LINUX_ENABLED) => format!(
            "Linux {release} disables secret memory by default; add secretmem.enable=1 to the \
             kernel command line, and reboot"
        ),
        // Container runtimes return this error too, for calls that their profile does not know.
        Some(libc::ENOSYS) => format!(
            "memfd_secret is not available; boot a kernel with CONFIG_SECRETMEM and without \
             secretmem.enable=0, or {ALLOW_CALL}"
        ),
        Some(libc::EPERM) => format!("a seccomp filter denies memfd_secret; {ALLOW_CALL}"),
        _ => format!("memfd_secret fails with {error}; check the limits and any security policy"),
    }
}

fn version(release: &str) -> Option<(u32, u32)> {
    let mut numbers = release.split(|c: char| !c.is_ascii_digit());
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}

#[cfg(test)]
mod tests;
