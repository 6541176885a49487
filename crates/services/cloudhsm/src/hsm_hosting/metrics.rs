//! The CloudWatch metrics of an HSM (AWS CloudHSM User Guide, "CloudWatch metrics").

use strongroom_base::UnixMillis;
use strongroom_core::storage::records::{MetricDimension, MetricKind};
use strongroom_core::storage::repository::Series;
use strongroom_core::unsealed::Core;
use strongroom_core::usage::series::{dimension, note_sample};
use strongroom_key_protocol::control::Usage;

use crate::queries::ResourceName;
use crate::registry::HsmRegistry;

/// Records one sample of each metric. An HSM without `usage` is reported only as unhealthy.
pub(super) fn record_usage(core: &Core, cluster: &ResourceName, hsm: &str, usage: Option<&Usage>) {
    let now = core.env.clock.now();
    let record = |metric, value: u32| {
        let dimensions = vec![
            dimension(MetricDimension::ClusterId, cluster.id.as_str()),
            dimension(MetricDimension::HsmId, hsm),
            dimension(MetricDimension::Region, cluster.region.as_str()),
        ];
        let series = Series::in_region(cluster.account, &cluster.region, metric, dimensions);
        note_sample(&core.measurements, series, now, value.into());
    };
    record(MetricKind::HsmUnhealthy, usage.is_none().into());
    let Some(usage) = usage else {
        return;
    };
    record(MetricKind::HsmKeysSessionOccupied, usage.session_keys);
    record(MetricKind::HsmKeysTokenOccupied, usage.token_keys);
    record(MetricKind::HsmSslCtxsOccupied, usage.connections);
    record(MetricKind::HsmSessionCount, usage.applications);
    let available = usage.users_max.saturating_sub(usage.users);
    record(MetricKind::HsmUsersAvailable, available);
    record(MetricKind::HsmUsersMax, usage.users_max);
    let expiries = usage.trust_anchor_expiries.0.iter();
    let expiries = expiries.map(|millis| UnixMillis(i64::try_from(*millis).unwrap_or(i64::MAX)));
    HsmRegistry::of(core).set_trust_anchor_expiries(hsm, expiries.collect());
}
