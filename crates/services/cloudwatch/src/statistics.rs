//! GetMetricStatistics: one metric over time.

use strongroom_aws::cloudwatch::Statistic as Wanted;
use strongroom_aws::cloudwatch::text;
use strongroom_aws::cloudwatch::{
    Datapoint, DatapointValue, DatapointValueMap, Datapoints, ExtendedStatistic,
    GetMetricStatisticsInput, GetMetricStatisticsOutput, Metric, StandardUnit, Statistics,
    Timestamp,
};
use strongroom_aws::error::{QueryException, Refusal};
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::Sample;
use strongroom_core::storage::repository::Series;
use strongroom_core::threads::aside::aside;
use strongroom_core::usage::series::Detail;
use strongroom_metric_math::Statistic;

use super::catalog::{self, NAMESPACE_KEY, require_unique};
use super::window::{Window, is_period};

/// CloudWatch API, GetMetricStatistics: "The maximum number of data points returned from a single call is 1,440."
pub(super) const DATAPOINTS_MAX: i64 = 1440;

/// CloudWatch API, GetMetricStatistics. Datapoints are in the order of time.
pub(super) struct GetMetricStatistics;

impl Operation for GetMetricStatistics {
    type Input = GetMetricStatisticsInput;
    type Output = GetMetricStatisticsOutput;

    fn targets(_: &GetMetricStatisticsInput) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    fn condition_keys<'i>(input: &'i GetMetricStatisticsInput, _: usize, keys: &mut Keys<'i>) {
        keys.one(NAMESPACE_KEY, input.namespace.as_str());
    }

    fn check(input: &GetMetricStatisticsInput) -> Result<(), Refusal> {
        require_unique(input.dimensions.as_ref())?;
        require_statistics(input)?;
        require_range(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetMetricStatisticsOutput, Failure> {
        let input = request.input();
        let label = input.metric_name.as_str().into();
        let metric = Metric {
            namespace: Some(input.namespace.clone()),
            metric_name: Some(input.metric_name.clone()),
            dimensions: input.dimensions.clone(),
        };
        let home = (request.caller().account, &request.call().region);
        let datapoints = match catalog::find(request.core(), home, &metric, input.unit)? {
            Some((series, unit)) => datapoints(&request, &series, unit).await?,
            None => Vec::new(),
        };
        Ok(GetMetricStatisticsOutput {
            label: Some(label),
            datapoints: Some(Datapoints(datapoints)),
        })
    }
}

fn require_statistics(input: &GetMetricStatisticsInput) -> Result<(), Refusal> {
    if input.statistics.is_none() && input.extended_statistics.is_none() {
        let exception = QueryException::InvalidParameterCombination;
        return Err(Refusal::new(exception, text::NO_STATISTICS));
    }
    for (number, name) in (1_u8..).zip(extended(input)) {
        if Statistic::percentile(name.as_str()).is_none() {
            let parameter = format!("ExtendedStatistics.member.{number}");
            return Err(invalid_value(text::not_a_percentile(
                &parameter,
                name.as_str(),
            )));
        }
    }
    Ok(())
}

fn extended(input: &GetMetricStatisticsInput) -> &[ExtendedStatistic] {
    let names = input.extended_statistics.as_ref();
    names.map_or(&[], |names| &names.0)
}

fn require_range(input: &GetMetricStatisticsInput) -> Result<(), Refusal> {
    if !is_period(input.period) {
        return Err(invalid_value(text::invalid_period("Period")));
    }
    if input.start_time == input.end_time {
        return Err(invalid_value(text::NO_TIME_RANGE));
    }
    if input.start_time > input.end_time {
        return Err(invalid_value(text::TIME_RANGE_REVERSED));
    }
    match window(input).parts() {
        asked if asked > DATAPOINTS_MAX => Err(Refusal::new(
            QueryException::InvalidParameterCombination,
            text::too_many_datapoints(asked, DATAPOINTS_MAX),
        )),
        _ => Ok(()),
    }
}

fn invalid_value(text: impl Into<String>) -> Refusal {
    Refusal::new(QueryException::InvalidParameterValue, text)
}

fn window(input: &GetMetricStatisticsInput) -> Window {
    Window::new(input.start_time, input.end_time, input.period)
}

async fn datapoints(
    request: &Authorized<'_, GetMetricStatistics>,
    series: &Series,
    unit: StandardUnit,
) -> Result<Vec<Datapoint>, Failure> {
    let (core, input) = (request.core(), request.input());
    aside().await;
    let detail = match extended(input) {
        [] => Detail::Totals,
        _ => Detail::Histograms,
    };
    let window = window(input).rounded(core.env.clock.now());
    let (samples, _) = window.samples(core, series, detail).await?;
    let statistics = input.statistics.as_ref();
    let wanted = statistics.map_or(&[][..], |Statistics(all)| all);
    let datapoint = |(time, sample)| Datapoint {
        timestamp: Some(Timestamp(time)),
        unit: Some(unit),
        extended_statistics: percentiles_of(&sample, extended(input)),
        ..statistics_of(&sample, wanted)
    };
    Ok(samples.into_iter().map(datapoint).collect())
}

fn percentiles_of(sample: &Sample, names: &[ExtendedStatistic]) -> Option<DatapointValueMap> {
    let values = names.iter().filter_map(|name| {
        let value = sample.statistic(Statistic::percentile(name.as_str())?)?;
        Some((name.clone(), DatapointValue(value)))
    });
    (!names.is_empty()).then(|| DatapointValueMap(values.collect()))
}

fn statistics_of(sample: &Sample, wanted: &[Wanted]) -> Datapoint {
    let value = |one: Wanted, statistic: Statistic| {
        let value = sample.statistic(statistic).map(DatapointValue);
        value.filter(|_| wanted.contains(&one))
    };
    Datapoint {
        sample_count: value(Wanted::SampleCount, Statistic::SampleCount),
        average: value(Wanted::Average, Statistic::Average),
        sum: value(Wanted::Sum, Statistic::Sum),
        minimum: value(Wanted::Minimum, Statistic::Minimum),
        maximum: value(Wanted::Maximum, Statistic::Maximum),
        ..Datapoint::default()
    }
}
