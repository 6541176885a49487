//! ListLeftBehind: the values that a person knows, and the access that they gave to others. Both come
//! from the audit log, so the answer outlasts the user.
//!
//! Each page is one page of a search. A value or a gift can recur on later pages, with another time.

mod gifts;
mod values;

use strongroom_aws::error::Refusal;
use strongroom_aws::json::Json;
use strongroom_aws::strongroom::{
    EventMarker, EventOutcome, EventPageSize, ListLeftBehindRequest, ListLeftBehindResponse,
    SearchEventsRequest, SearchEventsResponse, Switch, Text,
};
use strongroom_aws::time::iso8601;
use strongroom_base::id::Region;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::operation::Input;
use strongroom_core::page_tokens;
use strongroom_service_cloudtrail::search::{self, Gap};

use super::invalid;
use crate::permissions::may_in_account;
use crate::question::text_list;

const LOOK_UP: &str = "cloudtrail:LookupEvents";
const PAGE_SIZE: i32 = 500;
/// The most Regions that are searched. A caller can make up any number of them.
const REGIONS_MAX: usize = 64;

pub(crate) struct ListLeftBehind;

/// The progress of a listing, which makes two searches in each Region: for values, and for gifts.
struct Position {
    /// The Region of the call, and then each in which the person is known to have called.
    regions: Vec<Region>,
    /// The number of searches that are complete.
    searches: usize,
    /// The marker of the current search.
    marker: Option<String>,
}

impl Operation for ListLeftBehind {
    type Input = ListLeftBehindRequest;
    type Output = ListLeftBehindResponse;

    fn targets(_: &ListLeftBehindRequest) -> Vec<Target<'_>> {
        vec![Target::AccountUnnamed]
    }

    fn check(input: &ListLeftBehindRequest) -> Result<(), Refusal> {
        search::check(&calls_of(input))
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListLeftBehindResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let unknown = || invalid("Marker is not the NextMarker of a listing for this principal.");
        let mut position = Position::of(call, input).ok_or_else(unknown)?;
        let region = position.region().ok_or_else(unknown)?;
        let regional = Call::new(
            call.core,
            call.op,
            call.caller.clone(),
            region.clone(),
            call.request_id,
            call.source.clone(),
            Input::Json(Json::Null),
        );
        let mut response = ListLeftBehindResponse {
            values_examined: values::EXAMINED.into(),
            access_examined: gifts::EXAMINED.into(),
            ..ListLeftBehindResponse::default()
        };
        let gaps = match may_in_account(&regional, LOOK_UP)? {
            true => search_next(&regional, input, &mut position, &mut response).await?,
            false => {
                position.advance(None);
                vec![format!(
                    "The lists omit {region}, where you lack {LOOK_UP}."
                )]
            }
        };
        Ok(ListLeftBehindResponse {
            regions: text_list(position.regions.iter().map(Region::as_str)),
            incomplete_reasons: text_list(gaps),
            next_marker: position.encode(input).map(Into::into),
            ..response
        })
    }
}

/// Adds one page of the search at `position` to `response`. Returns why the lists may be incomplete.
async fn search_next(
    call: &Call<'_>,
    input: &ListLeftBehindRequest,
    position: &mut Position,
    response: &mut ListLeftBehindResponse,
) -> Result<Vec<String>, Failure> {
    let seeks_values = position.searches.is_multiple_of(2);
    // A wrong clock can date calls before the user's creation, so the search has no start.
    let filter = SearchEventsRequest {
        summarize: seeks_values.then_some(Switch(true)),
        operations: (!seeks_values).then(gifts::operations),
        limit: Some(EventPageSize(PAGE_SIZE)),
        marker: position.marker.as_deref().map(Into::into),
        ..calls_of(input)
    };
    let page = search::page_of_whole_log(call, &filter).await?;
    let mut gaps = gaps(call, input, position, &page);
    response.notes = page.notes.clone().unwrap_or_default();
    if seeks_values {
        response.values = values::known(&call.region, &page);
        response.record_count = page.record_count;
        gaps.extend(position.add_regions(&page));
    } else {
        response.access = gifts::given(call, input.principal.as_str(), &page)?;
        let lost_before = page.history_start.map(|start| start.0);
        let lost_before =
            lost_before.filter(|start| input.created.is_none_or(|created| created.0 < *start));
        gaps.extend(lost_before.map(|start| {
            format!(
                "The lists omit the calls before {}, which the audit log no longer has.",
                iso8601(start)
            )
        }));
    }
    position.advance(page.next_marker.map(EventMarker::into_string));
    Ok(gaps)
}

