//! `strongroom key`: the keys of a Region, as the KMS API tells of them.

mod columns;
mod list;
mod source;

use std::collections::HashMap;
use std::io::{self, Write};

use jiff::{SignedDuration, Timestamp};
use serde_json::{Map, Value, json};

use super::alias;
use crate::Failed;
use crate::customer::{Api, Asked, Customer};
use crate::input::{constant, identifier};
use crate::output::{self, Standard};
use crate::table::printable;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(clap::Subcommand)]
enum Action {
    /// List, filter, count and export the keys of a Region
    #[command(after_help = crate::help::examples(&[
        "strongroom key list --filter tag=team=payments --filter rotation=off",
        "strongroom key list --filter unused-for=90 --sort last-used",
        "strongroom key list --csv --output keys.csv",
    ]))]
    List(list::Arguments),
    /// Create a key
    #[command(after_help = crate::help::examples(&[
        "strongroom key create --alias files",
        "strongroom key create --alias signing --spec ECC_NIST_P256 --usage SIGN_VERIFY",
    ]))]
    Create(Create),
    /// Show the metadata and aliases of a key
    Describe {
        /// The key ID, ARN or alias, such as alias/files
        #[arg(value_parser = identifier)]
        key: String,
        #[command(flatten)]
        api: Api,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
}

#[derive(clap::Args)]
struct Create {
    /// An alias for the key, such as files
    #[arg(long, value_name = "NAME", value_parser = identifier)]
    alias: Option<String>,
    /// A description of the key
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    /// The key spec, such as RSA_2048 or HMAC_256; file encryption needs SYMMETRIC_DEFAULT
    #[arg(long, default_value = "SYMMETRIC_DEFAULT")]
    spec: String,
    /// The key usage, such as SIGN_VERIFY or GENERATE_VERIFY_MAC; defaults to ENCRYPT_DECRYPT
    #[arg(long)]
    usage: Option<String>,
    /// Create a multi-Region key, which can be replicated to other Regions
    #[arg(long)]
    multi_region: bool,
    #[command(flatten)]
    api: Api,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failed> {
    match &arguments.action {
        Action::List(arguments) => list::run(arguments)?,
        Action::Create(arguments) => {
            let key = create(arguments)?;
            let printed = print(&key, arguments.json);
            printed.inspect_err(|_| {
                let id = text(&key, "KeyId");
                output::note(&format!("strongroom: the key {id} was created"));
            })?;
        }
        Action::Describe { key, api, json } => {
            let mut customer = api.open()?;
            customer.go_to(key)?;
            print(&describe(&mut customer, key)?, *json)?;
        }
    }
    Ok(())
}

fn create(arguments: &Create) -> Result<Value, Failed> {
    let mut customer = arguments.api.open()?;
    if let Some(name) = &arguments.alias {
        require_free(&mut customer, &alias::full_name(name))?;
    }
    let mut input = Map::new();
    input.insert("KeySpec".to_owned(), constant(&arguments.spec).into());
    input.insert("MultiRegion".to_owned(), arguments.multi_region.into());
    for (name, value) in [
        ("Description", &arguments.description),
        ("KeyUsage", &arguments.usage.as_deref().map(constant)),
    ] {
        input.extend(
            value
                .iter()
                .map(|value| (name.to_owned(), value.clone().into())),
        );
    }
    let mut key = metadata(customer.call(&Asked::of("CreateKey"), &input.into())?);
    if let Some(name) = &arguments.alias {
        let id = text(&key, "KeyId");
        let named = alias::create(&mut customer, name, id);
        named.map_err(|error| format!("the key {id} was created, but has no alias: {error}"))?;
        key = with_names(key, vec![alias::full_name(name)]);
    }
    Ok(key)
}

/// Refuses the name of another key before there is a key that would lack it. Who may not list aliases learns it from CreateAlias.
fn require_free(customer: &mut Customer, name: &str) -> Result<(), Failed> {
    let aliases = alias::list_if_allowed(customer)?;
    let known = aliases
        .iter()
        .find(|alias| text(alias, "AliasName") == name);
    match known.map(|alias| text(alias, "TargetKeyId")) {
        None => Ok(()),
        Some(key) => Err(format!(
            "{name} already exists and refers to the key {key}; no key was created"
        )
        .into()),
    }
}

fn describe(customer: &mut Customer, key: &str) -> Result<Value, Failed> {
    let input = json!({ "KeyId": key });
    let output = customer.call(&Asked::about("DescribeKey", key), &input)?;
    // Whoever may describe a key need not be allowed to list aliases.
    let aliases = alias::list_if_allowed(customer)?;
    let key = metadata(output);
    let names = names_by_key(&aliases).remove(text(&key, "KeyId"));
    Ok(with_names(key, names.unwrap_or_default()))
}

/// The KeyMetadata of an output.
fn metadata(mut output: Value) -> Value {
    output
        .get_mut("KeyMetadata")
        .map(Value::take)
        .unwrap_or_default()
}

/// The names of `aliases`, sorted, by the ids of their keys.
fn names_by_key(aliases: &[Value]) -> HashMap<&str, Vec<String>> {
    let mut names: HashMap<&str, Vec<String>> = HashMap::new();
    for alias in aliases {
        let known = names.entry(text(alias, "TargetKeyId")).or_default();
        known.push(text(alias, "AliasName").to_owned());
    }
    names.values_mut().for_each(|names| names.sort_unstable());
    names
}

fn with_names(mut key: Value, names: Vec<String>) -> Value {
    if let Some(members) = key.as_object_mut() {
        members.insert("Aliases".to_owned(), names.into());
    }
    key
}

/// What people are told of one key, in this order.
const TOLD: [(&str, &str); 13] = [
    ("key id", "KeyId"),
    ("ARN", "Arn"),
    ("aliases", "Aliases"),
    ("description", "Description"),
    ("state", "KeyState"),
    ("spec", "KeySpec"),
    ("usage", "KeyUsage"),
    ("origin", "Origin"),
    ("manager", "KeyManager"),
    ("multi-Region", "MultiRegion"),
    ("created", "CreationDate"),
    ("deleted at", "DeletionDate"),
    ("expires at", "ValidTo"),
];

fn print(key: &Value, as_json: bool) -> io::Result<()> {
    if as_json {
        return writeln!(Standard, "{key:#}");
    }
    let told = TOLD.map(|(title, name)| (title, shown(&key[name])));
    for (title, value) in told.iter().filter(|(_, value)| !value.is_empty()) {
        writeln!(Standard, "{title:<12}  {}", printable(value))?;
    }
    Ok(())
}

/// A value of the API as people read it; numbers are times.
fn shown(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Bool(true) => "yes".to_owned(),
        Value::Bool(false) => "no".to_owned(),
        Value::Number(seconds) => time(seconds.as_f64().unwrap_or_default()),
        Value::Array(items) => items.iter().map(shown).collect::<Vec<_>>().join(", "),
        Value::Null | Value::Object(_) => String::new(),
    }
}

fn time(seconds: f64) -> String {
    let duration = SignedDuration::try_from_secs_f64(seconds.trunc());
    let time = duration
        .ok()
        .and_then(|duration| Timestamp::from_duration(duration).ok());
    time.map(|time| time.to_string()).unwrap_or_default()
}

fn text<'a>(value: &'a Value, name: &str) -> &'a str {
    value.get(name).and_then(Value::as_str).unwrap_or_default()
}
