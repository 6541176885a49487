//! RevokeCertificate, and the revoking that ACME shares with it.

use std::collections::BTreeSet;

use strongroom_audit::Value;
use strongroom_aws::acm_pca::CertificateAuthorityStatus::{Active, Disabled, Expired};
use strongroom_aws::acm_pca::{RevocationReason, RevokeCertificateRequest};
use strongroom_aws::error::CertificateException;
use strongroom_aws::shape::NoOutput;
use strongroom_aws::text::acm_pca as text;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::records::Millis;
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_pki::{Serial, Summary, crl};

use super::compromised_keys::is_compromise;
use super::queries::Keyed;
use super::records::{AuthorityRecord, CertificateRecord, RevocationRecord};
use super::storage_quota::Charge;
use super::{authority, invalid_state, same_key, wrong_serial};
use crate::acm_pca::queries::CertificateQueries;
use crate::acm_pca::queries::CertificateWrites;

/// The prefix of a serial number that is revoked even if the CA has no record of it, as after a
/// restore or the adoption of a key. Without the prefix, a mistyped number is refused.
const UNRECORDED: &str = "unrecorded:";
/// The prefix of a serial number that stands for all certificates with its key. Without it, an
/// end-entity certificate is revoked alone, as in AWS.
pub(super) const SAME_KEY: &str = "same-key:";

/// AWS Private CA API, RevokeCertificate.
pub(super) struct RevokeCertificate;

impl Operation for RevokeCertificate {
    type Input = RevokeCertificateRequest;
    type Output = NoOutput;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authority::target(&input.certificate_authority_arn)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (core, input) = (request.core(), request.input());
        let record =
            authority::find(request.call(), input.certificate_authority_arn.as_str())?.record;
        request.call().note_resource(record.arn());
        let (text, reason) = (input.certificate_serial.as_str(), input.revocation_reason);
        let same_key = text.strip_prefix(SAME_KEY);
        let text = same_key.unwrap_or(text);
        let unrecorded = text.strip_prefix(UNRECORDED);
        let serial = crl::serial_number(unrecorded.unwrap_or(text));
        let found = match serial.as_deref().map(<[u8; 16]>::try_from) {
            Some(Ok(serial)) => core.records.certificate(&record.name.id, Serial(serial))?,
            Some(Err(_)) | None => None,
        };
        if found.is_none() {
            let text = unrecorded.unwrap_or(text);
            wrong_serial::check(request.call(), &record, text).await?;
        }
        match (found, serial.filter(|_| unrecorded.is_some())) {
            (Some(certificate), _)
                if !certificate.is_self_signed
                    && (same_key.is_some() || is_compromised_authority(&certificate, reason)?) =>
            {
                let changes = revoke_key(request.call(), &record, &certificate, reason).await?;
                request.commit(changes).await?;
            }
            (Some(certificate), _) => {
                request
                    .commit(revoke(core, &record, &certificate, reason)?)
                    .await?;
            }
            (None, Some(_)) if same_key.is_some() => {
                let message = format!(
                    "The CA has no record of this certificate, and so does not know its key. Omit \
                     {SAME_KEY} and revoke each certificate."
                );
                return Err(refuse_with(CertificateException::InvalidRequest, message));
            }
            (None, Some(serial)) => {
                // Unlike the revocations of recorded certificates, these could fill the store.
                core.check_room()?;
                // The certificate may outlive the CA's current one, which can be renewed.
                let entry = entry(core, &record, serial, Millis(i64::MAX), reason)?;
                if record.crl.is_none() {
                    return Err(invalid_state(
                        "The CA publishes no CRL, so the certificate would stay valid. Enable its \
                         CRL with UpdateCertificateAuthority first.",
                    ));
                }
                let commit = request.commit(listing(Changes::default(), &entry));
                Charge::of(record.name.account, &entry)
                    .commit(core, commit)
                    .await?;
            }
            (None, None) if unrecorded.is_some() => {
                let message = format!(
                    "{UNRECORDED} must be followed by a positive serial number of at most 20 \
                     bytes, in hexadecimal digits without 0x."
                );
                return Err(refuse_with(CertificateException::InvalidRequest, message));
            }
            (None, None) => {
                let message = format!(
                    "The CA has no certificate with the serial number {text}. Pass it in \
                     hexadecimal, as `openssl x509 -noout -serial` prints it. If `openssl x509 \
                     -noout -issuer` prints this CA's subject, the certificate predates a move of \
                     the CA or was lost in a restore: pass {UNRECORDED}SERIAL."
                );
                return Err(refuse_with(CertificateException::ResourceNotFound, message));
            }
        }
        Ok(NoOutput)
    }
}

