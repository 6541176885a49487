//! Looking up names of hosts in a static binary. Its C library must never load parts of the machine's own, as /etc/nsswitch.conf
//! would have it do: of another version they end the process.

/// Has names looked up in /etc/hosts and by DNS, and nowhere else. To be called before there are threads. A binary that is not
/// static uses the machine's C library, and looks up names as the machine does.
pub fn stay_inside() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    if is_static() {
        use std::ffi::{c_char, c_int};

        unsafe extern "C" {
            fn __nss_configure_lookup(database: *const c_char, sources: *const c_char) -> c_int;
        }
        // SAFETY: both are C strings that live as long as the program, and no other thread looks anything up.
        let refused = unsafe { __nss_configure_lookup(c"hosts".as_ptr(), c"files dns".as_ptr()) };
        debug_assert_eq!(refused, 0);
    }
}

/// `cfg(target_feature = "crt-static")` cannot tell, because only the program's own crate is compiled
/// with that flag.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
fn is_static() -> bool {
    // SAFETY: the call has no preconditions. getauxval(3): this is the address of the dynamic linker.
    unsafe { libc::getauxval(libc::AT_BASE) == 0 }
}
