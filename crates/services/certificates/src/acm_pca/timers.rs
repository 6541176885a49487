//! Background work of Private CA. Every node refreshes its CRLs; the leader also purges deleted CAs
//! and sweeps expired records.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use strongroom_audit::{Record, Resource};
use strongroom_aws::time::iso8601;
use strongroom_base::id::AccountId;
use strongroom_base::{Instant, UnixMillis};
use strongroom_core::audit::server_events::{self, encoded};
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::held_work::HeldWork;
use strongroom_core::restriction::Activity;
use strongroom_core::runner::{Next, Routine};
use strongroom_core::storage::repository::Changes;
use strongroom_core::storage::scan;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;
use strongroom_store::{Cursor, StoreError, Table};

use super::authority::Authority;
use super::compromised_keys::is_for_compromise;
use super::queries::Keyed;
use super::records::{
    AuthorityRecord, CertificateRecord, IssueRequestRecord, PermissionRecord, RETENTION,
    ResourceName, RevocationRecord,
};
use super::{SERVICE, crls, health, inventory, keys, retention_time, sweep};
use crate::acm_pca::queries::CertificateQueries;
use crate::acm_pca::queries::CertificateWrites;

/// The shortest pause between two rounds over all CAs.
const PAUSE_MIN: Duration = Duration::from_secs(1);
/// The longest pause.
const PAUSE_MAX: Duration = Duration::from_secs(10 * 60);
/// The pause lasts this many times as long as the round, which bounds its share of a processor.
const PAUSE_FACTOR: u32 = 20;
const PURGE_JOB: &str = "a deleted CA";

/// The earliest expiry times, in seconds since the Unix epoch.
#[derive(Clone, Copy, Default)]
pub struct Expiries {
    /// Of the CAs that are neither disabled nor deleted.
    pub authority: Option<i64>,
    /// Of the CRLs that this node serves. Zero if one is unavailable.
    pub crl: Option<i64>,
}

/// The result of the last round.
#[derive(Default)]
struct LastRound(Mutex<Expiries>);

/// Returns the expiry times as of the last round.
pub fn expiries(core: &Core) -> Expiries {
    let last = core.extensions.get::<LastRound>();
    *locked(&last.0)
}

/// Refreshes CRLs and purges CAs. It is a task of its own, because a large
/// CRL would delay the other timers.
#[derive(Default)]
pub(crate) struct Upkeep;

impl Routine for Upkeep {
    async fn round(&mut self, core: Arc<Core>) -> Next {
        let Instant(start) = core.env.clock.monotonic();
        if core.is_current() {
            let result = round(&core).await;
            core.record_job("the CRLs", result.as_ref().err());
            match result {
                Ok(expiries) => *locked(&core.extensions.get::<LastRound>().0) = expiries,
                Err(Failure::Internal(Cause::Store(StoreError::Closed))) => {}
                Err(failure) => tracing::warn!(%failure, "the refresh of CRLs is delayed"),
            }
        }
        let Instant(end) = core.env.clock.monotonic();
        let pause = end.saturating_sub(start) * PAUSE_FACTOR;
        Next::After(pause.clamp(PAUSE_MIN, PAUSE_MAX))
    }
}

/// On the leader, deletes obsolete records.
pub(crate) async fn tick(core: &Core) -> Result<(), Failure> {
    let Some(_lead) = core.lead() else {
        return Ok(());
    };
    sweep::step(core, |_, it: &AuthorityRecord| Ok(Some(it.name.account))).await?;
    sweep::step(core, |core, it: &CertificateRecord| {
        let mut end = UnixMillis::from(it.expires).plus(RETENTION);
        if end < retention_time(core)
            && let Some(revocation) = core.records.keyed(&it.components())?
        {
            end = kept_until(&revocation.record);
        }
        owner(core, &it.authority, end)
    })
    .await?;
    sweep::step(core, |core, it: &RevocationRecord| {
        owner(core, &it.authority, kept_until(it))
    })
    .await?;
    sweep::step(core, |core, it: &PermissionRecord| {
        owner(core, &it.authority, UnixMillis(i64::MAX))
    })
    .await?;
    sweep::step(core, |core, it: &IssueRequestRecord| {
        owner(core, &it.authority, it.expires.into())
    })
    .await
}

