//! Restores the S3 objects of scheduled backups. They need no secret, and leave the server as it is.

use std::io::Write;
use std::path::Path;

use strongroom_backup::read_domain;
use strongroom_base::Env;

use super::journal::target;
use crate::object_backup::copies::Found;
use crate::operator::{Server, quoted};
use crate::output::Standard;
use crate::owner::Owner;
use crate::{Failed, object_backup};

/// Restores `copy`, or else the newest, from the backups in `source` or in the server's target.
pub(super) fn restore(
    server: &Server,
    source: Option<&Path>,
    copy: Option<&str>,
    folder: &Path,
) -> Result<(), Failed> {
    object_backup::require_empty(folder)?;
    let target = target(server, source, &Env::system())?;
    // Several servers can share a target.
    let domain = server.data().ok().and_then(|data| read_domain(&data).ok());
    let found = Found::choose(&target, domain, copy)?;
    Owner::of_new(folder).run(|| {
        found.restore(folder).map_err(|error| {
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
