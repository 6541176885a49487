//! `strongroom zeroize`: erases the keys in the data folder of a stopped server. It touches nothing
//! outside that folder, which may be the only way back to them.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use strongroom_aws::time::iso8601;
use strongroom_backup::LOCAL_FOLDER;
use strongroom_backup::journal::STAGED_FILE;
use strongroom_backup::takeover::{CATCH_UP_FILE, COPIES_FOLDER};
use strongroom_base::Env;
use strongroom_core::domain::{SEAL_FILE, migration_backup};
use strongroom_server::server::erasure::{self, SLOT_KEY_PREFIX, files_starting_with, is_link};
use strongroom_store::{Folder, FolderError, Kind};

use crate::BoxError;
use crate::config::secret_source::{Source, kms};
use crate::config::tamper::usual_secret_files;
use crate::config::{self, Config};
use crate::confirmation::Confirmation;
use crate::data_folder::{self, ZEROIZED_FILE};
use crate::output::{self, Standard};
use crate::owner::Owner;

/// Also begins the names of SQLite's other files.
const STORE_FILE: &str = "store.db";

const CONFIRMATION: Confirmation = Confirmation {
    warning: "This erases all keys, secrets and slots in the data folder. They are lost for ever, \
        unless you have another node or a backup, and its passphrase or shares.",
    question: "Zeroize this server?",
    declined: "nothing was erased",
    action: "zeroize this server",
};

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The configuration file of the server
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let config = config::read(&arguments.config)?;
    let (data, remains) = (&config.data, remains(&arguments.config, &config)?);
    Owner::of_server(&arguments.config, data).run(|| {
        let folder = lock(data)?;
        let files = files_with_keys(data)?;
        refuse_links(data, &files)?;
        if !arguments.yes {
            output::note(&format!(
                "Data folder: {}",
                std::path::absolute(data)?.display()
            ));
            CONFIRMATION.require()?;
        }
        erase(&folder, &files).map_err(|error| {
            format!("zeroizing is incomplete: {error}; fix that and run it again").into()
        })
    })?;
    writeln!(
        Standard,
        "Erased the seal and the store in {}.\nNot erased:",
        data.display()
    )?;
    for item in remains {
        writeln!(Standard, "  {item}")?;
    }
    if config.cluster.is_some() {
        writeln!(
            Standard,
            "If this node is still a member, run 'strongroom node remove' on another node."
        )?;
    }
    Ok(())
}

fn lock(data: &Path) -> Result<Folder, BoxError> {
    Folder::open(data, Kind::Server).map_err(|error| match error {
        FolderError::InUse => format!(
            "{} is in use, and nothing was erased; stop the server first",
            data.display()
        )
        .into(),
        error => data_folder::explain(data, &error),
    })
}

fn files_with_keys(data: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    // The store comes last: it is large, and useless without the others.
    for prefix in [
        SEAL_FILE,
        SLOT_KEY_PREFIX,
        kms::FILE,
        STAGED_FILE,
        CATCH_UP_FILE,
        migration_backup::PREFIX,
        STORE_FILE,
    ] {
        files.extend(files_starting_with(data, prefix)?);
    }
    let copies = data.join(COPIES_FOLDER);
    if copies.try_exists()? {
        for copy in files_starting_with(&copies, "")? {
            files.extend(files_starting_with(&copy, SEAL_FILE)?);
            files.extend(files_starting_with(&copy, STORE_FILE)?);
        }
    }
    let local = data.join(LOCAL_FOLDER);
    if Folder::check(&local, Kind::Server).is_ok() {
        files.extend(files_starting_with(&local, STORE_FILE)?);
    }
    Ok(files)
}

fn refuse_links(data: &Path, files: &[PathBuf]) -> Result<(), BoxError> {
    let local = data.join(LOCAL_FOLDER);
    let links = files.iter().chain([&local]).filter(|path| is_link(path));
    let links: Vec<_> = links.map(|path| path.display().to_string()).collect();
    if links.is_empty() {
        return Ok(());
    }
    Err(format!(
        "nothing was erased, because these are symbolic or hard links to other copies: {}; remove \
         these links, which keeps those copies, and run this command again",
        links.join(", ")
    )
    .into())
}

fn erase(folder: &Folder, files: &[PathBuf]) -> io::Result<()> {
    // A full disk must not prevent erasing. The last step reports a lasting failure.
    let _marked = folder.replace_file(ZEROIZED_FILE, &[]);
    erasure::erase(files)?;
    let time = iso8601(Env::system().clock.now());
    folder.replace_file(ZEROIZED_FILE, format!("{time}\n").as_bytes())
}

/// Lists what the operator must move or erase.
fn remains(file: &Path, config: &Config) -> Result<Vec<String>, BoxError> {
    let mut items = vec!["the audit log in that folder".to_owned()];
    let sources = config
        .seal
        .as_ref()
        .map(|table| table.sources())
        .transpose()?;
    let mut files = Vec::from(usual_secret_files(file));
    files.retain(|path| path.exists());
    match sources.and_then(|sources| sources.secret) {
        Some(Source::File(path)) => {
            files.retain(|usual| usual.canonicalize().ok() != path.canonicalize().ok());
            files.push(path);
        }
        Some(Source::Credential(_)) => items.push(
            "the unseal secret in the systemd credential, which opens every backup".to_owned(),
        ),
        Some(Source::Kms(_)) | None => {}
    }
    items.extend(files.iter().map(|path| {
        format!(
            "the unseal secret in {}, which opens every backup",
            path.display()
        )
    }));
    items.push(
        match config
            .backup
            .as_ref()
            .and_then(|table| table.folder.as_ref())
        {
            Some(folder) => format!("the backups in {}, and all other copies", folder.display()),
            None => "backups, and all other copies of the folder".to_owned(),
        },
    );
    items.push(
        "keys in a TPM or token, and the TLS keys and credentials in the configuration".to_owned(),
    );
    Ok(items)
}