/// Returns when a revocation and its certificate are deleted. A compromised key stays known.
fn kept_until(revocation: &RevocationRecord) -> UnixMillis {
    match is_for_compromise(revocation) {
        true => UnixMillis(i64::MAX),
        false => UnixMillis::from(revocation.expires).plus(RETENTION),
    }
}

/// Reports the deleted CAs, which a server on hold does not purge.
pub(crate) async fn review_held_work(core: &Core, work: &mut HeldWork) -> Result<(), Failure> {
    for mut authority in readable_authorities(core).await? {
        let record = &mut authority.record;
        if let Some(end) = record.restorable_until
            && let Some(date) = work.add_deletion(record.arn(), end)
        {
            record.restorable_until = Some(date);
            core.records
                .commit(Changes::default().update(&authority))
                .await?;
        }
    }
    Ok(())
}

async fn readable_authorities(core: &Core) -> Result<Vec<Authority>, Failure> {
    let (records, table) = (&core.records, Table::CertificateAuthorities);
    let read = |after: Option<&Cursor>, limit| {
        Ok(records
            .list_readable(table, &[], after, limit)?
            .with_versions())
    };
    let authorities = scan::all(read).await?;
    records
        .identify_damage(
            Some(table),
            Table::CertificateAuthorityIds,
            |name: &ResourceName| [name.account.as_str(), name.region.as_str(), &name.id],
        )
        .await?;
    Ok(authorities)
}

async fn round(core: &Core) -> Result<Expiries, Failure> {
    let earlier = |first: Option<i64>, second: Option<i64>| first.into_iter().chain(second).min();
    let (mut expiries, mut findings) = (Expiries::default(), Vec::new());
    let mut purge_failure = None;
    for authority in readable_authorities(core).await? {
        let record = &authority.record;
        let started = core.env.clock.now();
        let refreshed = crls::current(core, &authority, crls::SameSecond::Keep).await;
        findings.extend(health::of_authority(core, record));
        findings.extend(health::of_crl(core, record, &refreshed, started));
        let crl = match refreshed {
            Ok(crl) => crl.map(|crl| crl.period.not_after),
            Err(_) => Some(0),
        };
        expiries.crl = earlier(expiries.crl, crl);
        let is_in_use = !record.is_disabled && record.restorable_until.is_none();
        let end = record.expires.filter(|_| is_in_use).map(UnixMillis::from);
        expiries.authority = earlier(expiries.authority, end.map(UnixMillis::seconds));
        match end_restoration_period(core, &authority).await {
            // The next round tries again.
            Ok(()) | Err(Failure::Conflict) => {}
            Err(failure) => {
                if !core.health.has_findings(PURGE_JOB) {
                    tracing::warn!(%failure, ca = record.arn(), "a CA was not purged");
                }
                purge_failure = Some(failure);
            }
        }
    }
    core.record_job(PURGE_JOB, purge_failure.as_ref());
    core.health.post("certificate authorities", findings);
    Ok(expiries)
}

/// On the leader, purges a CA whose restoration period is over, unless a full store has extended it.
async fn end_restoration_period(core: &Core, authority: &Authority) -> Result<(), Failure> {
    let end = authority.record.restorable_until;
    let Some(end) = end.filter(|end| UnixMillis::from(*end) <= core.deletion_time()) else {
        return Ok(());
    };
    let Some(_lead) = core.lead().filter(|_| core.may(Activity::Destroy)) else {
        return Ok(());
    };
    let Some(deadline) = core.extended_deadline(end) else {
        return purge(core, authority).await;
    };
    let mut extended = authority.clone();
    extended.record.restorable_until = Some(deadline);
    let changes = Changes::default().update(&extended);
    core.records.commit(changes).await?;
    tracing::warn!(
        ca = extended.record.arn(),
        until = iso8601(deadline.into()),
        "deletion postponed because the store was full"
    );
    Ok(())
}

