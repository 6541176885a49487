//! Decides what the server may do. It combines the [`Restriction`]s that only the server knows with
//! the restrictions of its open records.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_core::audit::log::{AuditStatus, ReserveState};
use strongroom_core::nodes::Message;
use strongroom_core::restriction::{Activity, Restriction};
use strongroom_core::unsealed::Core;

use crate::server::Server;

/// The time limit for a status query to the key process or to other nodes.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(1);

/// A record is normally synced within milliseconds, so a log that is unsynced for this long is
/// stuck.
pub(super) const UNSYNCED_TIME_MAX: Duration = Duration::from_secs(10);

/// Asks a node whether it is ready, with valid certificates.
#[derive(Encode, Decode)]
pub(super) struct CanServe;

impl Message for CanServe {
    const KIND: &'static str = "can-serve";
    type Reply = bool;
}

/// Set while this node's certificate has expired and another node can serve its clients.
#[derive(Default)]
struct CertificateFailover(AtomicBool);

impl Server {
    /// Returns the records, if the server may answer calls.
    #[inline]
    pub(crate) fn serving(&self) -> Result<Arc<Core>, Restriction> {
        let core = self.core().ok_or_else(|| self.closed_because())?;
        core.records.check(Activity::Serve)?;
        Ok(core)
    }

    /// Returns why [`Self::core`] has no records.
    pub(crate) fn closed_because(&self) -> Restriction {
        match self.standby_reads() {
            Some(_) => Restriction::ReadOnly,
            None => Restriction::Sealed,
        }
    }

    /// Returns the first restriction that forbids `activity`. It waits for nothing.
    pub fn restriction(&self, activity: Activity) -> Option<Restriction> {
        activity
            .forbidden_by()
            .iter()
            .copied()
            .find(|restriction| self.has_restriction(*restriction))
    }

    /// Returns the name of each forbidden activity, with the name of the restriction that forbids
    /// it.
    pub fn forbidden_activities(&self) -> BTreeMap<String, String> {
        let names = |activity: Activity| {
            Some((
                activity.name().to_owned(),
                self.restriction(activity)?.name().to_owned(),
            ))
        };
        Activity::ALL.into_iter().filter_map(names).collect()
    }

    /// Returns all reasons why the server is not ready. This includes a query to the key process.
    pub(crate) async fn obstacles(&self) -> Vec<Restriction> {
        let status = tokio::time::timeout(ANSWER_TIME_MAX, self.key_process_status()).await;
        let mut found = Activity::BeReady.forbidden_by().to_vec();
        found.retain(|restriction| match restriction {
            Restriction::KeyProcess => !matches!(status, Ok(Ok(_))),
            other => self.has_restriction(*other),
        });
        found
    }

    /// Answers [`CanServe`].
    pub(super) fn can_serve(&self) -> bool {
        !self.has_expired_certificate() && self.restriction(Activity::BeReady).is_none()
    }

    /// Updates [`Restriction::Certificate`], which makes a node with an expired certificate
    /// unready. It applies only if another node can serve: a client that accepts expired
    /// certificates would otherwise have no node left.
    pub(super) async fn check_certificate(&self) {
        let replies = match self.nodes().filter(|_| self.has_expired_certificate()) {
            Some(nodes) => nodes.ask_others(&CanServe, ANSWER_TIME_MAX).await,
            None => Vec::new(),
        };
        let is_relieved = replies.iter().any(|(_, reply)| matches!(reply, Ok(true)));
        if let Some(core) = self.core() {
            let relieved = core.extensions.get::<CertificateFailover>();
            relieved.0.store(is_relieved, Ordering::Relaxed);
        }
    }

    fn has_expired_certificate(&self) -> bool {
        let (files, now) = (self.notices.noted().files, self.env.clock.now());
        let mut certificates = files.certificates.iter();
        certificates.any(|expiry| expiry.turns_clients_away(now))
    }

    /// Returns whether `restriction` applies now.
    pub fn has_restriction(&self, restriction: Restriction) -> bool {
        let serves_as_standby = || self.is_standby() && self.backups.following().is_some();
        match (restriction, self.answering()) {
            (Restriction::Sealed, None) => {
                !(self.is_standby() && self.role.is_unsealed.load(Ordering::Relaxed))
            }
            (Restriction::Standby, _) => self.is_standby() && !serves_as_standby(),
            (Restriction::ReadOnly, None) => serves_as_standby(),
            (Restriction::Stale, None) => {
                serves_as_standby() && self.role.is_unsealed.load(Ordering::Relaxed)
            }
            (Restriction::Anchor, _) => self.mismatch().is_some(),
            (Restriction::KeyProcess, _) => !self.key_process.is_connected(),
            (Restriction::AuditLog, _) => is_stuck(&self.audit_status()),
            (Restriction::Certificate, Some(core)) => core
                .extensions
                .get::<CertificateFailover>()
                .0
                .load(Ordering::Relaxed),
            (_, core) => core.is_some_and(|core| core.records.is(restriction)),
        }
    }
}

fn is_stuck(log: &AuditStatus) -> bool {
    let is_unsynced = log.unsynced.is_some_and(|age| age > UNSYNCED_TIME_MAX);
    is_unsynced || log.reserve == ReserveState::UsedUp
}
