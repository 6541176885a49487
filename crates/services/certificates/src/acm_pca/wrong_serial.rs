//! Recognizes a serial number whose revocation would leave the intended certificate valid.

use strongroom_aws::error::CertificateException;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::scan;
use strongroom_pki::{Revocable, Serial, crl};
use strongroom_store::Cursor;

use super::authority::may;
use super::records::AuthorityRecord;
use crate::acm_pca::queries::CertificateQueries;

/// A shorter serial number may be a counter, which two CAs can share.
const UNIQUE_SERIAL_BYTES_MIN: usize = 8;

/// Checks the serial number `text`, of which `authority` has no record. Errors:
/// ResourceNotFoundException if it is known to belong to another CA, or to be decimal.
pub(super) async fn check(
    call: &Call<'_>,
    authority: &AuthorityRecord,
    text: &str,
) -> Result<(), Failure> {
    let refuse = |message| Err(refuse_with(CertificateException::ResourceNotFound, message));
    let (records, issuer) = (&call.core.records, authority.issuer()?);
    let serial = crl::serial_number(text).unwrap_or_default();
    // Only a CA that adopted its key can have issued certificates with a counter.
    let has_own_key = authority.key.as_str() == authority.name.id;
    let is_unique = has_own_key || serial.len() >= UNIQUE_SERIAL_BYTES_MIN;
    if is_unique && issuer.has_in_path(&serial) {
        let parent = true_issuer(call, authority, &serial).await?;
        return refuse(format!(
            "{text} is the serial number of a certificate in the CA's own chain. Revoke it at {}.",
            parent.as_deref().unwrap_or("its issuer")
        ));
    }
    if let Some(other) = true_issuer(call, authority, &serial).await? {
        return refuse(format!(
            "This CA did not issue the certificate {text}. Revoke it at {other}."
        ));
    }
    if is_unique && is_in_other_chain(call, authority, &serial).await? {
        return refuse(format!(
            "This CA did not issue the certificate {text}, which is in the chain of another CA. \
             Revoke it at its issuer."
        ));
    }
    let Ok(decimal) = text.trim().parse().map(u128::to_be_bytes) else {
        return Ok(());
    };
    let own = records.certificate(&authority.name.id, Serial(decimal))?;
    if own.is_some() || true_issuer(call, authority, &decimal).await?.is_some() {
        return refuse(format!(
            "The serial number {text} is decimal. Pass it in hexadecimal: {}.",
            Serial(decimal)
        ));
    }
    Ok(())
}

/// Describes the account's CA that issued `serial`, unless that is the same issuer as `authority`.
async fn true_issuer(
    call: &Call<'_>,
    authority: &AuthorityRecord,
    serial: &[u8],
) -> Result<Option<String>, Failure> {
    let Ok(serial) = serial.try_into().map(Serial) else {
        return Ok(None);
    };
    let records = &call.core.records;
    let account = [authority.name.account.as_str().as_bytes()];
    let read = |after: Option<&Cursor>, limit| {
        let mut page = records.list_keyed::<AuthorityRecord>(&account, after, limit)?;
        for stored in std::mem::take(&mut page.records) {
            if records
                .certificate(&stored.record.name.id, serial)?
                .is_some()
            {
                page.records.push(stored);
            }
        }
        Ok(page)
    };
    for other in scan::all(read).await? {
        // A CA that was moved with its key revokes the certificates of its predecessor.
        if !authority.issuer()?.can_replace(&other.record.issuer()?) {
            return describe(call, &other.record).map(Some);
        }
    }
    Ok(None)
}

/// Returns whether a CA of the account has a certificate with `serial` in its chain that
/// `authority` did not issue.
async fn is_in_other_chain(
    call: &Call<'_>,
    authority: &AuthorityRecord,
    serial: &[u8],
) -> Result<bool, Failure> {
    let (records, issuer) = (&call.core.records, authority.issuer()?);
    let account = [authority.name.account.as_str().as_bytes()];
    let read = |after: Option<&Cursor>, limit| {
        records.list_keyed::<AuthorityRecord>(&account, after, limit)
    };
    for other in scan::all(read).await? {
        if other.record.path.is_empty() {
            continue;
        }
        let other = other.record.issuer()?;
        let is_own = |it: Revocable<'_>| it.serial() == serial && it.is_issued_by(&issuer);
        if other.has_in_path(serial) && !other.revocable().any(is_own) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the ARN of `other` only if the caller may describe that CA, or revoke there.
pub(super) fn describe(call: &Call<'_>, other: &AuthorityRecord) -> Result<String, Failure> {
    let is_known = may(call, "acm-pca:DescribeCertificateAuthority", other)?
        || may(call, "acm-pca:RevokeCertificate", other)?;
    Ok(match is_known {
        true => other.arn(),
        false => "its issuer, another CA of this account".to_owned(),
    })
}
