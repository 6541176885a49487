//! LookupEvents.

use std::time::Duration;

use strongroom_aws::cloudtrail::{
    Date, Event, EventCategory, EventsList, LookupAttribute, LookupAttributeKey,
    LookupEventsRequest, LookupEventsResponse, MaxResults, NextToken, Resource, ResourceList, Text,
};
use strongroom_aws::error::{CloudTrailException, Refusal};
use strongroom_aws::json::Json;
use strongroom_aws::shape::{self, Shape as _};
use strongroom_aws::text::cloudtrail as text;
use strongroom_aws::time::{end_of_second, start_of_second};
use strongroom_base::UnixMillis;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::audit::recorded;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::operation::Input;
use strongroom_core::request::{self, Running, json};
use strongroom_core::threads::aside::aside;

use crate::gathering::{self, Cursors, Merged};
use crate::history::{Cursor, Found, Lookups, NotRead, Page, Query};

/// How far back events are shown (CloudTrail User Guide, "Working with CloudTrail event history").
const HISTORY: Duration = Duration::from_secs(90 * 24 * 60 * 60);
/// CloudTrail API, LookupEvents, MaxResults: the most, and what counts when it is not given.
pub(super) const RESULTS_MAX: usize = 50;
/// CloudTrail API, LookupAttribute: the maximum length of a value, in which [`WIDE`] count twice.
const VALUE_CHARACTERS_MAX: usize = 2000;
const WIDE: [char; 4] = ['_', ' ', ',', '\n'];

/// CloudTrail API, LookupEvents. Of a call that succeeds the answer may be empty and have a token all the same.
pub(crate) struct LookupEvents;

/// Answers LookupEvents, which treats a MaxResults outside the bounds of its shape in its own way.
pub(crate) fn lookup_events<'r>(call: &'r Call<'r>) -> Running<'r> {
    let Input::Json(input) = &call.input else {
        return json::<LookupEvents>(call);
    };
    Box::pin(async move {
        let decoded = shape::decode_json::<LookupEventsRequest>(&with_max_results_capped(input)?);
        let decoded = decoded.map_err(|error| (call.op.service.refuse_input)(&error))?;
        // The audit record shows the value that the client sent.
        let model = LookupEventsRequest::MODEL;
        call.note_parameters(recorded::input(call.op.service, model, input));
        let output = request::run::<LookupEvents>(call, &decoded).await?;
        Ok(shape::encode(&output))
    })
}

/// Returns `input` with a MaxResults of at most [`RESULTS_MAX`], as AWS reads it.
/// Errors: InvalidMaxResultsException.
fn with_max_results_capped<'t>(input: &Json<'t>) -> Result<Json<'t>, Refusal> {
    let mut capped = input.clone();
    if let Json::Object(members) = &mut capped
        && let Some((_, Json::Number(asked))) =
            members.iter_mut().find(|(name, _)| name == "MaxResults")
    {
        let count = asked.parse::<usize>().ok().filter(|count| *count > 0);
        let count = count.ok_or_else(|| {
            let message = text::invalid_max_results(asked, RESULTS_MAX);
            Refusal::new(CloudTrailException::InvalidMaxResults, message)
        })?;
        *asked = count.min(RESULTS_MAX).to_string().into();
    }
    Ok(capped)
}

impl Operation for LookupEvents {
    type Input = LookupEventsRequest;
    type Output = LookupEventsResponse;

    fn targets(_: &LookupEventsRequest) -> Vec<Target<'_>> {
        vec![Target::AccountUnnamed]
    }

    fn check(input: &LookupEventsRequest) -> Result<(), Refusal> {
        check_attribute(attribute(input))?;
        match (input.start_time, input.end_time) {
            (Some(start), Some(end)) if start > end => Err(Refusal::new(
                CloudTrailException::InvalidTimeRange,
                text::START_AFTER_END,
            )),
            _ => Ok(()),
        }
    }

    async fn run(request: Authorized<'_, Self>) -> Result<LookupEventsResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let lookups = call.core.extensions.get::<Lookups>();
        let (account, region) = (&call.caller.account, &call.region);
        let now = request.env().clock.monotonic();
        lookups.admit(account, region, now).map_err(not_read)?;
        match gathering::is_needed(call.core) {
            true => of_all_nodes(call, input, limit(input)).await,
            false => of_own_log(call, input, limit(input)).await,
        }
    }
}

async fn of_own_log(
    call: &Call<'_>,
    input: &LookupEventsRequest,
    limit: usize,
) -> Result<LookupEventsResponse, Failure> {
    let cursor = cursor(call, input)?;
    // There are no Insights events.
    if input.event_category == Some(EventCategory::Insight) {
        return Ok(answer(call, input, Page::default()));
    }
    // Events are long texts.
    aside().await;
    let lookups = call.core.extensions.get::<Lookups>();
    let folder = call.core.audit.folder().to_owned();
    let page = lookups.read(folder, query(call, input), cursor, limit);
    Ok(answer(call, input, page.await.map_err(not_read)?))
}

async fn of_all_nodes(
    call: &Call<'_>,
    input: &LookupEventsRequest,
    limit: usize,
) -> Result<LookupEventsResponse, Failure> {
    let asked = asked(call, input);
    let cursors = match &input.next_token {
        Some(token) => Cursors::of_token(token.as_str(), &asked).ok_or_else(invalid_token)?,
        None => Cursors::start(call.core),
    };
    if input.event_category == Some(EventCategory::Insight) {
        return Ok(answer(call, input, Page::default()));
    }
    aside().await;
    let page = gathering::events(call.core, query(call, input), cursors, limit).await;
    let Merged { found, next, .. } = page.map_err(not_read)?;
    Ok(LookupEventsResponse {
        events: Some(EventsList(found.into_iter().map(shown).collect())),
        next_token: next.token(&asked).map(NextToken::from),
    })
}

