//! Managed renewal. Every decision follows from the stored records, so a restart or a new leader
//! continues where the last one stopped. Every node reports the health conditions.

use std::sync::Arc;
use std::time::Duration;

use strongroom_audit::{Outcome, Value};
use strongroom_aws::acm::FailureReason;
use strongroom_aws::error::CertificateException;
use strongroom_aws::json::Json;
use strongroom_aws::time::iso8601;
use strongroom_base::command::Command;
use strongroom_base::id::uuid;
use strongroom_base::{Instant, UnixMillis};
use strongroom_core::audit::server_events::encoded;
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::held_work::{HeldWork, Kind};
use strongroom_core::identity::Caller;
use strongroom_core::operation::Input;
use strongroom_core::restriction::Activity;
use strongroom_core::runner::{Next, Routine};
use strongroom_core::storage::repository::Changes;
use strongroom_core::storage::scan;
use strongroom_core::unsealed::Core;
use strongroom_health::{Condition, EXPIRY_NOTICE, Finding, OCCURRENCES_MAX};
use strongroom_store::{Cursor, StoreError, Table};

use super::issuing::{self, Obstacle};
use super::records::{ManagedRecord, RenewalFailureRecord, RenewalRecord};
use super::renewal::Plan;
use super::sealing;
use super::store::Certificate;
use crate::acm::SERVICE;
use crate::acm_pca::permissions::PRINCIPAL;
use crate::acm_pca::queries::{CertificateQueries, CertificateWrites};
use crate::acm_pca::records::ResourceName;

/// ACM User Guide, "Private certificate renewal". A shorter certificate is renewed when a third of
/// its lifetime is left.
const RENEWAL_LEAD: Duration = Duration::from_secs(60 * 24 * 60 * 60);
/// The wait after a renewal that failed although its checks had passed. Checks are repeated in every
/// round, because they use no key.
const RETRY_DELAY: Duration = Duration::from_secs(5 * 60);
/// The time between two samples of DaysToExpiry.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(60 * 60);
/// The number of records that a round holds at once.
const PAGE_SIZE: usize = 100;
const JOB: &str = "the renewal of certificates";
// The pause between two rounds grows with the certificates that a round reads, within these limits.
// It does not depend on a round's duration, because renewals would then delay the next ones.
const PAUSE_PER_BYTE: Duration = Duration::from_micros(20);
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(10 * 60);

/// Renews certificates. It is a task of its own, because generating keys
/// would delay the other timers.
#[derive(Default)]
pub(crate) struct Renewals {
    sampled_at: Option<Duration>,
}

impl Routine for Renewals {
    async fn round(&mut self, core: Arc<Core>) -> Next {
        let Instant(start) = core.env.clock.monotonic();
        let mut pause = Duration::ZERO;
        if core.is_current() {
            let is_due = self
                .sampled_at
                .is_none_or(|last| start.saturating_sub(last) >= SAMPLE_INTERVAL);
            let samples = is_due && core.lead().is_some();
            if samples {
                self.sampled_at = Some(start);
            }
            let mut visit = |record: &ManagedRecord| {
                let bytes: usize = record.content.path.iter().map(|der| der.len()).sum();
                pause += PAUSE_PER_BYTE * u32::try_from(bytes).unwrap_or(u32::MAX);
                if samples {
                    record.sample(&core);
                }
            };
            let result = round(&core, &mut visit).await;
            core.record_job(JOB, result.as_ref().err());
            match result {
                Ok(()) | Err(Failure::Internal(Cause::Store(StoreError::Closed))) => {}
                Err(failure) if failure.is_restricted() => {}
                // The condition `job_failing` is logged instead.
                Err(_) if core.health.has_findings(JOB) => {}
                Err(failure) => tracing::warn!(%failure, "the renewal of certificates is delayed"),
            }
        }
        Next::After(pause.clamp(PAUSE_MIN, PAUSE_MAX))
    }
}

