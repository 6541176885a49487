//! `strongroom whoami`: the server and principal that other commands would use.

use serde_json::{Map, Value};

use crate::api_client::{Api, element};
use crate::table::printable;
use crate::{BoxError, json, output};

#[derive(clap::Args)]
pub struct Arguments {
    #[command(flatten)]
    api: Api,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let mut api_client = arguments.api.open()?;
    let endpoint = api_client.url()?;
    let identity = api_client.caller_identity()?;
    let rows = [
        ("ARN", "Arn", element(&identity, "Arn")?),
        ("account", "Account", element(&identity, "Account")?),
        ("user id", "UserId", element(&identity, "UserId")?),
        ("endpoint", "Endpoint", endpoint),
        ("Region", "Region", api_client.current_region().to_string()),
        (
            "credentials",
            "CredentialSource",
            api_client.source().to_owned(),
        ),
    ];
    if arguments.json {
        let members = rows.map(|(_, name, value)| (name.to_owned(), Value::from(value)));
        return Ok(json::print(&Map::from_iter(members).into())?);
    }
    let lines = rows.map(|(title, _, value)| format!("{title:<12}  {}\n", printable(&value)));
    Ok(output::print(&lines.concat())?)
}
