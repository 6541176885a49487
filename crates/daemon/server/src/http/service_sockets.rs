//! Unix sockets that trust their clients, because the permissions of their folders exclude everyone
//! else. A service's socket is for the server's own user, and any client of it is authenticated as
//! that service. A socket that others could reach is never served.

use std::fs::{self, Permissions};
use std::io::{Error, ErrorKind, Result};
use std::os::unix::fs::{FileTypeExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustix::fs::Access;
use strongroom_policy::Principal;
use strongroom_store::{folder_of, make_folder};
use tokio::net::{UnixListener, UnixStream};

/// The maximum number of service sockets.
pub const SERVICE_SOCKETS_MAX: usize = 32;
/// The longest path of a socket: sockaddr_un has room for 108 bytes with the final zero.
pub const PATH_BYTES_MAX: usize = 107;
const NOT_A_SOCKET: &str = "the path exists and is not a socket";

/// The users who can connect to a socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// Only the user of this process.
    Owner,
    /// The user of this process, and the group of the socket's folder.
    Group,
}

/// The listening socket of a service.
#[derive(Debug)]
pub struct ServiceSocket {
    principal: Arc<str>,
    listener: UnixListener,
}

impl ServiceSocket {
    /// Listens at `path` for the service `principal`, such as `s3.amazonaws.com`. A stale socket is
    /// removed, and a missing folder is created with mode 0700.
    ///
    /// # Errors
    /// Fails if `principal` is not a service principal, if others can enter the folder, or if the
    /// path is in use or too long.
    pub fn bind(principal: &str, path: &Path) -> Result<Self> {
        bind(principal, path).map_err(|error| describe(principal, path, &error))
    }

    /// Returns the service principal.
    pub(crate) fn principal(&self) -> Arc<str> {
        Arc::clone(&self.principal)
    }

    /// Returns whether this is the socket of the S3 gateway.
    pub(crate) fn is_for_s3(&self) -> bool {
        &*self.principal == strongroom_aws::s3::PRINCIPAL
    }

    /// Waits for a connection of the server's own user, or of root.
    pub(crate) async fn accept(&self) -> Result<UnixStream> {
        let (stream, _) = self.listener.accept().await?;
        let peer = stream.peer_cred()?.uid();
        if peer != 0 && peer != own_user() {
            return Err(refused(
                "the client runs as neither the server's user nor root",
            ));
        }
        Ok(stream)
    }
}

/// Binds the sockets of all services, which are given as pairs of principal and path.
///
/// # Errors
/// Fails if there are more than [`SERVICE_SOCKETS_MAX`], or if one cannot be bound.
pub fn bind_all(services: &[(String, PathBuf)]) -> Result<Vec<ServiceSocket>> {
    check_count(services)?;
    let all = services.iter();
    all.map(|(principal, path)| ServiceSocket::bind(principal, path))
        .collect()
}

/// Checks the sockets of all services without binding them, so a running server is not disturbed.
///
/// # Errors
/// As [`bind_all`], except that a socket in use by another process is no error.
pub fn check_all(services: &[(String, PathBuf)]) -> Result<()> {
    check_count(services)?;
    for (principal, path) in services {
        let checked = match services.iter().filter(|(_, other)| other == path).count() {
            1 => check(principal, path),
            _ => Err(invalid("another service has the same path")),
        };
        checked.map_err(|error| describe(principal, path, &error))?;
    }
    Ok(())
}

/// Listens at `path` for only the users that `reach` names. A stale socket is removed first.
///
/// # Errors
/// Fails if others can enter the folder, if the path is in use or too long, or if the socket cannot
/// be assigned to the folder's group.
pub fn listen(path: &Path, reach: Reach) -> Result<UnixListener> {
    let path = std::path::absolute(path)?;
    check_length(&path)?;
    let folder = path.parent().unwrap_or(&path);
    check_folder(folder, reach)?;
    clear(&path)?;
    // The socket has its default mode until it is set below. The folder's permissions exclude
    // others meanwhile.
    let listener = UnixListener::bind(&path)?;
    let mode = match reach {
        Reach::Owner => 0o600,
        Reach::Group => {
            give_to_group(&path, fs::metadata(folder)?.gid())?;
            0o660
        }
    };
    fs::set_permissions(&path, Permissions::from_mode(mode))?;
    Ok(listener)
}

