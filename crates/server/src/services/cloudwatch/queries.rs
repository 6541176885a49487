//! The `MetricDataQueries` of GetMetricData and of alarms: their validation and their results.

use std::collections::BTreeMap;

use strongroom_aws::cloudwatch::{MetricDataQuery, MetricStat, Period, ReturnData, text};
use strongroom_aws::error::{QueryException, Refusal};
use strongroom_base::UnixMillis;
use strongroom_base::id::AccountId;
use strongroom_cloudwatch::Statistic;
use strongroom_cloudwatch::math::{self, Grid, Program};

use super::catalog::{self, Home, require_unique};
use super::window::{Window, is_period};
use crate::failure::Failure;
use crate::kms::Kms;
use crate::threads::aside::aside;

/// CloudWatch API, GetMetricData: "as many as 500 different metrics in a single request".
pub(super) const QUERIES_MAX: usize = 500;
/// The number of values whose computation costs about as much as reading a record.
const VALUES_PER_RECORD: usize = 256;

/// Data points by the start of their periods.
pub(super) type Datapoints = BTreeMap<UnixMillis, f64>;

/// Valid queries, identified by their indexes.
pub(super) struct Queries {
    pub all: Vec<MetricDataQuery>,
    program: Program,
}

/// The result of a query.
pub(super) struct Reading {
    /// The label and data points of each time series.
    pub series: Vec<(String, Datapoints)>,
    /// The work done, in records read.
    pub cost: usize,
}

impl Queries {
    /// Validates the queries in the request parameter `parameter`.
    pub(super) fn compile(parameter: &str, all: Vec<MetricDataQuery>) -> Result<Self, Refusal> {
        if all.is_empty() {
            return Err(invalid(text::NO_QUERIES));
        }
        if all.len() > QUERIES_MAX {
            return Err(invalid(text::too_many_queries(QUERIES_MAX)));
        }
        require_unique_ids(&all)?;
        for (number, query) in (1_usize..).zip(&all) {
            require_query(&format!("{parameter}.member.{number}"), query)?;
        }
        if !all.iter().any(returns_data) {
            return Err(invalid(text::NO_DATA_RETURNED));
        }
        let sources = all.iter().map(|query| {
            let expression = query.expression.as_ref();
            (query.id.as_str(), expression.map(|text| text.as_str()))
        });
        let program = Program::compile(&sources.collect::<Vec<_>>()).map_err(invalid_math)?;
        Ok(Self { all, program })
    }

    /// Returns whether a query results in an array of time series.
    pub(super) fn is_array(&self, index: usize) -> bool {
        self.program.is_array(index)
    }

    /// Returns the period of a query. An expression without one has the least common multiple of
    /// the periods that it depends on.
    pub(super) fn period(&self, index: usize) -> Result<Period, Refusal> {
        let own = |query: &MetricDataQuery| {
            let stat = query.metric_stat.as_ref();
            stat.map(|stat| stat.period).or(query.period)
        };
        if let Some(period) = self.all.get(index).and_then(own) {
            return Ok(period);
        }
        let mut periods = self.inputs(index).filter_map(own);
        let first = periods.next().unwrap_or(Period(60));
        let common = periods.try_fold(first, least_common_multiple);
        common.ok_or_else(|| {
            invalid("The periods in an expression have no common multiple. Set its Period.")
        })
    }

    /// Returns whether a query reads only metrics of `account`. Accounts cannot be linked.
    pub(super) fn is_own(&self, index: usize, account: AccountId) -> bool {
        self.inputs(index).all(|query| {
            let named = query.account_id.as_ref();
            named.is_none_or(|named| named.as_str() == account.as_str())
        })
    }

    /// Evaluates a query in the periods of `window`.
    pub(super) async fn read(
        &self,
        kms: &Kms,
        home: Home<'_>,
        index: usize,
        window: Window,
    ) -> Result<Reading, Failure> {
        let (datapoints, cost) = match self.all.get(index).map(|query| &query.metric_stat) {
            _ if !self.is_own(index, home.0) => Default::default(),
            Some(Some(stat)) => read_metric(kms, home, stat, window).await?,
            _ => return self.compute(kms, home, index, window).await,
        };
        let series = vec![(self.label(index), datapoints)];
        Ok(Reading { series, cost })
    }

    async fn compute(
        &self,
        kms: &Kms,
        home: Home<'_>,
        index: usize,
        window: Window,
    ) -> Result<Reading, Failure> {
        let grid = Grid {
            length: window.length(),
            period: u32::try_from(window.period).unwrap_or(u32::MAX),
        };
        self.program.check_size(index, grid).map_err(invalid_math)?;
        let (mut metrics, mut cost) = (BTreeMap::new(), 0);
        for input in self.program.dependencies(index) {
            if let Some(stat) = self.all.get(input).and_then(|it| it.metric_stat.as_ref()) {
                let (datapoints, records) = read_metric(kms, home, stat, window).await?;
                metrics.insert(input, window.dense(&datapoints));
                cost += records;
            }
        }
        aside().await;
        let output = self.program.evaluate(index, grid, metrics);
        let output = output.map_err(invalid_math)?;
        let series = output.series.iter().map(|series| {
            let values = series.values.iter().enumerate();
            let datapoints = values.filter_map(|(at, value)| Some((window.time_of(at), (*value)?)));
            let member = series.source.filter(|_| output.is_array);
            let parts = [index].into_iter().chain(member).map(|it| self.label(it));
            let parts: Vec<String> = parts.filter(|part| !part.is_empty()).collect();
            (parts.join(" "), datapoints.collect())
        });
        Ok(Reading {
            series: series.collect(),
            cost: cost + output.work.div_ceil(VALUES_PER_RECORD),
        })
    }