/// Returns the changes that revoke `certificate`. This needs no signature, so it also works while
/// the CA or its key is disabled. Errors: RequestAlreadyProcessedException, InvalidRequestException,
/// InvalidStateException.
pub(crate) fn revoke(
    core: &Core,
    authority: &AuthorityRecord,
    certificate: &CertificateRecord,
    reason: RevocationReason,
) -> Result<Changes, Failure> {
    revoke_all(core, authority, std::slice::from_ref(certificate), reason)
}

/// As [`revoke`], for several certificates in one commit.
pub(crate) fn revoke_all(
    core: &Core,
    authority: &AuthorityRecord,
    certificates: &[CertificateRecord],
    reason: RevocationReason,
) -> Result<Changes, Failure> {
    if certificates.iter().any(|it| it.is_self_signed) {
        let message = format!(
            "{} Remove the root from the trust stores.",
            text::SELF_SIGNED
        );
        return Err(refuse_with(CertificateException::InvalidRequest, message));
    }
    let mut changes = Changes::default();
    for certificate in certificates {
        let (serial, expires) = (certificate.serial.to_vec(), certificate.expires);
        changes = listing(changes, &entry(core, authority, serial, expires, reason)?);
    }
    Ok(changes)
}

fn is_compromised_authority(
    certificate: &CertificateRecord,
    reason: RevocationReason,
) -> Result<bool, Failure> {
    Ok(is_compromise(reason) && Summary::of_certificate(&certificate.der)?.is_authority)
}

/// Returns the changes that revoke `certificate` and all others with its key. It may be revoked
/// already, if one of the others is not.
async fn revoke_key(
    call: &Call<'_>,
    authority: &AuthorityRecord,
    certificate: &CertificateRecord,
    reason: RevocationReason,
) -> Result<Changes, Failure> {
    let (core, others) = (call.core, same_key::others(call, certificate).await?);
    let is_revoked = same_key::is_revoked(core, authority, &certificate.serial)?;
    let mut changes = match is_revoked && !others.is_empty() {
        true => Changes::default(),
        false => revoke(core, authority, certificate, reason)?,
    };
    let mut serials = vec![Value::Text(Serial(certificate.serial).to_string())];
    let mut issuers = BTreeSet::from([authority.arn()]);
    for (issuer, other) in others {
        issuers.insert(issuer.arn());
        let serial = other.serial.to_vec();
        changes = listing(
            changes,
            &entry(core, &issuer, serial, other.expires, reason)?,
        );
        serials.push(Value::Text(Serial(other.serial).to_string()));
    }
    call.note_additional("serialNumbers", Value::List(serials));
    // A search for another issuer must find the call that changed its CRL.
    let issuers = issuers.into_iter().map(Value::Text).collect();
    call.note_additional("certificateAuthorityArns", Value::List(issuers));
    Ok(changes)
}

fn listing(changes: Changes, entry: &RevocationRecord) -> Changes {
    changes
        .insert(entry)
        .revising(&entry.authority, &entry.serial)
}

/// Returns a record that lists `serial` until `expires`.
fn entry(
    core: &Core,
    authority: &AuthorityRecord,
    serial: Vec<u8>,
    expires: Millis,
    reason: RevocationReason,
) -> Result<RevocationRecord, Failure> {
    authority.require_status(core, &[Active, Disabled, Expired])?;
    let record = RevocationRecord {
        authority: authority.name.id.clone(),
        serial,
        expires,
        revoked: core.env.clock.now().into(),
        reason: reason.as_str().to_owned(),
    };
    if core
        .records
        .keyed::<RevocationRecord>(&record.components())?
        .is_some()
    {
        let message = "The certificate is already revoked.";
        return Err(refuse_with(
            CertificateException::RequestAlreadyProcessed,
            message,
        ));
    }
    Ok(record)
}
