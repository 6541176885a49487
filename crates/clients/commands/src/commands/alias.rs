//! `strongroom alias`: the names of keys.

use std::io::Write;

use serde_json::{Value, json};

use crate::BoxError;
use crate::api_client::{Api, ApiClient, Asked};
use crate::input::identifier;
use crate::json::{member, text};
use crate::output::{self, Standard};
use crate::table::{printable, table};

/// What every name begins with.
const PREFIX: &str = "alias/";

#[derive(clap::Args)]
pub struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(clap::Subcommand)]
enum Action {
    /// List the aliases of a Region and their keys
    List {
        #[command(flatten)]
        api: Api,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Create an alias for a key
    Create {
        /// The alias name, such as files or alias/files
        #[arg(value_parser = identifier)]
        name: String,
        /// The ID, ARN or another alias of the key
        #[arg(value_parser = crate::input::key)]
        key: String,
        #[command(flatten)]
        api: Api,
    },
    /// Point an alias to another key
    ///
    /// No data is re-encrypted. Calls that name the alias can no longer decrypt or verify what the
    /// former key produced, and the new key has its own policy and grants.
    Move {
        /// The alias name
        #[arg(value_parser = identifier)]
        name: String,
        /// The ID, ARN or another alias of the new key
        #[arg(value_parser = crate::input::key)]
        key: String,
        #[command(flatten)]
        api: Api,
    },
    /// Delete an alias, but not its key
    Delete {
        /// The alias name
        #[arg(value_parser = identifier)]
        name: String,
        #[command(flatten)]
        api: Api,
    },
}

pub fn run(arguments: &Arguments) -> Result<(), BoxError> {
    match &arguments.action {
        Action::List { api, json } => {
            let aliases = list(&mut api.open()?)?;
            match json {
                true => writeln!(Standard, "{:#}", Value::from(aliases))?,
                false => output::print(&rows(&aliases))?,
            }
            Ok(())
        }
        Action::Create { name, key, api } => {
            let mut api_client = api.open_for(key)?;
            let key = api_client.resolve(key)?;
            create(&mut api_client, name, &key)
        }
        Action::Move { name, key, api } => move_to(&mut api.open_for(key)?, &full_name(name), key),
        Action::Delete { name, api } => {
            let name = full_name(name);
            let asked = Asked::about("DeleteAlias", &name);
            let input = json!({ "AliasName": name });
            api.open()?.call(&asked, &input).map(drop)
        }
    }
}

/// Every alias of the Region.
pub fn list(api_client: &mut ApiClient) -> Result<Vec<Value>, BoxError> {
    api_client.list(&Asked::of("ListAliases"), "Aliases")
}

/// Returns the aliases of the Region, or none if the caller may not list them.
pub fn list_if_allowed(api_client: &mut ApiClient) -> Result<Vec<Value>, BoxError> {
    api_client.list_if_allowed(&Asked::of("ListAliases"), "Aliases")
}

/// Names `key`.
pub fn create(api_client: &mut ApiClient, name: &str, key: &str) -> Result<(), BoxError> {
    let input = json!({ "AliasName": full_name(name), "TargetKeyId": key });
    let created = api_client.call(&Asked::about("CreateAlias", key), &input);
    created.map(drop)
}

/// Returns the full name of a new alias, unless CreateAlias would refuse it.
pub(super) fn check_name(name: &str) -> Result<String, &'static str> {
    let name = full_name(name);
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"/_-".contains(&byte);
    if name == PREFIX || name.len() > 256 || !name.bytes().all(is_allowed) {
        return Err("an alias has 1 to 250 letters, digits and the characters /_-");
    }
    if name.starts_with("alias/aws/") {
        return Err("aliases that start with aws/ are reserved");
    }
    Ok(name)
}

/// The name as the API has it.
pub(super) fn full_name(name: &str) -> String {
    match name.starts_with(PREFIX) {
        true => name.to_owned(),
        false => format!("{PREFIX}{name}"),
    }
}

/// Names the former key, which the alias no longer leads to, unless the caller may not describe it.
fn move_to(api_client: &mut ApiClient, name: &str, key: &str) -> Result<(), BoxError> {
    let key = api_client.resolve(key)?;
    let described = api_client.try_call("DescribeKey", &json!({ "KeyId": name }));
    let input = json!({ "AliasName": name, "TargetKeyId": key });
    api_client.call(&Asked::of("UpdateAlias"), &input)?;
    let former = described.as_ref().map_or("the former key", |output| {
        text(member(output, "KeyMetadata"), "Arn")
    });
    output::note(&printable(&match former.ends_with(&key) {
        true => format!("{name} already names {key}"),
        false => format!(
            "{name} now names {key}. Existing data stays under {former}, and calls that name the \
             alias can no longer decrypt or verify it."
        ),
    }));
    Ok(())
}

/// In the order of their names; those that AWS keeps for keys that nobody has used yet come last.
fn rows(aliases: &[Value]) -> String {
    let rows = aliases
        .iter()
        .map(|alias| ["AliasName", "TargetKeyId"].map(|name| text(alias, name).to_owned()));
    let mut rows: Vec<_> = rows.collect();
    rows.sort_by_key(|[name, key]| (key.is_empty(), name.clone()));
    table(["ALIAS", "KEY ID"], &rows)
}
