//! Where applications of this machine find HSMs: a folder for each cluster, and in it a socket for each HSM.

use std::fs;
use std::io::{self, ErrorKind};
use std::os::fd::OwnedFd;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::net::{
    AddressFamily, SocketAddrUnix, SocketFlags, SocketType, accept_with, bind, listen, socket_with,
};

use super::socket_access;

/// Connections that may wait for an HSM while it starts.
const BACKLOG: i32 = 64;
/// What the socket of an HSM is called that answers nobody yet.
const UNPUBLISHED_EXTENSION: &str = "new";
/// How the names of others end.
const PUBLISHED_EXTENSION: &str = "sock";

/// What the PKCS#11 library reads.
const CONFIGURATION_FILE: &str = "pkcs11.toml";
/// As AWS's guide calls it.
const TRUST_ANCHOR_FILE: &str = "customerCA.crt";
const GROUP_READ: u32 = 0o040;

/// A listening SOCK_SEQPACKET socket. Its file goes with it.
pub(super) struct Socket {
    pub(super) listener: OwnedFd,
    path: PathBuf,
    /// Where applications will find it.
    public_path: PathBuf,
    /// The folder in which new files get the right group.
    staging: PathBuf,
    /// What tells its file from a later one there.
    file_id: (u64, u64),
}

impl Socket {
    /// Creates the hidden socket of an HSM, which the group of the folder `sockets` may use.
    pub(super) fn for_hsm(sockets: &Path, cluster: &str, hsm: &str) -> io::Result<Self> {
        let staging = socket_access::prepare(sockets, cluster).map_err(|error| {
            let text = format!(
                "[hsm] sockets: {}: {error}",
                sockets.join(cluster).display()
            );
            io::Error::new(error.kind(), text)
        })?;
        Self::bind_staged(staging, path(sockets, cluster, hsm))
    }

    /// Creates a hidden socket without changing who may enter its folder.
    pub(super) fn private(path: PathBuf) -> io::Result<Self> {
        let folder = path.parent().unwrap_or(Path::new(".")).to_owned();
        fs::create_dir_all(&folder)?;
        Self::bind_staged(folder, path)
    }

    /// Applications find the socket at `path` once it is shown. An earlier server's socket stays
    /// there until then, so that they keep trying to reconnect.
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

    /// Lets applications find it. Nothing changes for one that is shown already.
    pub(super) fn publish(&mut self) -> io::Result<()> {
        self.move_to(self.public_path.clone())
    }

    /// Lets nobody find it, nor what an earlier server left: who did would wait for an answer in vain.
    pub(super) fn unpublish(&mut self) -> io::Result<()> {
        self.move_to(self.public_path.with_extension(UNPUBLISHED_EXTENSION))?;
        self.reject_pending();
        remove(&self.public_path)
    }

    /// Closes the connections that wait for the HSM, so that their clients fail at once.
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
        strongroom_store::replace_file(&self.staging, &staged, text.as_bytes())?;
        let staged = self.staging.join(staged);
        socket_access::share(&staged, 0o640)?;
        fs::rename(staged, path)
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
        // What is left is removed by the next one there, which may have begun already.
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

/// Removes the sockets that an earlier server left in the folders of clusters: nobody answers there before people unseal this one.
pub(crate) fn remove_stale_sockets(folder: &Path) {
    let entries = |folder: &Path| fs::read_dir(folder).into_iter().flatten().flatten();
    let files = entries(folder).flat_map(|cluster| entries(&cluster.path()));
    for socket in files.map(|file| file.path()) {
        if socket
            .extension()
            .is_some_and(|name| name == PUBLISHED_EXTENSION)
        {
            // Applications that find it wait some seconds longer.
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
        "{} is too long for a socket: name a shorter folder in [hsm]",
        path.display()
    );
    io::Error::new(ErrorKind::InvalidInput, text)
}

/// Removes the folder of a cluster that is gone.
pub(super) fn remove_cluster_folder(folder: &Path, cluster: &str) -> io::Result<()> {
    match fs::remove_dir_all(folder.join(cluster)) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// Where the socket of an HSM is.
pub(super) fn path(folder: &Path, cluster: &str, hsm: &str) -> PathBuf {
    folder
        .join(cluster)
        .join(format!("{hsm}.{PUBLISHED_EXTENSION}"))
}

#[cfg(test)]
mod tests;
