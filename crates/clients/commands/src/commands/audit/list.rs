//! `strongroom audit list`: prints or exports the records that match, from the log or the API.

use std::io::{BufWriter, Write};
use std::ops::RangeInclusive;
use std::time::Duration;

use serde_json::json;
use strongroom_audit::cloudtrail::{Filter, HSM_USES, OutcomeFilter, without_controls};
use strongroom_aws::shape;
use strongroom_aws::strongroom::{
    EventOutcome, EventPageSize, EventTime, OperationList, SearchEventsRequest,
};
use strongroom_aws::time::{end_of_second, iso8601, start_of_second, typed};
use strongroom_base::id::Region;
use strongroom_base::{Env, UnixMillis, csv, input};

use super::row::{self, Row};
use super::source::{self, Coverage, Pages};
use super::synonyms::Synonyms;
use crate::api_client::{Api, ApiClient, region_of, unexpected};
use crate::progress::Meter;
use crate::table::printable;
use crate::{BoxError, export, output};

/// The largest page of SearchEvents.
const PAGE_SIZE: i32 = 500;
/// The API's period, less an hour for the difference between this clock and the server's.
const HISTORY: Duration = Duration::from_secs((90 * 24 - 1) * 60 * 60);

const REMOVED_REPLICAS: &str =
    "replicas that no longer exist were not searched; for one of those, pass its --region";
/// The calls that a complete search can lack. None of them concerns an HSM key.
const UNRECORDED: &str = "not recorded: calls without a valid signature or token, and calls on S3 \
    objects unless a trail selects them; read those in the trail's files";

/// A session's name and a token's other claims are labels, which not every record has.
const ONLY_SUBJECT: &str = "for a person who signs in with a token, only the token's subject finds \
    every call, including refused sign-ins";

const LAST_SECOND_OF_DAY: Duration = Duration::from_secs(24 * 60 * 60 - 1);

#[derive(clap::Args)]
#[command(mut_arg("region", |region| region.help("Only this Region [default: all on the server, else AWS_REGION]")))]
#[group(skip)]
pub struct Arguments {
    #[command(flatten)]
    pub api: Api,
    /// Print CloudTrail events as JSON, one per line; a cross-account call can have two events
    #[arg(long)]
    json: bool,
    /// The output format; `json` is the same as --json
    #[arg(long, value_enum, default_value = "text", conflicts_with = "json")]
    format: Format,
    #[command(flatten)]
    destination: export::Destination,
    /// Only calls that ended this way; `failed` includes denied calls
    #[arg(long, value_enum)]
    outcome: Option<Outcome>,
    /// Only calls by this user, role or session (name or ARN), email address, access key or account,
    /// and by the sessions that it started
    #[arg(long, value_name = "NAME")]
    principal: Option<String>,
    /// Only calls on this key or other resource (name, alias, ID or ARN), or the events of an HSM
    /// key (label or reference)
    #[arg(long, visible_alias = "resource", value_name = "NAME")]
    key: Option<String>,
    /// Only this operation, such as Decrypt, and such uses of HSM keys; repeat it for several
    #[arg(long, value_name = "NAME")]
    operation: Vec<String>,
    /// Only records from this UTC date, or a time such as 2026-11-01T12:00:00Z
    #[arg(long, value_name = "TIME", value_parser = typed::time)]
    from: Option<UnixMillis>,
    /// Only records up to this time; a date means its start, so that day is left out
    #[arg(long, value_name = "TIME", value_parser = End::parse)]
    to: Option<End>,
    /// As --to, but a date includes that whole UTC day
    #[arg(long, value_name = "TIME", value_parser = End::parse, conflicts_with = "to")]
    through: Option<End>,
    /// Only this node's own log, without those of former nodes and standbys
    #[arg(long)]
    pub own: bool,
    /// Also this node's copies of the logs of the other current nodes, as with --principal, --key
    /// and --operation UseHsmKey
    #[arg(long, conflicts_with = "own")]
    pub all_nodes: bool,
}

/// The end of a period, as it was typed.
#[derive(Clone, Copy)]
enum End {
    /// The start of a day that was given without a time.
    Date(UnixMillis),
    Time(UnixMillis),
}

impl End {
    fn parse(text: &str) -> Result<Self, &'static str> {
        let time = typed::time(text)?;
        let is_date = input::trim(text)
            .bytes()
            .all(|byte| matches!(byte, b'0'..=b'9' | b'-' | b'/'));
        Ok(if is_date {
            Self::Date(time)
        } else {
            Self::Time(time)
        })
    }
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum Outcome {
    Success,
    Denied,
    Failed,
}

#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Format {
    Text,
    Json,
    Csv,
}

