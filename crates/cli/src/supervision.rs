//! What long-running commands owe their service manager: readiness, and surviving its signals.

use std::io;

use nix::sys::signal::{SigSet, Signal};
use strongroom_base::service_manager;
use tokio::signal::unix::{self, SignalKind};
use tokio::sync::oneshot;

/// The commands that call [`reload_requests`].
pub(crate) const RELOADING_COMMANDS: [&str; 4] = ["serve", "s3", "kmip", "kubernetes"];

/// Keeps SIGHUP pending until it is handled. Call it before any thread starts.
pub(crate) fn defer_reloads() {
    // pthread_sigmask(3) fails only for an invalid operation.
    let _infallible = SigSet::from(Signal::SIGHUP).thread_block();
}

/// Undoes [`defer_reloads`].
pub(crate) fn deliver_reloads() -> io::Result<()> {
    Ok(SigSet::from(Signal::SIGHUP).thread_unblock()?)
}

/// Handles SIGHUP for the rest of the process, even if the result is dropped.
pub(crate) fn reload_requests() -> io::Result<unix::Signal> {
    let requests = unix::signal(SignalKind::hangup())?;
    deliver_reloads()?;
    Ok(requests)
}

/// Lets a child outlive a signal to all processes of the service: the server needs it for an
/// orderly stop. It ends when the server closes its socket. Call it before any thread starts.
pub(crate) fn leave_signals_to_parent() -> nix::Result<()> {
    SigSet::from_iter([Signal::SIGTERM, Signal::SIGINT, Signal::SIGHUP]).thread_block()
}

/// Reports that signal handlers are installed and listeners are bound.
pub(crate) fn notify_ready() {
    if let Err(error) = service_manager::notify_ready() {
        tracing::warn!(%error, "cannot report readiness to the socket in NOTIFY_SOCKET");
    }
}

/// Completes when standard input is closed.
pub(crate) async fn stdin_closed() {
    let (sender, receiver) = oneshot::channel::<()>();
    // Not a thread of the runtime, whose shutdown would wait for the read.
    std::thread::spawn(move || {
        // No input is expected.
        let _ = std::io::copy(&mut std::io::stdin().lock(), &mut std::io::sink());
        drop(sender);
    });
    let _ = receiver.await;
}
