//! `strongroom restore`: makes a data folder of a backup.

mod journal;
mod objects;

use std::io::{BufReader, Write};
use std::path::{Path, PathBuf};

use strongroom_aws::time::iso8601;
use strongroom_backup::{self as backup, NotRead, Summary};
use strongroom_base::Env;

use crate::operator::Server;
use crate::output::Standard;
use crate::owner::Owner;
use crate::progress::Progress;
use crate::{BoxError, data_folder, files, object_backup, output, ownership};

pub(crate) use journal::{
    JournalPoint, Scheduled, ask_target, doubt_if_ahead, doubt_if_old, find_scheduled, target,
    warn_if_old,
};

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The backup, or - for standard input. With --until or --objects, the folder of the
    /// scheduled backups [default: the configuration's backup target]
    #[arg(required_unless_present_any = ["until", "standby", "objects"])]
    file: Option<PathBuf>,
    #[command(flatten)]
    point: JournalPoint,
    /// Create a standby, which keeps following the journal in the configuration's backup target
    #[arg(long, conflicts_with_all = ["file", "until"])]
    standby: bool,
    /// Restore S3 objects into this new folder: from scheduled backups only the objects, and from a
    /// backup made with --objects the server too
    #[arg(long, value_name = "DIR", conflicts_with_all = ["until", "journal", "standby"])]
    objects: Option<PathBuf>,
    /// The scheduled copy of the objects, as `strongroom backup list` names it [default: the newest]
    #[arg(long, value_name = "NAME", requires = "objects")]
    copy: Option<String>,
    /// Read the passphrase or shares for a scheduled copy of the objects from this file (- for
    /// standard input) instead of prompting
    #[arg(long, value_name = "FILE", requires = "objects")]
    secret_file: Option<PathBuf>,
    #[command(flatten)]
    server: Server,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let Arguments {
        file: source,
        objects,
        server,
        point,
        ..
    } = arguments;
    let is_target = |path: &Path| path.is_dir() && !object_backup::has_parts(path);
    if let Some(folder) = objects
        && source.as_deref().is_none_or(is_target)
    {
        return objects::restore(arguments, folder);
    }
    if arguments.copy.is_some() || arguments.secret_file.is_some() {
        return Err(
            "--copy and --secret-file are for the objects of scheduled backups\n  omit them, or \
             name the folder of those backups"
                .into(),
        );
    }
    if server.option() != server.as_given().option() {
        output::note(&format!(
            "strongroom: warning: this does not restore the packaged server; for that, add {}",
            server.option()
        ));
    }
    let server = &server.as_given();
    let data = server.data()?;
    let Some(source) = source.as_ref().filter(|_| !point.is_given()) else {
        return restore_journal(arguments, server, &data);
    };
    if objects.is_some() {
        ownership::refuse_root(&data, &ownership::SERVER)?;
    }
    let file = &server_file(source, objects.as_deref())?;
    ownership::note_if_foreign(&data);
    let env = Env::system();
    let input = files::open(file)?;
    let restored = Owner::of_new(&data).run(|| {
        let input = BufReader::new(Progress::of(input, &env));
        backup::restore(&env, input, &data).map_err(|error| match &error {
            NotRead::Folder(cause) => data_folder::explain(&data, cause),
            NotRead::Backup(_) | NotRead::Strange | NotRead::JournalFile => {
                format!("{}: {error}", file.display()).into()
            }
        })
    })?;
    if let Some(folder) = objects {
        object_backup::restore(source, folder).map_err(|error| {
            let (data, folder) = (data.display(), folder.display());
            format!(
                "{error}\n  the restore is incomplete: empty {data} and {folder}, then repeat it"
            )
        })?;
        writeln!(Standard, "Restored the S3 objects to {}.", folder.display())?;
    }
    warn_of_lost_samples(&restored);
    if restored.omitted_log.is_some() {
        writeln!(
            Standard,
            "This backup omits the audit log, so a new log begins. Keep the old one if you have it."
        )?;
    }
    let (made, option) = (iso8601(restored.made), server.option());
    writeln!(
        Standard,
        "Restored {} from the backup of {made}. Any later keys and revocations are omitted; to get \
         them from a journal, restore with --until end, or resume with --keep journal.\n\
         The server will be on hold until you run `strongroom resume`. Start the server, unseal it, and accept the backup:\n\
         strongroom anchor accept {option} --backup {made}",
        data.display()
    )?;
    Ok(())
}

fn restore_journal(arguments: &Arguments, server: &Server, data: &Path) -> Result<(), BoxError> {
    ownership::note_if_foreign(data);
    let folder = arguments.file.as_deref();
    let restored = arguments
        .point
        .restore_as(server, folder, data, arguments.standby)?;
    let (time, option) = (iso8601(restored.summary.made), server.option());
    writeln!(
        Standard,
        "Restored {} up to {time}: {} records, from {} and {} up to file {}.",
        data.display(),
        restored.summary.records,
        restored.base,
        restored.journal,
        restored.file
    )?;
    match restored.is_at_end {
        true => writeln!(Standard, "That is the end of the journal.")?,
        false => writeln!(
            Standard,
            "Any later changes are omitted, including newer keys. `strongroom resume --dry-run` will list them."
        )?,
    }
    if arguments.standby {
        return Ok(writeln!(
            Standard,
            "Start the standby and unseal it. Unless [standby] lets it serve, it serves no calls until you run `strongroom promote`."
        )?);
    }
    writeln!(
        Standard,
        "The journal omits the audit log, so a new log begins. Keep the old one if you have it.\n\
         The server will be on hold until you run `strongroom resume`. Start the server, unseal it, \
         and accept the backup:\nstrongroom anchor accept {option} --backup {time}"
    )?;
    Ok(())
}

/// Returns the server's backup file. A backup with objects is verified before anything is written.
fn server_file(backup: &Path, objects: Option<&Path>) -> Result<PathBuf, BoxError> {
    let (name, inner) = (backup.display(), backup.join(object_backup::SERVER));
    match objects {
        Some(folder) if backup.is_dir() => {
            object_backup::require_empty(folder)?;
            ownership::refuse_root(folder, &ownership::GATEWAY)?;
            object_backup::verify(backup)?;
            Ok(inner)
        }
        Some(_) => Err(format!("{name} is not a directory made by `backup --objects`").into()),
        None if inner.is_file() => Err(format!(
            "{name} also contains S3 objects\n  pass --objects DIR, or restore only {}",
            inner.display()
        )
        .into()),
        None => Ok(backup.to_owned()),
    }
}

/// Warns if a restore had to leave out the local store.
pub(crate) fn warn_of_lost_samples(restored: &Summary) {
    if restored.lacks_local_store {
        output::note(
            "strongroom: warning: the server's own CloudWatch samples were not restored, because \
             their copy is damaged or unreadable, or the disk is full; no key is affected",
        );
    }
}
