//! Kinds and states of devices, and their shared use.

use std::fs::{self, File, Permissions};
use std::io::Write;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::os::unix::net::UnixListener;
use std::thread;

use rustix::process::{Uid, geteuid};
use rustix::termios::{OptionalActions, tcgetattr, tcsetattr};
use tempfile::TempDir;

use super::proxy::{Request, intercept, relay};
use super::skip::skip;
use super::swtpm::Swtpm;
use super::{PIN, seal, unseal};
use crate::Error;
use crate::wire::Command;

#[test]
fn a_hundred_unseals_by_concurrent_clients_leak_no_handle() {
    let Some(tpm) = Swtpm::start() else { return };
    let sealed = seal(&tpm.socket, "7", Some(PIN)).unwrap();
    thread::scope(|scope| {
        for _ in 0..5 {
            scope.spawn(|| (0..20).for_each(|_| unseal(&tpm.socket, &sealed, Some(PIN)).unwrap()));
        }
    });
    assert_eq!((tpm.lockout_counter(), tpm.handles().as_str()), (0, ""));
}

#[test]
fn other_paths_are_refused_and_left_unchanged() {
    let folder = TempDir::new().unwrap();
    let [file, link, absent] = ["file", "link", "absent\x1b"].map(|name| folder.path().join(name));
    fs::write(&file, "content").unwrap();
    symlink(&file, &link).unwrap();
    for path in [&file, &link, folder.path()] {
        assert_fails!(seal(path, "none", None), Error::NotADevice(_));
    }
    assert_eq!(fs::read_to_string(&file).unwrap(), "content");
    let error = seal(&absent, "none", None).unwrap_err();
    assert!(matches!(error, Error::Absent(_)) && !absent.exists());
    assert!(!error.to_string().contains('\x1b'));
}

#[test]
fn a_denied_permission_is_explained() {
    let folder = TempDir::new().unwrap();
    let socket = folder.path().join("tpm");
    let _listener = UnixListener::bind(&socket).unwrap();
    fs::set_permissions(&socket, Permissions::from_mode(0o000)).unwrap();
    // Linux keeps credentials for each thread, and new threads inherit them.
    let as_ordinary_user = thread::spawn(move || {
        if geteuid().is_root() {
            rustix::thread::set_thread_uid(Uid::from_raw(65534)).ok()?;
        }
        Some(seal(&socket, "none", None))
    });
    match as_ordinary_user.join().unwrap() {
        Some(outcome) => assert_fails!(outcome, Error::PermissionDenied(_)),
        None => skip("root cannot become another user"),
    }
}

#[test]
fn a_tpm_that_is_not_ready_is_explained() {
    let Some(mut tpm) = Swtpm::start_with("--tpm2 --flags not-need-init") else {
        return;
    };
    assert_fails!(seal(&tpm.socket, "none", None), Error::NotStarted);
    tpm.run("tpm2_startup --clear");
    seal(&tpm.socket, "none", None).unwrap();
    tpm.kill();
    assert_fails!(seal(&tpm.socket, "none", None), Error::Io(..));

    let tpm = Swtpm::start_with("--tpm2").unwrap();
    assert_fails!(seal(&tpm.socket, "none", None), Error::Failed);
    let tpm = Swtpm::start_with("--flags startup-clear").unwrap();
    assert_fails!(seal(&tpm.socket, "none", None), Error::Version);
}

#[test]
fn a_character_device_works_and_keeps_the_handles_of_others() {
    let Some(tpm) = Swtpm::start() else { return };
    // A pseudoterminal in raw mode stands in for the kernel's device.
    let seal_on_device = || {
        let pty = nix::pty::openpty(None, None).unwrap();
        let mut settings = tcgetattr(&pty.slave).unwrap();
        settings.make_raw();
        tcsetattr(&pty.slave, OptionalActions::Now, &settings).unwrap();
        let device = fs::read_link(format!("/proc/self/fd/{}", pty.slave.as_raw_fd())).unwrap();
        let (master, socket) = (File::from(pty.master), &tpm.socket);
        thread::scope(|scope| {
            scope.spawn(move || relay(master, socket, |mut request| Some(request.forward())));
            let outcome = seal(&device, "7", Some(PIN));
            // Ends the relay even if another test's child process has inherited the terminal.
            File::from(pty.slave).write_all(&[0; 10]).unwrap();
            outcome
        })
    };
    let hang_up =
        |mut request: Request<'_>| (!request.is(Command::Unseal)).then(|| request.forward());
    let outcome = intercept(&tpm, hang_up, |device| seal(device, "none", None));
    assert_fails!(outcome, Error::Closed);
    let abandoned = tpm.handles();
    assert_fails!(seal_on_device(), Error::Full);
    assert_eq!(tpm.handles(), abandoned);
    tpm.run("tpm2_flushcontext -t");
    tpm.run("tpm2_flushcontext -l");
    unseal(&tpm.socket, &seal_on_device().unwrap(), Some(PIN)).unwrap();
}
