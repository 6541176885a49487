//! The memory of a key process on kernels that limit secret memory per process and per user, with
//! and without privileges, while other processes take secret memory.

use std::alloc::Layout;

use strongroom_key_protocol::launch::SecretMemory::{self, Preferred, Required};

use super::{Granted, StartError, take};
use crate::arena::tests::{allocate, fill, peek, release};
use crate::arena::{Heap, SCRATCH_BYTES_MAX, Scratch, Simulated, with_root_keys};

const MIB: usize = 1 << 20;
const DEFAULT_LIMIT: usize = 8 * MIB;
const LEAST: usize = 4 * MIB;
const WORKING_SET: usize = 3 * MIB;
const KEY: Layout = Layout::new::<[u8; 1024]>();

const SECRET: &str = "secret-memory";
const ROOT_KEYS: &str = "root-keys-secret";
const SMALL: &str = "full-memory: 8 of 112 MiB";
const PASSPHRASE: &str = "passphrase-never-swapped";

struct Process {
    heap: Heap,
    scratch: Scratch,
    granted: Granted,
}

impl Process {
    fn start(kernel: &'static Simulated, policy: SecretMemory) -> Result<Self, StartError> {
        let (mut arena, scratch) = take(kernel, policy, LEAST)?;
        let budget_bytes = arena.budget_bytes(LEAST);
        arena.obtain(WORKING_SET);
        let granted = Granted {
            arena: arena.protection(),
            budget_bytes,
            scratch: scratch.protection(),
        };
        let heap = Heap::new();
        heap.enter_arena(arena).unwrap();
        Ok(Self {
            heap,
            scratch,
            granted,
        })
    }

    fn absent(&self) -> Vec<String> {
        let protections = self.granted.protections(&self.heap).into_iter();
        protections
            .filter(|one| !one.held)
            .map(|one| one.name)
            .collect()
    }

    fn store_key(&self) -> *mut u8 {
        let key = allocate(&self.heap, KEY);
        assert!(self.heap.contains(key));
        assert_eq!(peek(key, KEY.size()), [0; KEY.size()]);
        fill(key, KEY.size(), 0xa5);
        key
    }

    fn store_keys(&self, bytes: usize) -> Vec<*mut u8> {
        (0..bytes / KEY.size()).map(|_| self.store_key()).collect()
    }

    /// Writes to `bytes` of scratch memory, and returns whether they were secret.
    fn hash(&mut self, kernel: &Simulated, bytes: usize) -> bool {
        let mut is_secret = false;
        assert!(self.scratch.lend(bytes >> 10, &mut |blocks| {
            let start = blocks.as_mut_ptr().cast::<u8>();
            assert_eq!(peek(start.wrapping_add(bytes - 8), 8), [0; 8]);
            fill(start, bytes, 0xa5);
            is_secret = kernel.is_secret(start);
        }));
        is_secret
    }
}

#[test]
fn a_process_starts_on_every_kernel_and_reports_its_protection() {
    let (per_process, per_user) = (Simulated::per_process, Simulated::per_user);
    let cases: [(_, &[&str]); 11] = [
        (per_process(DEFAULT_LIMIT), &[SMALL, PASSPHRASE]),
        (per_process(DEFAULT_LIMIT).privileged(), &[]),
        (per_process(100 * MIB), &["full-memory: 33 of 112 MiB"]),
        (per_process(192 * MIB), &[]),
        (per_user(DEFAULT_LIMIT), &[SMALL, PASSPHRASE]),
        (per_user(DEFAULT_LIMIT).privileged(), &[SMALL]),
        (per_user(100 * MIB), &["full-memory: 33 of 112 MiB"]),
        (per_user(usize::MAX), &[]),
        (per_user(64 << 10).privileged(), &[SECRET, ROOT_KEYS]),
        (
            per_user(DEFAULT_LIMIT).others_hold(7 * MIB),
            &[SECRET, ROOT_KEYS, SMALL, PASSPHRASE],
        ),
        (
            Simulated::without_secret_memory(DEFAULT_LIMIT),
            &[SECRET, ROOT_KEYS, SMALL, PASSPHRASE],
        ),
    ];
    for (case, (kernel, absent)) in cases.into_iter().enumerate() {
        let mut process = Process::start(kernel, Preferred).unwrap();
        process.hash(kernel, SCRATCH_BYTES_MAX);
        for key in process.store_keys(6 * MIB) {
            assert_eq!(kernel.is_secret(key), !absent.contains(&SECRET), "{case}");
            assert!(kernel.is_secret(key) || kernel.is_locked(key), "{case}");
        }
        assert_eq!(process.absent(), absent, "{case}");
        assert_eq!(
            kernel.obtained_bytes() == 0,
            absent.contains(&SECRET),
            "{case}"
        );
    }
}

