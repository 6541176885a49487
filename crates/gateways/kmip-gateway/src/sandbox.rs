//! Confines the gateway with Landlock and seccomp: it cannot write files, start programs, signal or
//! trace other processes, or open network connections.
//!
//! It must reconnect to the server, so it can connect to Unix sockets. The unit and the chart hide
//! the server's other sockets from it.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;

use landlock::{
    ABI, Access, AccessFs, AccessNet, Ruleset, RulesetAttr, RulesetCreatedAttr, RulesetError,
    RulesetStatus, path_beneath_rules,
};
use libc::{c_int, c_long};
use seccompiler::SeccompCmpOp::{Eq, MaskedEq};
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCondition, SeccompFilter, SeccompRule,
    TargetArch,
};

/// The system calls that are allowed with any arguments.
const ALLOWED: &[c_long] = &[
    // Descriptors.
    libc::SYS_close,
    libc::SYS_fstat,
    libc::SYS_lseek,
    libc::SYS_newfstatat,
    libc::SYS_read,
    libc::SYS_statx,
    libc::SYS_write,
    libc::SYS_writev,
    // Sockets.
    libc::SYS_accept4,
    libc::SYS_connect,
    libc::SYS_getsockname,
    libc::SYS_getsockopt,
    libc::SYS_recvfrom,
    libc::SYS_sendmsg,
    libc::SYS_sendto,
    libc::SYS_setsockopt,
    libc::SYS_shutdown,
    // The event loops.
    libc::SYS_epoll_create1,
    libc::SYS_epoll_ctl,
    libc::SYS_epoll_pwait,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_epoll_wait,
    libc::SYS_eventfd2,
    // Memory.
    libc::SYS_brk,
    libc::SYS_madvise,
    libc::SYS_mremap,
    libc::SYS_munmap,
    // Threads and signals.
    libc::SYS_exit,
    libc::SYS_exit_group,
    libc::SYS_futex,
    libc::SYS_getpid,
    libc::SYS_gettid,
    libc::SYS_restart_syscall,
    libc::SYS_rseq,
    libc::SYS_rt_sigaction,
    libc::SYS_rt_sigprocmask,
    libc::SYS_rt_sigreturn,
    libc::SYS_sched_getaffinity,
    libc::SYS_sched_yield,
    libc::SYS_set_robust_list,
    libc::SYS_sigaltstack,
    // Time and randomness.
    libc::SYS_clock_gettime,
    libc::SYS_clock_nanosleep,
    libc::SYS_getrandom,
];

/// Confines this thread and those that it starts, which can then read files only below `readable`.
/// Call it before any other thread starts. Without Landlock, it logs a warning.
///
/// # Errors
/// The kernel refuses the rules or the filter.
pub fn enter(readable: &[PathBuf]) -> io::Result<()> {
    if restrict_files(readable).map_err(io::Error::other)? == RulesetStatus::NotEnforced {
        tracing::warn!(
            "Landlock is unavailable, so the KMIP gateway can read any file of its user that is not hidden from it"
        );
    }
    restrict_calls().map_err(io::Error::other)
}

fn restrict_files(readable: &[PathBuf]) -> Result<RulesetStatus, RulesetError> {
    let status = Ruleset::default()
        .handle_access(AccessFs::from_all(ABI::V5))?
        // An accepted socket could otherwise be connected to another address.
        .handle_access(AccessNet::from_all(ABI::V5))?
        .create()?
        .add_rules(path_beneath_rules(readable, AccessFs::ReadFile))?
        .restrict_self()?;
    Ok(status.ruleset)
}

fn restrict_calls() -> Result<(), seccompiler::Error> {
    let bits = |flags: c_int| u64::from(flags.unsigned_abs());
    let writing = bits(libc::O_ACCMODE | libc::O_CREAT | libc::O_TRUNC);
    let (executable, thread) = (bits(libc::PROT_EXEC), bits(libc::CLONE_THREAD));
    let mut rules: BTreeMap<_, _> = ALLOWED.iter().map(|call| (*call, Vec::new())).collect();
    for (call, argument, comparison, value) in [
        (libc::SYS_clone, 0, MaskedEq(thread), thread),
        (libc::SYS_fcntl, 1, Eq, bits(libc::F_DUPFD_CLOEXEC)),
        (libc::SYS_fcntl, 1, Eq, bits(libc::F_GETFD)),
        (libc::SYS_fcntl, 1, Eq, bits(libc::F_GETFL)),
        (libc::SYS_mmap, 2, MaskedEq(executable), 0),
        (libc::SYS_mprotect, 2, MaskedEq(executable), 0),
        (libc::SYS_openat, 2, MaskedEq(writing), 0),
        (libc::SYS_prctl, 0, Eq, bits(libc::PR_SET_NAME)),
        (libc::SYS_socket, 0, Eq, bits(libc::AF_UNIX)),
        (libc::SYS_socketpair, 0, Eq, bits(libc::AF_UNIX)),
        (libc::SYS_tgkill, 0, Eq, u64::from(std::process::id())),
    ] {
        let condition =
            SeccompCondition::new(argument, SeccompCmpArgLen::Dword, comparison, value)?;
        rules
            .entry(call)
            .or_default()
            .push(SeccompRule::new(vec![condition])?);
    }
    // ENOSYS makes the C library fall back from clone3, whose flags a filter cannot inspect.
    let refusal = SeccompAction::Errno(libc::ENOSYS.unsigned_abs());
    let architecture = TargetArch::try_from(std::env::consts::ARCH)?;
    let program: BpfProgram =
        SeccompFilter::new(rules, refusal, SeccompAction::Allow, architecture)?.try_into()?;
    seccompiler::apply_filter(&program)
}