/// Searches through the API.
pub fn run(arguments: &Arguments) -> Result<(), BoxError> {
    arguments.check()?;
    let mut api_client = source::open(&arguments.api, arguments.key.as_deref())?;
    if arguments.own {
        return Err("the API searches all nodes; remove --own, or run this on the node".into());
    }
    let region = api_client.current_region().clone();
    arguments.export(Some(&region), |out| {
        arguments.search_api(&mut api_client, out)
    })
}

impl Arguments {
    /// Refuses filters that cannot match.
    pub fn check(&self) -> Result<(), BoxError> {
        self.filter().check().map_err(|error| error.to_string())?;
        if let Some(End::Date(start)) = self.to
            && let Some((day, _)) = iso8601(start).split_once('T')
        {
            output::note(&format!(
                "strongroom: --to ends at 00:00:00 UTC, and leaves out the rest of {day}; to include that day, use --through {day}"
            ));
        }
        if self.period().is_empty() {
            let end = self.through.map_or("--to", |_| "--through");
            return Err(format!("--from is later than {end}; swap them").into());
        }
        Ok(())
    }

    /// Writes the results of `search`. `remote` is the Region of a search through the API.
    pub fn export(
        &self,
        remote: Option<&Region>,
        search: impl FnOnce(&mut dyn Write) -> Result<Coverage, BoxError>,
    ) -> Result<(), BoxError> {
        let mut file = self.destination.open()?;
        let mut out = BufWriter::new(&mut file);
        if self.format == Format::Csv {
            out.write_all(csv::row(row::HEADER).as_bytes())?;
        }
        let coverage = search(&mut out)?;
        out.flush()?;
        self.report(coverage, remote, &mut out)?;
        drop(out);
        file.finish()?;
        Ok(())
    }

    pub fn filter(&self) -> Filter {
        Filter {
            outcome: self.outcome.map(|outcome| match outcome {
                Outcome::Success => OutcomeFilter::Success,
                Outcome::Denied => OutcomeFilter::Denied,
                Outcome::Failed => OutcomeFilter::Failed,
            }),
            principal: self.principal.clone(),
            resource: self.key.clone(),
            operations: self.operation.clone(),
            ..Filter::default()
        }
    }

    /// Events show whole seconds, so it includes the whole second at each end.
    pub fn period(&self) -> RangeInclusive<UnixMillis> {
        let start = self.from.map_or(UnixMillis(i64::MIN), start_of_second);
        start..=self.end().map_or(UnixMillis(i64::MAX), end_of_second)
    }

    fn end(&self) -> Option<UnixMillis> {
        Some(match self.through.or(self.to)? {
            End::Date(start) if self.through.is_some() => start.plus(LAST_SECOND_OF_DAY),
            End::Date(time) | End::Time(time) => time,
        })
    }

    pub fn format(&self) -> Format {
        if self.json { Format::Json } else { self.format }
    }

    fn has_names(&self) -> bool {
        self.principal.is_some() || self.key.is_some()
    }

    /// Writes the events of the Region, and then those of each replica of the resource.
    fn search_api(
        &self,
        api_client: &mut ApiClient,
        out: &mut dyn Write,
    ) -> Result<Coverage, BoxError> {
        let mut coverage = self.search_region(api_client, self.key.as_deref(), out)?;
        for arn in std::mem::take(&mut coverage.replicas) {
            api_client.go_to_region(&region_of(&arn).ok_or_else(unexpected)?)?;
            match self.search_region(api_client, Some(&arn), out) {
                Ok(found) => {
                    coverage.has_events |= found.has_events;
                    // A name is unknown only if no Region knows it.
                    let is_unknown = |gap: &String| gap.starts_with(source::NO_CALL);
                    coverage
                        .gaps
                        .retain(|gap| !is_unknown(gap) || found.gaps.contains(gap));
                    let others = found.gaps.into_iter().filter(|gap| !is_unknown(gap));
                    coverage.gaps.extend(others);
                    coverage.synonyms.push(arn);
                }
                Err(error) => {
                    let gap = format!("The replica {arn} was not searched: {error}");
                    coverage.gaps.insert(gap);
                }
            }
        }
        Ok(coverage)
    }

