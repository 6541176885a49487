//! A stub of the key process for tests/it. It enters the sandbox with the socket on standard input,
//! then attempts the action that its argument names. It must never be part of a release.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::cast_possible_wrap,
    reason = "a test program: its failure is the test's failure"
)]

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::hint::black_box;
use std::os::fd::{AsFd, BorrowedFd};

use strongroom_base::env::{Clock, SystemClock};
use strongroom_key_process::arena::{Arena, Heap, Scratch, Source};
use strongroom_key_process::jail::{self, Confined, Contacts};
use strongroom_key_process::threads;

#[global_allocator]
static HEAP: Heap = Heap::new();

fn main() {
    let arguments: Vec<String> = std::env::args().collect();
    let [_, stage, source, what] = arguments.as_slice() else {
        panic!("usage: jailed confined|sealed secretmem|anonymous WHAT");
    };
    let source = match source.as_str() {
        "secretmem" => &Source::Secretmem,
        _ => &Source::Anonymous,
    };
    let parent = i64::from(std::os::unix::process::parent_id());
    let (confined, scratch) = enter(source);
    if stage == "confined" {
        return tell(&attempt(what, parent));
    }
    match what.strip_prefix("hold ") {
        Some(seed) => hold(confined, seed.parse().unwrap()),
        None => work(confined, scratch, what, parent),
    }
}

fn enter(source: &'static Source) -> (Confined, Scratch) {
    let mut arena = Arena::create(8 << 20, source).unwrap();
    arena.obtain(1 << 20);
    let scratch = Scratch::reserve(source).unwrap();
    let protection = arena.protection();
    HEAP.enter_arena(arena).unwrap();
    let stdin = std::io::stdin();
    let confined = jail::confine(&[stdin.as_fd()], protection, Contacts::Service);
    (confined.unwrap(), scratch)
}

fn channel() -> BorrowedFd<'static> {
    // SAFETY: standard input is the channel, and nothing closes it.
    unsafe { BorrowedFd::borrow_raw(0) }
}

fn tell(line: &str) {
    rustix::io::write(channel(), line.as_bytes()).unwrap();
}

/// Sleeps until the test closes its end.
fn wait_for_end() -> ! {
    let mut byte = [0];
    let _end = rustix::io::read(channel(), &mut byte);
    std::process::exit(0)
}

fn work(confined: Confined, scratch: Scratch, what: &str, parent: i64) {
    match what {
        "report" => {
            let held = confined.apply_seccomp().unwrap();
            let lines: Vec<_> = held
                .describe()
                .map(|(name, held)| format!("{name}={held}"))
                .collect();
            tell(&lines.join(" "));
        }
        "ordinary" => {
            confined.apply_seccomp().unwrap();
            tell(&ordinary_work(scratch));
        }
        "thread" => run_in_thread(confined),
        "panic" => {
            let work = || {
                wait_for_byte();
                panic!("a secret of 42 bytes");
            };
            threads::spawn(&HEAP, "lane", work).unwrap();
            confined.apply_seccomp().unwrap();
            tell("go");
            threads::park_forever();
        }
        "overflow" => {
            let work = || {
                wait_for_byte();
                tell(&format!("{}", overflow(1)));
            };
            threads::spawn(&HEAP, "lane", work).unwrap();
            confined.apply_seccomp().unwrap();
            tell("go");
            threads::park_forever();
        }
        "double free" => {
            confined.apply_seccomp().unwrap();
            let layout = Layout::new::<[u8; 100]>();
            // SAFETY: the layout is not empty.
            let start = unsafe { HEAP.alloc(layout) };
            // SAFETY: the block is live.
            unsafe { HEAP.dealloc(start, layout) };
            // SAFETY: none. This is a deliberate double free, which the allocator must detect.
            unsafe { HEAP.dealloc(start, layout) };
        }
        _ => match what.strip_prefix("thread: ") {
            Some(what) => attempt_in_thread(confined, what.to_owned(), parent),
            None => {
                confined.apply_seccomp().unwrap();
                tell(&attempt(what, parent));
            }
        },
    }
}

/// Attempts the action in a thread that was started before the seccomp filter was applied.
fn attempt_in_thread(confined: Confined, what: String, parent: i64) {
    let work = move || {
        wait_for_byte();
        tell(&attempt(&what, parent));
    };
    threads::spawn(&HEAP, "lane", work).unwrap();
    confined.apply_seccomp().unwrap();
    tell("go");
    threads::park_forever();
}

