//! ListMetrics: which metrics there are.

use strongroom_aws::cloudwatch::text;
use strongroom_aws::cloudwatch::{
    AccountId, Dimension, DimensionFilter, DimensionFilters, Dimensions, IncludeLinkedAccounts,
    ListMetricsInput, ListMetricsOutput, Metric, Metrics, NextToken, OwningAccounts,
};
use strongroom_aws::error::QueryException;
use strongroom_aws::shape;
use strongroom_base::UnixMillis;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::gathering;
use strongroom_core::storage::repository::Series;
use strongroom_core::storage::scan::{self, RECORDS_AT_ONCE};
use strongroom_core::threads::aside::aside;
use strongroom_core::usage::series;
use strongroom_store::Cursor;

use super::catalog::NAMESPACE_KEY;
use super::page_tokens::{place, token};

/// CloudWatch API, ListMetrics: "Up to 500 results are returned for any one call."
const PAGE: usize = 500;
const HOUR_MILLIS: i64 = 60 * 60 * 1000;
/// CloudWatch API, ListMetrics: metrics that "have received data points in the last two weeks".
const LISTED_MILLIS: i64 = 14 * 24 * HOUR_MILLIS;
/// CloudWatch API, ListMetrics, RecentlyActive: `PT3H`.
const RECENT_MILLIS: i64 = 3 * HOUR_MILLIS;
/// How exactly is known when a series measured something last.
const KNOWN_MILLIS: i64 = HOUR_MILLIS;

const STORED: u8 = 1;
const NOTED: u8 = 2;

/// CloudWatch API, ListMetrics. A page may hold less than 500 metrics, or none, although others follow.
pub(super) struct ListMetrics;

impl Operation for ListMetrics {
    type Input = ListMetricsInput;
    type Output = ListMetricsOutput;

    fn targets(_: &ListMetricsInput) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    fn condition_keys<'i>(input: &'i ListMetricsInput, _: usize, keys: &mut Keys<'i>) {
        let namespace = input.namespace.as_ref();
        keys.maybe(NAMESPACE_KEY, namespace.map(|one| one.as_str()));
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListMetricsOutput, Failure> {
        let from = Place::asked(&request)?;
        let (found, next) = match (from, request.core().earlier_records()) {
            (Place::Stored(after), Some(_)) => gathered(&request, after).await?,
            (from, _) => own(&request, from).await?,
        };
        let input = request.input();
        let found: Vec<Series> = found.into_iter().filter(|one| fits(input, one)).collect();
        let owners = found.iter().map(|one| one.account.as_str().into());
        let owners = OwningAccounts(owners.collect::<Vec<AccountId>>());
        let linked = input.include_linked_accounts == Some(IncludeLinkedAccounts(true));
        Ok(ListMetricsOutput {
            metrics: Some(Metrics(found.iter().map(metric).collect())),
            next_token: next.map(|place| place.token(&request)),
            owning_accounts: linked.then_some(owners),
        })
    }
}

/// Where a page begins.
enum Place {
    /// After this one in the store.
    Stored(Option<Cursor>),
    /// Here among those that the store does not have yet.
    Noted(series::Place),
}

impl Place {
    fn asked(request: &Authorized<'_, ListMetrics>) -> Result<Self, Failure> {
        let Some(token) = &request.input().next_token else {
            return Ok(Self::Stored(None));
        };
        let place = place(request.call(), &asked(request), token);
        let place = place.as_deref().and_then(Self::from_bytes);
        place.ok_or_else(|| {
            let text = text::INVALID_NEXT_TOKEN;
            refuse_with(QueryException::InvalidParameterValue, text)
        })
    }

    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        match bytes.split_first()? {
            (&STORED, after) => Some(Self::Stored(Some(Cursor::from_bytes(after)))),
            (&NOTED, place) => series::Place::from_bytes(place).map(Self::Noted),
            _ => None,
        }
    }

    fn token(&self, request: &Authorized<'_, ListMetrics>) -> NextToken {
        let place = match self {
            Self::Stored(after) => {
                let after = after.as_ref().map_or(&[][..], Cursor::as_bytes);
                [&[STORED], after].concat()
            }
            Self::Noted(place) => [&[NOTED], place.to_bytes().as_slice()].concat(),
        };
        token(request.call(), &asked(request), &place)
    }
}

fn asked(request: &Authorized<'_, ListMetrics>) -> Vec<u8> {
    shape::encode(&ListMetricsInput {
        next_token: None,
        ..request.input().clone()
    })
}

