//! Opens a seal in a key process of its own, with a passphrase or shares from the operator.

use std::collections::VecDeque;
use std::io::{self, IsTerminal};
use std::path::Path;

use strongroom_admin::trial::Trial;
use strongroom_base::Secret;
use strongroom_core::key_process::Program;
use strongroom_key_protocol::command::UnsealOutcome;

use crate::proof::ask_for_share;
use crate::unseal_secret::Kind;
use crate::{BoxError, output, terminal};

/// How often a terminal is asked for a secret.
const ATTEMPTS_MAX: usize = 3;

/// Opens the seal in `data`, and returns the passphrase or shares that did. `remedy` is for a wrong one.
pub(crate) async fn open(
    data: &Path,
    file: Option<&Path>,
    remedy: &str,
) -> Result<(Trial, Vec<Secret<Vec<u8>>>), BoxError> {
    let file = terminal::unless_terminal(file);
    let mut attempts = if file.is_none() && io::stdin().is_terminal() {
        ATTEMPTS_MAX
    } else {
        1
    };
    loop {
        attempts -= 1;
        let trial = Trial::begin(&Program::itself(), data).await?;
        let kind = Kind::of(&trial.status().slots.0).unwrap_or(Kind::Either);
        let text = terminal::unseal_secret(kind, file)?;
        match unseal(
            &trial,
            kind.parts(text.expose(), file)?.into(),
            file,
            remedy,
        )
        .await
        {
            Err(error) if attempts > 0 => output::note(&format!("strongroom: {error}")),
            opened => return Ok((trial, opened?)),
        }
    }
}

async fn unseal(
    trial: &Trial,
    mut parts: VecDeque<Secret<Vec<u8>>>,
    file: Option<&Path>,
    remedy: &str,
) -> Result<Vec<Secret<Vec<u8>>>, BoxError> {
    let (mut accepted, mut missing) = (Vec::new(), None);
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
