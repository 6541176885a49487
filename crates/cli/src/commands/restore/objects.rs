//! Restores the S3 objects of scheduled backups. The server stays as it is, and may be running.

use std::fs::{self, DirBuilder};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, lchown};
use std::path::Path;

use strongroom_backup::read_domain;
use strongroom_backup::schedule::objects::CopyKey;
use strongroom_base::Env;
use strongroom_store::folder_of;

use super::Arguments;
use super::journal::target;
use crate::commands::seal_trial;
use crate::object_backup::copies::Found;
use crate::operator::quoted;
use crate::output::Standard;
use crate::owner::Owner;
use crate::{BoxError, object_backup, terminal};

/// Restores the named copy, or else the newest, into `folder`.
pub(super) fn restore(arguments: &Arguments, folder: &Path) -> Result<(), BoxError> {
    let (server, secret_file) = (&arguments.server, arguments.secret_file.as_deref());
    crate::server::forbid_dumps()?;
    terminal::check_secret_file(secret_file)?;
    object_backup::require_empty(folder)?;
    let target = target(server, arguments.file.as_deref(), &Env::system())?;
    let data = server.data()?;
    // Several servers can share a target.
    let domain = read_domain(&data).map_err(|error| {
        format!(
            "the objects need the server's data folder {}: {error}\n  if the server is lost, run \
             `strongroom recover` first; otherwise pass --config, and run this command as its user",
            data.display()
        )
    })?;
    let found = Found::choose(&target, domain, arguments.copy.as_deref())?;
    let key = crate::server::block_on(async {
        let remedy = "use the passphrase or shares that unseal the server";
        let (trial, _) = seal_trial::open(&data, secret_file, remedy).await?;
        Ok(CopyKey::new(&trial.store_keys().await?))
    })?;
    // The gateway runs as the server's user, who alone can connect to its socket.
    let owner = Owner::of_new(&data);
    create_for(owner, folder).map_err(|error| format!("{}: {error}", folder.display()))?;
    owner.run(|| {
        found.restore(&key, folder).map_err(|error| {
            format!(
                "{error}\n  the restore is incomplete: empty {}, and repeat it; --copy takes an \
                 earlier copy from `strongroom backup list`",
                folder.display()
            )
            .into()
        })
    })?;
    Ok(writeln!(
        Standard,
        "Restored the S3 objects of {} to {}. Objects that were written later are omitted, and \
         those that were deleted later are back.\nStart the gateway, and check its buckets:\n{}",
        found.time(),
        folder.display(),
        server.command(&format!("s3 buckets --folder {}", quoted(folder)))
    )?)
}

/// Creates `folder` unless it exists. Its owner may not be allowed to do that.
fn create_for(owner: Owner, folder: &Path) -> io::Result<()> {
    fs::create_dir_all(folder_of(folder))?;
    match DirBuilder::new().mode(0o700).create(folder) {
        Ok(()) => lchown(folder, owner.uid(), owner.gid()),
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        Err(error) => Err(error),
    }
}
