//! `strongroom kmip objects` and `strongroom kmip restore`.

use std::io::Write;

use serde_json::{Value, json};
use strongroom_aws::kmip::{ObjectSummary, SIGNING_NAME, TARGET_PREFIX};
use strongroom_aws::shape;
use strongroom_aws::time::iso8601;
use strongroom_client::Service;

use crate::Failed;
use crate::customer::{Api, Asked, Customer};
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
pub(super) struct Restore {
    /// The object's space
    #[arg(value_parser = crate::input::identifier)]
    space: String,
    /// The object's unique identifier
    #[arg(value_parser = crate::input::identifier)]
    id: String,
    /// Replace its names with this one, if another object has taken them
    #[arg(long)]
    name: Option<String>,
    /// Make it Active; this also undoes the revocation of an object that is not destroyed
    #[arg(long)]
    activate: bool,
    #[command(flatten)]
    api: Api,
}

pub(super) fn list(arguments: &List) -> Result<(), Failed> {
    let input = json!({ "Space": arguments.space });
    let objects = open(&arguments.api)?.list_pages(
        &Asked::of("ListObjects"),
        "Objects",
        input,
        ["NextMarker", "Marker"],
    )?;
    if arguments.json {
        writeln!(Standard, "{:#}", Value::from(objects))?;
        return Ok(());
    }
    print(&objects)
}

pub(super) fn restore(arguments: &Restore) -> Result<(), Failed> {
    let input = json!({
        "Object": format!("{}/{}", arguments.space, arguments.id),
        "Name": arguments.name,
        "Activate": arguments.activate,
    });
    let response = open(&arguments.api)?.call(&Asked::of("RestoreObject"), &input)?;
    print(&[response.get("Object").cloned().unwrap_or_default()])
}

fn open(api: &Api) -> Result<Customer, Failed> {
    let mut customer = api.open()?;
    customer.switch_to(Service {
        signing_name: SIGNING_NAME,
        target_prefix: Some(TARGET_PREFIX),
    })?;
    Ok(customer)
}

fn print(objects: &[Value]) -> Result<(), Failed> {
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

fn row(object: &Value) -> Result<[String; 6], Failed> {
    let object: ObjectSummary = shape::decode(object.to_string().as_bytes())
        .map_err(|_| "the endpoint did not return a KMIP object; check its URL")?;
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