/// Overflows the stack.
fn overflow(depth: u64) -> u64 {
    let frame = black_box([depth; 64]);
    match depth {
        100_000 => frame[0],
        _ => overflow(depth + 1) + black_box(frame)[1],
    }
}

fn wait_for_byte() {
    let mut byte = [0];
    rustix::io::read(channel(), &mut byte).unwrap();
}

/// Performs the normal work of a key process, to show that the filter allows it.
fn ordinary_work(mut scratch: Scratch) -> String {
    let mut vectors: Vec<Vec<u8>> = (1..2000).map(|size| vec![1; size]).collect();
    vectors.retain(|vector| vector.len() % 3 == 0);
    let mut blocks = 0;
    for kib in [1 << 10, 16 << 10] {
        assert!(scratch.lend(kib, &mut |memory| blocks += memory.len()));
    }
    drop(scratch);
    let mut random = [0; 32];
    rustix::rand::getrandom(&mut random, rustix::rand::GetRandomFlags::empty()).unwrap();
    let time = SystemClock.monotonic().0;
    threads::wipe_registers();
    assert!(!time.is_zero() && vectors.iter().all(|vector| HEAP.contains(vector.as_ptr())));
    format!("scratch of {blocks} blocks")
}

thread_local! {
    /// A thread-local variable, which must lie in the arena with its thread's stack.
    static LOCAL: Cell<u8> = const { Cell::new(0) };
}

/// Exchanges messages with a second thread over a channel of the standard library, after the
/// seccomp filter has been applied to both threads.
fn run_in_thread(confined: Confined) {
    let (ask, asked) = std::sync::mpsc::channel::<u32>();
    let (answer, answered) = std::sync::mpsc::channel::<(u32, bool)>();
    let lane = move || {
        for number in asked {
            let local = [0_u8; 64];
            let inside = HEAP.contains(black_box(&local).as_ptr())
                && LOCAL.with(|local| HEAP.contains(local.as_ptr()));
            threads::wipe_registers();
            answer.send((number + 1, inside)).unwrap();
        }
    };
    threads::spawn(&HEAP, "lane", lane).unwrap();
    confined.apply_seccomp().unwrap();
    for number in 0..1000 {
        ask.send(number).unwrap();
        assert_eq!(answered.recv().unwrap(), (number + 1, true));
    }
    tell("ran in the arena");
}

/// Keeps five byte patterns in different places until the test is done. The pattern of `seed` is in
/// the heap, `seed + 1` on a stack, `seed + 2` in registers that are then wiped, `seed + 3` in
/// registers that are not wiped, and `seed + 4` in ordinary memory.
fn hold(confined: Confined, seed: u64) {
    let held = move || {
        let heap: Box<[u8; 32]> = Box::new(pattern(seed));
        let stack = pattern(seed + 1);
        ordinary_copy(seed + 4);
        assert!(HEAP.contains(black_box(&heap).as_ptr()));
        assert!(HEAP.contains(black_box(&stack).as_ptr()));
        wait_for_end();
    };
    threads::spawn(&HEAP, "held", held).unwrap();
    threads::spawn(&HEAP, "wiped", move || {
        registers::load(&pattern(seed + 2));
        threads::wipe_registers();
        wait_for_end();
    })
    .unwrap();
    threads::spawn(&HEAP, "loaded", move || {
        registers::load_and_wait(&pattern(seed + 3));
        wait_for_end();
    })
    .unwrap();
    confined.apply_seccomp().unwrap();
    tell("ready");
    threads::park_forever();
}

/// Returns the byte pattern of `seed`. It must match `pattern` in tests/it/memory.rs, which
/// searches this process for the result.
#[inline(never)]
fn pattern(seed: u64) -> [u8; 32] {
    let mut state = black_box(seed) * 2 + 1;
    std::array::from_fn(|_| {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        state.to_be_bytes()[0]
    })
}

fn ordinary_copy(seed: u64) {
    let layout = Layout::new::<[u8; 32]>();
    // SAFETY: the layout is not empty.
    let start = unsafe { System.alloc(layout) };
    // SAFETY: the block is fresh and has room; it is never freed.
    unsafe { start.cast::<[u8; 32]>().write_unaligned(pattern(seed)) };
}

