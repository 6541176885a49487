//! The health conditions of clusters: their certificates and their daily backups.

use std::time::Duration;

use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
use strongroom_base::command::Command;
use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::unsealed::Core;
use strongroom_crypto::certificate::Certificate;
use strongroom_health::{Condition, EXPIRY_NOTICE, Finding};

use super::DEVELOPMENT;
use super::backups::BACKUP_INTERVAL;
use crate::queries::HsmQueries;
use crate::records::{ClusterStage, HsmClusterRecord};
use crate::registry::{HsmEntry, HsmRegistry};

/// How long after it is due a backup is overdue.
const BACKUP_DELAY_MAX: Duration = Duration::from_secs(60 * 60);

/// Returns the conditions of all clusters.
pub(crate) fn findings(core: &Core) -> Result<Vec<Finding>, Failure> {
    let (hsms, now) = (HsmRegistry::of(core).all(), core.env.clock.now());
    let mut findings = Vec::new();
    for stored in core.records.all_hsm_clusters()?.records {
        let cluster = &stored.record;
        if cluster.stage != ClusterStage::Available {
            continue;
        }
        let found = [
            cluster_certificate(cluster, now),
            trust_anchors(cluster, &hsms, now),
            skip_damage(backup(core, cluster, now))?.flatten(),
        ];
        let found = found.into_iter().flatten();
        findings.extend(found.map(|finding| finding.in_account(cluster.account)));
    }
    Ok(findings)
}

/// The certificate cannot be replaced and our clients ignore its dates, so the report ends with it.
fn cluster_certificate(cluster: &HsmClusterRecord, now: UnixMillis) -> Option<Finding> {
    let identity = cluster.identity.as_ref()?;
    let chain = [&identity.certificate, &identity.trust_anchor].into_iter();
    let expiries = chain.filter_map(|der| Some(Certificate::read(der).ok()?.expires()));
    let notice = now..=now.plus(EXPIRY_NOTICE);
    let end = iso8601(expiries.filter(|end| notice.contains(end)).min()?);
    Some(Condition::HsmCertificateExpiring.found(
        format!(
            "the certificate of {} or its CA expires at {end}",
            cluster.id
        ),
        "Strongroom's clients accept it after that; if other software verifies it, move the keys \
         to a new cluster",
    ))
}

fn trust_anchors(
    cluster: &HsmClusterRecord,
    hsms: &[(String, HsmEntry)],
    now: UnixMillis,
) -> Option<Finding> {
    let own = hsms.iter().filter(|(_, hsm)| hsm.cluster == cluster.id);
    // Machines may still depend on an expired CA, even if a newer one is registered.
    let expiries = own.filter_map(|(_, hsm)| hsm.trust_anchor_expiries.iter().copied().min());
    // An HSM that is down has not seen a renewal.
    let (condition, verb, end) = match expiries.max()? {
        end if end < now => (Condition::HsmCertificateExpired, "expired", end),
        end if end <= now.plus(EXPIRY_NOTICE) => {
            (Condition::HsmCertificateExpiring, "expires", end)
        }
        _ => return None,
    };
    Some(condition.found(
        format!("a client CA of {} {verb} at {}", cluster.id, iso8601(end)),
        format!(
                "register a renewed certificate with `{}`, and deregister the old one",
                Command::strongroom("cloudhsm cluster mtls register-trust-anchor")
                    .option("cluster-id", &cluster.id)
                    .option("path", "FILE")
            ),
    ))
}

fn backup(
    core: &Core,
    cluster: &HsmClusterRecord,
    now: UnixMillis,
) -> Result<Option<Finding>, Failure> {
    let last = cluster.last_backup.as_ref();
    let last = UnixMillis::from(last.map_or(cluster.created, |last| last.time));
    let is_overdue = now.since(last) > BACKUP_INTERVAL + BACKUP_DELAY_MAX;
    // The built-in cluster and empty clusters are not backed up.
    if !is_overdue
        || cluster.id == DEVELOPMENT
        || core.records.hsm_head(&cluster.storage_id)?.is_none()
    {
        return Ok(None);
    }
    Ok(Some(Condition::HsmBackupOverdue.found(
        format!("{} has had no backup since {}", cluster.id, iso8601(last)),
        "free space on the server's disk; with etcd, delete old backups or raise its quota",
    )))
}
