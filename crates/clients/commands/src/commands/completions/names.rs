//! Completes the names of keys, secrets and parameters, from the server that the command would call.

use std::io::{self, Read};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use clap::{ArgMatches, FromArgMatches};
use serde_json::json;
use strongroom_aws::strongroom::AssetType;
use strongroom_http_client::Service;

use crate::api_client::{Api, MARKERS};
use crate::json::text;
use crate::secrets::{Secrets, TOKENS, is_valid_name};
use crate::{BoxError, input, output};

const LINE_BYTES_MAX: u64 = 64 << 10;
/// The shell takes no input while it waits.
const WAIT_MAX: Duration = Duration::from_secs(3);
/// Appended to the line, so that the parser shows which argument is being typed.
const CURSOR: &str = "strongroom-cursor";

enum Kind {
    Key,
    Secret,
    Parameter,
}

pub(super) fn print(program: clap::Command) -> Result<(), BoxError> {
    let line = io::read_to_string(io::stdin().take(LINE_BYTES_MAX))?;
    let Some((kind, start, api)) = parse(program, line.trim_end_matches(['\r', '\n'])) else {
        return Ok(());
    };
    let (sender, receiver) = mpsc::channel();
    thread::Builder::new()
        .spawn(move || sender.send(list(&api, &kind, &start).map_err(|error| error.to_string())))?;
    Ok(output::print(&receiver.recv_timeout(WAIT_MAX)??)?)
}

/// Returns what the last word names, its beginning, and the options that select the server.
fn parse(program: clap::Command, line: &str) -> Option<(Kind, String, Api)> {
    let words = shlex::split(&format!("{line}{CURSOR}"))?;
    let start = words.last()?.strip_suffix(CURSOR)?.rsplit('=').next()?;
    let all = input::relax_command(program)
        .ignore_errors(true)
        .try_get_matches_from(&words)
        .ok()?;
    let (command, mut matches) = all.subcommand()?;
    while let Some((_, inner)) = matches.subcommand() {
        matches = inner;
    }
    let kind = match (command, argument_at_cursor(matches)?) {
        (_, "key") | ("alias", "name") => Kind::Key,
        (_, "secret") | ("secret", "name") => Kind::Secret,
        (_, "parameter") | ("parameter", "name") => Kind::Parameter,
        _ => return None,
    };
    // An operator's command has no such options.
    matches.try_contains_id("profile").ok()?;
    Some((kind, start.to_owned(), Api::from_arg_matches(matches).ok()?))
}

fn argument_at_cursor(matches: &ArgMatches) -> Option<&str> {
    matches.ids().map(clap::Id::as_str).find(|id| {
        let mut values = matches.get_raw(id).into_iter().flatten();
        values.any(|value| value.to_string_lossy().ends_with(CURSOR))
    })
}

/// Returns a line for each name that begins with `start`.
fn list(api: &Api, kind: &Kind, start: &str) -> Result<String, BoxError> {
    let (found, member) = match kind {
        Kind::Key => {
            let mut client = api.open()?;
            // This fails without an endpoint, so that a key press calls no default one.
            client.switch_to(Service::KMS)?;
            let (aliases, own) = (("ListAliases", "Aliases"), (AssetType::Key, ""));
            (
                client.list_or_own(aliases, json!({}), MARKERS, own)?,
                "AliasName",
            )
        }
        Kind::Secret => (Secrets(api.open_secrets("")?).list_or_own(start)?, "Name"),
        Kind::Parameter => {
            let filter = json!({ "Key": "Name", "Option": "BeginsWith", "Values": [start] });
            let input = json!({ "ParameterFilters": (!start.is_empty()).then_some([filter]), "MaxResults": 50 });
            let (parameters, own) = (
                ("DescribeParameters", "Parameters"),
                (AssetType::Parameter, start),
            );
            (
                api.open_parameters()?
                    .list_or_own(parameters, input, TOKENS, own)?,
                "Name",
            )
        }
    };
    let found = found.into_items(member);
    let names = found.iter().filter_map(|entry| {
        let name = text(entry, member);
        match kind {
            Kind::Key if name.starts_with("alias/aws/") => None,
            Kind::Key if !start.starts_with("alias/") => name.strip_prefix("alias/"),
            _ => Some(name),
        }
    });
    // Others choose these names, and the shell inserts them without quotes.
    let is_safe = |name: &str| is_valid_name(name) && !name.starts_with('-');
    Ok(names
        .filter(|name| name.starts_with(start) && is_safe(name))
        .flat_map(|name| [name, "\n"])
        .collect())
}
