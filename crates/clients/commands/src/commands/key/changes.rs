//! The commands that change a key with one call: its state, rotation and policy.

use std::path::PathBuf;

use serde_json::{Map, Value, json};
use strongroom_audit::cloudtrail::without_controls;
use strongroom_base::{FileFault, saved};
use strongroom_policy::without_deleted_principals;

use super::Target;
use crate::api_client::{ApiClient, Asked};
use crate::json::{self, text};
use crate::table::printable;
use crate::{BoxError, documents, files, output};

const POLICY_BYTES_MAX: u64 = 128 << 10;

#[derive(clap::Args)]
pub(super) struct Rotate {
    /// Rotate automatically at this interval, from 90 to 2560 days, instead of now
    #[arg(long, value_name = "DAYS", value_parser = clap::value_parser!(u16).range(90..=2560))]
    every: Option<u16>,
    /// Turn automatic rotation off
    #[arg(long, conflicts_with = "every")]
    off: bool,
    #[command(flatten)]
    target: Target,
}

#[derive(clap::Args)]
pub(super) struct Policy {
    /// Replace the whole policy with this JSON file, or - for standard input
    #[arg(long, value_name = "FILE")]
    set: Option<PathBuf>,
    /// Add a statement that denies these actions to everybody, such as kms:Decrypt,kms:Sign
    #[arg(
        long,
        value_name = "ACTIONS",
        value_delimiter = ',',
        conflicts_with = "set"
    )]
    deny: Vec<String>,
    #[command(flatten)]
    target: Target,
}

pub(super) fn rotate(Rotate { every, off, target }: &Rotate) -> Result<(), BoxError> {
    match *every {
        Some(days) => {
            let period = ("RotationPeriodInDays", days.into());
            apply(
                target,
                "EnableKeyRotation",
                Some(period),
                &format!("rotates every {days} days"),
            )
        }
        None if *off => apply(
            target,
            "DisableKeyRotation",
            None,
            "does not rotate automatically",
        ),
        None => apply(
            target,
            "RotateKeyOnDemand",
            None,
            "was rotated, and still decrypts earlier data",
        ),
    }
}

pub(super) fn policy(Policy { set, deny, target }: &Policy) -> Result<(), BoxError> {
    if let Some(file) = set {
        let policy = saved::read_text(files::open(file)?.content, POLICY_BYTES_MAX)
            .map_err(|error| FileFault::unreadable(file, &error))?;
        documents::from_json::<Value>(file, policy.expose())?;
        let member = ("Policy", policy.expose().as_str().into());
        return apply(target, "PutKeyPolicy", Some(member), "has the new policy");
    }
    let mut api_client = target.open()?;
    let key = api_client.resolve(&target.key)?;
    let response = api_client.call(
        &Asked::about("GetKeyPolicy", &key),
        &json!({ "KeyId": key }),
    )?;
    match text(&response, "Policy").trim_end() {
        "" => Err("the response has no Policy".into()),
        policy if deny.is_empty() => Ok(output::print(
            &(without_controls(policy.to_owned()) + "\n"),
        )?),
        policy => {
            let member = ("Policy", with_denial(policy, deny)?.to_string().into());
            let outcome = format!("denies {} to everybody", deny.join(", "));
            apply_to(
                api_client,
                &key,
                target,
                "PutKeyPolicy",
                Some(member),
                &outcome,
            )
        }
    }
}

/// Returns the `shown` policy with a Deny of `actions`, in a form that can be stored.
fn with_denial(shown: &str, actions: &[String]) -> Result<Value, BoxError> {
    let mut policy = without_deleted_principals(shown.parse()?);
    let member = policy.get_mut("Statement");
    let member = member.ok_or("the key policy has no Statement")?;
    let mut statements = match member.take() {
        Value::Array(statements) => statements,
        statement => vec![statement],
    };
    let denial = json!({"Effect": "Deny", "Principal": "*", "Action": actions, "Resource": "*"});
    if !statements.contains(&denial) {
        statements.push(denial);
    }
    *member = statements.into();
    Ok(policy)
}

/// Calls `operation` with the key and one optional member. `outcome` follows the key in the report.
pub(super) fn apply(
    target: &Target,
    operation: &str,
    member: Option<(&str, Value)>,
    outcome: &str,
) -> Result<(), BoxError> {
    let mut api_client = target.open()?;
    let key = api_client.resolve(&target.key)?;
    apply_to(api_client, &key, target, operation, member, outcome)
}

/// As [`apply`], for a target that was resolved to `key`.
fn apply_to(
    mut api_client: ApiClient,
    key: &str,
    target: &Target,
    operation: &str,
    member: Option<(&str, Value)>,
    outcome: &str,
) -> Result<(), BoxError> {
    let members = member.into_iter().chain([("KeyId", key.into())]);
    let input: Map<_, _> = members
        .map(|(name, value)| (name.to_owned(), value))
        .collect();
    let policy = input.get("Policy").cloned();
    api_client.call(&Asked::about(operation, key), &input.into())?;
    // AWS cannot check a policy.
    if let Some(policy) = policy
        && api_client
            .switch_to(strongroom_http_client::Service::STRONGROOM)
            .is_ok()
        && let Ok(checked) = api_client.try_call("CheckPolicy", &json!({ "Policy": policy }))
    {
        for warning in json::items(&checked, "Warnings")
            .iter()
            .filter_map(Value::as_str)
        {
            output::note(&printable(&format!("strongroom: warning: {warning}")));
        }
    }
    match target.json {
        true => json::print(&json!({ "KeyId": key }))?,
        false => output::note(&printable(&format!("{key} {outcome}"))),
    }
    Ok(())
}
