//! `strongroom secret`. A value is never an argument, because other users can read those.

mod export;
mod import;

use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use strongroom_audit::cloudtrail::without_controls;

use super::key::shown;
use crate::confirmation::Confirmation;
use crate::customer::Api;
use crate::export::Destination;
use crate::json::{self, member, text};
use crate::secrets::{self, Content, NAME_RULE, Secrets, VALUE_BYTES_MAX, check_key, with_version};
use crate::table::{printable, size, table};
use crate::{Failed, files, help, input, output, platform, terminal};

const DELETION: Confirmation = Confirmation {
    warning: "No program can read a deleted secret. After the recovery window, all its versions are lost.",
    question: "Delete it?",
    declined: "the secret was not deleted",
    action: "delete it",
};

#[derive(clap::Args)]
pub struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Print the value of a secret
    Get(Get),
    /// Create a secret or give it a new value, from a prompt, a file or standard input
    Put(Put),
    /// List the secrets of a Region, without their values
    List {
        /// List only the secrets whose names start with this text
        #[arg(value_parser = input::identifier)]
        prefix: Option<String>,
        #[command(flatten)]
        api: Api,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Delete a secret after a recovery window
    Delete(Delete),
    /// Restore a deleted secret during its recovery window
    Restore(Target),
    /// Import a .env or JSON file, a KV mount of OpenBao or Vault, or another Secrets Manager
    ///
    /// The command checks all secrets before it writes any, and reads back each value that it writes.
    /// You can repeat it: it writes only what is missing or has changed, and deletes no version.
    #[command(after_help = help::examples(&[
        "strongroom secret import .env --name shop/env",
        "strongroom secret import secrets.json --prefix shop/",
        "strongroom secret import --from-vault secret --dry-run",
        "strongroom secret import --from-profile aws --from-prefix shop/",
    ]))]
    Import(import::Arguments),
    /// Write current values as a .env or JSON file
    #[command(after_help = help::examples(&[
        "strongroom secret export shop/env",
        "strongroom secret export --prefix shop/ --output secrets.json",
    ]))]
    Export(export::Arguments),
}

#[derive(clap::Args)]
struct Target {
    /// The name or ARN of the secret
    #[arg(value_parser = input::identifier)]
    name: String,
    #[command(flatten)]
    api: Api,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(clap::Args)]
struct Get {
    /// Print only this field of a JSON object
    #[arg(long, value_name = "NAME")]
    field: Option<String>,
    /// Read the version with this staging label, such as AWSPREVIOUS
    #[arg(long, value_name = "LABEL")]
    version_stage: Option<String>,
    /// Read the version with this ID
    #[arg(long, value_name = "ID", value_parser = input::identifier)]
    version_id: Option<String>,
    #[command(flatten)]
    destination: Destination,
    #[command(flatten)]
    target: Target,
}

#[derive(clap::Args)]
struct Put {
    /// Store the exact content of this file; defaults to standard input, or a prompt
    #[arg(short, long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// The KMS key of a new secret; defaults to aws/secretsmanager
    #[arg(short, long, value_parser = input::key)]
    key: Option<String>,
    #[command(flatten)]
    target: Target,
}

#[derive(clap::Args)]
struct Delete {
    /// The recovery window, from 7 to 30 days
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u8).range(7..=30))]
    days: u8,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    target: Target,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failed> {
    platform::forbid_dumps()?;
    match &arguments.action {
        Action::Get(arguments) => get(arguments),
        Action::Put(arguments) => put(arguments),
        Action::List { prefix, api, json } => {
            let found =
                Secrets(api.open_secrets("")?).list(prefix.as_deref().unwrap_or_default())?;
            if *json {
                return Ok(json::print(&found.into())?);
            }
            let row = |secret| {
                ["Name", "LastChangedDate", "Description"].map(|name| shown(member(secret, name)))
            };
            let rows: Vec<_> = found.iter().map(row).collect();
            Ok(output::print(&table(
                ["NAME", "CHANGED", "DESCRIPTION"],
                &rows,
            ))?)
        }
        Action::Delete(arguments) => delete(arguments),
        Action::Restore(target) => {
            let restored = target
                .open()?
                .call("RestoreSecret", &target.name, json!({}))?;
            target.report(&restored, "restored")
        }
        Action::Import(arguments) => import::run(arguments),
        Action::Export(arguments) => export::run(arguments),
    }
}

