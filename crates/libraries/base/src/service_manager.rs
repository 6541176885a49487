//! Tells systemd that a service of `Type=notify` has started (sd_notify(3)).

use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;

/// The variable that names the service manager's socket. Child processes must not inherit it.
pub const SOCKET_VARIABLE: &str = "NOTIFY_SOCKET";
const SEND_TIMEOUT: Duration = Duration::from_secs(5);

/// Reports that this process is ready. Does nothing without a service manager.
///
/// # Errors
/// The socket does not accept the message.
pub fn notify_ready() -> io::Result<()> {
    let name = std::env::var_os(SOCKET_VARIABLE).unwrap_or_default();
    let address = match name.as_bytes() {
        [] => return Ok(()),
        [b'@', name @ ..] => SocketAddr::from_abstract_name(name)?,
        _ => SocketAddr::from_pathname(&name)?,
    };
    let socket = UnixDatagram::unbound()?;
    socket.set_write_timeout(Some(SEND_TIMEOUT))?;
    socket.send_to_addr(b"READY=1\n", &address).map(drop)
}
