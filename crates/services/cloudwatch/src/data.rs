//! GetMetricData: many metrics and metric math expressions at once.

use strongroom_aws::cloudwatch::text;
use strongroom_aws::cloudwatch::{
    DatapointValue, DatapointValues, GetMetricDataInput, GetMetricDataMaxDatapoints,
    GetMetricDataOutput, MetricDataQuery, MetricDataResult, MetricDataResultMessages,
    MetricDataResults, NextToken, ScanBy, StatusCode, Timestamp, Timestamps,
};
use strongroom_aws::error::{QueryException, Refusal};
use strongroom_aws::shape;
use strongroom_base::UnixMillis;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::threads::aside::aside;

use super::catalog::NAMESPACE_KEY;
use super::page_tokens::{place, token};
use super::queries::{Datapoints, Queries, returns_data, validation_error};
use super::window::Window;

/// CloudWatch API, GetMetricData: "a total of as many as 100,800 data points".
pub(super) const DATAPOINTS_MAX: usize = 100_800;
/// The records that one page reads, beyond those of its first query; the rest is left to the next page.
const RECORDS_MAX: usize = 4096;
/// The most time series on a page. An expression can return many.
const RESULTS_MAX: usize = 2000;

/// CloudWatch API, GetMetricData. LabelOptions change nothing, as no label contains a time.
pub(super) struct GetMetricData;

impl Operation for GetMetricData {
    type Input = GetMetricDataInput;
    type Output = GetMetricDataOutput;

    fn targets(_: &GetMetricDataInput) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    fn condition_keys<'i>(input: &'i GetMetricDataInput, _: usize, keys: &mut Keys<'i>) {
        let queries = input.metric_data_queries.0.iter();
        let stats = queries.filter_map(|query| query.metric_stat.as_ref());
        let namespaces = stats.filter_map(|stat| stat.metric.namespace.as_ref());
        let namespaces = namespaces.map(|namespace| namespace.as_str().into());
        keys.many(NAMESPACE_KEY, namespaces.collect());
    }

    fn check(input: &GetMetricDataInput) -> Result<(), Refusal> {
        require_range(input)?;
        let GetMetricDataMaxDatapoints(max) = input
            .max_datapoints
            .unwrap_or(GetMetricDataMaxDatapoints(1));
        match usize::try_from(max) {
            Ok(1..=DATAPOINTS_MAX) => Ok(()),
            _ => Err(validation_error(text::invalid_max_datapoints(
                DATAPOINTS_MAX,
            ))),
        }
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetMetricDataOutput, Failure> {
        // Compiling 500 expressions is long work, so it comes after authorization.
        aside().await;
        let all = request.input().metric_data_queries.0.clone();
        let queries = Queries::compile("MetricDataQueries", all)?;
        let mut page = Page::new(&request)?;
        let rest = queries.all.iter().enumerate().skip(page.place.query);
        for (index, query) in rest {
            if returns_data(query)
                && (page.is_full() || page.add(&request, &queries, query).await?)
            {
                let next = page.place.token(&request);
                return Ok(page.output(Some(next)));
            }
            page.place = Place {
                query: index + 1,
                ..Place::default()
            };
        }
        Ok(page.output(None))
    }
}

fn require_range(input: &GetMetricDataInput) -> Result<(), Refusal> {
    if input.start_time == input.end_time {
        return Err(validation_error(text::NO_TIME_RANGE));
    }
    if input.start_time > input.end_time {
        return Err(validation_error(text::TIME_RANGE_REVERSED));
    }
    Ok(())
}

/// Where a page begins, and at last where the next one does.
#[derive(Default)]
struct Place {
    /// The index of the query.
    query: usize,
    /// The index of a time series in its result.
    member: usize,
    /// The last datapoint of that series that was returned.
    after: Option<UnixMillis>,
}

impl Place {
    fn asked(request: &Authorized<'_, GetMetricData>) -> Result<Self, Failure> {
        let Some(token) = &request.input().next_token else {
            return Ok(Self::default());
        };
        let place = place(request.call(), &asked(request), token);
        let found = place.as_deref().and_then(Self::from_bytes);
        found.ok_or_else(|| refuse_with(QueryException::InvalidNextToken, text::INVALID_NEXT_TOKEN))
    }

    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (query, member, after): (usize, usize, Option<i64>) = minicbor::decode(bytes).ok()?;
        Some(Self {
            query,
            member,
            after: after.map(UnixMillis),
        })
    }

    fn token(&self, request: &Authorized<'_, GetMetricData>) -> NextToken {
        let place = (self.query, self.member, self.after.map(|time| time.0));
        let place = minicbor::to_vec(place).unwrap_or_default();
        token(request.call(), &asked(request), &place)
    }
}