#[cfg(target_arch = "x86_64")]
mod registers {
    use std::arch::asm;

    /// Leaves `bytes` in vector registers.
    pub(crate) fn load(bytes: &[u8; 32]) {
        // SAFETY: reads 32 bytes; the test machines have AVX.
        unsafe {
            asm!("vmovdqu ymm6, [{0}]", "vmovdqu ymm15, [{0}]", in(reg) bytes, options(nostack),
                out("xmm6") _, out("xmm15") _);
        }
    }

    /// Blocks in read(0, …, 1) with `bytes` in vector registers.
    pub(crate) fn load_and_wait(bytes: &[u8; 32]) {
        let mut byte = [0_u8; 1];
        // SAFETY: reads 32 bytes into registers, and at most one byte of the channel into `byte`.
        unsafe {
            asm!("vmovdqu ymm6, [{0}]", "syscall", in(reg) bytes, inout("rax") libc::SYS_read => _,
                in("rdi") 0, in("rsi") byte.as_mut_ptr(), in("rdx") 1, out("rcx") _, out("r11") _,
                out("xmm6") _, options(nostack));
        }
    }
}

#[cfg(target_arch = "aarch64")]
mod registers {
    use std::arch::asm;

    /// Leaves `bytes` in vector registers.
    pub(crate) fn load(bytes: &[u8; 32]) {
        // SAFETY: reads 32 bytes into registers that are declared as clobbered.
        unsafe {
            asm!("ldp q6, q7, [{0}]", "ldp q22, q23, [{0}]", in(reg) bytes, options(nostack),
                out("v6") _, out("v7") _, out("v22") _, out("v23") _);
        }
    }

    /// Blocks in read(0, …, 1) with `bytes` in vector registers.
    pub(crate) fn load_and_wait(bytes: &[u8; 32]) {
        let mut byte = [0_u8; 1];
        // SAFETY: reads 32 bytes into registers, and at most one byte of the channel into `byte`.
        unsafe {
            asm!("ldp q6, q7, [{0}]", "svc #0", in(reg) bytes, in("x8") libc::SYS_read,
                inout("x0") 0_usize => _, in("x1") byte.as_mut_ptr(), in("x2") 1_usize,
                out("v6") _, out("v7") _, options(nostack));
        }
    }
}

#[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
mod registers {
    pub(crate) fn load(_bytes: &[u8; 32]) {}
    pub(crate) fn load_and_wait(_bytes: &[u8; 32]) {}
}

/// Attempts an action that a key process must not perform, and returns the result.
fn attempt(what: &str, parent: i64) -> String {
    match call(what, parent) {
        -1 => format!(
            "errno {}",
            std::io::Error::last_os_error().raw_os_error().unwrap()
        ),
        _ => "succeeded".to_owned(),
    }
}

