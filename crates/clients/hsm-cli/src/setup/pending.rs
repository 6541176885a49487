//! The one secret of an unfinished `setup`: the random first password of the admin. It is saved
//! beside the client's file before the cluster is created, and deleted when the cluster is ready.

use std::fs::{self, File, OpenOptions, Permissions, TryLockError};
use std::io::{self, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use strongroom_base::durable::{PRIVATE_MODE, folder_of};
use strongroom_base::{Env, Secret, hex, saved};
use strongroom_credentials::platform::is_private;
use strongroom_crypto::digest::sha256;
use strongroom_key_protocol::application::PASSWORD_LENGTH_MAX;

use crate::files::io_error;
use crate::response::CommandError;

/// As hexadecimal digits, these fill the longest password.
const RANDOM_BYTES: usize = PASSWORD_LENGTH_MAX / 2;
const FILE_BYTES_MAX: u64 = 256;

/// The locked file of the password.
pub(super) struct Pending {
    path: PathBuf,
    _lock: File,
    password: Secret<Vec<u8>>,
}

impl Pending {
    /// Returns whether the setup of the cluster `name` for this client's file is unfinished.
    pub(super) fn exists(configuration: &Path, name: &str) -> bool {
        path(configuration, name).exists()
    }

    /// Reads the password of an earlier attempt, or saves a new one.
    pub(super) fn open(configuration: &Path, name: &str) -> Result<Self, CommandError> {
        let path = path(configuration, name);
        Self::open_at(path.clone()).map_err(|error| {
            let hint = match error.kind() {
                io::ErrorKind::PermissionDenied => ": run as root, or choose a file with --output",
                _ => "",
            };
            CommandError::new(format!("{}{hint}", io_error(&path, &error)))
        })
    }

    pub(super) fn password(&self) -> &[u8] {
        self.password.expose()
    }

    /// Returns the ID of the subnet for a zone. Subnets only stand for zones here, and CreateCluster
    /// has no idempotency token, so they also identify the cluster of an earlier attempt.
    pub(super) fn subnet(&self, zone: u8) -> String {
        let digest = sha256(&[b"subnet", &[zone], self.password()]);
        format!("subnet-{:.17}", hex::encode(&digest))
    }

    pub(super) fn remove(self) -> Result<(), CommandError> {
        fs::remove_file(&self.path).map_err(|error| io_error(&self.path, &error))
    }

    fn open_at(path: PathBuf) -> io::Result<Self> {
        create_public_folder(folder_of(&path))?;
        let mut file = OpenOptions::new()
            .read(true)
            .append(true)
            .create(true)
            .mode(PRIVATE_MODE)
            .custom_flags(rustix::fs::OFlags::NOFOLLOW.bits().cast_signed())
            .open(&path)?;
        file.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => io::Error::other("another setup of this name is running"),
            TryLockError::Error(error) => error,
        })?;
        if !is_private(&file)? {
            return Err(io::Error::other(
                "other users may know this password; delete the file to begin with a new cluster",
            ));
        }
        let mut password = saved::read(&file, FILE_BYTES_MAX)?;
        if password.expose().is_empty() {
            let random = Secret::new(Env::system().random_bytes::<RANDOM_BYTES>().to_vec());
            password = Secret::new(hex::encode(random.expose()).into_bytes());
            file.write_all(password.expose())?;
            file.sync_all()?;
            File::open(folder_of(&path))?.sync_all()?;
        }
        if password.expose().len() != PASSWORD_LENGTH_MAX {
            return Err(io::Error::other(
                "the file is damaged; delete it to begin with a new cluster",
            ));
        }
        Ok(Self {
            path,
            _lock: file,
            password,
        })
    }
}

/// Creates the missing folders so that the programs of other users reach the client's file,
/// whatever the umask.
fn create_public_folder(folder: &Path) -> io::Result<()> {
    let is_missing = |folder: &&Path| !folder.as_os_str().is_empty() && !folder.exists();
    let missing = Vec::from_iter(folder.ancestors().take_while(is_missing));
    fs::create_dir_all(folder)?;
    missing
        .into_iter()
        .try_for_each(|folder| fs::set_permissions(folder, Permissions::from_mode(0o755)))
}

fn path(configuration: &Path, name: &str) -> PathBuf {
    configuration.with_added_extension(format!("{name}.setup"))
}
