use std::io;

use super::explain;

#[test]
fn the_advice_depends_on_the_error_and_the_kernel() {
    for (code, release, expected) in [
        (libc::ENOSYS, "5.10.0-32-amd64", "upgrade to 5.14"),
        (libc::EPERM, "5.4.0", "upgrade to 5.14"),
        (libc::ENOSYS, "5.14.0-427.el9", "secretmem.enable=1"),
        (libc::ENOSYS, "6.1.0-40-amd64", "secretmem.enable=1"),
        (libc::ENOSYS, "6.5-rc1", "CONFIG_SECRETMEM"),
        (libc::ENOSYS, "6.12.1", "CONFIG_SECRETMEM"),
        (libc::EPERM, "6.1.0-40-amd64", "a seccomp filter denies"),
        (libc::EMFILE, "7.0.0", "os error 24"),
    ] {
        let advice = explain(&io::Error::from_raw_os_error(code), release);
        assert!(advice.contains(expected), "{release}: {advice}");
        assert!(!advice.contains("MEMLOCK"), "{advice}");
    }
}
