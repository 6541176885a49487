//! The `MetricDataQueries` of GetMetricData and of alarms: their validation and their results.

use std::collections::BTreeMap;

use strongroom_aws::cloudwatch::{MetricDataQuery, MetricStat, Period, ReturnData, text};
use strongroom_aws::error::{QueryException, Refusal};
use strongroom_base::UnixMillis;
use strongroom_base::id::AccountId;
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::Sample;
use strongroom_core::threads::aside::aside;
use strongroom_core::unsealed::Core;
use strongroom_core::usage::series::Detail;
use strongroom_metric_math::Statistic;
use strongroom_metric_math::math::{self, Grid, Program};

use super::catalog::{self, Home, require_unique};
use super::window::{Window, is_period};

/// CloudWatch API, GetMetricData: "as many as 500 different metrics in a single request".
pub(super) const QUERIES_MAX: usize = 500;
pub(super) const LABEL_LENGTH_MAX: usize = 1024;
/// The most periods whose histograms are read at once. They fit a message between nodes.
const HISTOGRAMS_AT_ONCE: usize = 1440;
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
    pub series: Vec<Member>,
    /// The work done, in records read.
    pub cost: usize,
}

/// A time series in a result. Its label and data points are built only if it is returned.
pub(super) enum Member {
    Metric(Datapoints),
    Expression(math::Series),
}

impl Member {
    pub(super) fn into_datapoints(self, window: Window) -> Datapoints {
        match self {
            Self::Metric(datapoints) => datapoints,
            Self::Expression(series) => {
                let values = series.values.iter().enumerate();
                let values = values.filter_map(|(at, value)| Some((window.time_of(at), (*value)?)));
                values.collect()
            }
        }
    }
}

