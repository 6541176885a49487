//! `strongroom kmip objects`, and the commands that change one object.

use std::io::Write;

use serde_json::{Value, json};
use strongroom_aws::kmip::ObjectSummary;
use strongroom_aws::time::iso8601;

use super::space::{KMIP, decode};
use crate::BoxError;
use crate::api_client::{Api, ApiClient, Asked};
use crate::output::{self, Standard};
use crate::table::table;

#[derive(clap::Args)]
pub(super) struct List {
    /// List only this space, which by default has the name of its client
    #[arg(long, value_parser = crate::input::identifier)]
    space: Option<String>,
    /// Print JSON, which includes each object's KMS key
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    api: Api,
}

#[derive(clap::Args)]
pub(super) struct Object {
    /// The object's space
    #[arg(value_parser = crate::input::identifier)]
    space: String,
    /// The object's unique identifier
    #[arg(value_parser = crate::input::identifier)]
    id: String,
    #[command(flatten)]
    api: Api,
}

#[derive(clap::Args)]
pub(super) struct Rename {
    #[command(flatten)]
    object: Object,
    /// The new name
    name: String,
}

#[derive(clap::Args)]
pub(super) struct Revoke {
    #[command(flatten)]
    object: Object,
    /// Make it Compromised instead of Deactivated
    #[arg(long)]
    compromised: bool,
}

#[derive(clap::Args)]
pub(super) struct Restore {
    #[command(flatten)]
    object: Object,
    /// Replace its names with this one, if another object has taken them
    #[arg(long)]
    name: Option<String>,
    /// Make it Active; this also undoes the revocation of an object that is not destroyed
    #[arg(long)]
    activate: bool,
    /// Remove an attribute that stops Get, Encrypt or Decrypt, such as Extractable; may be repeated
    #[arg(long, value_name = "ATTRIBUTE")]
    unlock: Vec<String>,
}

pub(super) fn list(arguments: &List) -> Result<(), BoxError> {
    let objects = fetch(&mut arguments.api.open()?, arguments.space.as_deref())?;
    if arguments.json {
        writeln!(Standard, "{:#}", Value::from(objects))?;
        return Ok(());
    }
    print(&objects)
}

pub(super) fn fetch(
    api_client: &mut ApiClient,
    space: Option<&str>,
) -> Result<Vec<Value>, BoxError> {
    api_client.switch_to(KMIP)?;
    api_client.list_pages(
        &Asked::of("ListObjects"),
        "Objects",
        json!({ "Space": space }),
        ["NextMarker", "Marker"],
    )
}

pub(super) fn restore(
    Restore {
        object,
        name,
        activate,
        unlock,
    }: &Restore,
) -> Result<(), BoxError> {
    let input = json!({
        "Object": object.reference(), "Name": name, "Activate": activate,
        "Unlock": (!unlock.is_empty()).then_some(unlock),
    });
    let Some(locks) = object.change("RestoreObject", &input)?.locks else {
        return match unlock.is_empty() {
            true => Ok(()),
            false => Err(
                "the object is restored, but this server cannot unlock it; upgrade the server"
                    .into(),
            ),
        };
    };
    if locks.0.is_empty() {
        return Ok(());
    }
    let options = String::from_iter(
        locks
            .0
            .iter()
            .map(|name| format!(" --unlock '{}'", name.as_str())),
    );
    let message = format!(
        "the object is restored, but still locked, so some calls fail\n  unless that is intended, \
         repeat this command with{options}"
    );
    // A caller who has chosen among the locks means to keep the others.
    match unlock.is_empty() {
        true => Err(message.into()),
        false => {
            output::note(&format!("strongroom: {message}"));
            Ok(())
        }
    }
}

pub(super) fn rename(Rename { object, name }: &Rename) -> Result<(), BoxError> {
    let input = json!({ "Object": object.reference(), "Name": name });
    object.change("RenameObject", &input).map(drop)
}

pub(super) fn revoke(
    Revoke {
        object,
        compromised,
    }: &Revoke,
) -> Result<(), BoxError> {
    let input = json!({ "Object": object.reference(), "Compromised": compromised });
    object.change("RevokeObject", &input).map(drop)
}

pub(super) fn destroy(object: &Object) -> Result<(), BoxError> {
    let input = json!({ "Object": object.reference() });
    object.change("DestroyObject", &input).map(drop)
}

impl Object {
    fn reference(&self) -> String {
        format!("{}/{}", self.space, self.id)
    }

    /// Prints and returns the changed object.
    fn change(&self, operation: &'static str, input: &Value) -> Result<ObjectSummary, BoxError> {
        let mut api_client = self.api.open()?;
        api_client.switch_to(KMIP)?;
        let response = api_client.call(&Asked::of(operation), input)?;
        let object = response.get("Object").unwrap_or(&Value::Null);
        print(std::slice::from_ref(object))?;
        decode(object)
    }
}

fn print(objects: &[Value]) -> Result<(), BoxError> {
    let mut rows = objects.iter().map(row).collect::<Result<Vec<_>, _>>()?;
    rows.sort();
    let titles = [
        "SPACE",
        "CREATED",
        "ID",
        "STATE",
        "RESTORABLE UNTIL",
        "NAMES",
    ];
    output::print(&table(titles, &rows))?;
    Ok(())
}

fn row(object: &Value) -> Result<[String; 6], BoxError> {
    let object: ObjectSummary = decode(object)?;
    let names: Vec<&str> = object.names.0.iter().map(|name| name.as_str()).collect();
    Ok([
        object.space.into_string(),
        iso8601(object.creation_date.0),
        object.id.into_string(),
        object.state.into_string(),
        object
            .deletion_date
            .map(|date| iso8601(date.0))
            .unwrap_or_default(),
        names.join(", "),
    ])
}
