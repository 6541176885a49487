//! The handles that a caller sees. The HSM's object handles are random and wider than 32 bits, so
//! where `CK_ULONG` has only 32, as on Windows, the caller gets aliases.

use std::collections::BTreeMap;
use std::sync::Mutex;

use cryptoki_sys::{CK_INVALID_HANDLE, CK_OBJECT_HANDLE, CK_SLOT_ID, CK_ULONG};
use strongroom_base::Random as _;
use strongroom_base::env::SystemRandom;

use crate::output::widen;
use crate::sync::lock;

/// If false, nothing locks [`ALIASES`], so a child of fork() cannot inherit it locked.
const NEEDS_ALIASES: bool = CK_ULONG::BITS < u64::BITS;
/// Replaces an unknown alias. No object has it, so each function reports its own error.
const UNKNOWN: u64 = u64::MAX;

static ALIASES: Mutex<Aliases> = Mutex::new(Aliases {
    objects: BTreeMap::new(),
    aliases: BTreeMap::new(),
    last: None,
});

struct Aliases {
    objects: BTreeMap<CK_OBJECT_HANDLE, u64>,
    /// Keyed by slot too, because a cluster restored from another's backup has the same handles.
    aliases: BTreeMap<(CK_SLOT_ID, u64), CK_OBJECT_HANDLE>,
    /// Outlives C_Finalize, so that a stale alias does not select another key.
    last: Option<CK_OBJECT_HANDLE>,
}

/// Converts a caller's object handle to the HSM's.
#[inline]
pub(crate) fn to_hsm(handle: CK_OBJECT_HANDLE) -> u64 {
    if !NEEDS_ALIASES || handle == CK_INVALID_HANDLE {
        return widen(handle);
    }
    lock(&ALIASES)
        .objects
        .get(&handle)
        .copied()
        .unwrap_or(UNKNOWN)
}

/// Converts the HSM's object handle to the caller's, which is the same on every call.
#[inline]
pub(crate) fn to_caller(slot: CK_SLOT_ID, object: u64) -> CK_OBJECT_HANDLE {
    if !NEEDS_ALIASES {
        return CK_ULONG::try_from(object).unwrap_or(CK_INVALID_HANDLE);
    }
    let Aliases {
        objects,
        aliases,
        last,
    } = &mut *lock(&ALIASES);
    *aliases.entry((slot, object)).or_insert_with(|| {
        let last = last.get_or_insert_with(random_start);
        let alias = allocate(last, |alias| objects.contains_key(alias));
        objects.insert(alias, object);
        alias
    })
}

/// Returns where the aliases begin, so that one from another process is unlikely to select a key.
/// It has 30 bits, because some applications keep handles in signed integers.
fn random_start() -> CK_OBJECT_HANDLE {
    let mut bytes = [0; 4];
    SystemRandom.fill(&mut bytes);
    (u32::from_ne_bytes(bytes) >> 2).into()
}

/// Releases the alias of a destroyed object.
pub(crate) fn release(slot: CK_SLOT_ID, object: u64) {
    if NEEDS_ALIASES {
        let mut table = lock(&ALIASES);
        if let Some(alias) = table.aliases.remove(&(slot, object)) {
            table.objects.remove(&alias);
        }
    }
}

/// Releases all aliases.
pub(crate) fn release_all() {
    if NEEDS_ALIASES {
        let mut table = lock(&ALIASES);
        table.aliases.clear();
        table.objects.clear();
    }
}

/// Advances `last` to the next free handle. A busy application exhausts 32 bits, so it wraps around.
pub(crate) fn allocate(last: &mut CK_ULONG, is_used: impl Fn(&CK_ULONG) -> bool) -> CK_ULONG {
    loop {
        *last = last.wrapping_add(1);
        if *last != CK_INVALID_HANDLE && !is_used(last) {
            return *last;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{CK_ULONG, allocate};

    #[test]
    fn a_counter_that_wraps_skips_zero_and_handles_in_use() {
        let mut last = CK_ULONG::MAX - 1;
        let handles = [(); 3].map(|()| allocate(&mut last, |handle| [1, 3].contains(handle)));
        assert_eq!(handles, [CK_ULONG::MAX, 2, 4]);
    }
}
