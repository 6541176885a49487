//! The memory of a key process: how much it requests, how much it needs, and how it reports the
//! result. Under a low limit the arena is smaller; it is never unlocked.

#[cfg(test)]
mod tests;

use strongroom_hsm_api::launch::{SECRET_MEMORY, SecretMemory};
use strongroom_hsm_api::status::Protection;

use super::StartError;
use crate::arena::{Arena, ArenaError, Heap, Kernel, Memory, Scratch, Shelter};

/// The arena that is asked for; the kernel may grant less. Opened keys have most of it: as many as the service keeps records
/// of, 65,536 symmetric ones, take 64 MiB.
const ARENA_BYTES_WANTED: usize = 112 << 20;
/// An arena that would be smaller than this beside the memory in which a passphrase is tried gets all that may be locked:
/// opening each key anew would cost more than that.
const ARENA_BESIDE_SCRATCH_BYTES_MIN: usize = 8 << 20;

/// Takes the arena, of at least `least` bytes, and the memory in which a passphrase is tried. To be called while the process
/// has its privileges: without them the kernel would not lock as much.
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
    // First: where there is no room for both, the arena is smaller, and neither is ever swapped out.
    let scratch = map_scratch()?;
    match map_arena(kernel, policy, least) {
        Ok(arena) if arena.shelter().bytes >= ARENA_BESIDE_SCRATCH_BYTES_MIN => {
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
        Ok(arena) if arena.shelter().bytes >= least => Ok(arena),
        // No limit keeps the kernel from it, so raising one would not help.
        Err(error @ ArenaError::TooSmall { .. }) if allowed >= least => {
            Err(StartError::Arena(error))
        }
        _ => Err(StartError::NoRoom { least, allowed }),
    }
}

/// The memory that a process received at start.
pub(super) struct Granted {
    pub(super) arena: Shelter,
    /// The part of the arena for which threads and caches are sized.
    pub(super) budget_bytes: usize,
    pub(super) scratch: Shelter,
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