impl Target {
    fn open(&self) -> Result<Secrets, Failed> {
        self.api.open_secrets(&self.name).map(Secrets)
    }

    fn report(&self, response: &Value, outcome: &str) -> Result<(), Failed> {
        match self.json {
            true => json::print(response)?,
            false => output::note(&printable(&format!("{}: {outcome}", self.name))),
        }
        Ok(())
    }
}

fn get(arguments: &Get) -> Result<(), Failed> {
    let Get {
        destination,
        target,
        ..
    } = arguments;
    let mut out = destination.open_for_secrets()?;
    let input =
        json!({ "VersionId": arguments.version_id, "VersionStage": arguments.version_stage });
    let mut response = target.open()?.call("GetSecretValue", &target.name, input)?;
    let mut content = Content::of_response(&response)?;
    if let Some(field) = &arguments.field {
        content = content.field(&target.name, field)?;
        response = content.text().into();
    }
    if target.json {
        writeln!(out, "{}", without_controls(format!("{response:#}")))?;
    } else if destination.path().is_none() && files::is_output_seen() {
        let text = content
            .text()
            .ok_or("the value is binary\n  name a file: --output FILE")?;
        out.write_text(&format!("{}\n", text.strip_suffix('\n').unwrap_or(text)))?;
    } else {
        out.write_all(content.bytes())?;
    }
    out.finish()
}

fn put(Put { file, key, target }: &Put) -> Result<(), Failed> {
    let (name, key) = (&target.name, key.as_deref());
    let is_arn = name.starts_with("arn:");
    if !is_arn && !secrets::is_valid_name(name) {
        return Err(NAME_RULE.into());
    }
    let mut secrets = target.open()?;
    if key.is_some()
        && let Some(described) = secrets.find("DescribeSecret", name, json!({}))?
    {
        check_key(&described, key)?;
    }
    let content = read_value(file.as_deref().filter(|file| !files::is_standard(file)))?;
    let (response, outcome) = match secrets.find(
        "PutSecretValue",
        name,
        with_version(json!({}), None, &content),
    )? {
        Some(response) => (response, "stored a new version"),
        None if is_arn => return Err("no secret has this ARN; to create one, pass a name".into()),
        None => {
            let input = with_version(json!({ "KmsKeyId": key }), None, &content);
            (
                secrets.call("CreateSecret", name, input)?,
                "created the secret",
            )
        }
    };
    let ending = match content.text().and_then(|text| text.strip_suffix('\n')) {
        Some(line) if !line.contains('\n') => ", including a final line break",
        _ => "",
    };
    target.report(
        &response,
        &format!(
            "{outcome} with {}{ending}",
            size(content.bytes().len() as u64)
        ),
    )
}

fn read_value(file: Option<&Path>) -> Result<Content, Failed> {
    let content = match file {
        Some(file) => Content::of_bytes(files::read_secret(file, "--file", VALUE_BYTES_MAX)?),
        None if io::stdin().is_terminal() => Content::Text(terminal::whole_line("Value")?),
        None => Content::of_bytes(files::read_secret(
            Path::new("-"),
            "standard input",
            VALUE_BYTES_MAX,
        )?),
    };
    match content.bytes() {
        // `echo "$UNSET"` writes a line break.
        b"" | b"\n" | b"\r\n" => Err("the value is empty; nothing was changed".into()),
        _ => Ok(content),
    }
}

fn delete(Delete { days, yes, target }: &Delete) -> Result<(), Failed> {
    let mut secrets = target.open()?;
    if !yes {
        let secret = secrets.call("DescribeSecret", &target.name, json!({}))?;
        let last = secret
            .get("LastAccessedDate")
            .map_or("none recorded".to_owned(), shown);
        let day = last.split('T').next().unwrap_or_default();
        output::note(&printable(&format!(
            "{}, last read: {day}",
            text(&secret, "ARN")
        )));
        DELETION.require()?;
    }
    let deleted = secrets.call(
        "DeleteSecret",
        &target.name,
        json!({ "RecoveryWindowInDays": days }),
    )?;
    let end = shown(member(&deleted, "DeletionDate"));
    target.report(
        &deleted,
        &format!("deleted; `strongroom secret restore` can bring it back until {end}"),
    )
}
