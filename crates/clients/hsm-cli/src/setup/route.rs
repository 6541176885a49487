//! The way from this machine to the HSMs of a new cluster, which is checked before they exist.

use std::fs;
use std::io::{self, ErrorKind};
use std::net::{SocketAddr, TcpStream, ToSocketAddrs};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf, absolute};
use std::time::Duration;

use rustix::net::SocketAddrUnix;
use rustix::process::{getegid, geteuid, getgroups};
use strongroom_hsm_client::Endpoint;

use super::cluster::ABSENT_CLUSTER;
use crate::BoxError;
use crate::response::CommandError;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// A file name as long as that of an HSM's socket.
const SOCKET: &str = "hsm-setupchecks.sock";
/// The default folder of sockets, which a server creates in its data folder for its first HSM.
const DEFAULT_FOLDER: &str = "hsm";

/// Where the HSMs will be.
pub(super) enum Route {
    /// At the values of `--address`.
    Given(Vec<String>),
    /// In the folder of the local server. If the endpoint turns out to be another server's, at its
    /// host.
    Local { sockets: PathBuf, host: String },
    /// At the host of the endpoint.
    Remote(String),
}

impl Route {
    /// Takes `addresses` if one of them can be reached, as a client then fails over to it. `api` has
    /// the addresses of the endpoint.
    pub(super) fn given(addresses: &[String], api: &[SocketAddr]) -> Result<Self, CommandError> {
        let mut causes = Vec::new();
        for address in addresses {
            let checked = match is_folder(address) {
                true => check_folder(Path::new(address)),
                false => check_listener(address, api),
            };
            match checked {
                Ok(()) => return Ok(Self::Given(addresses.to_vec())),
                Err(cause) => causes.push(cause.to_string()),
            }
        }
        Err(CommandError::new(format!(
            "The HSMs would be unreachable: {}. Correct --address, or the table [hsm] of the server",
            causes.join("; ")
        )))
    }

    /// Takes the `local` folder of sockets if it is usable, and else the listener on `host`.
    pub(super) fn find(
        local: Result<PathBuf, BoxError>,
        host: String,
    ) -> Result<Self, CommandError> {
        let local = match local.and_then(|sockets| check_folder(&sockets).map(|()| sockets)) {
            Ok(sockets) => return Ok(Self::Local { sockets, host }),
            Err(cause) => cause,
        };
        match check_listener(&host, &[]) {
            Ok(()) => Ok(Self::Remote(host)),
            Err(remote) => Err(CommandError::new(format!(
                "The HSMs would be unreachable: {local}; {remote}. Name the local server with --config or --data, or its [hsm] listener with --address"
            ))),
        }
    }

    /// Returns where the HSMs of the cluster `id` are, as `add-cluster` takes it.
    pub(super) fn addresses(&self, id: &str) -> Vec<String> {
        let of_cluster = |sockets: &Path| absolute(sockets.join(id)).ok();
        let text = |folder: PathBuf| folder.to_string_lossy().into_owned();
        match self {
            Self::Given(addresses) => {
                let resolve = |address: &String| {
                    let folder = of_cluster(Path::new(address)).filter(|_| is_folder(address));
                    folder.map_or_else(|| address.clone(), text)
                };
                addresses.iter().map(resolve).collect()
            }
            Self::Local { sockets, host } => {
                let folder = of_cluster(sockets).filter(|folder| folder.is_dir());
                vec![folder.map_or_else(|| host.clone(), text)]
            }
            Self::Remote(host) => vec![host.clone()],
        }
    }
}

/// Returns whether a value of `--address` is a folder of sockets.
pub(super) fn is_folder(address: &str) -> bool {
    address.contains('/') && !address.contains("://")
}

/// Fails unless this user could connect to a socket that the server creates below `sockets`.
fn check_folder(sockets: &Path) -> Result<(), BoxError> {
    let fault = |cause: &dyn std::fmt::Display| format!("{}: {cause}", sockets.display());
    let socket = absolute(sockets.join(ABSENT_CLUSTER).join(SOCKET))?;
    if SocketAddrUnix::new(socket).is_err() {
        return Err(fault(&"the path is too long for the socket of an HSM").into());
    }
    // The final dot requires a folder that this user may enter.
    let folder = match fs::metadata(sockets.join(".")) {
        Err(error) if error.kind() == ErrorKind::NotFound && sockets.ends_with(DEFAULT_FOLDER) => {
            fs::metadata(sockets.with_file_name("."))
        }
        other => other,
    };
    let folder = folder.map_err(|error| fault(&error))?;
    // A socket admits the server's user, and the group of this folder.
    let mut groups = getgroups()?.into_iter().chain([getegid()]);
    let is_admitted = [0, folder.uid()].contains(&geteuid().as_raw())
        || groups.any(|group| group.as_raw() == folder.gid());
    match is_admitted {
        true => Ok(()),
        false => Err(fault(&"this user is not in the group of the folder").into()),
    }
}

/// Fails unless `address` accepts a connection, and is none of `api`. The server listens even
/// before it has an HSM, but completes no handshake until then.
fn check_listener(address: &str, api: &[SocketAddr]) -> Result<(), BoxError> {
    let address = Endpoint::parse_address(address)?;
    let fault = |error: io::Error| format!("{address}: {error}");
    let mut failure = io::Error::from(ErrorKind::NotFound);
    for resolved in address.to_socket_addrs().map_err(fault)? {
        if api.contains(&resolved) {
            return Err(
                format!("{address} is the server's API, and not its [hsm] listener").into(),
            );
        }
        match TcpStream::connect_timeout(&resolved, CONNECT_TIMEOUT) {
            Ok(_) => return Ok(()),
            Err(error) => failure = error,
        }
    }
    Err(fault(failure).into())
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::check_listener;

    #[test]
    fn the_port_of_the_api_is_no_listener_of_hsms() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        check_listener(&address.to_string(), &[]).unwrap();
        let error = check_listener(&address.to_string(), &[address]).unwrap_err();
        assert!(error.to_string().contains("the server's API"), "{error}");
    }
}
