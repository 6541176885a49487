//! Finds the series that a namespace, metric name and dimensions identify.

use strongroom_aws::cloudwatch::{Dimension, Dimensions, Metric, StandardUnit, text};
use strongroom_aws::error::{QueryException, Refusal};
use strongroom_base::id::{AccountId, Region};
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::{CustomName, DimensionRecord, MetricDimension, MetricKind};
use strongroom_core::storage::repository::{OWN_NAMESPACE, Series};
use strongroom_core::unsealed::Core;

use crate::tables::CloudWatchQueries;

/// The condition key of what is asked for: CloudWatch User Guide, "Using condition keys to limit access to CloudWatch
/// namespaces".
pub(super) const NAMESPACE_KEY: &str = "cloudwatch:namespace";
/// The prefix of the namespaces of AWS's services.
const AWS_PREFIX: &str = "AWS/";

/// The account and Region whose metrics are read.
pub(super) type Home<'h> = (AccountId, &'h Region);

/// Returns the series of `metric` and its unit, unless it cannot have data in the `wanted` unit.
pub(super) fn find(
    core: &Core,
    home: Home<'_>,
    metric: &Metric,
    wanted: Option<StandardUnit>,
) -> Result<Option<(Series, StandardUnit)>, Failure> {
    let (Some(namespace), Some(name)) = (&metric.namespace, &metric.metric_name) else {
        return Ok(None);
    };
    let (namespace, name) = (namespace.as_str(), name.as_str());
    let dimensions = metric.dimensions.as_ref();
    let found = match is_built_in(namespace) {
        true => built_in(home, namespace, name, dimensions),
        false => {
            let series = custom(home, custom_name(namespace, name, dimensions));
            let known = core.records.custom_metric(&series)?;
            let unit = known.and_then(|known| StandardUnit::named(&known.record.unit));
            unit.map(|unit| (series, unit))
        }
    };
    Ok(found.filter(|(_, unit)| wanted.is_none_or(|wanted| wanted == *unit)))
}

/// Returns whether `namespace` has only the server's metrics. Letter case matters here, because a
/// store may hold custom metrics under `aws/`.
fn is_built_in(namespace: &str) -> bool {
    namespace.starts_with(AWS_PREFIX) || namespace == OWN_NAMESPACE
}

/// Returns the name or prefix that keeps clients from publishing to `namespace`, if there is one.
pub(super) fn reservation(namespace: &str) -> Option<&'static str> {
    match namespace.get(..AWS_PREFIX.len()) {
        Some(prefix) if prefix.eq_ignore_ascii_case(AWS_PREFIX) => Some(AWS_PREFIX),
        _ => (namespace == OWN_NAMESPACE).then_some(OWN_NAMESPACE),
    }
}

/// Returns the name of a metric in a form that does not depend on the order of its dimensions.
pub(super) fn custom_name(
    namespace: &str,
    name: &str,
    dimensions: Option<&Dimensions>,
) -> CustomName {
    let dimensions = dimensions.into_iter().flat_map(|all| &all.0);
    let mut dimensions: Vec<(String, String)> = dimensions
        .map(|it| (it.name.as_str().to_owned(), it.value.as_str().to_owned()))
        .collect();
    dimensions.sort_unstable();
    CustomName {
        namespace: namespace.to_owned(),
        name: name.to_owned(),
        dimensions,
    }
}

/// Returns the series of a custom metric.
pub(super) fn custom((account, region): Home<'_>, name: CustomName) -> Series {
    Series {
        custom: Some(name),
        ..Series::in_region(account, region, MetricKind::Custom, Vec::new())
    }
}

/// Refuses a dimension that is named twice.
pub(super) fn require_unique(dimensions: Option<&Dimensions>) -> Result<(), Refusal> {
    let names = dimensions.into_iter().flat_map(|all| &all.0);
    let mut names: Vec<&str> = names.map(|one| one.name.as_str()).collect();
    names.sort_unstable();
    match names.array_windows().find(|[one, next]| one == next) {
        Some([name, _]) => Err(Refusal::new(
            QueryException::InvalidParameterValue,
            text::repeated_dimension(name),
        )),
        None => Ok(()),
    }
}

fn built_in(
    (account, region): Home<'_>,
    namespace: &str,
    name: &str,
    dimensions: Option<&Dimensions>,
) -> Option<(Series, StandardUnit)> {
    let mut metrics = MetricKind::ALL.iter().copied();
    let metric = metrics.find(|it| it.namespace() == namespace && it.name() == name)?;
    let dimensions = dimensions.into_iter().flat_map(|all| &all.0);
    let mut dimensions: Vec<DimensionRecord> = dimensions.map(known).collect::<Option<_>>()?;
    dimensions.sort_unstable();
    let series = Series::in_region(account, region, metric, dimensions);
    Some((series, unit(metric)))
}

fn known(dimension: &Dimension) -> Option<DimensionRecord> {
    let name = MetricDimension::named(dimension.name.as_str())?;
    let value = dimension.value.as_str().to_owned();
    Some(DimensionRecord { name, value })
}

/// KMS Developer Guide, "AWS KMS metrics"; AWS CloudHSM User Guide, "CloudWatch metrics".
fn unit(metric: MetricKind) -> StandardUnit {
    match metric {
        MetricKind::Custom => StandardUnit::None,
        MetricKind::Latency => StandardUnit::Milliseconds,
        MetricKind::SuccessfulRequest
        | MetricKind::Calls
        | MetricKind::DeniedCalls
        | MetricKind::PendingDeletionKeyUse
        | MetricKind::OverdueSecretRotations
        | MetricKind::DaysToExpiry
        | MetricKind::HsmUnhealthy
        | MetricKind::HsmKeysSessionOccupied
        | MetricKind::HsmKeysTokenOccupied
        | MetricKind::HsmSslCtxsOccupied
        | MetricKind::HsmSessionCount
        | MetricKind::HsmUsersAvailable
        | MetricKind::HsmUsersMax => StandardUnit::Count,
        MetricKind::SecondsUntilKeyMaterialExpiration
        | MetricKind::SecondsUntilAnyKeyMaterialExpiration => StandardUnit::Seconds,
    }
}
