//! The memory policy with which a key process starts, and how the process reports the outcome.

/// The argument that selects [`SecretMemory::Required`].
pub const REQUIRE_SECRET_MEMORY: &str = "--require-secret-memory";

/// The exit status of a process that cannot lock enough memory to start.
pub const EXIT_NO_LOCKED_MEMORY: u8 = 3;
/// The exit status of a process that requires secret memory and cannot obtain enough.
pub const EXIT_NO_SECRET_MEMORY: u8 = 4;

/// The name of the protection that holds while all keys of a process are in secret memory.
pub const SECRET_MEMORY: &str = "secret-memory";

/// How to raise RLIMIT_MEMLOCK, for error messages.
pub const RAISE_LOCK_LIMIT: &str = "raise RLIMIT_MEMLOCK with LimitMEMLOCK=infinity in the systemd \
    unit, --ulimit memlock=-1 for a container, or memlock in /etc/security/limits.conf";

/// Whether a key process may keep keys outside secret memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SecretMemory {
    /// Fall back to locked memory when secret memory is unavailable.
    Preferred,
    /// Obtain all memory for keys as secret memory at start, or refuse to start.
    Required,
}

impl From<bool> for SecretMemory {
    fn from(is_required: bool) -> Self {
        if is_required {
            Self::Required
        } else {
            Self::Preferred
        }
    }
}
