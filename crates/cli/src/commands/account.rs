//! `strongroom account`: accounts, credentials of their roots, and what limits them.

mod guardrail_file;
mod recovery;

use std::io::Write;

use serde_json::json;
use strongroom_admin::socket::reply::{Account, AccountAnswer, Accounts};
use strongroom_admin::socket::{Refusal, request};
use strongroom_base::input;
use strongroom_commands::Masking;
use strongroom_commands::commands::approver::NamedKeyFile;
use strongroom_server::accounts::parse_user_name;

use crate::operator::Server;
use crate::output::{self, Standard};
use crate::{BoxError, json};

#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Create an account and print its first credentials once
    Create {
        #[command(flatten)]
        server: Server,
        /// The 12-digit account ID; random by default
        #[arg(long, value_name = "ID")]
        id: Option<String>,
        /// Give the credentials to a new IAM user with AdministratorAccess, not to the root
        #[arg(long, value_name = "NAME", value_parser = parse_user_name)]
        administrator: Option<String>,
        #[command(flatten)]
        masking: Masking,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// List the stored accounts
    List {
        #[command(flatten)]
        server: Server,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Turn strict audit on or off for an account
    Audit {
        #[command(flatten)]
        server: Server,
        /// The 12-digit account ID
        account: String,
        /// Delay each response until its audit record is durable
        #[arg(long, value_name = "BOOL", action = clap::ArgAction::Set)]
        strict: bool,
    },
    /// Manage the guardrail, a policy that limits all principals of an account, including its root
    Guardrail {
        #[command(subcommand)]
        action: GuardrailAction,
    },
    /// Replace lost or stolen root credentials, and print the new ones once
    ///
    /// The root's other access keys and its sessions stop working.
    ResetRoot {
        /// The 12-digit account ID
        account: String,
        #[command(flatten)]
        options: recovery::Options,
        #[command(flatten)]
        masking: Masking,
    },
    /// Reset the policy of a key or secret that has locked its owner out, and print the old policy
    ///
    /// A key gets the default key policy, and a secret loses its resource policy.
    #[command(visible_alias = "recover-policy")]
    RecoverKey {
        /// The ARN of the key or secret
        arn: String,
        #[command(flatten)]
        options: recovery::Options,
    },
    /// Enrol the first approvers of an account, or replace those who are lost
    ///
    /// This replaces all approvers, and ends all pending requests. The approvers can make later
    /// changes themselves, with `strongroom approver update`.
    #[command(after_help = crate::help::examples(&[
        "strongroom account set-approvers 111122223333 alice=alice.pub bob=bob.pub carol=carol.pub --reason first",
    ]))]
    SetApprovers {
        /// The 12-digit account ID
        account: String,
        /// At least three people, each with the file of their public key
        #[arg(value_name = "NAME=FILE", value_parser = NamedKeyFile::parse, required = true)]
        approvers: Vec<NamedKeyFile>,
        /// The number of approvers who must sign a request
        #[arg(long, value_name = "NUMBER", default_value_t = 2)]
        threshold: u8,
        #[command(flatten)]
        options: recovery::Options,
    },
}

#[derive(clap::Subcommand)]
enum GuardrailAction {
    /// Set or replace the guardrail of an account
    Set {
        #[command(flatten)]
        of: OfAccount,
        #[command(flatten)]
        file: guardrail_file::GuardrailFile,
    },
    /// Print the guardrail of an account
    #[command(aliases = ["describe", "show"])]
    Get {
        #[command(flatten)]
        of: OfAccount,
        /// Print JSON even if there is no guardrail: null
        #[arg(long)]
        json: bool,
    },
    /// Remove the guardrail of an account
    Remove {
        #[command(flatten)]
        of: OfAccount,
    },
}

#[derive(clap::Args)]
struct OfAccount {
    #[command(flatten)]
    server: Server,
    /// The 12-digit account ID
    #[arg(long, value_name = "ID")]
    account: String,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    match &arguments.action {
        Action::Create {
            server,
            id,
            administrator,
            masking,
            json,
        } => create(server, id.as_deref(), administrator.clone(), masking, *json),
        Action::List { server, json } => list(server, *json),
        Action::Audit {
            server,
            account,
            strict,
        } => audit(server, account, *strict),
        Action::Guardrail { action } => guardrail(action),
        Action::ResetRoot {
            account,
            options,
            masking,
        } => recovery::reset_root(options, account, masking),
        Action::RecoverKey { arn, options } => recovery::recover_policy(options, arn),
        Action::SetApprovers {
            account,
            approvers,
            threshold,
            options,
        } => recovery::set_approvers(options, account, approvers, *threshold),
    }
}

