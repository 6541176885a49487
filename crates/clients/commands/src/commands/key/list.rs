//! `strongroom key list`: the key inventory. JSON and CSV are written page by page.

use std::io::{self, IsTerminal, Write};

use serde_json::{Value, json};
use strongroom_base::{Env, csv};

use super::columns::{CSV_COLUMNS, Table, csv_row};
use super::source::{self, Page};
use crate::api_client::Api;
use crate::export::{Destination, incomplete_row};
use crate::progress::Meter;
use crate::{BoxError, output};

/// The largest page of SearchKeys.
const PAGE_SIZE_MAX: u64 = 1000;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// List only keys that match; may be repeated
    ///
    /// The filters are name=TEXT (alias or key ID), id=ID,ID, alias=TEXT, description=TEXT,
    /// tag=KEY, tag=KEY=VALUE, state=STATE, spec=SPEC, usage=USAGE, origin=ORIGIN,
    /// manager=aws|customer, rotation=on|off, material-older-than=DAYS, unused-for=DAYS and
    /// used-within=DAYS.
    #[arg(long, value_name = "NAME=VALUE", value_parser = filter)]
    filter: Vec<Value>,
    /// Sort by this field; defaults to alias, or to id for --csv and --output
    ///
    /// The fields are alias, id, description, tag:KEY, state, spec, usage, origin, created,
    /// deletion, rotation, material and last-used.
    #[arg(long, value_name = "FIELD")]
    sort: Option<String>,
    /// Sort in descending order
    #[arg(long)]
    descending: bool,
    /// List at most this many keys
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
    /// Print only the number of matching keys
    #[arg(long, conflicts_with_all = ["sort", "descending", "limit", "wide", "csv"])]
    count: bool,
    /// Also show origin, rotation, last use and tags; implied by --filter and --sort
    #[arg(long, conflicts_with_all = ["json", "csv"])]
    wide: bool,
    /// Print JSON
    #[arg(long, conflicts_with = "csv")]
    json: bool,
    /// Print CSV
    #[arg(long)]
    csv: bool,
    #[command(flatten)]
    destination: Destination,
    #[command(flatten)]
    api: Api,
}

enum Format {
    Table(Table),
    Json,
    Csv,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let mut api_client = arguments.api.open()?;
    let mut out = arguments.destination.open()?;
    let limit = arguments.limit.unwrap_or(u64::MAX);
    let input = arguments.input(if arguments.count { 1 } else { limit }, None);
    let mut page = match arguments.needs_search() {
        true => source::search(&mut api_client, &input)?,
        false => source::search_or_list(&mut api_client, &input)?,
    };
    let (notes, gap) = (notes(arguments, &page), gap(&page));
    if arguments.count {
        writeln!(
            out,
            "{}",
            page.matched.ok_or("the server returned no count")?
        )?;
    } else {
        let mut format = arguments.format();
        // A progress bar would overwrite the rows that appear on the same terminal.
        let is_quiet = arguments.destination.path().is_some()
            || matches!(format, Format::Table(_))
            || !io::stdout().is_terminal();
        let expected = page.matched.map(|matched| matched.min(limit));
        let mut meter = is_quiet.then(|| Meter::counting("keys", expected, &Env::system()));
        let (mut written, mut failure) = (0, None);
        out.write_all(format.begin().as_bytes())?;
        loop {
            let mut text = String::new();
            for key in &page.keys {
                text.push_str(&format.row(key, written));
                written += 1;
            }
            out.write_text(&text)?;
            if let Some(meter) = &mut meter {
                meter.advance(page.keys.len() as u64);
            }
            failure = failure.or(page.failure);
            if page.marker.is_none() || written >= limit {
                break;
            }
            page = source::next(
                &mut api_client,
                &arguments.input(limit - written, page.marker),
            )?;
        }
        drop(meter);
        out.write_all(format.end(written, gap.as_deref()).as_bytes())?;
        out.flush()?;
        failure.map_or(Ok(()), Err)?;
    }
    let is_plain = arguments.count || !(arguments.csv || arguments.json);
    if let Some(gap) = gap.filter(|_| is_plain && arguments.destination.path().is_some()) {
        writeln!(out, "INCOMPLETE: {gap}")?;
    }
    out.finish()?;
    notes.iter().for_each(|note| output::note(note));
    Ok(())
}

impl Arguments {
    fn is_wide(&self) -> bool {
        self.wide || !self.filter.is_empty() || self.sort.is_some()
    }

    /// Returns whether the KMS API alone cannot answer.
    fn needs_search(&self) -> bool {
        self.is_wide() || self.descending || self.count || self.csv || self.limit.is_some()
    }

    fn format(&self) -> Format {
        match (self.json, self.csv) {
            (true, _) => Format::Json,
            (_, true) => Format::Csv,
            _ if self.is_wide() => Format::Table(Table::Wide(Vec::new())),
            _ => Format::Table(Table::Narrow(Vec::new())),
        }
    }

    fn input(&self, limit: u64, marker: Option<Value>) -> Value {
        // An ID never changes, so this order neither skips nor repeats a key that is being edited.
        let is_export = self.csv || self.destination.path().is_some();
        json!({
            "Filters": self.filter,
            "SortBy": self.sort.as_deref().unwrap_or(if is_export { "id" } else { "alias" }),
            "Descending": self.descending,
            "Limit": limit.min(PAGE_SIZE_MAX),
            "Marker": marker,
        })
    }
}

impl Format {
    fn begin(&self) -> String {
        match self {
            Self::Table(_) => String::new(),
            Self::Json => "[".to_owned(),
            Self::Csv => csv::row(CSV_COLUMNS),
        }
    }

    fn row(&mut self, key: &Value, index: u64) -> String {
        match self {
            Self::Table(table) => {
                table.add(key);
                String::new()
            }
            Self::Json => {
                let separator = if index == 0 { "" } else { "," };
                format!("{separator}\n{key:#}").replace('\n', "\n  ")
            }
            Self::Csv => csv_row(key),
        }
    }

    fn end(&mut self, rows: u64, gap: Option<&str>) -> String {
        match (&*self, gap) {
            (Self::Table(table), _) => table.render(),
            (Self::Json, Some(gap)) => self.row(&json!({ "incomplete": gap }), rows) + "\n]\n",
            (Self::Json, None) if rows == 0 => "]\n".to_owned(),
            (Self::Json, None) => "\n]\n".to_owned(),
            (Self::Csv, _) => gap.map(incomplete_row).unwrap_or_default(),
        }
    }
}

fn notes(arguments: &Arguments, first: &Page) -> Vec<String> {
    let mut notes = Vec::new();
    if let Some((matched, total)) = first.matched.zip(first.total)
        && !arguments.count
        && (arguments.limit.is_some() || !arguments.filter.is_empty())
    {
        notes.push(format!("strongroom: matching keys: {matched} of {total}"));
    }
    notes.extend(gap(first).map(|gap| format!("strongroom: {gap}")));
    notes
}

/// Says how many keys the filters could not judge.
fn gap(first: &Page) -> Option<String> {
    let count = first.undetermined.filter(|count| *count > 0)?;
    Some(format!(
        "{count} more may match, but you cannot read the values that the filters test; \
         `strongroom key list --csv` names the denied actions"
    ))
}

fn filter(text: &str) -> Result<Value, &'static str> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() && !value.is_empty() => {
            Ok(json!({ "Name": name, "Value": value }))
        }
        _ => Err("expected NAME=VALUE, such as state=Enabled or tag=team=payments"),
    }
}
