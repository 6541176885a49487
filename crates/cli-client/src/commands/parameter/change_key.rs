//! `strongroom parameter change-key`. A version never changes its key, so the command stores the
//! current value again.

use serde_json::{Value, json};

use super::{SECURE, Target};
use crate::customer::{Asked, unexpected};
use crate::json::{member, text};
use crate::{Failed, input};

/// An attempt is repeated only if another writer has stored a version meanwhile.
const ATTEMPTS_MAX: usize = 8;

/// Calls an operation of Parameter Store.
type Client<'c> = dyn FnMut(&'static str, &Value) -> Result<Value, Failed> + 'c;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The new KMS key
    #[arg(short, long, value_parser = input::key)]
    key: String,
    #[command(flatten)]
    target: Target,
}

pub(super) fn run(Arguments { key, target }: &Arguments) -> Result<(), Failed> {
    let mut customer = target.open()?;
    let mut client =
        |operation: &'static str, input: &Value| customer.call(&Asked::of(operation), input);
    let version = store_again(&mut client, &target.name, key)?;
    let outcome = format!(
        "stored the current value as version {version}, under {key}. Earlier versions and their \
         labels keep their keys, so run `strongroom key dependents` before you delete such a key"
    );
    let response = json!({ "Name": target.name, "Version": version, "KeyId": key });
    target.report(&response, &outcome)
}

/// Returns the number of the new version. PutParameter has no condition, so a copy can displace the
/// value of another writer. That value is then copied in turn.
fn store_again(client: &mut Client<'_>, name: &str, key: &str) -> Result<u64, Failed> {
    let current = read(client, name)?;
    if !text(&current, "Selector").is_empty() {
        return Err(
            "a version keeps its key; name the parameter without a version or label".into(),
        );
    }
    let mut latest = version_of(&current)?;
    let mut written = write(client, name, &current, key)?;
    let mut attempts = 1;
    while written.saturating_sub(1) != latest {
        let displaced = format!("{name}:{}", written.saturating_sub(1));
        let result = match attempts < ATTEMPTS_MAX {
            true => read(client, &displaced).and_then(|value| write(client, name, &value, key)),
            false => Err("other writers keep changing the parameter".into()),
        };
        latest = written;
        written = result.map_err(|error| {
            format!(
                "version {latest} has replaced the newer value of {displaced} with an earlier \
                 one: {error}\n  read that version, and store it with `strongroom parameter put`"
            )
        })?;
        attempts += 1;
    }
    Ok(written)
}

fn read(client: &mut Client<'_>, name: &str) -> Result<Value, Failed> {
    let input = json!({ "Name": name, "WithDecryption": true });
    let response = client("GetParameter", &input)?;
    Ok(member(&response, "Parameter").clone())
}

fn write(client: &mut Client<'_>, name: &str, parameter: &Value, key: &str) -> Result<u64, Failed> {
    // The readers of another type do not ask to decrypt it.
    if text(parameter, "Type") != SECURE {
        return Err(
            "only a SecureString has a key; to encrypt the parameter, use `put --key`".into(),
        );
    }
    let value = text(parameter, "Value");
    let input =
        json!({ "Name": name, "Value": value, "Type": SECURE, "KeyId": key, "Overwrite": true });
    version_of(&client("PutParameter", &input)?)
}

fn version_of(response: &Value) -> Result<u64, Failed> {
    member(response, "Version").as_u64().ok_or_else(unexpected)
}

#[cfg(test)]
mod tests;