fn invalid_token() -> Refusal {
    Refusal::new(CloudTrailException::InvalidNextToken, text::INVALID_TOKEN)
}

/// As in AWS, only the first of several attributes selects events.
fn attribute(input: &LookupEventsRequest) -> Option<&LookupAttribute> {
    input.lookup_attributes.as_ref()?.0.first()
}

/// Errors: InvalidLookupAttributesException.
pub(crate) fn check_attribute(attribute: Option<&LookupAttribute>) -> Result<(), Refusal> {
    let Some(attribute) = attribute else {
        return Ok(());
    };
    let value = attribute.attribute_value.as_str();
    let length = value.chars().count() + value.matches(WIDE).count();
    let message = match attribute.attribute_key {
        LookupAttributeKey::ReadOnly if !matches!(value, "true" | "false") => {
            text::READ_ONLY_VALUE.to_owned()
        }
        _ if length > VALUE_CHARACTERS_MAX => text::lookup_value_too_long(VALUE_CHARACTERS_MAX),
        _ => return Ok(()),
    };
    Err(Refusal::new(
        CloudTrailException::InvalidLookupAttributes,
        message,
    ))
}

/// Returns the time at which the event history begins.
pub fn oldest_event_time(call: &Call<'_>) -> UnixMillis {
    let history = i64::try_from(HISTORY.as_millis()).unwrap_or(i64::MAX);
    UnixMillis(call.core.env.clock.now().0.saturating_sub(history))
}

fn query(call: &Call<'_>, input: &LookupEventsRequest) -> Query {
    let start = input.start_time.map(|Date(start)| start);
    let end = input.end_time.map(|Date(end)| end);
    query_between(call, attribute(input), start, end)
}

/// Returns a query that is confined to the caller's account, Region and event history.
pub(crate) fn query_between(
    call: &Call<'_>,
    attribute: Option<&LookupAttribute>,
    start: Option<UnixMillis>,
    end: Option<UnixMillis>,
) -> Query {
    let oldest = oldest_event_time(call);
    // Events show whole seconds, so the range includes the whole second at each end.
    let (start, end) = (start.map(start_of_second), end.map(end_of_second));
    Query {
        account: call.caller.account,
        region: call.region.clone(),
        attribute: attribute
            .map(|one| (one.attribute_key, one.attribute_value.as_str().to_owned())),
        filter: None,
        start: start.map_or(oldest, |start| start.max(oldest)),
        end: end.unwrap_or(UnixMillis(i64::MAX)),
    }
}

fn limit(input: &LookupEventsRequest) -> usize {
    let asked = input.max_results;
    let asked = asked.and_then(|MaxResults(count)| usize::try_from(count).ok());
    asked.unwrap_or(RESULTS_MAX).min(RESULTS_MAX)
}

/// Where this page begins. Errors: InvalidNextTokenException.
fn cursor(call: &Call<'_>, input: &LookupEventsRequest) -> Result<Option<Cursor>, Refusal> {
    let Some(token) = &input.next_token else {
        return Ok(None);
    };
    match Cursor::of_token(token.as_str(), &asked(call, input)) {
        Some(cursor) => Ok(Some(cursor)),
        None => Err(invalid_token()),
    }
}

/// Everything that the token of a page is tied to; MaxResults may change from page to page.
fn asked(call: &Call<'_>, input: &LookupEventsRequest) -> Vec<u8> {
    let time = |time: Option<Date>| time.map_or_else(String::new, |Date(time)| time.0.to_string());
    let one = attribute(input);
    let category = input.event_category.map_or("", EventCategory::as_str);
    let parts = [
        call.caller.account.as_str(),
        call.region.as_str(),
        category,
        &time(input.start_time),
        &time(input.end_time),
        one.map_or("", |one| one.attribute_key.as_str()),
        // The only part that clients choose freely comes last.
        one.map_or("", |one| one.attribute_value.as_str()),
    ];
    parts.join("\0").into_bytes()
}

pub fn not_read(why: NotRead) -> Failure {
    match why {
        NotRead::TooMany => refuse_with(CloudTrailException::Throttling, text::RATE_EXCEEDED),
        NotRead::Failed(cause) => cause.into(),
    }
}

fn answer(call: &Call<'_>, input: &LookupEventsRequest, page: Page) -> LookupEventsResponse {
    let token = page.next.and_then(|next| next.token(&asked(call, input)));
    let events = page.found.into_iter().map(|(found, _)| shown(found));
    LookupEventsResponse {
        events: Some(EventsList(events.collect())),
        next_token: token.map(NextToken::from),
    }
}

pub(crate) fn shown(found: Found) -> Event {
    let resources = found.resources.into_iter().map(|(kind, name)| Resource {
        resource_type: kind.map(Text::from),
        resource_name: Some(name.into()),
    });
    let read_only = if found.is_read_only { "true" } else { "false" };
    Event {
        event_id: Some(found.id.into()),
        event_name: Some(found.name.into()),
        read_only: Some(read_only.into()),
        access_key_id: found.access_key_id.map(Text::from),
        // Events tell whole seconds.
        event_time: Some(Date(start_of_second(found.time))),
        event_source: Some(found.source.into()),
        username: found.username.map(Text::from),
        resources: Some(ResourceList(resources.collect())),
        cloud_trail_event: Some(found.json.into()),
    }
}
