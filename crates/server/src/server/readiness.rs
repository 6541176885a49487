//! Adds the [`Restriction`]s that only the server knows to those of its records.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use strongroom_core::audit::log::{AuditStatus, ReserveState};
use strongroom_core::kms::Kms;
use strongroom_core::restriction::{Activity, Restriction};

use crate::server::Server;

/// How long the key process may take to answer: it is asked for nothing but its status.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(1);

/// A record is synced within milliseconds: a log that has not been for so long is stuck.
pub(super) const UNSYNCED_TIME_MAX: Duration = Duration::from_secs(10);

impl Server {
    /// Returns the records, if the server may answer calls.
    #[inline]
    pub(crate) fn serving(&self) -> Result<Arc<Kms>, Restriction> {
        let kms = self.kms().ok_or(Restriction::Sealed)?;
        kms.records.check(Activity::Serve)?;
        Ok(kms)
    }

    /// Returns the first restriction that forbids `activity`. It waits for nothing.
    pub fn restriction(&self, activity: Activity) -> Option<Restriction> {
        activity
            .forbidden_by()
            .iter()
            .copied()
            .find(|restriction| self.has_restriction(*restriction))
    }

    /// Returns the name of each forbidden activity, with that of its reason.
    pub(crate) fn forbidden_activities(&self) -> BTreeMap<String, String> {
        let names = |activity: Activity| {
            Some((
                activity.name().to_owned(),
                self.restriction(activity)?.name().to_owned(),
            ))
        };
        Activity::ALL.into_iter().filter_map(names).collect()
    }

    /// Returns all reasons why the server is not ready. It asks the key process for an answer.
    pub(crate) async fn obstacles(&self) -> Vec<Restriction> {
        let status = tokio::time::timeout(ANSWER_TIME_MAX, self.key_process_status()).await;
        let mut found = Activity::BeReady.forbidden_by().to_vec();
        found.retain(|restriction| match restriction {
            Restriction::KeyProcess => !matches!(status, Ok(Ok(_))),
            other => self.has_restriction(*other),
        });
        found
    }

    pub(crate) fn has_restriction(&self, restriction: Restriction) -> bool {
        match (restriction, self.kms()) {
            (Restriction::Sealed, None) => {
                !(self.is_standby() && self.role.is_unsealed.load(Ordering::Relaxed))
            }
            (Restriction::Standby, _) => self.is_standby(),
            (Restriction::Anchor, _) => self.mismatch().is_some(),
            (Restriction::KeyProcess, _) => !self.key_process.is_connected(),
            (Restriction::AuditLog, _) => is_stuck(&self.audit_status()),
            (_, kms) => kms.is_some_and(|kms| kms.records.is(restriction)),
        }
    }
}

fn is_stuck(log: &AuditStatus) -> bool {
    let is_unsynced = log.unsynced.is_some_and(|age| age > UNSYNCED_TIME_MAX);
    is_unsynced || log.reserve == ReserveState::UsedUp
}
