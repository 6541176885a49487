//! `strongroom report`: saves the key report, which the server renders page by page.

use std::path::Path;

use clap::builder::PossibleValuesParser;
use serde::Deserialize;
use serde_json::json;
use strongroom_aws::strongroom::ReportFormat;
use strongroom_base::Env;
use strongroom_http_client::Service;

use crate::api_client::{Api, Asked};
use crate::export::Destination;
use crate::progress::Meter;
use crate::{BoxError, files};

#[derive(clap::Args)]
pub struct Arguments {
    /// The format; defaults to the extension of --output, then csv
    #[arg(long, value_parser = PossibleValuesParser::new(ReportFormat::ALL.iter().map(|format| format.as_str())))]
    format: Option<String>,
    /// Print JSON; the same as --format json
    #[arg(long, conflicts_with = "format")]
    json: bool,
    #[command(flatten)]
    destination: Destination,
    /// Report keys and access keys that were unused for this long; defaults to 90
    #[arg(long, value_name = "DAYS", value_parser = clap::value_parser!(u16).range(1..=36_500))]
    unused_days: Option<u16>,
    /// Report key material and credentials that are older than this; defaults to 365
    #[arg(long, value_name = "DAYS", value_parser = clap::value_parser!(u16).range(1..=36_500))]
    rotation_days: Option<u16>,
    #[command(flatten)]
    api: Api,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Page {
    content: String,
    keys_done: u64,
    keys_total: Option<u64>,
    summary: Option<String>,
    next_marker: Option<String>,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let path = arguments.destination.path();
    let format = arguments
        .format
        .as_deref()
        .or(arguments.json.then_some("json"))
        .unwrap_or_else(|| format_of(path).as_str());
    let mut api_client = arguments.api.open()?;
    api_client.switch_to(Service::STRONGROOM)?;
    let mut export = arguments.destination.open()?;
    let mut fetch = |marker: Option<String>| -> Result<Page, BoxError> {
        let input = json!({
            "Format": format,
            "UnusedDays": arguments.unused_days,
            "RotationDays": arguments.rotation_days,
            "Marker": marker,
        });
        let page = api_client.call(&Asked::of("GetKeyReport"), &input)?;
        serde_json::from_value(page).map_err(|error| {
            format!("the endpoint did not return a report ({error}); check its URL").into()
        })
    };
    let mut page = fetch(None)?;
    let mut meter = Meter::counting("keys", page.keys_total, &Env::system());
    export.write_text(&page.content)?;
    while page.next_marker.is_some() {
        // On the same terminal, the bar would overwrite the report.
        if path.is_some() || !files::is_output_seen() {
            meter.advance(page.keys_done.saturating_sub(meter.read()));
        }
        page = fetch(page.next_marker)?;
        export.write_text(&page.content)?;
    }
    drop(meter);
    export.finish_with(page.summary.as_deref())
}

fn format_of(path: Option<&Path>) -> ReportFormat {
    let extension = path.and_then(Path::extension).unwrap_or_default();
    ReportFormat::named(&extension.to_string_lossy().to_lowercase()).unwrap_or(ReportFormat::Csv)
}
