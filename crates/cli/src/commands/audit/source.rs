//! Chooses between a server's data folder and its API, and pages through SearchEvents.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use strongroom_aws::shape::{self, Shape};
use strongroom_aws::strongroom::SearchEventsResponse;
use strongroom_base::UnixMillis;
use strongroom_client::Service;
use strongroom_core::audit::audit_folder;
use strongroom_service_cloudtrail::search::Gap;

use crate::Failed;
use crate::customer::{Api, Asked, Customer, Selected};
use crate::operator::{Server, unexpected};

#[derive(clap::Args)]
#[command(mut_arg("endpoint_url", |url| url.help("Use the API at this URL [default: AWS_ENDPOINT_URL or your login, unless that server is on this machine]")))]
pub(crate) struct Source {
    #[command(flatten)]
    pub(crate) server: Server,
    #[command(flatten)]
    pub(crate) api: Api,
}

impl Source {
    /// Returns a client in the Region of `resource`, unless the data folder is meant.
    pub(crate) fn remote(&self, resource: Option<&str>) -> Result<Option<Customer>, Failed> {
        let is_remote = match (self.server.is_named(), self.api.is_named()) {
            (true, true) => {
                return Err("--config and --data name a server on this machine; remove them, or --endpoint-url, --profile and --ca".into());
            }
            (false, false) => {
                Selected::find().is_some()
                    && !Server::selected_data().is_some_and(|data| audit_folder(&data).exists())
            }
            (_, is_named) => is_named,
        };
        if !is_remote {
            return Ok(None);
        }
        let mut customer = self.api.open_for(resource.unwrap_or_default())?;
        customer.switch_to(Service::STRONGROOM)?;
        Ok(Some(customer))
    }
}

/// What a search included, and what it may have missed.
#[derive(Default)]
pub(crate) struct Coverage {
    pub(crate) synonyms: Vec<String>,
    /// The number of sessions that were followed, unless the server follows none.
    pub(crate) sessions: Option<usize>,
    /// The time before which nothing was searched.
    pub(crate) start: Option<UnixMillis>,
    pub(crate) gaps: BTreeSet<String>,
}

/// The pages of a search through the API.
pub(crate) struct Pages {
    /// The input for the next page.
    input: Option<Value>,
    pub(crate) coverage: Coverage,
}

impl Pages {
    pub(crate) fn new(input: Value) -> Self {
        Self {
            input: Some(input),
            coverage: Coverage::default(),
        }
    }

    /// Returns the CloudTrail events of the next page as JSON, newest first.
    pub(crate) fn read(&mut self, customer: &mut Customer) -> Result<Option<Vec<String>>, Failed> {
        let Some(mut input) = self.input.take() else {
            return Ok(None);
        };
        let page: SearchEventsResponse = call(customer, "SearchEvents", &input)?;
        if let (Some(marker), Some(members)) = (page.next_marker, input.as_object_mut()) {
            members.insert("Marker".to_owned(), json!(marker.as_str()));
            self.input = Some(input);
        }
        let coverage = &mut self.coverage;
        let synonyms = page.synonyms.iter().flat_map(|list| &list.0);
        coverage.synonyms = synonyms.map(|name| name.as_str().to_owned()).collect();
        coverage.sessions = page.session_count.and_then(|count| count.0.try_into().ok());
        coverage.start = coverage.start.max(page.history_start.map(|time| time.0));
        let reasons = page.incomplete_reasons.iter().flat_map(|list| &list.0);
        coverage
            .gaps
            .extend(reasons.map(|reason| reason.as_str().to_owned()));
        if page.history_start.is_none() {
            coverage.gaps.insert(Gap::OutdatedNode.message().to_owned());
        }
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
pub(crate) fn call<S: Shape>(
    customer: &mut Customer,
    operation: &'static str,
    input: &Value,
) -> Result<S, Failed> {
    let output = customer.call(&Asked::of(operation), input)?;
    shape::decode(output.to_string().as_bytes()).map_err(|_| unexpected())
}