/// Selects the successful calls of the person, also in the sessions that they started.
fn calls_of(input: &ListLeftBehindRequest) -> SearchEventsRequest {
    SearchEventsRequest {
        outcome: Some(EventOutcome::Success),
        principal: Some(input.id.as_ref().unwrap_or(&input.principal).clone()),
        ..SearchEventsRequest::default()
    }
}

/// Returns the gaps that a search reports. A Region without a call of the person is none, unless
/// there is no call anywhere: the name may then be mistyped.
fn gaps(
    call: &Call<'_>,
    input: &ListLeftBehindRequest,
    position: &Position,
    page: &SearchEventsResponse,
) -> Vec<String> {
    let (name, region) = (input.principal.as_str(), &call.region);
    let may_be_mistyped = input.id.is_none() && position.regions.len() == 1;
    let describe = |reason: &Text| match reason.as_str() == Gap::UnknownPrincipal.message() {
        true => may_be_mistyped
            .then(|| format!("The audit log has no call of {name}. Check the spelling.")),
        false => Some(format!(
            "The lists for {region} may be incomplete: {}",
            reason.as_str()
        )),
    };
    let reasons = page.incomplete_reasons.iter().flat_map(|list| &list.0);
    reasons.filter_map(describe).collect()
}

impl Position {
    /// Returns `None` for a marker that is malformed, or belongs to another principal.
    fn of(call: &Call<'_>, input: &ListLeftBehindRequest) -> Option<Self> {
        let Some(marker) = &input.marker else {
            return Some(Self {
                regions: vec![call.region.clone()],
                searches: 0,
                marker: None,
            });
        };
        let (token, marker) = marker.as_str().split_once('.')?;
        let text = page_tokens::position(input.principal.as_str(), token)?;
        let mut words = text.split(' ');
        Some(Self {
            searches: words.next()?.parse().ok()?,
            regions: words.map(|name| name.parse().ok()).collect::<Option<_>>()?,
            marker: (!marker.is_empty()).then(|| marker.to_owned()),
        })
    }

    /// Returns `None` once all searches are complete.
    fn encode(&self, input: &ListLeftBehindRequest) -> Option<String> {
        self.region()?;
        let regions = Vec::from_iter(self.regions.iter().map(Region::as_str)).join(" ");
        let text = format!("{} {regions}", self.searches);
        let token = page_tokens::issue(input.principal.as_str(), &text);
        Some(format!(
            "{token}.{}",
            self.marker.as_deref().unwrap_or_default()
        ))
    }

    fn region(&self) -> Option<Region> {
        self.regions.get(self.searches / 2).cloned()
    }

    /// Continues the current search at `marker`, or else begins the next.
    fn advance(&mut self, marker: Option<String>) {
        self.searches += usize::from(marker.is_none());
        self.marker = marker;
    }

    /// Adds the Regions that a summary names. Returns a note about those that are too many.
    fn add_regions(&mut self, page: &SearchEventsResponse) -> Option<String> {
        let mut omitted = Vec::new();
        for name in page.regions.iter().flat_map(|list| &list.0) {
            match name.as_str().parse() {
                Ok(region) if self.regions.contains(&region) => {}
                Ok(region) if self.regions.len() < REGIONS_MAX => self.regions.push(region),
                _ => omitted.push(name.as_str()),
            }
        }
        (!omitted.is_empty())
            .then(|| format!("The lists omit the calls in {}.", omitted.join(", ")))
    }
}
