//! Has a private CA sign a certificate, for a request and for a renewal.

use strongroom_aws::acm::FailureReason;
use strongroom_base::UnixMillis;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_crypto::pkcs8::KeyPair;
use strongroom_pki::validity::{BACKDATING_SECONDS, Period};
use strongroom_pki::{CertificateRequest, Csr, Serial, Template};

use super::records::ContentRecord;
use super::sealing;
use crate::acm_pca::authority::Authority;
use crate::acm_pca::issuance::{self, SHORT_LIVED_SECONDS_MAX};
use crate::acm_pca::keys;
use crate::acm_pca::queries::CertificateWrites;
use crate::acm_pca::records::AuthorityRecord;
use crate::acm_pca::storage_quota::Charge;

/// ACM User Guide, "Private certificates": 13 months.
const VALIDITY_SECONDS: i64 = 395 * 24 * 60 * 60;

/// A signed certificate that is not yet stored.
pub(super) struct Issued {
    pub content: ContentRecord,
    pub serial: [u8; 16],
    /// The changes that enter it in its CA's records, and their charge.
    pub changes: Changes,
    pub charge: Charge,
}

/// Why a CA does not issue: the reason that a renewal reports, and the error of a call.
pub(super) struct Obstacle(pub FailureReason, pub Failure);

impl From<Obstacle> for Failure {
    fn from(Obstacle(_, failure): Obstacle) -> Self {
        failure
    }
}

/// Checks that `authority` can issue for `hosts`, without using any key.
pub(super) async fn check(
    core: &Core,
    authority: &AuthorityRecord,
    hosts: &[String],
) -> Result<(), Obstacle> {
    let unusable = |failure| Obstacle(FailureReason::PcaInvalidState, failure);
    let issuer = authority.active_issuer(core).await.map_err(unusable)?;
    keys::usable(core, authority).map_err(unusable)?;
    let allowed = issuer.check_hosts(hosts);
    allowed.map_err(|error| Obstacle(FailureReason::PcaNameConstraintsValidation, error.into()))
}

/// Returns the longest validity that `authority` permits from `now`.
pub(super) fn validity(authority: &AuthorityRecord, now: UnixMillis) -> Period {
    let longest = match authority.is_short_lived {
        true => SHORT_LIVED_SECONDS_MAX,
        false => VALIDITY_SECONDS,
    };
    let end = authority.expires.map_or(now, UnixMillis::from);
    Period {
        not_before: now.seconds() - BACKDATING_SECONDS,
        not_after: end.seconds().min(now.seconds() + longest),
    }
}

/// Signs a certificate for `hosts` and `pair`, and encrypts the private key for the certificate `arn`.
pub(super) async fn issue(
    call: &Call<'_>,
    authority: &Authority,
    arn: &str,
    hosts: &[String],
    pair: &KeyPair,
) -> Result<Issued, Failure> {
    let (record, now) = (&authority.record, call.core.env.clock.now());
    let partition = record.name.region.partition();
    let csr = Csr::of_own_key(&pair.public, hosts)?;
    let request = CertificateRequest {
        csr: &csr,
        template: Template::of_arn(partition, &Template::default_arn(partition))?,
        passthrough: None,
        validity: validity(record, now),
        algorithm: record.default_algorithm()?,
    };
    let (certificate, changes) = issuance::issue(call, authority, &request).await?;
    let issued = record.certificate_arn(Serial(certificate.serial));
    call.note_additional("issuedCertificateArn", issued.into());
    let key = sealing::seal(call, arn, &pair.private).await?;
    let mut path = record.path.clone();
    path.insert(0, certificate.der.clone().into());
    Ok(Issued {
        content: ContentRecord {
            obtained: now.into(),
            expires: certificate.expires,
            path,
            key,
        },
        serial: certificate.serial,
        changes: changes.insert(&certificate).with_key_material(),
        charge: Charge::of(record.name.account, &certificate),
    })
}
