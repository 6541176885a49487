//! Calls Strongroom's own API, and pages through SearchEvents.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use strongroom_aws::shape::{self, Shape};
use strongroom_aws::strongroom::SearchEventsResponse;
use strongroom_base::UnixMillis;
use strongroom_http_client::Service;

use crate::BoxError;
use crate::api_client::{Api, ApiClient, Asked, unexpected};

/// Begins the reasons that a search gives if a Region has no event under a name in question.
pub const NO_CALL: &str = "No call ";

/// Returns a client of Strongroom's own API, in the Region of `resource`.
pub fn open(api: &Api, resource: Option<&str>) -> Result<ApiClient, BoxError> {
    let mut api_client = api.open_for(resource.unwrap_or_default())?;
    api_client.switch_to(Service::STRONGROOM)?;
    Ok(api_client)
}

/// What a search included, and what it may have missed.
#[derive(Default)]
pub struct Coverage {
    pub synonyms: Vec<String>,
    /// The ARNs of the resource's copies in other Regions.
    pub replicas: Vec<String>,
    /// The number of sessions that were followed, if the search names a principal.
    pub sessions: Option<usize>,
    /// The time before which nothing was searched.
    pub start: Option<UnixMillis>,
    pub gaps: BTreeSet<String>,
    /// Cautions that do not make the search incomplete.
    pub notes: BTreeSet<String>,
    /// Whether any event matched.
    pub has_events: bool,
}

/// The pages of a search through the API.
pub struct Pages {
    /// The input for the next page.
    input: Option<Value>,
    pub coverage: Coverage,
}

impl Pages {
    pub fn new(input: Value) -> Self {
        Self {
            input: Some(input),
            coverage: Coverage::default(),
        }
    }

    /// Returns the CloudTrail events of the next page as JSON, newest first.
    pub fn read(&mut self, api_client: &mut ApiClient) -> Result<Option<Vec<String>>, BoxError> {
        let Some(mut input) = self.input.take() else {
            return Ok(None);
        };
        let page: SearchEventsResponse = call(api_client, "SearchEvents", &input)?;
        if let (Some(marker), Some(members)) = (page.next_marker, input.as_object_mut()) {
            members.insert("Marker".to_owned(), json!(marker.as_str()));
            self.input = Some(input);
        }
        let coverage = &mut self.coverage;
        coverage.has_events |= !page.events.0.is_empty();
        let synonyms = page.synonyms.iter().flat_map(|list| &list.0);
        coverage.synonyms = synonyms.map(|name| name.as_str().to_owned()).collect();
        let replicas = page.replica_arns.iter().flat_map(|list| &list.0);
        coverage
            .replicas
            .extend(replicas.map(|arn| arn.as_str().to_owned()));
        coverage.sessions = page.session_count.and_then(|count| count.0.try_into().ok());
        coverage.start = coverage.start.max(page.history_start.map(|time| time.0));
        let reasons = page.incomplete_reasons.iter().flat_map(|list| &list.0);
        coverage
            .gaps
            .extend(reasons.map(|reason| reason.as_str().to_owned()));
        let notes = page.notes.iter().flat_map(|list| &list.0);
        coverage
            .notes
            .extend(notes.map(|note| note.as_str().to_owned()));
        let events = page
            .events
            .0
            .into_iter()
            .map(|event| Some(event.cloud_trail_event?.as_str().to_owned()));
        events
            .collect::<Option<_>>()
            .map(Some)
            .ok_or_else(unexpected)
    }
}

/// Calls an operation of Strongroom's own API.
pub fn call<S: Shape>(
    api_client: &mut ApiClient,
    operation: &'static str,
    input: &Value,
) -> Result<S, BoxError> {
    let output = api_client.call(&Asked::of(operation), input)?;
    shape::decode(output.to_string().as_bytes()).map_err(|_| unexpected())
}
