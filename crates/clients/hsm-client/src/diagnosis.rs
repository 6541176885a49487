//! Explains why an HSM cannot be reached, and how to fix it. No message contains a secret.

use std::io::{self, ErrorKind};

use crate::{Cluster, Endpoint};

/// The HSM is not the configured one.
pub(crate) const UNTRUSTED: &str =
    "the HSM's identity does not match the configuration; check `ca` or `key`";

/// Prefixes a cause with the socket or address that it concerns.
pub(crate) fn with_endpoint(endpoint: &Endpoint, cause: &str) -> String {
    match endpoint {
        Endpoint::Socket(path) => format!("{}: {cause}", path.display()),
        Endpoint::Address { address, .. } => format!("{address}: {cause}"),
    }
}

/// Explains an error while connecting or during the TLS handshake.
pub(crate) fn connect_error(endpoint: &Endpoint, error: &io::Error) -> String {
    let tls = error.get_ref().and_then(|inner| inner.downcast_ref());
    if let Some(rustls::Error::InvalidCertificate(_)) = tls {
        return UNTRUSTED.to_owned();
    }
    let cause = match error.kind() {
        ErrorKind::PermissionDenied if error.raw_os_error().is_none() => {
            "the socket belongs to another user; configure `ca` to verify the HSM"
        }
        ErrorKind::PermissionDenied if matches!(endpoint, Endpoint::Socket(_)) => {
            "permission denied; this user must be in the group of the server's [hsm] sockets"
        }
        ErrorKind::NotFound => {
            "no such socket or folder; check the path, and that the server is running"
        }
        ErrorKind::InvalidFilename => {
            "the path is too long for a socket; reach the folder through a shorter symbolic link"
        }
        ErrorKind::ConnectionRefused => {
            "connection refused; check that the server is running and listens there"
        }
        ErrorKind::TimedOut | ErrorKind::WouldBlock => {
            "timed out; check that the server is reachable and unsealed"
        }
        _ if is_closed(error) => closed_by_server(endpoint),
        _ => return error.to_string(),
    };
    cause.to_owned()
}

/// Whether the peer closed the connection.
pub(crate) fn is_closed(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::UnexpectedEof
            | ErrorKind::ConnectionReset
            | ErrorKind::ConnectionAborted
            | ErrorKind::BrokenPipe
    )
}

fn closed_by_server(endpoint: &Endpoint) -> &'static str {
    match endpoint {
        Endpoint::Socket(_) => {
            "the server closed the connection; `strongroom status` shows the state of its HSMs"
        }
        Endpoint::Address { cluster: None, .. } => {
            "the server has no active HSM for this cluster, or cannot determine the cluster; check `strongroom status`, or configure the cluster's `id`"
        }
        Endpoint::Address { .. } => {
            "the server has no active HSM for this cluster id; check the id and `strongroom status`"
        }
    }
}

/// Explains a connection that ends right after the handshake. In TLS 1.3, that is when a client
/// learns that its certificate was rejected.
pub(crate) fn rejection(cluster: &Cluster) -> &'static str {
    match cluster.identity {
        None => {
            "the HSM closed the connection; if the cluster enforces mTLS, configure a client certificate"
        }
        Some(_) => {
            "the HSM closed the connection; check that the client certificate has not expired and \
             is signed by a registered trust anchor"
        }
    }
}

/// Explains why the configured folders yield no socket.
pub(crate) fn empty_folders(cluster: &Cluster) -> Option<String> {
    let endpoint @ Endpoint::Socket(folder) = cluster.endpoints.first()? else {
        return None;
    };
    Some(match std::fs::read_dir(folder) {
        Err(error) => with_endpoint(endpoint, &connect_error(endpoint, &error)),
        Ok(_) => with_endpoint(
            endpoint,
            "no HSM is active here; `strongroom status` shows whether they are sealed, uninitialized or zeroized",
        ),
    })
}