/// Deletes a CA. The sweep deletes its certificates.
async fn purge(core: &Core, authority: &Authority) -> Result<(), Failure> {
    let (name, arn) = (&authority.record.name, authority.record.arn());
    let index = core.records.keyed::<ResourceName>(&[name.id.as_bytes()])?;
    let (operation, region) = ("DeleteCertificateAuthority", name.region.clone());
    let event = Record {
        resources: vec![Resource::new(&arn)],
        ..server_events::event(&core.env, SERVICE.name, operation, &name.account, region)
    };
    let _making = core.making_token();
    let changes = keys::retire(core, &authority.record).await?;
    let index = index.ok_or(Cause::Inconsistent("a CA is missing from the index of ids"))?;
    let changes = changes.remove(authority).remove(&index);
    core.records
        .commit(changes.put_outbox(&event.event_id, &encoded(&event)?))
        .await?;
    inventory::forget(core, &name.id);
    tracing::info!(ca = arn, "CA deleted");
    Ok(())
}

/// Returns the account of the CA with the id `authority`, unless it is purged or `end` has passed.
fn owner(core: &Core, authority: &str, end: UnixMillis) -> Result<Option<AccountId>, Failure> {
    if end < retention_time(core) {
        return Ok(None);
    }
    Ok(core.records.authority_name(authority)?.map(|it| it.account))
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::Ordering;

    use serde_json::{Value, json};
    use strongroom_core::storage::key::KeyName;

    use super::{SERVICE, round};
    use crate::workbench::Bench;
    use strongroom_workbench::DAY;

    async fn call(bench: &Bench, operation: &str, input: Value) -> Result<Value, &'static str> {
        let root = bench.root();
        let call = bench.json_with(&root, "us-east-1", &SERVICE, operation, &input);
        let result = Box::pin(call).await;
        result.map_err(|refusal| refusal.exception.name())
    }

    async fn new_authority(bench: &Bench) -> Value {
        let input = json!({
            "CertificateAuthorityType": "ROOT",
            "CertificateAuthorityConfiguration": {
                "KeyAlgorithm": "EC_prime256v1",
                "SigningAlgorithm": "SHA256WITHECDSA",
                "Subject": {"CommonName": "root"},
            },
        });
        let ca = call(bench, "CreateCertificateAuthority", input).await;
        ca.unwrap()
    }

    #[tokio::test]
    async fn a_deleted_authority_takes_its_key_along_unless_that_is_protected() {
        for is_protected in [false, true] {
            let bench = Bench::new().await;
            let ca = new_authority(&bench).await;
            let arn = ca["CertificateAuthorityArn"].as_str().unwrap();
            let id = arn.rsplit('/').next().unwrap();
            if is_protected {
                bench.protect(id).await;
            }
            let deleted = call(&bench, "DeleteCertificateAuthority", ca.clone()).await;
            deleted.unwrap();
            bench.clock.run(DAY * 40);
            round(&bench.core).await.unwrap();
            let name = KeyName {
                account: bench.root().account,
                region: "us-east-1".parse().unwrap(),
                id: id.parse().unwrap(),
            };
            let key = bench.core.records.key_record(&name).unwrap().unwrap();
            assert_eq!(key.deletion.is_none(), is_protected);
        }
    }

    #[tokio::test]
    async fn a_full_store_extends_the_restoration_period_by_a_day() {
        let (mut bench, is_full) = Bench::with_fillable_store().await;
        let ca = new_authority(&bench).await;
        let deleted = call(&bench, "DeleteCertificateAuthority", ca.clone()).await;
        deleted.unwrap();
        bench.clock.run(DAY * 40);
        for full in [true, false] {
            is_full.store(full, Ordering::Relaxed);
            round(&bench.core).await.unwrap();
        }
        bench.restart().await;
        for expected in [None, Some("ResourceNotFoundException")] {
            round(&bench.core).await.unwrap();
            let described = call(&bench, "DescribeCertificateAuthority", ca.clone()).await;
            assert_eq!(described.err(), expected);
            bench.clock.run(DAY);
        }
    }
}
