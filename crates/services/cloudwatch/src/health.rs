//! The health conditions of alarms, which only the leader evaluates and delivers.

use std::sync::atomic::Ordering;

use strongroom_core::unsealed::Core;
use strongroom_health::{Condition, Finding};

use crate::alarms::failed_topics;
use crate::schedule::Health;

/// The lag of alarm evaluation that is reported.
const LAG_MINUTES_MAX: u64 = 5;

/// Returns the conditions of webhooks and of alarm evaluation.
pub(crate) fn findings(core: &Core) -> Vec<Finding> {
    let mut findings = failed_topics::findings(core);
    findings.extend(lag(core));
    findings
}

fn lag(core: &Core) -> Option<Finding> {
    let health = core.extensions.get::<Health>();
    let is_lagging = health.lag_minutes.load(Ordering::Relaxed) > LAG_MINUTES_MAX;
    is_lagging.then(|| {
        Condition::JobFailing.found(
            format!("the evaluation of alarms is more than {LAG_MINUTES_MAX} minutes behind"),
            "check the server's load, or reduce the number of alarms",
        )
    })
}