impl Queries {
    /// Validates the queries in the request parameter `parameter`.
    pub(super) fn compile(parameter: &str, all: Vec<MetricDataQuery>) -> Result<Self, Refusal> {
        if all.is_empty() {
            return Err(validation_error(text::NO_QUERIES));
        }
        if all.len() > QUERIES_MAX {
            return Err(validation_error(text::too_many_queries(QUERIES_MAX)));
        }
        require_unique_ids(&all)?;
        for (number, query) in (1_usize..).zip(&all) {
            require_query(&format!("{parameter}.member.{number}"), query)?;
        }
        if !all.iter().any(returns_data) {
            return Err(validation_error(text::NO_DATA_RETURNED));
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
            validation_error(
                "The periods in an expression have no common multiple. Set its Period.",
            )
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
        core: &Core,
        home: Home<'_>,
        index: usize,
        window: Window,
    ) -> Result<Reading, Failure> {
        let (datapoints, cost) = match self.all.get(index).map(|query| &query.metric_stat) {
            _ if !self.is_own(index, home.0) => Default::default(),
            Some(Some(stat)) => read_metric(core, home, stat, window).await?,
            _ => return self.compute(core, home, index, window).await,
        };
        let series = vec![Member::Metric(datapoints)];
        Ok(Reading { series, cost })
    }

    /// Returns the number of values that a query reads and computes, which no data changes.
    pub(super) fn work(&self, index: usize, window: Window) -> Result<usize, Refusal> {
        let output = self.program.evaluate(index, grid(window), BTreeMap::new());
        Ok(output.map_err(invalid_math)?.work)
    }

    /// Returns the label of a time series in the result of a query.
    pub(super) fn label_of(&self, index: usize, member: &Member) -> String {
        let source = match member {
            Member::Expression(series) if self.is_array(index) => series.source,
            _ => None,
        };
        let parts = [index].into_iter().chain(source).map(|it| self.label(it));
        let parts: Vec<String> = parts.filter(|part| !part.is_empty()).collect();
        parts.join(" ")
    }

    async fn compute(
        &self,
        core: &Core,
        home: Home<'_>,
        index: usize,
        window: Window,
    ) -> Result<Reading, Failure> {
        let grid = grid(window);
        self.program.check_size(index, grid).map_err(invalid_math)?;
        let (mut metrics, mut cost) = (BTreeMap::new(), 0);
        for input in self.program.dependencies(index) {
            if let Some(stat) = self.all.get(input).and_then(|it| it.metric_stat.as_ref()) {
                let (datapoints, records) = read_metric(core, home, stat, window).await?;
                metrics.insert(input, window.dense(&datapoints));
                cost += records;
            }
        }
        aside().await;
        let output = self.program.evaluate(index, grid, metrics);
        let output = output.map_err(invalid_math)?;
        Ok(Reading {
            series: output.series.into_iter().map(Member::Expression).collect(),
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
    core: &Core,
    home: Home<'_>,
    stat: &MetricStat,
    window: Window,
) -> Result<(Datapoints, usize), Failure> {
    aside().await;
    let found = catalog::find(core, home, &stat.metric, stat.unit)?;
    let (Some((series, _)), Some(statistic)) = (found, Statistic::named(stat.stat.as_str())) else {
        return Ok((Datapoints::new(), 1));
    };
    let (detail, slices) = match statistic {
        Statistic::Percentile(_) => {
            let now = core.env.clock.now();
            (Detail::Histograms, window.slices(HISTOGRAMS_AT_ONCE, now))
        }
        _ => (Detail::Totals, vec![window]),
    };
    let (mut datapoints, mut cost) = (Datapoints::new(), 0);
    for slice in slices {
        let (samples, records) = slice.samples(core, &series, detail).await?;
        let value = |(time, sample): (_, Sample)| Some((time, sample.statistic(statistic)?));
        datapoints.extend(samples.into_iter().filter_map(value));
        cost += records;
        aside().await;
    }
    Ok((datapoints, cost))
}

fn grid(window: Window) -> Grid {
    Grid {
        length: window.length(),
        period: u32::try_from(window.period).unwrap_or(u32::MAX),
    }
}

pub(super) fn returns_data(query: &MetricDataQuery) -> bool {
    query.return_data != Some(ReturnData(false))
}

/// Returns a ValidationError.
pub(super) fn validation_error(text: impl Into<String>) -> Refusal {
    Refusal::new(QueryException::Validation, text)
}

fn invalid_math(error: math::Error) -> Refusal {
    validation_error(error.to_string())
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
        Some([id, _]) => Err(validation_error(text::repeated_query_id(id))),
        None => Ok(()),
    }
}

fn require_query(path: &str, query: &MetricDataQuery) -> Result<(), Refusal> {
    let id = query.id.as_str();
    let label = query.label.as_ref().map_or("", |label| label.as_str());
    if label.chars().count() > LABEL_LENGTH_MAX {
        return Err(validation_error(format!(
            "The parameter {path}.Label must not exceed {LABEL_LENGTH_MAX} characters."
        )));
    }
    if !is_id(id) {
        return Err(validation_error(text::invalid_query_id(id)));
    }
    match (&query.metric_stat, &query.expression) {
        (Some(stat), None) => require_stat(&format!("{path}.MetricStat"), id, stat),
        (None, Some(_)) if query.period.is_none_or(is_period) => Ok(()),
        (None, Some(_)) => Err(validation_error(text::invalid_period(&format!(
            "{path}.Period"
        )))),
        _ => Err(validation_error(
            text::not_one_of_metric_stat_and_expression(id),
        )),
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
        return Err(validation_error(text::incomplete_metric(id, "Namespace")));
    }
    if stat.metric.metric_name.is_none() {
        return Err(validation_error(text::incomplete_metric(id, "MetricName")));
    }
    if !is_period(stat.period) {
        return Err(validation_error(text::invalid_period(&format!(
            "{path}.Period"
        ))));
    }
    let name = stat.stat.as_str();
    if Statistic::named(name).is_none() {
        return Err(validation_error(text::unknown_statistic(
            &format!("{path}.Stat"),
            name,
        )));
    }
    require_unique(stat.metric.dimensions.as_ref())
}
