//! Checks the folders that a server writes to, and its devices.

use std::io;
use std::path::Path;

use rustix::fs::Access;
use strongroom_admin::socket::socket_path;
use strongroom_base::access;
use strongroom_core::audit::audit_folder;
use strongroom_core::audit::log::END_FILE;
use strongroom_core::domain::{DomainError, SEAL_FILE};
use strongroom_core::key_process::anchor::ANCHOR_FILE;
use strongroom_store::{Folder, Kind, folder_of};

use crate::config::Config;
use crate::config::secret_source::Sources;
use crate::{BoxError, data_folder, ownership};

/// Any other unreadable file, such as a copy that root has made, only causes a warning.
const OPENED_AT_START: [&str; 7] = [
    SEAL_FILE,
    ANCHOR_FILE,
    END_FILE,
    "lock",
    "store.db",
    "store.db-wal",
    "store.db-shm",
];

/// Fails if this user's server could not open the data folder.
pub(super) fn check_data(config: &Config) -> Result<(), BoxError> {
    let data = &config.data;
    let explain = |error| data_folder::explain(data, &error);
    Folder::check(data, Kind::Server).map_err(explain)?;
    ownership::check_access(data, Access::WRITE_OK).map_err(|error| explain(error.into()))?;
    let audit = audit_folder(data);
    let segments = audit.read_dir().into_iter().flatten().flatten();
    let files = OPENED_AT_START
        .iter()
        .map(|name| data.join(name))
        .chain([audit]);
    for file in files.chain(segments.map(|entry| entry.path())) {
        ownership::check_access(&file, Access::READ_OK).map_err(|error| explain(error.into()))?;
    }
    if !data.join(SEAL_FILE).exists() {
        return Err(format!("{}: {}", data.display(), DomainError::NoSeal).into());
    }
    socket_path(data)?;
    Ok(())
}

/// Describes the places that the server cannot use now. It starts without them.
pub(super) fn warnings(config: &Config, sources: &Sources) -> Vec<String> {
    let mut warnings = Vec::from_iter(ownership::foreign_file(&config.data));
    let mut check = |setting: &str, path: Option<&Path>, test: &dyn Fn(&Path) -> io::Result<()>| {
        if let Some(path) = path
            && let Err(error) = test(path)
        {
            let cause = access::explain(path, &error);
            warnings.push(format!("{setting} {}: {cause}", path.display()));
        }
    };
    for (setting, folder, guard) in config.output_folders() {
        check(setting, Some(folder), &|folder| {
            guard.check()?;
            check_writable(folder)
        });
    }
    check(
        "[anchor] file",
        config.anchor.file.as_deref(),
        &check_writable,
    );
    check(
        "[hsm] sockets",
        config.hsm.sockets.as_deref(),
        &check_writable,
    );
    // The unit may add a group for these, so only their presence is known.
    let exists = |path: &Path| path.metadata().map(drop);
    let hardware = &sources.hardware;
    check(
        "[seal.tpm] device",
        hardware.tpm.as_ref().map(|tpm| &*tpm.device),
        &exists,
    );
    check(
        "[seal.pkcs11] socket",
        hardware.token.as_ref().map(|token| &*token.socket),
        &exists,
    );
    warnings
}

/// Fails unless this user can change `path`, or create it in an existing folder.
fn check_writable(path: &Path) -> io::Result<()> {
    for place in [path, folder_of(path)] {
        if place.try_exists()? {
            return ownership::check_access(place, Access::WRITE_OK);
        }
    }
    Err(io::Error::other(
        "the folder above it does not exist; mount its disk, or create it",
    ))
}