fn asked(request: &Authorized<'_, GetMetricData>) -> Vec<u8> {
    shape::encode(&GetMetricDataInput {
        next_token: None,
        ..request.input().clone()
    })
}

/// The answer as it grows.
struct Page {
    place: Place,
    results: Vec<MetricDataResult>,
    datapoints_left: usize,
    records_left: usize,
}

impl Page {
    fn new(request: &Authorized<'_, GetMetricData>) -> Result<Self, Failure> {
        let max = request.input().max_datapoints;
        let max = max.and_then(|GetMetricDataMaxDatapoints(max)| usize::try_from(max).ok());
        Ok(Self {
            place: Place::asked(request)?,
            results: Vec::new(),
            datapoints_left: max.unwrap_or(DATAPOINTS_MAX),
            records_left: RECORDS_MAX,
        })
    }

    fn is_full(&self) -> bool {
        self.datapoints_left == 0 || self.records_left == 0 || self.results.len() >= RESULTS_MAX
    }

    /// Adds what is left of the query at the place, and says whether that was too much for this page.
    async fn add(
        &mut self,
        request: &Authorized<'_, GetMetricData>,
        queries: &Queries,
        query: &MetricDataQuery,
    ) -> Result<bool, Failure> {
        let (call, input, index) = (request.call(), request.input(), self.place.query);
        let home = (call.caller.account, &call.region);
        let window = Window::new(input.start_time, input.end_time, queries.period(index)?);
        let window = window.rounded(call.core.env.clock.now());
        let reading = queries.read(call.core, home, index, window).await?;
        self.records_left = self.records_left.saturating_sub(reading.cost);
        let complete = match queries.is_own(index, home.0) {
            true => StatusCode::Complete,
            false => StatusCode::Forbidden,
        };
        for member in reading.series.into_iter().skip(self.place.member) {
            if self.datapoints_left == 0 || self.results.len() >= RESULTS_MAX {
                return Ok(true);
            }
            let label = queries.label_of(index, &member);
            let mut datapoints = self.remaining(member.into_datapoints(window), input.scan_by);
            let is_cut = datapoints.len() > self.datapoints_left;
            datapoints.truncate(self.datapoints_left);
            self.datapoints_left -= datapoints.len();
            let status = if is_cut {
                StatusCode::PartialData
            } else {
                complete
            };
            self.results.push(result(query, label, &datapoints, status));
            if is_cut {
                self.place.after = datapoints.last().map(|(time, _)| *time);
                return Ok(true);
            }
            (self.place.member, self.place.after) = (self.place.member + 1, None);
        }
        Ok(false)
    }

    /// Returns the data points that follow the place, in the requested order.
    fn remaining(&self, datapoints: Datapoints, order: Option<ScanBy>) -> Vec<(UnixMillis, f64)> {
        let (values, after) = (datapoints.into_iter(), self.place.after);
        match order {
            Some(ScanBy::TimestampAscending) => values
                .filter(|(time, _)| after.is_none_or(|after| *time > after))
                .collect(),
            Some(ScanBy::TimestampDescending) | None => values
                .rev()
                .filter(|(time, _)| after.is_none_or(|after| *time < after))
                .collect(),
        }
    }

    fn output(self, next_token: Option<NextToken>) -> GetMetricDataOutput {
        GetMetricDataOutput {
            next_token,
            metric_data_results: Some(MetricDataResults(self.results)),
            messages: Some(MetricDataResultMessages::default()),
        }
    }
}

fn result(
    query: &MetricDataQuery,
    label: String,
    datapoints: &[(UnixMillis, f64)],
    status: StatusCode,
) -> MetricDataResult {
    let times = datapoints.iter().map(|(time, _)| Timestamp(*time));
    let values = datapoints.iter().map(|(_, value)| DatapointValue(*value));
    MetricDataResult {
        id: Some(query.id.clone()),
        label: Some(label.into()),
        timestamps: Some(Timestamps(times.collect())),
        values: Some(DatapointValues(values.collect())),
        status_code: Some(status),
        messages: None,
    }
}
