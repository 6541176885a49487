//! The memory of a key process: how much it requests, how much it needs, and how it reports the
//! result. Under a low RLIMIT_MEMLOCK, the arena becomes smaller, but never uses memory that can be
//! swapped.

#[cfg(test)]
mod tests;

use strongroom_key_protocol::launch::{SECRET_MEMORY, SecretMemory};
use strongroom_key_protocol::status::Protection;

use super::StartError;
use crate::arena::{Arena, ArenaError, Heap, Kernel, Memory, MemoryProtection, Scratch};

/// The requested size of the arena; the kernel may grant less. Most of it caches unwrapped keys:
/// 65,536 symmetric keys, as many as the service keeps records of, take 64 MiB.
const ARENA_BYTES_WANTED: usize = 112 << 20;
/// The smallest arena for which the scratch memory for passphrases is reserved first. If that order
/// leaves the arena less, the arena is mapped first and gets all lockable memory. So small an arena
/// would cache too few keys, and unwrapping them again and again is worse than scratch memory that
/// can be swapped.
const ARENA_BESIDE_SCRATCH_BYTES_MIN: usize = 8 << 20;

/// Maps the arena, of at least `least` bytes, and the scratch memory for passphrases. Call it
/// before dropping privileges, because the kernel locks less memory without them.
///
/// # Errors
/// [`StartError::NoRoom`] where less may be locked; [`StartError::NoSecretMemory`] if `policy`
/// requires secret memory and the kernel provides too little.
pub(super) fn take(
    kernel: &'static dyn Kernel,
    policy: SecretMemory,
    least: usize,
) -> Result<(Arena, Scratch), StartError> {
    let map_scratch = || Scratch::reserve(kernel).map_err(StartError::Scratch);
    // Scratch memory comes first. If the limit is too low for both, the arena shrinks, and both
    // stay out of swap.
    let scratch = map_scratch()?;
    match map_arena(kernel, policy, least) {
        Ok(arena) if arena.protection().bytes >= ARENA_BESIDE_SCRATCH_BYTES_MIN => {
            return Ok((arena, scratch));
        }
        _ => drop(scratch),
    }
    let arena = map_arena(kernel, policy, least)?;
    Ok((arena, map_scratch()?))
}

fn map_arena(
    kernel: &'static dyn Kernel,
    policy: SecretMemory,
    least: usize,
) -> Result<Arena, StartError> {
    let allowed = kernel.lock_limit();
    if policy == SecretMemory::Required {
        return Arena::secret_only(kernel, least, ARENA_BYTES_WANTED).map_err(|cause| {
            StartError::NoSecretMemory {
                least,
                allowed,
                cause,
            }
        });
    }
    match Arena::create(ARENA_BYTES_WANTED, kernel) {
        Ok(arena) if arena.protection().bytes >= least => Ok(arena),
        // The limit is not the cause, so advice to raise it would not help.
        Err(error @ ArenaError::TooSmall { .. }) if allowed >= least => {
            Err(StartError::Arena(error))
        }
        _ => Err(StartError::NoRoom { least, allowed }),
    }
}

/// The memory that a process received at start.
pub(super) struct Granted {
    pub(super) arena: MemoryProtection,
    /// The part of the arena for which threads and caches are sized.
    pub(super) budget_bytes: usize,
    pub(super) scratch: MemoryProtection,
}

impl Granted {
    /// Returns the memory protections that hold now. They can weaken while the process runs.
    pub(super) fn protections(&self, heap: &Heap) -> [Protection; 4] {
        let is_secret = self.arena.memory == Memory::Secretmem;
        let overflow = heap.overflow();
        let is_full = self.budget_bytes >= ARENA_BYTES_WANTED;
        let [mib, wanted] = [self.budget_bytes, ARENA_BYTES_WANTED].map(|bytes| bytes >> 20);
        let size = match is_full {
            true => "full-memory".to_owned(),
            false => format!("full-memory: {mib} of {wanted} MiB"),
        };
        [
            (SECRET_MEMORY, is_secret && !overflow.any),
            ("root-keys-secret", is_secret && !overflow.root_keys),
            (&size, is_full),
            (
                "passphrase-never-swapped",
                self.scratch.memory != Memory::Unlocked,
            ),
        ]
        .map(|(name, held)| Protection {
            name: name.to_owned(),
            held,
        })
    }
}