fn call(what: &str, parent: i64) -> i64 {
    let path = c"/etc/passwd".as_ptr().expose_provenance() as i64;
    let room = [0_u64; 64];
    let zeros = room.as_ptr().expose_provenance() as i64;
    let vector = [zeros, 8];
    let iovec = vector.as_ptr().expose_provenance() as i64;
    // AF_INET, port 9, 127.0.0.1.
    let inet = [2_u8, 0, 0, 9, 127, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0];
    let address = inet.as_ptr().expose_provenance() as i64;
    let read_write = i64::from(libc::PROT_READ | libc::PROT_WRITE);
    let executable = i64::from(libc::PROT_READ | libc::PROT_EXEC);
    let anonymous = i64::from(libc::MAP_PRIVATE | libc::MAP_ANONYMOUS);
    let tcp = || raw(libc::SYS_socket, [2, 1, 0, 0, 0, 0]);
    match what {
        "openat" => raw(libc::SYS_openat, [-100, path, 0, 0, 0, 0]),
        "openat2" => raw(libc::SYS_openat2, [-100, path, zeros, 24, 0, 0]),
        "socket" => tcp(),
        "connect" => raw(libc::SYS_connect, [tcp(), address, 16, 0, 0, 0]),
        "connect the channel" => raw(libc::SYS_connect, [0, address, 16, 0, 0, 0]),
        "send elsewhere" => raw(libc::SYS_sendto, [0, zeros, 1, 0, address, 16]),
        "pass descriptors" => raw(libc::SYS_sendmsg, [0, zeros, 0, 0, 0, 0]),
        "take descriptors" => raw(libc::SYS_recvmsg, [0, zeros, 0, 0, 0, 0]),
        "execve" => raw(libc::SYS_execve, [path, 0, 0, 0, 0, 0]),
        "fork" => raw(libc::SYS_clone, [i64::from(libc::SIGCHLD), 0, 0, 0, 0, 0]),
        "clone3" => raw(libc::SYS_clone3, [zeros, 88, 0, 0, 0, 0]),
        "ptrace" => raw(libc::SYS_ptrace, [16, parent, 0, 0, 0, 0]),
        "process_vm_readv" => raw(libc::SYS_process_vm_readv, [parent, iovec, 1, iovec, 1, 0]),
        "io_uring_setup" => raw(libc::SYS_io_uring_setup, [8, zeros, 0, 0, 0, 0]),
        "memfd_create" => raw(libc::SYS_memfd_create, [path, 0, 0, 0, 0, 0]),
        "map executable" => raw(libc::SYS_mmap, [0, 4096, executable, anonymous, -1, 0]),
        "make executable" => {
            let page = raw(libc::SYS_mmap, [0, 4096, read_write, anonymous, -1, 0]);
            raw(libc::SYS_mprotect, [page, 4096, executable, 0, 0, 0])
        }
        "dump again" => raw(libc::SYS_madvise, [zeros & !4095, 4096, 17, 0, 0, 0]),
        "bpf" => raw(libc::SYS_bpf, [0, zeros, 72, 0, 0, 0]),
        "mount" => raw(libc::SYS_mount, [path, path, path, 0, 0, 0]),
        "kill the parent" => raw(libc::SYS_kill, [parent, 0, 0, 0, 0, 0]),
        "signal the parent" => raw(libc::SYS_tgkill, [parent, parent, 6, 0, 0, 0]),
        "be dumpable" => raw(libc::SYS_prctl, [4, 1, 0, 0, 0, 0]),
        "setuid" => raw(libc::SYS_setuid, [0, 0, 0, 0, 0, 0]),
        "unshare" => raw(
            libc::SYS_unshare,
            [i64::from(libc::CLONE_NEWUSER), 0, 0, 0, 0, 0],
        ),
        "userfaultfd" => raw(libc::SYS_userfaultfd, [0, 0, 0, 0, 0, 0]),
        "perf_event_open" => raw(libc::SYS_perf_event_open, [zeros, 0, -1, -1, 0, 0]),
        "pidfd_open" => raw(libc::SYS_pidfd_open, [parent, 0, 0, 0, 0, 0]),
        "ioctl" => raw(libc::SYS_ioctl, [2, 0x5412, zeros, 0, 0, 0]),
        "shared futex" => raw(libc::SYS_futex, [zeros, 1, 1, 0, 0, 0]),
        "cut the log" => raw(libc::SYS_ftruncate, [2, 0, 0, 0, 0, 0]),
        "another filter" => raw(libc::SYS_seccomp, [0, 0, 0, 0, 0, 0]),
        "x32" => raw(0x4000_0000 | libc::SYS_getpid, [0, 0, 0, 0, 0, 0]),
        "int 0x80" => old_gate(),
        _ => panic!("no such attempt: {what}"),
    }
}

fn raw(number: i64, [a, b, c, d, e, f]: [i64; 6]) -> i64 {
    // SAFETY: each attempt passes arguments that are valid or that the kernel refuses with EFAULT;
    // the attempts that map memory let the kernel choose an unused address.
    unsafe { libc::syscall(number, a, b, c, d, e, f) }
}

/// getpid through the 32-bit system call gate.
#[cfg(target_arch = "x86_64")]
fn old_gate() -> i64 {
    let answer: i64;
    // SAFETY: getpid takes no argument; the gate changes eax and r8 to r11 only.
    unsafe {
        std::arch::asm!("int 0x80", inout("rax") 20_i64 => answer,
            out("r8") _, out("r9") _, out("r10") _, out("r11") _);
    }
    answer
}

#[cfg(not(target_arch = "x86_64"))]
fn old_gate() -> i64 {
    -1
}
