//! RenewCertificate, and the renewing that the timers share with it. A renewal keeps the ARN, the
//! names and the type of key, and generates a new key.

use strongroom_aws::acm::{FailureReason, KeyAlgorithm, RenewCertificateRequest};
use strongroom_aws::error::{CertificateException, KmsException};
use strongroom_aws::shape::NoOutput;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;

use super::issuing::{self, Obstacle};
use super::private_key;
use super::records::{ManagedRecord, RenewalRecord};
use super::store::{self, Certificate};
use crate::acm::invalid;
use crate::acm_pca::authority::{self, Authority};
use crate::acm_pca::permissions::{self, PRINCIPAL};
use crate::acm_pca::queries::CertificateWrites;
use crate::acm_pca::records::PermissionRecord;
use crate::acm_pca::storage_quota::Charge;

/// The maximum number of replaced certificates that are not revoked. One commit revokes them all.
const PREDECESSORS_MAX: usize = 100;

/// A renewal that has passed every check that needs no key.
pub(super) struct Plan {
    pub authority: Authority,
    permission: Stored<PermissionRecord>,
    hosts: Vec<String>,
    algorithm: KeyAlgorithm,
}

/// AWS Certificate Manager API, RenewCertificate.
pub(crate) struct RenewCertificate;

impl Operation for RenewCertificate {
    type Input = RenewCertificateRequest;
    type Output = NoOutput;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![store::target(&input.certificate_arn)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (call, core) = (request.call(), request.core());
        let mut stored = store::find(call, &request.input().certificate_arn)?;
        if let Some(reason) = stored.record.ineligibility(core)? {
            let message = format!("The certificate is not eligible for renewal, because {reason}.");
            return Err(invalid(message).into());
        }
        let plan = Plan::of(core, &stored.record).await?;
        let (changes, charge) = plan.carry_out(call, &mut stored).await?;
        charge.commit(core, request.commit(changes)).await?;
        stored.record.sample(core);
        Ok(NoOutput)
    }
}

impl Plan {
    /// Checks that the CA of the eligible certificate `record` permits its renewal, and can sign.
    pub(super) async fn of(core: &Core, record: &ManagedRecord) -> Result<Self, Obstacle> {
        let internal = |failure: Failure| Obstacle(FailureReason::Other, failure);
        let requested = record.requested.as_ref();
        let requested = requested.ok_or(Cause::Invariant("an imported certificate is eligible"));
        let requested = requested.map_err(|cause| internal(cause.into()))?;
        let name = &requested.authority;
        let arn = authority::arn(name);
        let authority = authority::read(core, name)
            .map_err(internal)?
            .ok_or_else(|| {
                let message =
                    format!("The CA {arn} is deleted. Request a certificate from another.");
                let failure = refuse_with(CertificateException::InvalidState, message);
                Obstacle(FailureReason::PcaResourceNotFound, failure)
            })?;
        let permission = permissions::read(core, name)
            .map_err(internal)?
            .ok_or_else(|| {
                let message = format!(
                    "The CA does not permit renewals. Run `aws acm-pca create-permission \
                 --certificate-authority-arn {arn} --principal {PRINCIPAL} --actions \
                 IssueCertificate GetCertificate ListPermissions`."
                );
                let failure = refuse_with(KmsException::AccessDenied, message);
                Obstacle(FailureReason::PcaAccessDenied, failure)
            })?;
        if requested.unrevoked(core).map_err(internal)?.len() > PREDECESSORS_MAX {
            let message = format!(
                "The certificate has {PREDECESSORS_MAX} predecessors that are not revoked. Revoke \
                 one with `strongroom ca revoke`, or request a new certificate."
            );
            let failure = invalid(message).into();
            return Err(Obstacle(FailureReason::PcaLimitExceeded, failure));
        }
        let details = record.details().map_err(internal)?;
        let hosts: Vec<String> = details.hosts().map(str::to_owned).collect();
        issuing::check(core, &authority.record, &hosts).await?;
        Ok(Self {
            authority,
            permission,
            hosts,
            algorithm: details.key_algorithm,
        })
    }

    /// Puts a new certificate in `stored`. Returns the changes that store it, which conflict if the
    /// permission is gone, and their charge.
    pub(super) async fn carry_out(
        &self,
        call: &Call<'_>,
        stored: &mut Certificate,
    ) -> Result<(Changes, Charge), Failure> {
        let (pair, arn) = (
            private_key::generate(self.algorithm).await?,
            stored.record.arn(),
        );
        let issued = issuing::issue(call, &self.authority, &arn, &self.hosts, &pair).await?;
        if let Some(requested) = &mut stored.record.requested {
            let replaced = requested.unrevoked(call.core)?.into_iter();
            requested.predecessors = replaced.map(|it| it.serial.into()).collect();
            requested.serial = issued.serial;
            requested.renewal = Some(RenewalRecord {
                time: issued.content.obtained,
                failure: None,
            });
        }
        stored.record.content = issued.content;
        let changes = issued.changes.if_unchanged(&self.permission).update(stored);
        Ok((changes, issued.charge))
    }
}
