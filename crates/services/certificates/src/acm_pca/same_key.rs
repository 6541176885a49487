//! Finds the certificates that share a key, such as those of a renewed CA. Whoever has the key can
//! present any of them, so revoking only some achieves nothing.

use strongroom_aws::error::CertificateException;
use strongroom_base::UnixMillis;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::scan::{self, Listed};
use strongroom_core::unsealed::Core;
use strongroom_pki::Summary;
use strongroom_store::Cursor;

use super::queries::{CertificateQueries, Keyed};
use super::records::{AuthorityRecord, CertificateRecord, RevocationRecord};
use super::{authority, keys, wrong_serial};

/// The most certificates with one key that a call revokes besides the one that it names. They must
/// fit into one commit.
const OTHERS_MAX: usize = 100;

/// Returns the other certificates with the key of `certificate` that verifiers still accept, each
/// with its issuer, from all CAs of the caller's account. Errors: InvalidRequestException if the
/// caller cannot revoke one of them, or verifiers would not learn of it.
pub(super) async fn others(
    call: &Call<'_>,
    certificate: &CertificateRecord,
) -> Result<Vec<(AuthorityRecord, CertificateRecord)>, Failure> {
    let core = call.core;
    let key = Summary::of_certificate(&certificate.der)?.key_hash;
    // Verifiers follow the system clock, and accept a certificate throughout its last second.
    let now = core.env.clock.now().seconds();
    let has_key = |der: &[u8]| {
        let summary = Summary::of_certificate(der);
        summary.is_ok_and(|summary| summary.key_hash == key && summary.validity.not_after >= now)
    };
    let account = call.caller.account.as_str();
    let exists = |authority: &AuthorityRecord| !authority.is_purgeable(core);
    let authorities = list(core, account, exists).await?;
    let mut others = Vec::new();
    for issuer in &authorities {
        let is_other = |other: &CertificateRecord| {
            UnixMillis::from(other.expires).seconds() >= now
                && other.der != certificate.der
                && has_key(&other.der)
        };
        // The caller has chosen the first CA, and the second loses its trust with this call.
        let is_crl_optional = issuer.name.id == certificate.authority
            || issuer
                .path
                .first()
                .is_some_and(|own| has_key(own.as_slice()));
        for other in list(core, &issuer.name.id, is_other).await? {
            if !is_revoked(core, issuer, &other.serial)? {
                check_revocable(call, issuer, &other, is_crl_optional)?;
                others.push((issuer.clone(), other));
            }
        }
    }
    if others.len() > OTHERS_MAX {
        return Err(refuse(&format!(
            "More than {OTHERS_MAX} other certificates have this key"
        )));
    }
    for holder in &authorities {
        let Some(own) = holder.path.first().map(|der| der.as_slice()) else {
            continue;
        };
        let is_covered = own == certificate.der || others.iter().any(|(_, other)| own == other.der);
        if !is_covered && has_key(own) && !has_revoked_certificate(core, holder, &authorities)? {
            return Err(refuse(
                "A CA with this key now has a certificate that no CA of this account has a record of",
            ));
        }
    }
    Ok(others)
}

/// Returns whether `issuer` has revoked the certificate with this serial number.
pub(super) fn is_revoked(
    core: &Core,
    issuer: &AuthorityRecord,
    serial: &[u8],
) -> Result<bool, Failure> {
    let name = [issuer.name.id.as_bytes(), serial];
    Ok(core.records.keyed::<RevocationRecord>(&name)?.is_some())
}

fn check_revocable(
    call: &Call<'_>,
    issuer: &AuthorityRecord,
    certificate: &CertificateRecord,
    is_crl_optional: bool,
) -> Result<(), Failure> {
    let obstacle = if certificate.is_self_signed {
        "That is a root's own certificate, which you must remove from the trust stores"
    } else if issuer.restorable_until.is_some() {
        "That CA is deleted, and publishes no CRL until you restore it"
    } else if !authority::may(call, "acm-pca:RevokeCertificate", issuer)? {
        "You lack acm-pca:RevokeCertificate there"
    } else if is_crl_optional {
        return Ok(());
    } else if issuer.crl.is_none() {
        "That CA publishes no CRL until you enable one with UpdateCertificateAuthority"
    } else {
        match keys::usable(call.core, issuer) {
            Ok(_) => return Ok(()),
            Err(Failure::Refused(_)) => "That CA signs no CRL until you enable its key",
            Err(failure) => return Err(failure),
        }
    };
    Err(refuse(&format!(
        "Another certificate with this key cannot be revoked at {}. {obstacle}",
        wrong_serial::describe(call, issuer)?
    )))
}

/// Returns whether one of `issuers` has revoked the current certificate of `holder`.
fn has_revoked_certificate(
    core: &Core,
    holder: &AuthorityRecord,
    issuers: &[AuthorityRecord],
) -> Result<bool, Failure> {
    let path = holder.issuer()?;
    // The path runs from the root to the holder.
    let Some(own) = path.revocable().last() else {
        return Ok(false);
    };
    for issuer in issuers {
        if is_revoked(core, issuer, own.serial())? && own.is_issued_by(&issuer.issuer()?) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the records under `parent` that `keep` accepts. A damaged one must not prevent a
/// revocation.
async fn list<R: Keyed>(
    core: &Core,
    parent: &str,
    keep: impl Fn(&R) -> bool,
) -> Result<Vec<R>, Failure> {
    let read = |after: Option<&Cursor>, limit| {
        let page = core
            .records
            .list_readable::<R>(R::TABLE, &[parent.as_bytes()], after, limit)?;
        let records = page.records.into_iter().map(|stored| stored.record);
        Ok(Listed {
            records: records.filter(&keep).collect(),
            next: page.next,
        })
    };
    scan::all(read).await
}

fn refuse(cause: &str) -> Failure {
    let message = format!(
        "{cause}. Nothing was revoked, because the key would stay valid. To revoke the \
         certificates one at a time, give each a reason other than a compromise."
    );
    refuse_with(CertificateException::InvalidRequest, message)
}
