//! The Unix sockets for local clients: a folder per cluster, with a socket per HSM.

use std::fs;
use std::io::{self, ErrorKind, Write};
use std::os::fd::OwnedFd;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::Access;
use rustix::net::{
    AddressFamily, SocketAddrUnix, SocketFlags, SocketType, accept_with, bind, listen, socket_with,
};
use strongroom_base::access;
use strongroom_base::durable::Draft;

use super::socket_access;

/// The number of connections that may be pending while an HSM starts.
const BACKLOG: i32 = 64;
/// The file extension of a socket that clients must not use yet.
const UNPUBLISHED_EXTENSION: &str = "new";
/// The file extension that clients search for.
const PUBLISHED_EXTENSION: &str = "sock";

/// The configuration file of the PKCS#11 library.
const CONFIGURATION_FILE: &str = "pkcs11.toml";
/// The file name that the AWS CloudHSM User Guide uses.
const TRUST_ANCHOR_FILE: &str = "customerCA.crt";
const GROUP_READ: u32 = 0o040;

/// A listening SOCK_SEQPACKET socket. Dropping it removes its file.
pub(super) struct Socket {
    pub(super) listener: OwnedFd,
    path: PathBuf,
    /// The path once the socket is published.
    public_path: PathBuf,
    /// The folder in which new files get the right group.
    staging: PathBuf,
    /// The device and inode, which distinguish this file from a later one at the same path.
    file_id: (u64, u64),
}

impl Socket {
    /// Creates the unpublished socket of an HSM, accessible to the group of the folder `sockets`.
    pub(super) fn for_hsm(sockets: &Path, cluster: &str, hsm: &str) -> io::Result<Self> {
        let staging = socket_access::prepare(sockets, cluster).map_err(|error| {
            let text = format!(
                "[hsm] sockets: {}: {}",
                sockets.join(cluster).display(),
                access::explain(sockets, &error)
            );
            io::Error::new(error.kind(), text)
        })?;
        Self::bind_staged(staging, path(sockets, cluster, hsm))
    }

    /// Creates an unpublished socket without changing the permissions of its folder.
    pub(super) fn private(path: PathBuf) -> io::Result<Self> {
        let folder = path.parent().unwrap_or(Path::new(".")).to_owned();
        fs::create_dir_all(&folder)?;
        Self::bind_staged(folder, path)
    }

    /// Binds a socket that [`Socket::publish`] later moves to `path`. The socket of a previous
    /// server stays there until then, so that clients keep trying to reconnect.
    fn bind_staged(staging: PathBuf, path: PathBuf) -> io::Result<Self> {
        SocketAddrUnix::new(&path).map_err(|_| too_long(&path))?;
        let staged = staging
            .join(path.file_name().unwrap_or_default())
            .with_extension(UNPUBLISHED_EXTENSION);
        remove(&staged)?;
        let (family, kind) = (AddressFamily::UNIX, SocketType::SEQPACKET);
        let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
        let listener = socket_with(family, kind, flags, None)?;
        let address = SocketAddrUnix::new(&staged).map_err(|_| too_long(&path))?;
        bind(&listener, &address)?;
        let socket = Self {
            listener,
            file_id: file_id(&staged)?,
            path: staged,
            public_path: path,
            staging,
        };
        socket_access::share(&socket.path, 0o660)?;
        listen(&socket.listener, BACKLOG)?;
        Ok(socket)
    }

    /// Moves the socket to the path where clients find it. Idempotent.
    pub(super) fn publish(&mut self) -> io::Result<()> {
        self.move_to(self.public_path.clone())
    }

    /// Withdraws this socket and any that a previous server left, so that clients do not wait for
    /// an HSM that cannot answer.
    pub(super) fn unpublish(&mut self) -> io::Result<()> {
        self.move_to(self.public_path.with_extension(UNPUBLISHED_EXTENSION))?;
        self.reject_pending();
        remove(&self.public_path)
    }

    /// Closes the pending connections, so that their clients fail at once.
    pub(super) fn reject_pending(&self) {
        let accept = |_| accept_with(&self.listener, SocketFlags::CLOEXEC).ok();
        (0..=BACKLOG).map_while(accept).for_each(drop);
    }

