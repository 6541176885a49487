//! Lists the work that a restored server holds back, and resumes it.

use serde::{Deserialize, Serialize};
use strongroom_aws::time::iso8601;
use strongroom_backup::takeover::{Comparison, Review, Side};
use strongroom_core::access::guardrails::Unchanged;
use strongroom_core::failure::Failure;
use strongroom_core::held_work::{Intent, Items, Kind};

use strongroom_server::server::Server;

/// Held work of one kind.
#[derive(Serialize, Deserialize)]
pub struct WorkGroup {
    /// The name of the kind, for scripts.
    pub kind: String,
    /// What resuming does with this work.
    pub effect: String,
    /// The number of items, which can exceed that of the listed ones.
    pub count: usize,
    /// The listed items.
    pub items: Vec<WorkItem>,
}

/// Held work on one resource.
#[derive(Serialize, Deserialize)]
pub struct WorkItem {
    /// Its ARN, or a description.
    pub resource: String,
    /// When the work is due, in ISO 8601.
    pub date: Option<String>,
}

/// Returns the held work, which is `None` if the server is not on hold, and the comparison.
pub(super) async fn review(
    server: &Server,
    intent: Intent,
    keep: Option<Side>,
    listed_keys: Option<usize>,
) -> Result<(Option<Vec<WorkGroup>>, Comparison), Unchanged> {
    let reviewed = server.backups.resume(intent, keep, listed_keys).await;
    if matches!(reviewed, Err(Unchanged::Failed(Failure::Conflict))) {
        let reason = "the server stays on hold, because a listed resource changed \
            meanwhile; repeat the command";
        return Err(Unchanged::Refused(reason.to_owned()));
    }
    let Review { comparison, work } = reviewed?;
    let Some(mut work) = work else {
        return Ok((None, comparison));
    };
    let core = server.core();
    let webhooks = core
        .iter()
        .flat_map(|core| core.settings.webhooks.topics())
        .map(str::to_owned);
    let syslog = server.has_syslog().then(|| "the syslog stream".to_owned());
    let backups = server
        .backups
        .backup_status()
        .map(|status| format!("backups to {}", status.target));
    if !comparison.needs_settling {
        for destination in webhooks.chain(syslog).chain(backups) {
            work.add(Kind::Delivery, destination, None);
        }
    }
    Ok((
        Some(work.items.into_iter().map(group).collect()),
        comparison,
    ))
}

fn group((kind, items): (Kind, Items)) -> WorkGroup {
    let (kind, effect) = match kind {
        Kind::PostponedDeletion => (
            "postponed-deletion",
            "Deletions that are due, with the end of their new waiting period",
        ),
        Kind::ScheduledDeletion => ("scheduled-deletion", "Deletions that keep their date"),
        Kind::UnfinishedDeletion => (
            "unfinished-deletion",
            "Deletions that began before the backup, and are completed",
        ),
        Kind::Expiry => (
            "expiry",
            "Imported key material that is deleted once it has expired",
        ),
        Kind::Rotation => ("rotation", "Rotations and renewals that are due"),
        Kind::Delivery => (
            "delivery",
            "Destinations that receive whatever is waiting for them",
        ),
        Kind::Damage => ("damage", "Damaged records, which are skipped"),
    };
    let listed = items.listed.into_iter().map(|(resource, date)| WorkItem {
        resource,
        date: date.map(iso8601),
    });
    WorkGroup {
        kind: kind.to_owned(),
        effect: effect.to_owned(),
        count: items.count,
        items: listed.collect(),
    }
}