/// Returns whether this process's user owns `folder`, and only the users that `reach` names can
/// enter it.
///
/// # Errors
/// Fails if the folder's metadata cannot be read, for example because it does not exist.
pub fn keeps_others_out(folder: &Path, reach: Reach) -> Result<bool> {
    let found = fs::metadata(folder)?;
    // The permission bits that the folder must not have. They include the group's write permission,
    // with which the group could replace the socket with its own.
    let others = match reach {
        Reach::Owner => 0o077,
        Reach::Group => 0o027,
    };
    Ok(found.is_dir() && found.mode() & others == 0 && found.uid() == own_user())
}

/// Assigns the socket to `group`. In a folder with the set-group-ID bit, it already has that group.
fn give_to_group(path: &Path, group: u32) -> Result<()> {
    if fs::metadata(path)?.gid() == group {
        return Ok(());
    }
    std::os::unix::fs::chown(path, None, Some(group)).map_err(|_| {
        refused("cannot assign it to the group of its folder, which must have mode 2750")
    })
}

fn bind(principal: &str, path: &Path) -> Result<ServiceSocket> {
    let principal = parse_principal(principal)?;
    // Create the socket's folder if it is missing. A volume that two containers share belongs to
    // root, so the socket needs a folder of the server's user within it.
    make_folder(folder_of(path))?;
    Ok(ServiceSocket {
        principal,
        listener: listen(path, Reach::Owner)?,
    })
}

fn check(principal: &str, path: &Path) -> Result<()> {
    parse_principal(principal)?;
    check_length(&std::path::absolute(path)?)?;
    let folder = folder_of(path);
    if !folder.try_exists()? {
        return Ok(rustix::fs::access(folder_of(folder), Access::WRITE_OK)?);
    }
    check_folder(folder, Reach::Owner)?;
    match fs::symlink_metadata(path) {
        Ok(found) if !found.file_type().is_socket() => Err(invalid(NOT_A_SOCKET)),
        _ => Ok(()),
    }
}

fn parse_principal(text: &str) -> Result<Arc<str>> {
    match Principal::parse("Service", text) {
        Some(Principal::Service(principal)) => Ok(principal.into()),
        _ => Err(invalid("no service has this name")),
    }
}

fn check_count(services: &[(String, PathBuf)]) -> Result<()> {
    if services.len() > SERVICE_SOCKETS_MAX {
        let text = format!("more than {SERVICE_SOCKETS_MAX} services");
        return Err(Error::new(ErrorKind::InvalidInput, text));
    }
    Ok(())
}

fn check_length(path: &Path) -> Result<()> {
    if path.as_os_str().len() > PATH_BYTES_MAX {
        return Err(invalid("the path is too long for a Unix socket"));
    }
    Ok(())
}

fn check_folder(folder: &Path, reach: Reach) -> Result<()> {
    if !keeps_others_out(folder, reach)? {
        return Err(refused(match reach {
            Reach::Owner => "its folder must be owned by the server's user and have mode 0700",
            Reach::Group => "its folder must be owned by the server's user and have mode 2750",
        }));
    }
    Ok(())
}

fn describe(principal: &str, path: &Path, error: &Error) -> Error {
    let text = format!("the socket {} of {principal}: {error}", path.display());
    Error::new(error.kind(), text)
}

/// Removes a stale socket. Fails if `path` is another kind of file, or if a process listens on it.
fn clear(path: &Path) -> Result<()> {
    let found = match fs::symlink_metadata(path) {
        Ok(found) => found,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(error),
    };
    if !found.file_type().is_socket() {
        return Err(invalid(NOT_A_SOCKET));
    }
    if std::os::unix::net::UnixStream::connect(path).is_ok() {
        return Err(Error::new(
            ErrorKind::AddrInUse,
            "another process is already listening on it",
        ));
    }
    fs::remove_file(path)
}

fn own_user() -> u32 {
    rustix::process::geteuid().as_raw()
}

fn invalid(text: &str) -> Error {
    Error::new(ErrorKind::InvalidInput, text)
}

fn refused(text: &str) -> Error {
    Error::new(ErrorKind::PermissionDenied, text)
}

#[cfg(test)]
mod tests;
