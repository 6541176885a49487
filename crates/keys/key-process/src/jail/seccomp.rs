//! The system calls that a sandboxed key process may make. Any other call kills it. No allowed call
//! creates a process, opens a file, creates a socket, or maps executable memory.

use std::collections::BTreeMap;

use libc::c_long;
use seccompiler::{
    BackendError, BpfProgram, Error, SeccompAction, SeccompCmpArgLen, SeccompCmpOp,
    SeccompCondition, SeccompFilter, SeccompRule, TargetArch,
};

use super::Contacts;

/// Calls that are allowed with any arguments.
const UNRESTRICTED: &[c_long] = &[
    // For the sockets. recvmsg and sendmsg are not allowed, because they would only add the passing
    // of descriptors.
    libc::SYS_read,
    libc::SYS_recvfrom,
    libc::SYS_write,
    // Closes the descriptor of scratch memory after mapping it.
    libc::SYS_close,
    // Scratch memory is mapped and unmapped on demand, because 64 MiB for Argon2id is too much to
    // keep.
    libc::SYS_memfd_secret,
    libc::SYS_munmap,
    // The C library grows its own heap for thread-local bookkeeping. All other allocations come
    // from the arena.
    libc::SYS_brk,
    libc::SYS_getrandom,
    // The vDSO usually answers without a system call, but not for every clock source.
    libc::SYS_clock_gettime,
    libc::SYS_sched_yield,
    // abort() calls getpid and gettid before it raises its signal.
    libc::SYS_getpid,
    libc::SYS_gettid,
    libc::SYS_rt_sigprocmask,
    // Needed to return from the stack overflow handler, and to remove its stack.
    libc::SYS_rt_sigreturn,
    libc::SYS_sigaltstack,
    // The kernel's own way to resume a wait after SIGSTOP and SIGCONT.
    libc::SYS_restart_syscall,
    libc::SYS_exit_group,
];

/// Additional calls for a process that accepts connections from applications. It still cannot
/// create or connect a socket, or receive a descriptor.
const FOR_APPLICATIONS: &[c_long] = &[
    libc::SYS_accept4,
    libc::SYS_epoll_pwait,
    libc::SYS_epoll_ctl,
];

/// Applies the filter to all threads of the process.
pub(super) fn apply(contacts: Contacts) -> Result<(), Error> {
    seccompiler::apply_filter_all_threads(&program(contacts)?)
}

fn program(contacts: Contacts) -> Result<BpfProgram, Error> {
    let arch = TargetArch::try_from(std::env::consts::ARCH)?;
    let filter = SeccompFilter::new(
        rules(contacts)?,
        SeccompAction::KillProcess,
        SeccompAction::Allow,
        arch,
    )?;
    Ok(filter.try_into()?)
}

fn rules(contacts: Contacts) -> Result<BTreeMap<i64, Vec<SeccompRule>>, BackendError> {
    let besides: &[c_long] = match contacts {
        Contacts::Service => &[],
        Contacts::Applications => FOR_APPLICATIONS,
    };
    let freely = UNRESTRICTED.iter().chain(besides);
    let mut rules: BTreeMap<i64, Vec<SeccompRule>> =
        freely.map(|call| (*call, Vec::new())).collect();
    rules.insert(libc::SYS_mmap, vec![not_executable()?]);
    rules.insert(libc::SYS_mprotect, vec![not_executable()?]);
    rules.insert(libc::SYS_madvise, advices()?);
    rules.insert(libc::SYS_futex, vec![private_futex()?]);
    rules.insert(libc::SYS_sendto, vec![to_its_peer()?]);
    rules.insert(libc::SYS_ftruncate, vec![not_standard_error()?]);
    rules.insert(libc::SYS_fcntl, vec![get_descriptor_flags()?]);
    rules.insert(libc::SYS_tgkill, vec![abort_itself()?]);
    if matches!(contacts, Contacts::Applications) {
        rules.insert(libc::SYS_getsockopt, vec![peer_credentials()?]);
    }
    Ok(rules)
}

/// Allows only protection bits without PROT_EXEC, so that no new code can be mapped.
fn not_executable() -> Result<SeccompRule, BackendError> {
    let executable = mask(libc::PROT_EXEC);
    SeccompRule::new(vec![word(2, SeccompCmpOp::MaskedEq(executable), 0)?])
}

/// Allows the advice that allocators and scratch memory need. MADV_DODUMP and MADV_KEEPONFORK are
/// excluded, because they would remove a protection.
fn advices() -> Result<Vec<SeccompRule>, BackendError> {
    [
        libc::MADV_DONTNEED,
        libc::MADV_DONTNEED_LOCKED,
        libc::MADV_FREE,
        libc::MADV_DONTDUMP,
        libc::MADV_DONTFORK,
        libc::MADV_WIPEONFORK,
    ]
    .into_iter()
    .map(|advice| SeccompRule::new(vec![word(2, SeccompCmpOp::Eq, mask(advice))?]))
    .collect()
}

/// Allows only private futexes. A shared futex could reach other processes, and does not work in
/// secret memory anyway.
fn private_futex() -> Result<SeccompRule, BackendError> {
    let private = mask(libc::FUTEX_PRIVATE_FLAG);
    SeccompRule::new(vec![word(1, SeccompCmpOp::MaskedEq(private), private)?])
}

/// Allows sendto only without an address, so that data goes only to the socket's connected peer.
fn to_its_peer() -> Result<SeccompRule, BackendError> {
    SeccompRule::new(vec![SeccompCondition::new(
        4,
        SeccompCmpArgLen::Qword,
        SeccompCmpOp::Eq,
        0,
    )?])
}

/// Allows sizing scratch memory, but not truncating standard error, which may be a log file.
fn not_standard_error() -> Result<SeccompRule, BackendError> {
    SeccompRule::new(vec![word(0, SeccompCmpOp::Ne, 2)?])
}

/// Allows only F_GETFD, with which the standard library asserts that a descriptor is open before it
/// closes it.
fn get_descriptor_flags() -> Result<SeccompRule, BackendError> {
    SeccompRule::new(vec![word(1, SeccompCmpOp::Eq, mask(libc::F_GETFD))?])
}

/// Allows only SIGABRT to this process itself, which abort() sends.
fn abort_itself() -> Result<SeccompRule, BackendError> {
    let own = u64::from(std::process::id());
    SeccompRule::new(vec![
        word(0, SeccompCmpOp::Eq, own)?,
        word(2, SeccompCmpOp::Eq, mask(libc::SIGABRT))?,
    ])
}

/// Allows getsockopt only to learn the user and the process at the other end of a connection.
fn peer_credentials() -> Result<SeccompRule, BackendError> {
    SeccompRule::new(vec![
        word(1, SeccompCmpOp::Eq, mask(libc::SOL_SOCKET))?,
        word(2, SeccompCmpOp::Eq, mask(libc::SO_PEERCRED))?,
    ])
}

fn word(
    argument: u8,
    operator: SeccompCmpOp,
    value: u64,
) -> Result<SeccompCondition, BackendError> {
    SeccompCondition::new(argument, SeccompCmpArgLen::Dword, operator, value)
}

/// Converts a constant of the C headers, which is an `int` and never negative.
fn mask(flag: libc::c_int) -> u64 {
    u64::from(flag.unsigned_abs())
}
