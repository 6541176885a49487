//! `strongroom key`: the keys of a Region, as the KMS API tells of them.

mod changes;
mod check_value;
mod columns;
mod components;
mod create;
mod delete;
mod dependents;
mod import;
mod list;
mod material;
mod protect;
mod recent_use;
mod replace;
mod source;
pub(super) mod transit;

use std::collections::HashMap;
use std::io::{self, Write};

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use strongroom_aws::pem;
use strongroom_aws::transit::versions::Version;

use super::alias;
use crate::BoxError;
use crate::api_client::{Api, ApiClient, Asked};
use crate::export::Destination;
use crate::input;
use crate::json::{blob, text};
use crate::output::Standard;
use crate::table::printable;

#[derive(clap::Args)]
pub struct Arguments {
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
    Create(create::Arguments),
    /// Show the metadata and aliases of a key
    Describe(Target),
    /// Give a key new material now, or set its rotation schedule
    Rotate(changes::Rotate),
    /// Move a key's users, aliases and stored data to a new key
    ///
    /// It shows the plan, checks your permissions and asks before it changes anything. It never
    /// deletes a key, and you can repeat it to continue.
    #[command(after_help = crate::help::examples(&[
        "strongroom key replace payments --dry-run",
        "strongroom key replace payments --compromised",
    ]))]
    Replace(replace::Arguments),
    /// Enable a key
    Enable(Target),
    /// Disable a key, so that nobody can use it until you enable it
    Disable(Target),
    /// Show what depends on a key, and schedule its deletion
    Delete(delete::Arguments),
    /// Cancel the deletion of a key, which stays disabled
    CancelDeletion(Target),
    /// Make destroying a key, or changing its policy, need approval
    ///
    /// The account needs approvers, whom the server's command `account set-approvers` enrols.
    /// Disabling the key, revoking a grant and adding a Deny of its use stay immediate.
    #[command(after_help = crate::help::examples(&[
        "strongroom key protect payments",
        "strongroom key protect --cluster cluster-2a23b4cdefg",
    ]))]
    Protect(protect::Arguments),
    /// End the protection of a key or HSM cluster, which needs approval
    Unprotect(protect::Arguments),
    /// List the protected keys and HSM clusters of all Regions
    ListProtected(Api),
    /// Show what depends on a key, and who calls it
    Dependents(Target),
    /// State that the earlier data of a trail or client no longer needs a key
    #[command(after_help = crate::help::examples(&[
        "strongroom key dismiss logs-2025 arn:aws:cloudtrail:us-east-1:111122223333:trail/main",
    ]))]
    Dismiss(dependents::Dismiss),
    /// Import key material into a new or an existing key
    #[command(after_help = crate::help::examples(&[
        "strongroom key import material.bin --alias orders",
        "strongroom key import private.pem --alias signing",
        "strongroom key import material.hex --encoding hex --key orders --new-material",
        "strongroom key import --components 3 --check-value 62C061EBA5 --alias partner",
    ]))]
    Import(import::Arguments),
    /// Import the keys of a transit mount from OpenBao or Vault, with their versions
    #[command(after_help = crate::help::examples(&[
        "strongroom key import-transit transit --dry-run",
        "strongroom key import-transit transit",
    ]))]
    ImportTransit(transit::Arguments),
    /// Print the public key of an asymmetric key in PEM
    Public(Public),
    /// Show or replace the policy of a key
    #[command(after_help = crate::help::examples(&[
        "strongroom key policy files > policy.json",
        "strongroom key policy files --set policy.json",
    ]))]
    Policy(changes::Policy),
}

/// The arguments of a command for one key.
#[derive(clap::Args)]
struct Target {
    /// The key ID, ARN or alias, such as files
    #[arg(value_parser = input::key)]
    key: String,
    #[command(flatten)]
    api: Api,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(clap::Args)]
struct Public {
    #[command(flatten)]
    destination: Destination,
    #[command(flatten)]
    target: Target,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    match &arguments.action {
        Action::List(arguments) => list::run(arguments),
        Action::Create(arguments) => create::run(arguments),
        Action::Describe(target) => print_description(target),
        Action::Rotate(arguments) => changes::rotate(arguments),
        Action::Replace(arguments) => replace::run(arguments),
        Action::Enable(target) => changes::apply(target, "EnableKey", None, "is enabled"),
        Action::Disable(target) => changes::apply(target, "DisableKey", None, "is disabled"),
        Action::Delete(arguments) => delete::run(arguments),
        Action::CancelDeletion(target) => {
            let outcome = "will not be deleted; to use it again, run `strongroom key enable`";
            changes::apply(target, "CancelKeyDeletion", None, outcome)
        }
        Action::Protect(arguments) => protect::protect(arguments),
        Action::Unprotect(arguments) => protect::unprotect(arguments),
        Action::ListProtected(api) => protect::list(api),
        Action::Dependents(target) => dependents::list(target),
        Action::Dismiss(arguments) => dependents::dismiss(arguments),
        Action::Import(arguments) => import::run(arguments),
        Action::ImportTransit(arguments) => transit::run(arguments),
        Action::Public(arguments) => print_public_key(arguments),
        Action::Policy(arguments) => changes::policy(arguments),
    }
}

impl Target {
    fn open(&self) -> Result<ApiClient, BoxError> {
        self.api.open_for(&self.key)
    }
}

fn print_public_key(
    Public {
        destination,
        target,
    }: &Public,
) -> Result<(), BoxError> {
    let mut out = destination.open()?;
    let input = json!({ "KeyId": target.key, "KeyVersion": Version::CURRENT.0 });
    let public = target
        .open()?
        .call(&Asked::about("GetPublicKey", &target.key), &input)?;
    let der = blob(&public, "PublicKey")?;
    if target.json {
        writeln!(out, "{public:#}")?;
    } else {
        out.write_all(pem::encode(pem::PUBLIC_KEY, &der).as_bytes())?;
    }
    out.finish()
}

fn print_description(target: &Target) -> Result<(), BoxError> {
    let mut api_client = target.open()?;
    let mut key = describe(&mut api_client, &target.key)?;
    let is_protected = protect::is_on(&mut api_client, &key);
    if let Some((members, is_protected)) = key.as_object_mut().zip(is_protected) {
        members.insert("Protected".to_owned(), is_protected.into());
    }
    Ok(print(&key, target.json)?)
}

fn describe(api_client: &mut ApiClient, key: &str) -> Result<Value, BoxError> {
    let key = api_client.describe_key(key)?;
    // Whoever may describe a key need not be allowed to list aliases.
    let aliases = alias::list_if_allowed(api_client)?;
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
const TOLD: [(&str, &str); 14] = [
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
    ("protected", "Protected"),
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
pub(super) fn shown(value: &Value) -> String {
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
