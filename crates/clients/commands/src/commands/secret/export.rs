//! `strongroom secret export`. It writes nothing unless it can write every value.

use std::path::Path;

use serde_json::{Map, Value, json};
use strongroom_audit::cloudtrail::without_controls;

use crate::api_client::Api;
use crate::export::Destination;
use crate::secrets::environment::{Environment, Naming, Variables};
use crate::secrets::formats::Format;
use crate::secrets::masks::Masking;
use crate::secrets::{self, Content, Partial, Secrets};
use crate::{BoxError, input, output};

#[derive(clap::Args)]
#[command(group = clap::ArgGroup::new("secrets").required(true))]
pub(super) struct Arguments {
    /// Export the fields of this secret
    #[arg(group = "secrets", value_parser = input::identifier)]
    name: Option<String>,
    /// Export each secret below this prefix, under the rest of its name
    #[arg(long, group = "secrets", value_parser = secrets::prefix)]
    prefix: Option<String>,
    /// Export every secret of the Region
    #[arg(long, group = "secrets")]
    all: bool,
    /// Write JSON, which keeps all names and binary values; implied by --output FILE.json
    #[arg(long)]
    json: bool,
    /// The program that reads the .env file; defaults to shell
    #[arg(long, conflicts_with = "json")]
    format: Option<Format>,
    #[command(flatten)]
    partial: Partial,
    #[command(flatten)]
    naming: Naming,
    #[command(flatten)]
    masking: Masking,
    #[command(flatten)]
    destination: Destination,
    #[command(flatten)]
    api: Api,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let mut out = arguments.destination.open_for_secrets()?;
    let (text, variables) = render(arguments)?;
    // A value with quotes or escapes looks different in the export.
    let values = variables.values().map(|value| value.expose().as_str());
    arguments.masking.hide(values.chain([text.as_str()]))?;
    out.write_text(&text)?;
    out.finish()
}

/// Returns the export, and its variables unless it is JSON.
fn render(arguments: &Arguments) -> Result<(String, Variables), BoxError> {
    let extension = arguments.destination.path().and_then(Path::extension);
    let is_json = arguments.json
        || arguments.format.is_none()
            && extension.is_some_and(|text| text.eq_ignore_ascii_case("json"));
    if is_json && arguments.naming.uppercase {
        return Err("JSON keeps the names as they are; omit --uppercase".into());
    }
    let mut secrets = Secrets(
        arguments
            .api
            .open_secrets(arguments.name.as_deref().unwrap_or_default())?,
    );
    let mut environment = Environment::new(&arguments.naming);
    if let Some(id) = &arguments.name {
        let (name, content) = secrets.get(id)?;
        let name = name.as_str();
        match content.text() {
            Some(object) if is_json && content.fields().is_some() => {
                return Ok((object.to_owned(), Variables::new()));
            }
            _ if is_json => return Ok((to_json(&[(name.to_owned(), content)]), Variables::new())),
            _ => environment.add_secret(name, &content),
        }
    } else {
        let prefix = arguments.prefix.as_deref();
        let values = secrets.get_all(prefix.unwrap_or_default(), &arguments.partial, |name| {
            output::note(&format!("strongroom: {name} has no value, and is left out"));
            Ok(())
        })?;
        if is_json {
            return Ok((to_json(&values), Variables::new()));
        }
        environment.add_all(prefix.unwrap_or("the export"), &values);
    }
    let variables = environment.finish()?;
    match arguments.format {
        None => warn_of_shell_quotes(&variables),
        Some(Format::Docker) if variables.values().any(|it| compose_changes(it.expose())) => {
            output::note(
                "strongroom: warning: Compose would change these values; for its env_file, pass --format compose",
            );
        }
        Some(_) => {}
    }
    Ok((
        arguments.format.unwrap_or_default().write(&variables)?,
        variables,
    ))
}

/// Returns whether Compose may read a `value` without quotes differently than `docker run` does.
fn compose_changes(value: &str) -> bool {
    value.contains(['$', '#']) || value.starts_with(['"', '\'']) || value.trim() != value
}

fn warn_of_shell_quotes(variables: &Variables) {
    let names: Vec<_> = variables
        .iter()
        .filter(|(name, value)| {
            Format::Shell.line(name, value.expose()) != Format::Dotenv.line(name, value.expose())
        })
        .map(|(name, _)| name.as_str())
        .collect();
    if !names.is_empty() {
        output::note(&format!(
            "strongroom: warning: only a shell reads {} correctly; name the reader with --format",
            names.join(", ")
        ));
    }
}

fn to_json(values: &[(String, Content)]) -> String {
    let member = |(name, content): &(String, Content)| match content.text() {
        Some(text) => (name.clone(), text.into()),
        None => (name.clone(), json!({ "SecretBinary": content.base64() })),
    };
    let members: Map<_, _> = values.iter().map(member).collect();
    without_controls(format!("{:#}\n", Value::from(members)))
}