type Page = (Vec<Series>, Option<Place>);

/// A page of the series of all nodes.
async fn gathered(
    request: &Authorized<'_, ListMetrics>,
    after: Option<Cursor>,
) -> Result<Page, Failure> {
    let call = request.call();
    let home = (call.caller.account, &call.region);
    let page = gathering::series(call.core, home, after, PAGE).await?;
    let oldest = oldest(request);
    let records = page.records.iter();
    let recent = records.filter(|record| UnixMillis::from(record.last) > oldest);
    let next = page.next.map(|next| Place::Stored(Some(next)));
    Ok((recent.map(Series::of).collect(), next))
}

/// A page of the series of a single server.
async fn own(request: &Authorized<'_, ListMetrics>, from: Place) -> Result<Page, Failure> {
    let account = &request.caller().account;
    let _reading = request.core().measurements.reading(account).await;
    match from {
        Place::Stored(after) => stored(request, after).await,
        Place::Noted(from) => noted(request, &from).await,
    }
}

async fn stored(
    request: &Authorized<'_, ListMetrics>,
    after: Option<Cursor>,
) -> Result<Page, Failure> {
    let (core, call) = (request.core(), request.call());
    let (account, region) = (&call.caller.account, &call.region);
    let read =
        |after: Option<&Cursor>, limit| core.records.list_series(account, region, after, limit);
    let page = scan::page(after, PAGE, read).await?;
    let oldest = oldest(request);
    let records = page.records.iter();
    let recent = records.filter(|record| UnixMillis::from(record.last) > oldest);
    let found: Vec<Series> = recent.map(Series::of).collect();
    if page.next.is_some() {
        return Ok((found, Some(Place::Stored(page.next))));
    }
    let start = series::Place::default();
    if !found.is_empty() {
        let (more, _) = core.measurements.noted_in(account, region, &start, 1);
        let next = (!more.is_empty()).then_some(Place::Noted(start));
        return Ok((found, next));
    }
    noted(request, &start).await
}

fn oldest(request: &Authorized<'_, ListMetrics>) -> UnixMillis {
    let ago = match request.input().recently_active {
        Some(_) => RECENT_MILLIS.saturating_add(KNOWN_MILLIS),
        None => LISTED_MILLIS,
    };
    UnixMillis(request.core().env.clock.now().0.saturating_sub(ago))
}

/// Those that the store does not have at all.
async fn noted(
    request: &Authorized<'_, ListMetrics>,
    from: &series::Place,
) -> Result<Page, Failure> {
    let (core, call) = (request.core(), request.call());
    let (account, region) = (&call.caller.account, &call.region);
    let (mut found, next) = core.measurements.noted_in(account, region, from, PAGE);
    let mut is_stored = Vec::with_capacity(found.len());
    for part in found.chunks(RECORDS_AT_ONCE) {
        aside().await;
        for series in part {
            is_stored.push(core.records.series(series)?.is_some());
        }
    }
    let mut is_stored = is_stored.into_iter();
    found.retain(|_| is_stored.next() == Some(false));
    Ok((found, next.map(Place::Noted)))
}

fn fits(input: &ListMetricsInput, series: &Series) -> bool {
    let namespace = input.namespace.as_ref();
    let name = input.metric_name.as_ref();
    let owner = input.owning_account.as_ref();
    let filters = input
        .dimensions
        .iter()
        .flat_map(|DimensionFilters(all)| all);
    namespace.is_none_or(|asked| asked.as_str() == series.namespace())
        && name.is_none_or(|asked| asked.as_str() == series.name())
        && owner.is_none_or(|asked| asked.as_str() == series.account.as_str())
        && filters.into_iter().all(|filter| has(series, filter))
}

fn has(series: &Series, filter: &DimensionFilter) -> bool {
    series.dimensions().any(|(name, value)| {
        let wanted = filter.value.as_ref();
        name == filter.name.as_str() && wanted.is_none_or(|wanted| wanted.as_str() == value)
    })
}

fn metric(series: &Series) -> Metric {
    let dimensions = series.dimensions().map(|(name, value)| Dimension {
        name: name.into(),
        value: value.into(),
    });
    Metric {
        namespace: Some(series.namespace().into()),
        metric_name: Some(series.name().into()),
        dimensions: Some(Dimensions(dimensions.collect())),
    }
}