fn account_id(text: &str) -> Result<String, BoxError> {
    Ok(input::account_id(text)?.as_str().to_owned())
}

fn create(
    server: &Server,
    id: Option<&str>,
    administrator: Option<String>,
    masking: &Masking,
    as_json: bool,
) -> Result<(), BoxError> {
    let holder = match &administrator {
        Some(name) => format!("administrator {name}"),
        None => "root".to_owned(),
    };
    let id = id.map(account_id).transpose()?;
    let mut conversation = server.connect()?;
    let Account {
        id,
        access_key_id,
        secret_access_key,
    } = conversation.ask(request::DraftAccount { id, administrator })?;
    let void = |error: BoxError| {
        output::note(&format!(
            "strongroom: account {id} was not created; any credentials shown are invalid"
        ));
        error
    };
    show_credentials(
        &holder,
        &id,
        &access_key_id,
        &secret_access_key,
        masking,
        as_json,
    )
    .map_err(void)?;
    match conversation.try_ask(request::StoreAccount {}) {
        Ok(Ok(())) => Ok(()),
        Ok(Err(Refusal::Refused(reason))) => Err(void(reason.into())),
        Ok(_) | Err(_) => Err(format!(
            "the server did not confirm that it created account {id}; keep the credentials, and \
             check with `strongroom account list`"
        )
        .into()),
    }
}

fn show_credentials(
    holder: &str,
    id: &str,
    access_key_id: &str,
    secret_access_key: &str,
    masking: &Masking,
    as_json: bool,
) -> Result<(), BoxError> {
    masking.hide([secret_access_key].into_iter())?;
    if as_json {
        let credentials = json!({ "Account": id, "AccessKeyId": access_key_id, "SecretAccessKey": secret_access_key });
        return Ok(output::show_once(&format!("{credentials:#}\n"))?);
    }
    Ok(output::show_once(&format!(
        "# {holder} of account {id}\nexport AWS_ACCESS_KEY_ID={access_key_id}\nexport AWS_SECRET_ACCESS_KEY={secret_access_key}\n"
    ))?)
}

fn list(server: &Server, as_json: bool) -> Result<(), BoxError> {
    let mut found = Vec::new();
    let mut after = None;
    loop {
        let Accounts { accounts, next } = server.ask(request::ListAccounts { after })?;
        found.extend(accounts);
        if next.is_none() {
            break;
        }
        after = next;
    }
    found.sort_by(|one, other| one.id.cmp(&other.id));
    if as_json {
        return Ok(json::print(&serde_json::to_value(found)?)?);
    }
    for AccountAnswer {
        id,
        created,
        has_guardrail,
        strict_audit,
    } in found
    {
        let limited = if has_guardrail { "  guardrail" } else { "" };
        let strict = if strict_audit { "  strict audit" } else { "" };
        writeln!(Standard, "{id}  {created}{limited}{strict}")?;
    }
    Ok(())
}

fn audit(server: &Server, account: &str, strict: bool) -> Result<(), BoxError> {
    let account = account_id(account)?;
    server.ask(request::SetStrictAudit { account, strict })
}

fn guardrail(action: &GuardrailAction) -> Result<(), BoxError> {
    match action {
        GuardrailAction::Set { of, file } => {
            let (account, document) = (account_id(&of.account)?, file.document()?);
            for warning in strongroom_core::access::spelling::unknown_actions(
                &strongroom_server::services::CATALOG,
                &document,
            ) {
                output::note(&format!("strongroom: warning: {warning}"));
            }
            of.server.ask(request::SetGuardrail { account, document })
        }
        GuardrailAction::Get { of, json } => {
            let account = account_id(&of.account)?;
            match of.server.ask(request::GetGuardrail { account })?.document {
                Some(document) => writeln!(Standard, "{document}")?,
                None if *json => writeln!(Standard, "null")?,
                None => output::note(&format!("Account {} has no guardrail.", of.account)),
            }
            Ok(())
        }
        GuardrailAction::Remove { of } => {
            let account = account_id(&of.account)?;
            of.server.ask(request::RemoveGuardrail { account })
        }
    }
}
