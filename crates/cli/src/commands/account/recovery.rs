//! `strongroom account reset-root`, `recover-key` and `set-approvers`, which need a passphrase or
//! shares.

use std::path::PathBuf;

use strongroom_admin::recovery::approvers::Enrolment;
use strongroom_admin::recovery::{Action, Reply, Request, parse_reason};
use strongroom_admin::socket::request;
use strongroom_audit::cloudtrail::without_controls;
use strongroom_base::{hex, input};
use strongroom_commands::Masking;
use strongroom_commands::commands::approver::NamedKeyFile;
use strongroom_crypto::digest::sha256;
use strongroom_key_process::proof::Subject;

use super::{account_id, show_credentials};
use crate::operator::{Server, unexpected};
use crate::proof::{Prover, Recovery};
use crate::{BoxError, output};

#[derive(clap::Args)]
pub(super) struct Options {
    #[command(flatten)]
    server: Server,
    /// Why this is necessary, for the account's audit trail
    #[arg(long, value_name = "TEXT", value_parser = parse_reason)]
    reason: String,
    /// Read a current passphrase or shares from this file (- for standard input) instead of
    /// prompting
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

pub(super) fn reset_root(
    options: &Options,
    account: &str,
    masking: &Masking,
) -> Result<(), BoxError> {
    let account = account_id(account)?;
    if output::is_discarded() {
        return Err(
            "standard output is discarded, so the new credentials would be lost; print them to a \
             terminal or a file"
                .into(),
        );
    }
    let draft = options.request(Action::DraftRootKey {
        account: account.clone(),
    })?;
    let mut prover = options.ask_secret(&draft)?;
    let (key, secret) = match options.send(&mut prover, &draft)? {
        Recovery::Done(Reply::Drafted {
            key,
            secret_access_key,
        }) => (key, secret_access_key),
        Recovery::Uncertain(_) => {
            return Err("the server did not respond, and nothing was changed; try again".into());
        }
        Recovery::Done(_) => return Err(unexpected()),
    };
    let void = |error: BoxError| {
        output::note("strongroom: the root was not reset; any credentials shown are invalid");
        error
    };
    show_credentials("root", &account, &key.id, &secret, masking, options.json).map_err(void)?;
    let reset = options.request(Action::ResetRoot { account, key })?;
    match options.send(&mut prover, &reset).map_err(void)? {
        Recovery::Uncertain(reason) => Err(format!(
            "{reason}\n  Keep both the old and the new credentials until this command succeeds."
        )
        .into()),
        Recovery::Done(reply) => report(reply),
    }
}

pub(super) fn recover_policy(options: &Options, arn: &str) -> Result<(), BoxError> {
    let arn = input::compact(arn);
    let request = options.request(Action::RecoverPolicy { arn })?;
    let mut prover = options.ask_secret(&request)?;
    match options.send(&mut prover, &request)? {
        Recovery::Uncertain(reason) => Err(format!(
            "{reason}\n  It is safe to run this command again. If the policy has already changed, \
             the old one is in the account's RecoverPolicy event."
        )
        .into()),
        Recovery::Done(reply) => report(reply),
    }
}

pub(super) fn set_approvers(
    options: &Options,
    account: &str,
    approvers: &[NamedKeyFile],
    threshold: u8,
) -> Result<(), BoxError> {
    let read = |one: &NamedKeyFile| one.read().map(|key| (one.name.clone(), key));
    let approvers = approvers.iter().map(read).collect::<Result<Vec<_>, _>>()?;
    let encoded = approvers
        .iter()
        .map(|(name, key)| (name.clone(), hex::encode(key.spki())));
    let request = options.request(Action::SetApprovers(Enrolment {
        account: account_id(account)?,
        approvers: encoded.collect(),
        threshold,
    }))?;
    // The holders of the secret vouch for these keys, so they see them first.
    for (name, key) in approvers {
        output::note(&format!(
            "{}  {}",
            key.fingerprint(),
            without_controls(name)
        ));
    }
    let mut prover = options.ask_secret(&request)?;
    match options.send(&mut prover, &request)? {
        Recovery::Uncertain(reason) => {
            Err(format!("{reason}\n  It is safe to run this command again.").into())
        }
        Recovery::Done(reply) => report(reply),
    }
}

impl Options {
    /// Returns the text that the server receives and that the proof covers.
    fn request(&self, action: Action) -> Result<String, BoxError> {
        let reason = self.reason.clone();
        Ok(serde_json::to_string(&Request { action, reason })?)
    }

    /// Has the server check `request` first, so that nobody enters a secret in vain.
    fn ask_secret(&self, request: &str) -> Result<Prover, BoxError> {
        let (request, proof) = (request.to_owned(), None);
        self.server.ask(request::Recover { request, proof })?;
        let slots = self.server.slots()?;
        Prover::ask(&self.server, &slots, self.secret_file.as_deref())
    }

    /// Sends `request` with a proof. After an error, nothing has changed.
    fn send(&self, prover: &mut Prover, request: &str) -> Result<Recovery, BoxError> {
        let digest = sha256(&[request.as_bytes()]);
        prover.recover(&self.server, Subject::Recovery(&digest), request)
    }
}

/// Prints the notes to standard error, so that standard output can be saved and used as it is.
fn report(reply: Reply) -> Result<(), BoxError> {
    let Reply::Recovered { notes, old_policy } = reply else {
        return Err(unexpected());
    };
    output::note(&notes.join("\n"));
    if let Some(policy) = old_policy {
        output::note("The old policy, which the account's RecoverPolicy event also contains:");
        output::print(&format!("{}\n", without_controls(policy)))?;
    }
    Ok(())
}
