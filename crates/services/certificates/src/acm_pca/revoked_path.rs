//! Finds the certificates of a CA's path that a CA of this server has revoked (RFC 5280 §6.1.3).
//! The server fetches no CRLs, so it does not learn of other revocations.

use strongroom_core::failure::Failure;
use strongroom_core::storage::scan::{self, RECORDS_AT_ONCE};
use strongroom_core::unsealed::Core;
use strongroom_pki::Issuer;
use strongroom_store::Cursor;

use super::authority;
use super::queries::scope;
use super::records::{AuthorityRecord, ResourceName, RevocationRecord};
use crate::acm_pca::queries::CertificateQueries;

/// Returns the subject of a revoked certificate in the path of `issuer`, the CA with this name.
pub(super) async fn find(
    core: &Core,
    name: &ResourceName,
    issuer: &Issuer,
) -> Result<Option<String>, Failure> {
    if issuer.revocable().next().is_none() {
        return Ok(None);
    }
    for parent in possible_parents(core, name, issuer).await? {
        for certificate in issuer.revocable() {
            let key = [parent.name.id.as_bytes(), certificate.serial()];
            if core.records.keyed::<RevocationRecord>(&key)?.is_some()
                && certificate.is_issued_by(&parent.issuer()?)
            {
                return Ok(Some(certificate.subject()));
            }
        }
    }
    Ok(None)
}

/// Returns the CAs of the same account and Region, and any others whose CRLs the path points to.
async fn possible_parents(
    core: &Core,
    name: &ResourceName,
    issuer: &Issuer,
) -> Result<Vec<AuthorityRecord>, Failure> {
    let scope = scope(&name.account, &name.region);
    let read = |after: Option<&Cursor>, limit| {
        core.records
            .list_keyed::<AuthorityRecord>(&scope, after, limit)
    };
    // Most accounts have few CAs, and their issuing need not move to the thread for long reads.
    let first = read(None, RECORDS_AT_ONCE)?;
    let mut parents = match first.next {
        None => first.records,
        Some(_) => scan::all(read).await?,
    };
    for url in issuer.revocable().filter_map(|it| it.crl_url()) {
        let is_new = |id: &&str| parents.iter().all(|it| it.record.name.id != *id);
        if let Some(id) = id_in_url(&url).filter(is_new)
            && let Some(name) = core.records.authority_name(id)?
        {
            parents.extend(authority::read(core, &name)?);
        }
    }
    Ok(parents.into_iter().map(|stored| stored.record).collect())
}

/// Returns the id of the CA in the URL of its CRL.
fn id_in_url(url: &str) -> Option<&str> {
    url.rsplit_once("/crl/")?.1.strip_suffix(".crl")
}
