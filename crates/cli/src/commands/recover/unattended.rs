//! Recovers a single server whose data folder was lost, and leaves it on hold for an operator. The
//! server of a second site becomes a standby instead.

use std::path::Path;

use strongroom_backup::{contents, journal};
use strongroom_base::Env;
use strongroom_core::state::hold;
use strongroom_store::{FolderDraft, remove_file};

use super::process::Process;
use super::{Arguments, PROGRESS_FILE, takeover};
use crate::commands::backup::keys;
use crate::commands::encrypt_secret;
use crate::commands::restore::JournalPoint;
use crate::config::Config;
use crate::config::secret_source::Source;
use crate::findings::Findings;
use crate::operator::Server;
use crate::owner::Owner;
use crate::{BoxError, output, server};

/// Returns whether the data folder of the configuration at `path` was recovered. That needs an empty
/// folder and a journal in the target, or an interrupted recovery.
pub(crate) fn run(path: &Path, config: &Config, secret_file: &Path) -> Result<bool, BoxError> {
    // A node gets its data from the others.
    if config.cluster.is_some() {
        return Ok(false);
    }
    // Neither a new domain nor a recovery may begin beside a main site that runs.
    if config.standby.as_ref().is_some_and(|table| table.serve)
        && FolderDraft::can_begin(&config.data)?
    {
        JournalPoint::default().restore_as(&Server::configured(path), None, &config.data, true)?;
        encrypt_secret_again(config, secret_file)?;
        output::print(&format!(
            "{} was created as a standby.\n",
            config.data.display()
        ))?;
        return Ok(true);
    }
    if !is_due(config)? {
        return Ok(false);
    }
    recover(path, config, secret_file).map_err(|error| {
        format!(
            "{} cannot be recovered without an operator: {error}\n  to choose, run `strongroom \
             recover`; with the Helm chart, set maintenance=true first",
            config.data.display()
        )
    })?;
    Ok(true)
}

fn is_due(config: &Config) -> Result<bool, BoxError> {
    if !FolderDraft::can_begin(&config.data)? {
        let has = |file| config.data.join(file).try_exists();
        return Ok(has(PROGRESS_FILE)? && has(hold::MARKER_FILE)?);
    }
    let Some(backup) = &config.backup else {
        return Ok(false);
    };
    // The caller refuses an empty data folder beside a target that cannot be read.
    let target = backup.source(&config.data, &Env::system())?;
    Ok(contents::has_journal(&*target).unwrap_or(false))
}

fn recover(path: &Path, config: &Config, secret_file: &Path) -> Result<(), BoxError> {
    let arguments = Arguments {
        source: None,
        point: JournalPoint::default(),
        drill: false,
        secret_file: Some(secret_file.to_owned()),
        keep: None,
        yes: true,
        accept_risk: false,
        json: false,
        server: Server::configured(path),
    };
    let (mut out, owner) = (
        Findings::new(false, keys::LABEL_COLUMNS),
        Owner::of_new(&config.data),
    );
    let restored = arguments.restore(&mut out, config, owner)?;
    owner.run(|| Ok(journal::mark_unattended(&config.data)?))?;
    encrypt_secret_again(config, secret_file)?;
    let mut process = Process::spawn(path, owner)?;
    takeover::open_on_hold(&arguments.server, &mut process, &restored.secrets)?;
    drop(process);
    remove_file(&config.data, PROGRESS_FILE)?;
    let success = "The server is recovered, and serves on hold until you run `strongroom resume`.";
    super::report::conclude(&mut out, &restored.doubts, success)?;
    Ok(out.finish()?)
}

/// Backups omit the encrypted secret.
fn encrypt_secret_again(config: &Config, secret_file: &Path) -> Result<(), BoxError> {
    if let Some(Source::Kms(kms)) = config.unseal_sources()?.secret {
        let (program, data) = (config.key_program(), &config.data);
        server::block_on(encrypt_secret::encrypt(
            &program,
            &kms,
            data,
            Some(secret_file),
        ))?;
    }
    Ok(())
}
