//! `strongroom backup verify --secret-file`: opens a backup and decrypts its keys.

use std::collections::VecDeque;
use std::fmt::Display;
use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};

use strongroom_backup::Summary;
use strongroom_base::Secret;
use strongroom_core::key_process::Program;
use strongroom_hsm_api::command::UnsealOutcome;
use strongroom_server::operators::key_check::{self, KeyReport};
use strongroom_server::operators::trial::Trial;
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::output::Standard;
use crate::proof::ask_for_share;
use crate::table::printable;
use crate::unseal_secret::Kind;
use crate::{Failed, files, output, server, terminal};

const EARLIER_SECRET: &str = "use the passphrase or shares that were valid when it was made";

/// A check that waits for its backup to be unpacked.
pub(super) struct KeyCheck<'c> {
    secret_file: &'c Path,
    /// Holds the store, as encrypted as it is in the backup.
    scratch: TempDir,
    runtime: Runtime,
}

impl<'c> KeyCheck<'c> {
    pub(super) fn prepare(backup: &Path, secret_file: &'c Path) -> Result<Self, Failed> {
        if files::is_standard(backup) && terminal::is_standard_input(secret_file) {
            return Err("standard input cannot provide both the backup and the secret\n  name a file for one of them".into());
        }
        server::forbid_dumps()?;
        terminal::check_secret_file(Some(secret_file))?;
        let scratch =
            TempDir::with_prefix("strongroom-").map_err(|error| no_scratch_space(&error))?;
        let runtime = Runtime::new()?;
        files::remove_when_ended(runtime.handle(), scratch.path())?;
        Ok(Self {
            secret_file,
            scratch,
            runtime,
        })
    }

    /// Returns where to unpack the backup.
    pub(super) fn data(&self) -> PathBuf {
        self.scratch.path().join("data")
    }

    pub(super) fn run(&self, summary: &Summary) -> Result<(), Failed> {
        if summary.kind == strongroom_store::Kind::Dev {
            return Err(
                "a development server has no passphrase or shares\n  omit --secret-file".into(),
            );
        }
        let (program, data) = (Program::itself(), self.data());
        show(&self.runtime.block_on(async {
            let trial = Trial::begin(&program, &data).await?;
            let secrets = unseal(&trial, Some(self.secret_file), EARLIER_SECRET).await?;
            writeln!(Standard, "secret     opens the backup")?;
            Ok::<_, Failed>(key_check::run(&program, &trial, &secrets, &data, summary).await?)
        })?)
    }
}

/// Returns the passphrase or the shares that opened the seal. `remedy` is for a wrong one.
pub(super) async fn unseal(
    trial: &Trial,
    file: Option<&Path>,
    remedy: &str,
) -> Result<Vec<Secret<Vec<u8>>>, Failed> {
    let file = terminal::unless_terminal(file);
    let kind = Kind::of(&trial.status().slots.0).unwrap_or(Kind::Either);
    let text = terminal::unseal_secret(kind, file)?;
    let (mut accepted, mut missing) = (Vec::new(), None);
    let mut parts = VecDeque::from(kind.parts(text.expose(), file)?);
    while let Some(part) = parts.pop_front() {
        let progress = trial.offer(part.expose()).await?;
        match progress.outcome {
            UnsealOutcome::Opened => {
                accepted.push(part);
                return Ok(accepted);
            }
            UnsealOutcome::ShareAccepted => {
                accepted.push(part);
                missing = Some(progress.needed.saturating_sub(progress.given));
            }
            UnsealOutcome::ShareWrong => {
                let share = progress.share;
                return Err(format!("share {share} does not open this backup\n  {remedy}").into());
            }
            UnsealOutcome::ShareKnown | UnsealOutcome::SecretWrong => {}
        }
        if parts.is_empty() && missing.is_some() && file.is_none() && io::stdin().is_terminal() {
            output::note("Another share is needed.");
            parts.extend(ask_for_share()?);
        }
    }
    Err(match missing {
        Some(count) => {
            format!("the file has too few shares to open this backup\n  add {count} more")
        }
        None => format!("this secret does not open this backup\n  {remedy}"),
    }
    .into())
}

pub(super) fn no_scratch_space(cause: &dyn Display) -> String {
    let folder = std::env::temp_dir();
    format!(
        "{}: {cause}\n  set TMPDIR to a writable folder with room for the store",
        folder.display()
    )
}

fn show(report: &KeyReport) -> Result<(), Failed> {
    let KeyReport {
        keys,
        materials,
        keys_elsewhere,
        internal_keys,
        hsms,
        faults,
    } = report;
    writeln!(
        Standard,
        "KMS keys   {keys}, with {materials} key materials that decrypt"
    )?;
    writeln!(
        Standard,
        "HSM keys   {} decrypt, and those of {} HSM backups",
        hsms.keys, hsms.backups
    )?;
    writeln!(Standard, "other keys {internal_keys} decrypt")?;
    if *keys_elsewhere > 0 {
        writeln!(
            Standard,
            "caution    {keys_elsewhere} KMS keys need a token or an external key store, which no \
             backup contains"
        )?;
    }
    for fault in faults.iter().chain(&hsms.faults) {
        writeln!(Standard, "FAULT      {}", printable(fault))?;
    }
    if faults.is_empty() && hsms.faults.is_empty() {
        return Ok(());
    }
    Err("not every key in this backup could be decrypted\n  keep your earlier backups, and verify them".into())
}