    fn search_region(
        &self,
        api_client: &mut ApiClient,
        resource: Option<&str>,
        out: &mut dyn Write,
    ) -> Result<Coverage, BoxError> {
        let operations = OperationList(
            self.operation
                .iter()
                .map(|name| name.as_str().into())
                .collect(),
        );
        let request = SearchEventsRequest {
            outcome: self.outcome.map(|outcome| match outcome {
                Outcome::Success => EventOutcome::Success,
                Outcome::Denied => EventOutcome::Denied,
                Outcome::Failed => EventOutcome::Failed,
            }),
            principal: self.principal.as_deref().map(Into::into),
            resource: resource.map(Into::into),
            operations: Some(operations).filter(|list| !list.0.is_empty()),
            lookup_attribute: None,
            request_id: None,
            exclude_console_reads: None,
            summarize: None,
            start_time: self.from.map(EventTime),
            end_time: self.end().map(EventTime),
            limit: Some(EventPageSize(PAGE_SIZE)),
            marker: None,
        };
        let mut pages = Pages::new(serde_json::from_slice(&shape::encode(&request))?);
        let mut meter = self
            .destination
            .path()
            .map(|_| Meter::counting("events", None, &Env::system()));
        while let Some(events) = pages.read(api_client)? {
            if let Some(meter) = &mut meter {
                meter.advance(u64::try_from(events.len())?);
            }
            for event in events {
                self.write(out, &without_controls(event))?;
            }
            out.flush()?;
        }
        Ok(pages.coverage)
    }

    pub fn write(&self, out: &mut dyn Write, event: &str) -> Result<(), BoxError> {
        match self.format() {
            Format::Json => writeln!(out, "{event}")?,
            Format::Text => writeln!(out, "{}", serde_json::from_str::<Row>(event)?.line())?,
            Format::Csv => {
                let cells = serde_json::from_str::<Row>(event)?.cells();
                out.write_all(csv::row(cells.map(|cell| printable(&cell))).as_bytes())?;
            }
        }
        Ok(())
    }

    /// Says what was searched. A listing of the local log only warns of gaps, and its JSON has only
    /// events.
    fn report(
        &self,
        mut coverage: Coverage,
        remote: Option<&Region>,
        out: &mut dyn Write,
    ) -> Result<(), BoxError> {
        let note = |text: &str| output::note(&format!("strongroom: {}", printable(text)));
        let synonyms = Synonyms::new(self.key.as_deref(), &coverage.synonyms);
        if !synonyms.shown.is_empty() {
            note(&format!("also searched for {}", synonyms.shown.join(", ")));
        }
        let mut names = self.key.iter().chain(&coverage.synonyms);
        // A plain name can be a secret's too.
        let may_have_replicas = names
            .any(|name| name.contains("mrk-") || name.contains(":secret:"))
            || self.key.is_some() && coverage.synonyms.is_empty();
        if remote.is_some() && may_have_replicas {
            note(REMOVED_REPLICAS);
        }
        if let (Some(name), Some(count @ 1..)) = (&self.principal, coverage.sessions) {
            note(&format!(
                "also searched the sessions that {name} started: {count}"
            ));
        }
        if let Some(start) = coverage.start {
            let time = iso8601(start);
            match remote {
                Some(region) => note(&format!(
                    "searched your account's history in {region}, which is continuous since {time}; IAM events are in us-east-1"
                )),
                None if self.has_names() => note(&format!("the log is continuous since {time}")),
                None => {}
            }
            let asks_for_earlier = match (self.from, self.end(), remote) {
                (Some(from), ..) => from < start,
                (_, Some(to), _) if to < start => true,
                (.., Some(_)) => Env::system().clock.now() < start.plus(HISTORY),
                (.., None) => self.destination.path().is_some() || self.format == Format::Csv,
            };
            if asks_for_earlier {
                coverage.gaps.insert(format!(
                    "Events before {time} may be too old, pruned, deleted or lost in a restore. Pass --from with a later time, or read a trail."
                ));
            }
        }
        if !coverage.has_events && !self.operation.is_empty() {
            note("no event matches; check the spelling of --operation");
            if synonyms.are_hsm_keys {
                let kinds = HSM_USES.join(", ");
                note(&format!("the kinds of use of an HSM key are {kinds}"));
            }
        }
        if !synonyms.are_hsm_keys && (!coverage.has_events || self.has_names()) {
            note(UNRECORDED);
        }
        if let Some(name) = &self.principal
            && (name.contains('@') || !coverage.has_events)
        {
            note(ONLY_SUBJECT);
        }
        coverage.notes.iter().for_each(|text| note(text));
        for gap in &coverage.gaps {
            note(&format!("events may be missing: {gap}"));
        }
        if coverage.gaps.is_empty() {
            return Ok(());
        }
        let reasons = printable(&Vec::from_iter(coverage.gaps).join(" "));
        match (self.format(), remote) {
            (Format::Csv, _) => out.write_all(export::incomplete_row(&reasons).as_bytes())?,
            (Format::Json, Some(_)) => writeln!(out, "{}", json!({ "incomplete": reasons }))?,
            _ => {}
        }
        out.flush()?;
        match (self.destination.path(), remote) {
            (None, None) => Ok(()),
            (None, Some(_)) => Err("the search is incomplete".into()),
            (Some(_), _) => Err("the search is incomplete, so no file was written; omit --output to print what it finds".into()),
        }
    }
}