/// Examines every certificate, and shows it to `visit`. One that cannot be read or stored does not
/// hold up the others.
async fn round(core: &Core, visit: &mut (dyn FnMut(&ManagedRecord) + Send)) -> Result<(), Failure> {
    let (mut after, mut result) = (None, Ok(()));
    // Each condition has its own limit, so that neither hides the other.
    let (mut of_requested, mut of_imported) = (Vec::new(), Vec::new());
    loop {
        let read = |after: Option<&Cursor>, limit| {
            let page = core.records.list_readable::<ManagedRecord>(
                Table::ManagedCertificates,
                &[],
                after,
                limit,
            )?;
            Ok(page.with_versions())
        };
        let page = scan::page(after, PAGE_SIZE, read).await?;
        for stored in page.records {
            let mut record = stored.record;
            visit(&record);
            let renewed = match is_due(core, &record) {
                Ok(true) => renew(core, &record.name).await,
                other => other.map(|_| None),
            };
            match renewed {
                Ok(Some(current)) => record = current,
                Ok(None) | Err(Failure::Conflict) => {}
                Err(failure) => result = Err(failure),
            }
            let findings = match record.requested {
                Some(_) => &mut of_requested,
                None => &mut of_imported,
            };
            if findings.len() < OCCURRENCES_MAX {
                match finding(core, &record) {
                    Ok(found) => findings.extend(found),
                    Err(failure) => result = Err(failure),
                }
            }
        }
        after = page.next;
        if after.is_none() {
            let findings = of_requested.into_iter().chain(of_imported);
            core.health.post("managed certificates", findings);
            return result;
        }
    }
}

/// Reports the renewals that a server on hold omits.
pub(crate) async fn review_held_work(core: &Core, work: &mut HeldWork) -> Result<(), Failure> {
    let mut visit = |record: &ManagedRecord| {
        if is_in_renewal_period(record, work.horizon())
            && matches!(record.ineligibility(core), Ok(None))
        {
            work.add(Kind::Rotation, record.arn(), None);
        }
    };
    round(core, &mut visit).await
}

fn is_in_renewal_period(record: &ManagedRecord, now: UnixMillis) -> bool {
    let end = UnixMillis::from(record.content.expires);
    let lead = RENEWAL_LEAD.min(end.since(record.content.obtained.into()) / 3);
    end <= now.plus(lead)
}

fn is_due(core: &Core, record: &ManagedRecord) -> Result<bool, Failure> {
    let now = core.env.clock.now();
    let is_waiting = record.renewal_failure().is_some_and(|(time, failure)| {
        let is_costly = failure.reason == FailureReason::PcaRequestFailed.as_str();
        is_costly && (time..time.plus(RETRY_DELAY)).contains(&now)
    });
    // A clock that has jumped ahead would produce certificates that are not yet valid.
    let is_time = is_in_renewal_period(record, now) && !is_waiting && !core.is_time_held();
    Ok(is_time && record.ineligibility(core)?.is_none())
}

/// On the leader, renews a certificate or records why that failed. Returns its record if it changed.
async fn renew(core: &Core, name: &ResourceName) -> Result<Option<ManagedRecord>, Failure> {
    // A renewal replaces the private key.
    let may_renew = core.may(Activity::RunSchedules) && !core.records.is_moved();
    let Some(_lead) = core.lead().filter(|_| may_renew) else {
        return Ok(None);
    };
    let Some(stored) = core.records.keyed::<ManagedRecord>(&name.parts())? else {
        return Ok(None);
    };
    if !is_due(core, &stored.record)? {
        return Ok(None);
    }
    core.check_room()?;
    core.records.check(Activity::AddMaterial)?;
    let row = core.catalog.find(&SERVICE, "RenewCertificate");
    let row = row.ok_or(Cause::Invariant("RenewCertificate is missing"))?;
    let (request_id, arn) = (uuid(&*core.env.random), stored.record.arn());
    let (caller, region) = (
        Caller::service(PRINCIPAL, name.account),
        name.region.clone(),
    );
    let (source, input) = (sealing::source(), Input::Json(Json::Null));
    let call = Call::new(core, &row.op, caller, region, &request_id, source, input);
    call.note_parameters(Value::texts([("certificateArn", arn.as_str())]));
    call.note_resource(arn.clone());
    match attempt(&call, stored.clone()).await {
        Ok(record) => {
            tracing::info!(certificate = arn, "certificate renewed");
            record.sample(core);
            Ok(Some(record))
        }
        Err(Obstacle(_, failure @ (Failure::Conflict | Failure::Internal(Cause::Store(_))))) => {
            Err(failure)
        }
        Err(Obstacle(_, failure)) if failure.is_restricted() => Err(failure),
        Err(obstacle) => record_failure(&call, stored, obstacle).await,
    }
}

