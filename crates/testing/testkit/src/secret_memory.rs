//! Gives a test its own allowance of secret memory. Some kernels charge secret memory to the real
//! user id, so concurrent tests would otherwise take it from each other.

use rustix::process::{Uid, geteuid};
use rustix::thread::{
    CapabilitiesSecureBits, gettid, set_capabilities_secure_bits, set_thread_res_uid,
};

/// Runs `start` with a real user id of its own, which the processes that it starts inherit. The
/// effective user stays root. Without root, it runs `start` unchanged.
pub fn with_own_secret_memory<T: Send>(start: impl FnOnce() -> T + Send) -> T {
    // It must not inherit the other user id.
    crate::tether::watchdog();
    let runtime = tokio::runtime::Handle::try_current();
    let switched = || {
        let _runtime = runtime.as_ref().map(tokio::runtime::Handle::enter);
        if geteuid().is_root() {
            // Otherwise access(2), which SQLite uses, would check the real user's permissions.
            set_capabilities_secure_bits(CapabilitiesSecureBits::NO_SETUID_FIXUP)
                .expect("securebits");
            let user = 20_000 + gettid().as_raw_nonzero().get().unsigned_abs() % 40_000;
            set_thread_res_uid(Uid::from_raw(user), Uid::ROOT, Uid::ROOT).expect("a real user id");
        }
        start()
    };
    let result = std::thread::scope(|scope| scope.spawn(switched).join());
    result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}
