//! `strongroom backup create`: writes one file with all that opens a domain elsewhere, while its server
//! goes on.

use std::io::{self, Seek};
use std::path::{Path, PathBuf};

use strongroom_admin::socket::request;
use strongroom_aws::s3;
use strongroom_aws::time::iso8601;
use strongroom_backup::STANDBY_FILE;
use strongroom_backup::{Backup, LogChoice, NotMade, Summary};
use strongroom_base::Env;
use strongroom_core::nodes::files::NODE_FILE;
use strongroom_store::FolderError;

use crate::commands::audit::evicted;
use crate::config::cluster;
use crate::files::{Existing, Output, Readers};
use crate::operator::Server;
use crate::progress::Meter;
use crate::table::size;
use crate::{BoxError, data_folder, files, object_backup, output};

/// File names that were probably meant as commands.
const VERBS: [&str; 7] = ["check", "delete", "info", "ls", "prune", "restore", "show"];

#[derive(clap::Args)]
#[group(skip)]
pub(super) struct Arguments {
    /// The backup file to create, or - for standard output
    #[arg(required = true)]
    file: Option<PathBuf>,
    /// Overwrite the file if it exists
    #[arg(long)]
    force: bool,
    /// Also back up the S3 objects in this gateway folder; the backup is then a directory
    #[arg(long, value_name = "DIR", conflicts_with = "force")]
    objects: Option<PathBuf>,
    /// Omit the audit log; a restored server then begins a new one
    #[arg(long)]
    omit_audit_log: bool,
    /// Back up a standby, or a cluster node that is not serving, although its copy may lack recent changes
    #[arg(long)]
    allow_stale: bool,
    #[command(flatten)]
    server: Server,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let data = || {
        let data = arguments.server.data()?;
        check_current(arguments, &data)?;
        evicted::attach(&arguments.server).map(|source| (data, source))
    };
    let log = match arguments.omit_audit_log {
        true => LogChoice::Omitted,
        false => LogChoice::Included,
    };
    match &arguments.file {
        Some(file) if files::is_standard(file) => match arguments.objects {
            None => {
                let (data, _source) = data()?;
                print(&data, log).map(|made| note_omitted_samples(&data, &made))
            }
            Some(_) => Err(
                "a backup with --objects is a directory\n  pass a directory name instead of -"
                    .into(),
            ),
        },
        Some(target) => {
            let (data, _source) = data()?;
            let server = |file: &Path| make(&data, file, arguments.force.into(), log);
            let (made, length) = match &arguments.objects {
                Some(folder) => {
                    // An unusable data folder is reported before the objects are copied.
                    drop(begin(&data, &Env::system())?);
                    object_backup::create(folder, target, server)?
                }
                None => (server(target)?, std::fs::metadata(target)?.len()),
            };
            output::note(&told(&target.display().to_string(), &made, length));
            if VERBS.iter().any(|verb| target == Path::new(verb)) {
                output::note(
                    "strongroom: warning: that is no subcommand, so a backup of that name was created",
                );
            }
            note_omitted_samples(&data, &made);
            if arguments.objects.is_none() && arguments.server.has_service(s3::PRINCIPAL) {
                output::note("S3 objects are not in this backup; --objects DIR includes a folder");
            }
            Ok(())
        }
        None => Err("no backup file was given; pass a file name, or - for standard output".into()),
    }
}

fn note_omitted_samples(data: &Path, made: &Summary) {
    if made.lacks_local_store {
        output::note(
            "strongroom: warning: the backup has all keys, but no CloudWatch samples, because the \
             folder `local` cannot be read\n  check the disk, stop the server, and remove that \
             folder from its data folder",
        );
    }
    if data.join(NODE_FILE).exists() {
        output::note(
            "a node's backup omits the CloudWatch samples of the cluster, including custom metrics",
        );
    }
}

/// Fails if `data` is a node whose copy may be behind, so that a scheduled backup does not keep
/// succeeding with old records.
fn check_current(arguments: &Arguments, data: &Path) -> Result<(), BoxError> {
    if data.join(STANDBY_FILE).exists() && !arguments.allow_stale {
        return Err(
            "a standby may lack recent keys\n  back up the main server, or add --allow-stale"
                .into(),
        );
    }
    // `Backup::begin` explains a folder that cannot be read.
    if !data.join(NODE_FILE).exists() {
        return Ok(());
    }
    match arguments.server.ask(request::Status {}) {
        Ok(status) if status.node.as_ref().is_some_and(|it| it.state == "serving") => Ok(()),
        _ if arguments.allow_stale => cluster::check_seal(data),
        _ => Err(
            "this node is not serving, so its copy may lack recent keys\n  \
             back up a serving node, or add --allow-stale"
                .into(),
        ),
    }
}

fn begin(data: &Path, env: &Env) -> Result<Backup, BoxError> {
    Backup::begin(data, env).map_err(|error| match &error {
        // The advice for a development folder is specific to backups.
        NotMade::Folder(cause) if !matches!(cause, FolderError::OtherKind { .. }) => {
            data_folder::explain(data, cause)
        }
        _ => error.into(),
    })
}

/// Backs the data folder `data` up in the file `target`.
fn make(
    data: &Path,
    target: &Path,
    existing: Existing,
    log: LogChoice,
) -> Result<Summary, BoxError> {
    files::check(target, existing)?;
    let env = Env::system();
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    let signals = runtime.worker_threads(1).enable_all().build()?;
    let mut output = files::make(target, Readers::Owner, existing, signals.handle())?;
    let backup = begin(data, &env)?.with_log(log);
    let mut meter = Meter::begin(Some(backup.length()), &env);
    let mut read = |bytes| meter.advance(bytes);
    let store = backup.write_store(&mut output, &mut read);
    let made = store.and_then(|beside| beside.write(&mut output, &mut read));
    let made = made.map_err(|error| named(error, target))?;
    drop(meter);
    output.finish()?;
    Ok(made)
}

/// Writes the backup to standard output.
fn print(data: &Path, log: LogChoice) -> Result<Summary, BoxError> {
    if files::is_output_seen() {
        return Err(
            "cannot write a backup to a terminal\n  name a file, or redirect standard output"
                .into(),
        );
    }
    let env = Env::system();
    let mut output = Output::standard()?;
    let backup = begin(data, &env)?.with_log(log);
    let mut meter = Meter::begin(Some(backup.length()), &env);
    let mut read = |bytes| meter.advance(bytes);
    // The server's log grows while its store is read: that must not wait for whoever takes the backup.
    let folder = std::env::temp_dir();
    let mut store = tempfile::tempfile_in(&folder).map_err(|error| {
        let folder = folder.display();
        format!("{folder}: {error}\n  set TMPDIR to a writable folder")
    })?;
    let beside = backup.write_store(&mut store, &mut read);
    let beside = beside.map_err(|error| named(error, &folder))?;
    store.rewind()?;
    io::copy(&mut store, &mut output)?;
    let made = beside.write(&mut output, &mut read)?;
    output.finish().map(|()| made)
}

/// Tells where the backup could not be written.
fn named(error: NotMade, target: &Path) -> BoxError {
    match error {
        NotMade::Write(error) => format!("{}: {error}", target.display()).into(),
        error => error.into(),
    }
}

/// `nightly: backup of 2026-12-01T12:00:00Z, 34 records, 120.5 kB`
fn told(name: &str, made: &Summary, length: u64) -> String {
    let (time, records, size) = (iso8601(made.made), made.records, size(length));
    format!("{name}: backup of {time}, {records} records, {size}")
}