    /// Returns a query and those that it depends on.
    fn inputs(&self, index: usize) -> impl Iterator<Item = &MetricDataQuery> {
        let indexes = self.program.dependencies(index).into_iter();
        indexes.filter_map(|index| self.all.get(index))
    }

    fn label(&self, index: usize) -> String {
        let Some(query) = self.all.get(index) else {
            return String::new();
        };
        let stat = query.metric_stat.as_ref();
        let name = stat.and_then(|stat| stat.metric.metric_name.as_ref());
        let label = query.label.as_ref().map(|label| label.as_str());
        let label = label.or(name.map(|name| name.as_str()));
        label.unwrap_or(query.id.as_str()).to_owned()
    }
}

/// Returns the data points of a metric in the periods of `window`, and the number of records read.
pub(super) async fn read_metric(
    kms: &Kms,
    home: Home<'_>,
    stat: &MetricStat,
    window: Window,
) -> Result<(Datapoints, usize), Failure> {
    aside().await;
    let found = catalog::find(kms, home, &stat.metric, stat.unit)?;
    let (Some((series, _)), Some(statistic)) = (found, Statistic::named(stat.stat.as_str())) else {
        return Ok((Datapoints::new(), 1));
    };
    let (samples, records) = window.samples(kms, &series).await?;
    let samples = samples.iter();
    let values = samples.filter_map(|(time, sample)| Some((*time, sample.statistic(statistic)?)));
    Ok((values.collect(), records))
}

pub(super) fn returns_data(query: &MetricDataQuery) -> bool {
    query.return_data != Some(ReturnData(false))
}

/// Returns a ValidationError.
pub(super) fn invalid(text: impl Into<String>) -> Refusal {
    Refusal::new(QueryException::Validation, text)
}

fn invalid_math(error: math::Error) -> Refusal {
    invalid(error.to_string())
}

fn least_common_multiple(Period(one): Period, Period(other): Period) -> Option<Period> {
    let (mut divisor, mut rest) = (one, other);
    while rest != 0 {
        (divisor, rest) = (rest, divisor % rest);
    }
    one.checked_div(divisor)?.checked_mul(other).map(Period)
}

fn require_unique_ids(queries: &[MetricDataQuery]) -> Result<(), Refusal> {
    let mut ids: Vec<&str> = queries.iter().map(|query| query.id.as_str()).collect();
    ids.sort_unstable();
    match ids.array_windows().find(|[one, next]| one == next) {
        Some([id, _]) => Err(invalid(text::repeated_query_id(id))),
        None => Ok(()),
    }
}

fn require_query(path: &str, query: &MetricDataQuery) -> Result<(), Refusal> {
    let id = query.id.as_str();
    if !is_id(id) {
        return Err(invalid(text::invalid_query_id(id)));
    }
    match (&query.metric_stat, &query.expression) {
        (Some(stat), None) => require_stat(&format!("{path}.MetricStat"), id, stat),
        (None, Some(_)) if query.period.is_none_or(is_period) => Ok(()),
        (None, Some(_)) => Err(invalid(text::invalid_period(&format!("{path}.Period")))),
        _ => Err(invalid(text::not_one_of_metric_stat_and_expression(id))),
    }
}

/// CloudWatch API, MetricDataQuery, Id: "The valid characters are letters, numbers, and underscore. The first character
/// must be a lowercase letter."
fn is_id(id: &str) -> bool {
    id.starts_with(|first: char| first.is_ascii_lowercase())
        && id
            .bytes()
            .all(|one| one.is_ascii_alphanumeric() || one == b'_')
}

fn require_stat(path: &str, id: &str, stat: &MetricStat) -> Result<(), Refusal> {
    if stat.metric.namespace.is_none() {
        return Err(invalid(text::incomplete_metric(id, "Namespace")));
    }
    if stat.metric.metric_name.is_none() {
        return Err(invalid(text::incomplete_metric(id, "MetricName")));
    }
    if !is_period(stat.period) {
        return Err(invalid(text::invalid_period(&format!("{path}.Period"))));
    }
    let name = stat.stat.as_str();
    if Statistic::named(name).is_none() {
        return Err(invalid(text::unknown_statistic(
            &format!("{path}.Stat"),
            name,
        )));
    }
    require_unique(stat.metric.dimensions.as_ref())
}
