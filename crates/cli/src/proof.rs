//! Asks for a current passphrase or enough shares, and proves them to the server's key process.

use std::io::{self, IsTerminal};
use std::path::Path;

use strongroom_admin::proof::{from_hex, to_hex};
use strongroom_admin::recovery;
use strongroom_admin::socket::reply::Challenge;
use strongroom_admin::socket::{Refusal, request};
use strongroom_base::{FileFault, Secret};
use strongroom_key_process::proof::{Secrets, Subject};
use strongroom_key_protocol::slot::{SECRETS_MAX, SlotStatus};
use strongroom_key_protocol::status::SealKind;
use strongroom_key_protocol::wire::List;

use crate::commands::dev::KEY_FILE;
use crate::operator::{Outcome, Server, unexpected};
use crate::unseal_secret::Kind;
use crate::{BoxError, output, server, terminal};

/// A recovery that the server has not refused.
pub(crate) enum Recovery {
    Done(recovery::Reply),
    /// It may or may not have taken effect, for this reason.
    Uncertain(String),
}

/// The secrets that an operator has entered.
pub(crate) struct Prover {
    secrets: Secrets,
    /// Whether further shares can be asked for.
    is_interactive: bool,
}

impl Prover {
    /// Reads the secret of one of `slots` from `file`, or asks for it. A development server's
    /// secret is the key file in its data folder.
    pub(crate) fn ask(
        server: &Server,
        slots: &[SlotStatus],
        file: Option<&Path>,
    ) -> Result<Self, BoxError> {
        server::forbid_dumps()?;
        let file = terminal::unless_terminal(file);
        let current = if slots.iter().any(|it| it.info.kind == SealKind::KeyFile) {
            if file.is_some() {
                return Err("a development server has no passphrase; omit --secret-file".into());
            }
            let path = server.data()?.join(KEY_FILE);
            let key = std::fs::read(&path).map_err(|it| FileFault::unreadable(&path, &it))?;
            vec![Secret::new(key)]
        } else {
            let kind = Kind::of(slots).ok_or_else(unexpected)?;
            kind.parts(terminal::unseal_secret(kind, file)?.expose(), file)?
        };
        Ok(Self {
            secrets: Secrets {
                current: List(current),
                new: Secret::new(Vec::new()),
            },
            is_interactive: file.is_none() && io::stdin().is_terminal(),
        })
    }

    /// Uses secrets that the operator has already entered.
    pub(crate) fn of(current: List<Secret<Vec<u8>>>) -> Self {
        let new = Secret::new(Vec::new());
        Self {
            secrets: Secrets { current, new },
            is_interactive: false,
        }
    }

    /// Includes the secret of a new slot, or those of a backup, in the proof.
    pub(crate) fn set_new_secret(&mut self, secret: &[u8]) {
        self.secrets.new = Secret::new(secret.to_vec());
    }

    /// Calls `send` with an encoded proof for `subject`, and returns the server's answer.
    pub(crate) fn prove<T>(
        &mut self,
        server: &Server,
        subject: Subject<'_>,
        mut send: impl FnMut(String) -> Result<Outcome<T>, BoxError>,
    ) -> Result<Outcome<T>, BoxError> {
        self.until_enough(|secrets| {
            let Challenge { challenge } = server.ask(request::NewChallenge {})?;
            let challenge = from_hex(&challenge).ok_or_else(unexpected)?;
            let proof = secrets.prove(&challenge, subject);
            send(to_hex(&proof.map_err(|_| unexpected())?))
        })
    }

    /// Sends the recovery `request` with a proof for `subject`. After an error, nothing has
    /// changed.
    pub(crate) fn recover(
        &mut self,
        server: &Server,
        subject: Subject<'_>,
        request: &str,
    ) -> Result<Recovery, BoxError> {
        let outcome = self.prove(server, subject, |proof| {
            let (request, proof) = (request.to_owned(), Some(proof));
            let outcome = server
                .connect()?
                .try_ask(request::Recover { request, proof });
            Ok(outcome.unwrap_or_else(|error| {
                Err(Refusal::Uncertain(format!(
                    "{error}; the change may have taken effect"
                )))
            }))
        })?;
        match outcome {
            Ok(recovery) => Ok(Recovery::Done(recovery.reply)),
            Err(Refusal::Uncertain(reason)) => Ok(Recovery::Uncertain(reason)),
            Err(refusal) => Err(refusal.into()),
        }
    }

    /// Repeats `attempt` with one more share each time, until the server has enough.
    pub(crate) fn until_enough<T>(
        &mut self,
        mut attempt: impl FnMut(&Secrets) -> Result<Outcome<T>, BoxError>,
    ) -> Result<Outcome<T>, BoxError> {
        loop {
            if self.secrets.current.0.len() > SECRETS_MAX {
                return Err(format!("give at most {SECRETS_MAX} shares").into());
            }
            match attempt(&self.secrets)? {
                Err(Refusal::TooFewShares) if self.is_interactive => {}
                outcome => return Ok(outcome),
            }
            output::note("Another share is needed.");
            self.secrets.current.0.extend(ask_for_share()?);
        }
    }
}

/// Asks again after a typing error, so that earlier holders need not repeat their shares.
pub(crate) fn ask_for_share() -> Result<Vec<Secret<Vec<u8>>>, BoxError> {
    loop {
        let text = terminal::unseal_secret(Kind::Shares, None)?;
        match Kind::Shares.parts(text.expose(), None) {
            Ok(shares) => return Ok(shares),
            Err(error) => output::note(&format!("strongroom: {error}")),
        }
    }
}
