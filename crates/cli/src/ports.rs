//! Explains why a server cannot listen on an address.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;

/// Returns the cause of a failed `bind`, and its remedy.
pub(crate) fn explain(address: SocketAddr, error: &io::Error) -> String {
    match error.kind() {
        ErrorKind::AddrInUse => format!(
            "{address} is in use by another program; stop it (`ss -ltnp` lists listeners), or \
             choose another port"
        ),
        ErrorKind::PermissionDenied => {
            format!("this user may not listen on {address}; choose a port above 1023")
        }
        ErrorKind::AddrNotAvailable => format!(
            "cannot listen on {address}, which is not an address of this machine; use one of its \
             addresses, or 0.0.0.0:{} for all",
            address.port()
        ),
        _ => format!("cannot listen on {address}: {error}"),
    }
}