#[test]
fn the_whole_arena_stays_usable_when_others_take_all_secret_memory() {
    let kernel = Simulated::per_user(DEFAULT_LIMIT);
    let mut process = Process::start(kernel, Preferred).unwrap();
    kernel.others_hold(DEFAULT_LIMIT);
    assert_eq!(process.heap.free_bytes(), DEFAULT_LIMIT);
    let first = process.store_keys(WORKING_SET);
    assert!(first.iter().all(|key| kernel.is_secret(*key)));
    assert_eq!(process.absent(), [SMALL, PASSPHRASE]);

    let rest = process.store_keys(DEFAULT_LIMIT - WORKING_SET);
    assert_eq!(process.heap.free_bytes(), 0);
    assert!(!process.hash(kernel, SCRATCH_BYTES_MAX));
    assert_eq!(process.absent(), [SECRET, SMALL, PASSPHRASE]);
    for key in rest {
        assert!(kernel.is_locked(key));
        release(&process.heap, key, KEY);
        assert_eq!(peek(key, KEY.size()), [0; KEY.size()]);
    }
    assert!(process.heap.free_bytes() > 4 * MIB);
}

#[test]
fn root_keys_stay_in_secret_memory_after_an_overflow() {
    let kernel = Simulated::per_user(DEFAULT_LIMIT).privileged();
    let process = Process::start(kernel, Preferred).unwrap();
    process.store_keys(2 * DEFAULT_LIMIT);
    assert!(kernel.is_secret(with_root_keys(|| process.store_key())));
    assert!(!kernel.is_secret(process.store_key()));
    assert_eq!(process.absent(), [SECRET, SMALL]);

    with_root_keys(|| process.store_keys(MIB));
    assert_eq!(process.absent(), [SECRET, ROOT_KEYS, SMALL]);
}

#[test]
fn the_arena_returns_to_secret_memory_when_others_release_it() {
    let kernel = Simulated::per_user(DEFAULT_LIMIT);
    let process = Process::start(kernel, Preferred).unwrap();
    kernel.others_hold(DEFAULT_LIMIT);
    process.store_keys(WORKING_SET);
    assert!(!kernel.is_secret(process.store_key()));
    kernel.others_hold(0);
    process.store_keys(MIB);
    assert!(kernel.is_secret(process.store_key()));
}

#[test]
fn required_secret_memory_cannot_be_taken_away() {
    for (kernel, mib) in [
        (Simulated::per_process(DEFAULT_LIMIT), 8),
        (Simulated::per_user(DEFAULT_LIMIT), 5),
        (Simulated::per_user(64 * MIB).privileged(), 16),
        (Simulated::per_user(64 * MIB).others_hold(54 * MIB), 10),
    ] {
        let process = Process::start(kernel, Required).unwrap();
        kernel.others_hold(64 * MIB);
        let keys = process.store_keys(mib * MIB);
        assert!(keys.iter().all(|key| kernel.is_secret(*key)));
        assert!(allocate(&process.heap, KEY).is_null());
        assert_eq!(
            process.absent()[0],
            format!("full-memory: {mib} of 112 MiB")
        );
    }
}

#[test]
fn a_process_that_requires_secret_memory_refuses_to_start_without_it() {
    for (kernel, remedy) in [
        (Simulated::per_process(3 * MIB), "LimitMEMLOCK"),
        (Simulated::per_process(0), "LimitMEMLOCK"),
        (Simulated::per_user(3 * MIB).privileged(), "LimitMEMLOCK"),
        (
            Simulated::per_user(DEFAULT_LIMIT).others_hold(5 * MIB),
            "LimitMEMLOCK",
        ),
        (
            Simulated::without_secret_memory(usize::MAX),
            "secretmem.enable=1",
        ),
    ] {
        let error = Process::start(kernel, Required).err().unwrap();
        assert!(
            matches!(error, StartError::NoSecretMemory { .. }),
            "{error}"
        );
        assert!(error.to_string().contains(remedy), "{error}");
        assert_eq!(kernel.obtained_bytes(), 0);
    }
}

#[test]
fn scratch_memory_is_secret_when_available_and_is_returned() {
    let kernel = Simulated::per_user(192 * MIB);
    let mut process = Process::start(kernel, Preferred).unwrap();
    let idle = kernel.obtained_bytes();
    assert!(process.hash(kernel, SCRATCH_BYTES_MAX));
    assert_eq!(kernel.obtained_bytes(), idle);

    assert!(process.hash(kernel, 8 * MIB));
    kernel.others_hold(170 * MIB);
    assert!(process.hash(kernel, 8 * MIB));
    assert!(!process.hash(kernel, SCRATCH_BYTES_MAX));
    assert_eq!(kernel.obtained_bytes(), idle);
    assert!(
        !process
            .scratch
            .lend((SCRATCH_BYTES_MAX >> 10) + 1, &mut |_| {})
    );
}
