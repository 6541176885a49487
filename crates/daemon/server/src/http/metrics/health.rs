//! The gauge of the health conditions.

use std::fmt;

use prometheus_client::metrics::MetricType;
use strongroom_core::restriction::{Activity, Restriction};
use strongroom_health::{Condition, Finding};

use super::Families;

/// Encodes the number of occurrences of every condition, including the conditions with none.
pub(super) fn encode(findings: &[Finding], families: &mut Families<'_>) -> fmt::Result {
    let help = "Occurrences of each health condition.";
    let mut gauge =
        families
            .0
            .encode_descriptor("health_condition", help, None, MetricType::Gauge)?;
    for condition in Condition::ALL {
        let occurrences = findings.iter().filter(|it| it.condition == *condition);
        let labels = [
            ("condition", condition.name()),
            ("severity", condition.severity().name()),
        ];
        gauge
            .encode_family(&labels)?
            .encode_gauge(&occurrences.count())?;
    }
    Ok(())
}

/// Encodes for each activity whether it is forbidden, and why.
pub(super) fn encode_restrictions(
    restrictions: &[(Activity, Option<Restriction>)],
    families: &mut Families<'_>,
) -> fmt::Result {
    let help = "1 while the server's state forbids an activity, else 0.";
    let mut gauge = families
        .0
        .encode_descriptor("restricted", help, None, MetricType::Gauge)?;
    for (activity, restriction) in restrictions {
        let labels = [
            ("activity", activity.name()),
            ("reason", restriction.map_or("none", Restriction::name)),
        ];
        gauge
            .encode_family(&labels)?
            .encode_gauge(&u32::from(restriction.is_some()))?;
    }
    Ok(())
}
