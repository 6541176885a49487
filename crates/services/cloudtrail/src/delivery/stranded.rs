//! Reports the trails that are logging on a server without a destination for their files.

use std::sync::{Arc, Weak};
use std::time::Duration;

use strongroom_base::command::Command;
use strongroom_core::failure::Failure;
use strongroom_core::runner::{self, Next, Routine};
use strongroom_core::unsealed::Core;
use strongroom_health::{Condition, Finding};

use super::rounds;
use crate::name::TrailName;
use crate::queries::TrailQueries;

const INTERVAL: Duration = Duration::from_secs(5);

/// Keeps the findings up to date until `core` is closed.
pub async fn watch(core: Weak<Core>) {
    runner::repeat(core, Watch).await;
}

struct Watch;

impl Routine for Watch {
    async fn round(&mut self, core: Arc<Core>) -> Next {
        if core.is_current() {
            let result = findings(&core);
            core.record_job("the trails", result.as_ref().err());
            core.health.post("trails", result.unwrap_or_default());
        }
        Next::After(INTERVAL)
    }
}

fn findings(core: &Core) -> Result<Vec<Finding>, Failure> {
    let mut names: Vec<_> = rounds::readable_trails(core)?.into_keys().collect();
    names.sort_by_cached_key(TrailName::arn);
    let mut findings = Vec::new();
    for name in names {
        let trail = core.records.trail(&name)?.map(|stored| stored.record);
        // A trail that selects data events adds them to the audit log, which needs no destination.
        if trail.is_some_and(|trail| trail.is_logging && !trail.logs_data_events()) {
            let stop =
                Command::aws("cloudtrail stop-logging", &name.home).option("name", name.arn());
            let finding = Condition::TrailDeliveryFailing.found(
                format!("the server has no destination for {}", name.arn()),
                format!(
                    "set a folder or an S3 endpoint in the server's [delivery], or stop the trail with `{stop}`"
                ),
            );
            findings.push(finding.in_account(name.account));
        }
    }
    Ok(findings)
}