    /// Writes the PKCS#11 configuration and the CA certificate of the cluster next to the socket.
    /// Files that an operator has edited are kept.
    pub(super) fn write_client_files(&self, cluster: &str, trust_anchor: &str) -> io::Result<()> {
        let configuration = format!(
            "[[cluster]]\nname = \"{cluster}\"\nid = \"{cluster}\"\nsockets = [\".\"]\nca = \"{TRUST_ANCHOR_FILE}\"\n"
        );
        self.write_client_file(TRUST_ANCHOR_FILE, trust_anchor)?;
        self.write_client_file(CONFIGURATION_FILE, &configuration)
    }

    fn write_client_file(&self, name: &str, text: &str) -> io::Result<()> {
        let path = self.public_path.with_file_name(name);
        if let Ok(metadata) = fs::metadata(&path) {
            let is_unedited = fs::read(&path).is_ok_and(|content| content == text.as_bytes());
            if metadata.mode() & GROUP_READ != 0 || !is_unedited {
                return Ok(());
            }
        }
        // Several HSMs may start at once.
        let staged = format!(
            "{}.{name}",
            self.public_path.file_stem().unwrap_or_default().display()
        );
        let mut draft = Draft::at(self.staging.join(staged), &path)?;
        draft.write_all(text.as_bytes())?;
        socket_access::share(draft.path(), 0o640)?;
        draft.replace()
    }

    fn move_to(&mut self, path: PathBuf) -> io::Result<()> {
        if self.path != path {
            fs::rename(&self.path, &path)?;
            self.path = path;
        }
        Ok(())
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        // A successor may already have replaced the file. It also cleans up if this fails.
        if file_id(&self.path).is_ok_and(|id| id == self.file_id) {
            let _ = fs::remove_file(&self.path);
        }
    }
}

fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// Fails if this process could not create a socket at `path`, with its missing folders.
pub(crate) fn check_socket_path(path: &Path) -> io::Result<()> {
    SocketAddrUnix::new(path).map_err(|_| too_long(path))?;
    let existing = path.ancestors().find(|folder| folder.exists());
    // The final dot makes a file in the place of a folder fail.
    let folder = existing.unwrap_or(Path::new(".")).join(".");
    rustix::fs::access(&folder, Access::WRITE_OK | Access::EXEC_OK).map_err(|errno| {
        let cause = access::explain(&folder, &errno.into());
        io::Error::other(format!("[hsm] sockets: {}: {cause}", folder.display()))
    })
}

/// Removes the sockets of a previous server. No HSM answers until operators unseal this one.
pub fn remove_stale_sockets(folder: &Path) {
    let entries = |folder: &Path| fs::read_dir(folder).into_iter().flatten().flatten();
    let files = entries(folder).flat_map(|cluster| entries(&cluster.path()));
    for socket in files.map(|file| file.path()) {
        if socket
            .extension()
            .is_some_and(|name| name == PUBLISHED_EXTENSION)
        {
            // A failure only makes clients wait a few seconds longer.
            let _removed = remove(&socket);
        }
    }
}

fn file_id(path: &Path) -> io::Result<(u64, u64)> {
    let metadata = fs::symlink_metadata(path)?;
    Ok((metadata.dev(), metadata.ino()))
}

fn too_long(path: &Path) -> io::Error {
    let text = format!(
        "{} is too long for a socket; set a shorter folder in [hsm]",
        path.display()
    );
    io::Error::new(ErrorKind::InvalidInput, text)
}

/// Returns the ids of the clusters that have a folder.
pub(super) fn cluster_folders(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let folders = entries.filter(|entry| entry.path().join(CONFIGURATION_FILE).is_file());
    let names = folders.filter_map(|entry| entry.file_name().into_string().ok());
    names.filter(|name| name.starts_with("cluster-")).collect()
}

/// Removes the folder of a deleted cluster.
pub(super) fn remove_cluster_folder(folder: &Path, cluster: &str) -> io::Result<()> {
    match fs::remove_dir_all(folder.join(cluster)) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// Returns the path of an HSM's published socket.
pub(super) fn path(folder: &Path, cluster: &str, hsm: &str) -> PathBuf {
    folder
        .join(cluster)
        .join(format!("{hsm}.{PUBLISHED_EXTENSION}"))
}

#[cfg(test)]
mod tests;
