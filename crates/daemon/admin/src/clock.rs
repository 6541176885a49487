//! Reports a disagreement between the system clock and domain time, and lets an operator end it.

use serde::{Deserialize, Serialize};
use strongroom_audit::{Record, Value};
use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
use strongroom_core::access::guardrails::Unchanged;
use strongroom_core::audit::server_events::{encoded, of_server};
use strongroom_core::failure::Failure;
use strongroom_core::state::Clocks;
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;

/// The system clock and domain time, while they disagree.
#[derive(Serialize, Deserialize)]
pub struct ClockStatus {
    /// The system clock, in ISO 8601.
    pub system_time: String,
    /// Domain time, in ISO 8601.
    pub domain_time: String,
    /// The number of seconds by which the system clock is ahead; negative if it is behind.
    pub offset_seconds: i64,
    /// The keys whose deletion, rotation or expiry is due by the system clock.
    pub keys_due: usize,
}

impl ClockStatus {
    /// Returns `None` if the clocks agree.
    pub(super) fn of(core: &Core) -> Option<Self> {
        Some(Self::new(core, core.differing_clocks()?))
    }

    fn new(core: &Core, Clocks { system, domain }: Clocks) -> Self {
        Self {
            system_time: iso8601(system),
            domain_time: iso8601(domain),
            offset_seconds: system.seconds().saturating_sub(domain.seconds()),
            keys_due: core.records.timers.due(system).len(),
        }
    }
}

/// Sets domain time to the system clock, and returns the disagreement that this ended. `confirmed`
/// is the system clock of the operator's machine, which in a cluster need not be the leader's.
pub(super) async fn confirm(
    core: &Core,
    confirmed: UnixMillis,
) -> Result<Option<ClockStatus>, Unchanged> {
    let clocks = core.clocks();
    if clocks.is_far_from(confirmed) {
        return Err(Unchanged::Refused(format!(
            "the system clock shows {} here, but {} on the leader; correct the wrong one first",
            iso8601(confirmed),
            iso8601(clocks.system)
        )));
    }
    let domain = core.deletion_time();
    let unproven = (!core.deletion_delay().is_zero())
        .then(|| ClockStatus::new(core, Clocks { domain, ..clocks }));
    let Some(status) = ClockStatus::of(core).or(unproven) else {
        return Ok(None);
    };
    core.adopt_system_clock(audited(core, &status)?).await?;
    tracing::warn!(
        from = status.domain_time,
        to = status.system_time,
        "an operator set domain time to the system clock"
    );
    Ok(Some(status))
}

fn audited(core: &Core, status: &ClockStatus) -> Result<Changes, Failure> {
    let record = Record {
        details: Some(Value::texts([
            ("domainTime", status.domain_time.as_str()),
            ("systemTime", status.system_time.as_str()),
        ])),
        ..of_server(&core.env, "ConfirmClock")?
    };
    Ok(Changes::default().put_outbox(&record.event_id, &encoded(&record)?))
}