async fn attempt(call: &Call<'_>, mut stored: Certificate) -> Result<ManagedRecord, Obstacle> {
    let core = call.core;
    let plan = Plan::of(core, &stored.record).await?;
    let end = issuing::validity(&plan.authority.record, core.env.clock.now()).not_after;
    if end <= UnixMillis::from(stored.record.content.expires).seconds() {
        let message = format!(
            "The CA {} expires no later than the certificate. Import a new certificate for the CA.",
            plan.authority.record.arn()
        );
        let failure = refuse_with(CertificateException::InvalidState, message);
        return Err(Obstacle(FailureReason::PcaInvalidDuration, failure));
    }
    let failed = |failure| Obstacle(FailureReason::PcaRequestFailed, failure);
    let (changes, charge) = plan.carry_out(call, &mut stored).await.map_err(failed)?;
    let commit = call.commit(core.env.clock.now(), changes);
    charge.commit(core, commit).await.map_err(failed)?;
    Ok(stored.record)
}

/// Stores and audits a failure, unless it is a check that failed in the same way before.
async fn record_failure(
    call: &Call<'_>,
    mut stored: Certificate,
    Obstacle(reason, error): Obstacle,
) -> Result<Option<ManagedRecord>, Failure> {
    let (refusal, now) = (error.refusal(), call.core.env.clock.now());
    let failure = RenewalFailureRecord {
        reason: reason.as_str().to_owned(),
        cause: refusal
            .message
            .unwrap_or_else(|| refusal.exception.name().to_owned()),
    };
    let is_known = stored
        .record
        .renewal_failure()
        .is_some_and(|(_, known)| *known == failure);
    if is_known && reason != FailureReason::PcaRequestFailed {
        return Ok(None);
    }
    tracing::warn!(certificate = stored.record.arn(), %error, "a certificate was not renewed");
    let outcome = Outcome::Exception {
        code: SERVICE.errors.name(refusal.exception).to_owned(),
        message: failure.cause.clone(),
    };
    if let Some(requested) = &mut stored.record.requested {
        requested.renewal = Some(RenewalRecord {
            time: now.into(),
            failure: Some(failure),
        });
    }
    let event = encoded(&call.record(now, outcome))?;
    let changes = Changes::default()
        .update(&stored)
        .put_outbox(&call.event_id, &event);
    call.core.records.commit(changes).await?;
    Ok(Some(stored.record))
}

fn finding(core: &Core, record: &ManagedRecord) -> Result<Option<Finding>, Failure> {
    let (now, end) = (
        core.env.clock.now(),
        UnixMillis::from(record.content.expires),
    );
    let expiry = || {
        let verb = if end < now { "expired" } else { "expires" };
        format!("{} {verb} at {}", record.arn(), iso8601(end))
    };
    let command = |words: &str| {
        Command::aws(words, &record.name.region).option("certificate-arn", record.arn())
    };
    let is_expiring = end <= now.plus(EXPIRY_NOTICE) && !record.is_obsolete(core);
    let finding = match record.renewal_failure() {
        Some((_, failure)) if record.ineligibility(core)?.is_none() => Condition::CertificateRenewalFailed.found(
            format!("{} and cannot be renewed: {}", expiry(), failure.cause),
            "remove the cause, after which renewal resumes, or delete the certificate",
        ),
        None if is_expiring && record.requested.is_none() => Condition::ImportedCertificateExpiring.found(
            format!("the imported certificate {}", expiry()),
            format!("import its successor with `{} --certificate fileb://FILE --private-key fileb://KEY`, or delete it", command("acm import-certificate")),
        ),
        // A restore can forget the export of a certificate that a host serves.
        None if is_in_renewal_period(record, now) && record.awaits_export(core)? => Condition::CertificateRenewalFailed.found(
            format!("{} and is not renewed, because no export is recorded", expiry()),
            format!("export it with `{} --passphrase fileb://FILE` if a host uses it, or delete it", command("acm export-certificate")),
        ),
        None if is_in_renewal_period(record, now) && !core.may(Activity::RunSchedules) && record.ineligibility(core)?.is_none() => Condition::CertificateRenewalFailed.found(
            format!("{} and is not renewed while the server is on hold", expiry()),
            format!("renew it with `{}`, or have an operator resume the server", command("acm renew-certificate")),
        ),
        Some(_) | None => return Ok(None),
    };
    Ok(Some(finding.in_account(record.name.account)))
}
