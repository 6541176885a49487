//! Tests that root cannot read a key process's arena, stacks or wiped registers. Each search also
//! looks for a control pattern that it must find.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::{Command, Stdio};

use crate::prisoner::Prisoner;
use crate::skip::skip;

const SEED: u64 = 0x5eed_0001;
const CHUNK_BYTES: usize = 4096;

/// Each place where the child puts a pattern, with the seed of that pattern; see
/// examples/jailed.rs.
const PLACES: [(&str, u64); 5] = [
    ("heap", SEED),
    ("stack", SEED + 1),
    ("wiped registers", SEED + 2),
    ("registers", SEED + 3),
    ("ordinary memory", SEED + 4),
];

/// Returns the byte pattern of `seed`. It must match `pattern` in examples/jailed.rs, which puts
/// the result in the child's memory.
fn pattern(seed: u64) -> [u8; 32] {
    let mut state = seed * 2 + 1;
    std::array::from_fn(|_| {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        state.to_be_bytes()[0]
    })
}

/// Starts a child that holds the patterns.
fn hold(source: &str) -> Prisoner {
    let mut prisoner = Prisoner::start("sealed", source, &format!("hold {SEED}"));
    assert_eq!(prisoner.hear(), "ready");
    // Once the threads block, they have loaded or wiped their registers.
    while blocked_threads(prisoner.pid()) < 4 {
        std::thread::yield_now();
    }
    prisoner
}

fn blocked_threads(pid: u32) -> usize {
    let tasks = fs::read_dir(format!("/proc/{pid}/task")).unwrap();
    tasks
        .filter_map(|task| fs::read_to_string(task.ok()?.path().join("stat")).ok())
        .filter(|stat| stat.contains(") S "))
        .count()
}

/// The places whose pattern is in `memory`.
fn found(memory: &[u8]) -> Vec<&'static str> {
    found_by_prefix(memory, 32)
}

/// Returns the places for which `memory` contains the first `length` bytes of their pattern.
fn found_by_prefix(memory: &[u8], length: usize) -> Vec<&'static str> {
    let found = |seed| {
        let pattern = pattern(seed);
        let prefix = &pattern[..length];
        // Uses memmem, because a loop over the bytes takes seconds in an unoptimized build.
        // SAFETY: each pointer and its length come from one slice.
        let at = unsafe {
            libc::memmem(
                memory.as_ptr().cast(),
                memory.len(),
                prefix.as_ptr().cast(),
                prefix.len(),
            )
        };
        !at.is_null()
    };
    PLACES
        .iter()
        .filter(|(_, seed)| found(*seed))
        .map(|(place, _)| *place)
        .collect()
}

/// Calls `read` for each page in the readable mappings of the process `pid`, and returns the
/// content of the pages for which it succeeded.
fn readable_memory(pid: u32, read: impl Fn(u64, &mut [u8]) -> bool) -> Vec<u8> {
    let mut memory = Vec::new();
    let mut page = [0; CHUNK_BYTES];
    for (start, end) in mappings(pid) {
        for address in (start..end).step_by(CHUNK_BYTES) {
            if read(address, &mut page) {
                memory.extend_from_slice(&page);
            }
        }
    }
    memory
}

fn mappings(pid: u32) -> Vec<(u64, u64)> {
    let maps = fs::read_to_string(format!("/proc/{pid}/maps")).unwrap();
    maps.lines()
        .filter(|line| line.contains(" r") && !line.ends_with("[vsyscall]"))
        .filter_map(|line| line.split(' ').next()?.split_once('-'))
        .map(|(start, end)| (hex(start), hex(end)))
        .collect()
}

fn hex(text: &str) -> u64 {
    u64::from_str_radix(text, 16).unwrap()
}

fn read_proc_mem(pid: u32) -> Vec<u8> {
    let file = File::open(format!("/proc/{pid}/mem")).unwrap();
    readable_memory(pid, |address, page| {
        file.read_exact_at(page, address).is_ok()
    })
}

fn read_process_vm(pid: u32) -> Vec<u8> {
    let pid_number = libc::pid_t::try_from(pid).unwrap();
    readable_memory(pid, |address, page| {
        let local = libc::iovec {
            iov_base: page.as_mut_ptr().cast(),
            iov_len: page.len(),
        };
        let remote = libc::iovec {
            iov_base: std::ptr::with_exposed_provenance_mut(usize::try_from(address).unwrap()),
            iov_len: page.len(),
        };
        // SAFETY: one vector each; the local one is the page.
        let read = unsafe { libc::process_vm_readv(pid_number, &local, 1, &remote, 1, 0) };
        usize::try_from(read) == Ok(page.len())
    })
}

/// Returns a core file that gdb's gcore made, or `None` if gdb is not installed.
fn read_core(pid: u32, options: &[&str]) -> Option<Vec<u8>> {
    let folder = tempfile_folder(pid);
    let prefix = folder.join("core");
    let run = Command::new("gcore")
        .args(options)
        .arg("-o")
        .arg(&prefix)
        .arg(pid.to_string())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status();
    let core = fs::read(folder.join(format!("core.{pid}")));
    fs::remove_dir_all(&folder).unwrap();
    match run {
        Ok(status) => {
            assert!(status.success());
            Some(core.unwrap())
        }
        Err(_) => {
            skip("gcore is not installed, so no core was searched");
            None
        }
    }
}

fn tempfile_folder(pid: u32) -> std::path::PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("core-{pid}"));
    fs::create_dir_all(&folder).unwrap();
    folder
}

/// Without root there is nothing to test, because the kernel refuses even to list the mappings.
fn may_read_others() -> bool {
    let is_root = rustix::process::geteuid().is_root();
    if !is_root {
        skip("only root may read the memory of another process");
    }
    is_root
}

#[test]
fn root_finds_no_secret_through_proc_mem_and_process_vm_readv() {
    if !may_read_others() {
        return;
    }
    let prisoner = hold("secretmem");
    assert_eq!(found(&read_proc_mem(prisoner.pid())), ["ordinary memory"]);
    assert_eq!(found(&read_process_vm(prisoner.pid())), ["ordinary memory"]);
}

#[test]
fn a_full_core_dump_shows_only_unwiped_registers_and_ordinary_memory() {
    if !may_read_others() {
        return;
    }
    let prisoner = hold("secretmem");
    if let Some(core) = read_core(prisoner.pid(), &["-a"]) {
        assert_eq!(in_core(&core), ["registers", "ordinary memory"]);
    }
}

/// A core file stores the two halves of a 32-byte register separately, so this searches for the
/// first half of each pattern.
fn in_core(core: &[u8]) -> Vec<&'static str> {
    found_by_prefix(core, 16)
}

/// Without memfd_secret, the protection is weaker, as the status report says. Root can read the
/// arena, including the stacks from which the registers were loaded, but a core file leaves the
/// arena out.
#[test]
fn locked_memory_is_absent_from_cores_only() {
    if !may_read_others() {
        return;
    }
    let prisoner = hold("anonymous");
    let everywhere = PLACES.map(|(place, _)| place);
    assert_eq!(found(&read_proc_mem(prisoner.pid())), everywhere);
    if let Some(core) = read_core(prisoner.pid(), &[]) {
        assert_eq!(in_core(&core), ["registers", "ordinary memory"]);
    }
}
