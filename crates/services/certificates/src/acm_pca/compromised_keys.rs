//! Keeps the CAs of an account from certifying a key that one of them has revoked as compromised.
//! A client that renews with the same key would otherwise undo the revocation.
//!
//! INVARIANT: the records of such a certificate and its revocation stay until their CA is purged.

use std::collections::{BTreeSet, HashMap};

use strongroom_aws::acm_pca::RevocationReason;
use strongroom_aws::error::CertificateException;
use strongroom_base::id::AccountId;
use strongroom_core::failure::{Failure, refuse_with, skip_damage};
use strongroom_core::storage::repository::Repository;
use strongroom_core::storage::repository::views::{Changed, View};
use strongroom_core::storage::scan::Listed;
use strongroom_core::unsealed::Core;
use strongroom_pki::{Csr, Serial, Summary};
use strongroom_store::{Cursor, Table};

use super::queries::{CertificateQueries, INVENTORY_GROUP};
use super::records::RevocationRecord;

/// The id of a CA, and the serial number of one of its certificates.
type CertificateId = (String, [u8; 16]);
type KeyHash = [u8; 32];

/// The compromised certificates of all accounts. Their storage quotas limit its size.
#[derive(Default)]
struct CompromisedKeys {
    by_key: HashMap<KeyHash, BTreeSet<CertificateId>>,
    keys: HashMap<CertificateId, KeyHash>,
}

/// Errors: MalformedCSRException if a CA of `account` has revoked the key of `csr` as compromised.
pub(super) async fn refuse(core: &Core, account: AccountId, csr: &Csr) -> Result<(), Failure> {
    let key = csr.key_hash()?;
    let view = core.records.view::<CompromisedKeys>(&()).await?;
    for (authority, _) in view.by_key.get(&key).into_iter().flatten() {
        let issuer = core.records.authority_name(authority)?;
        if issuer.is_some_and(|issuer| issuer.account == account) {
            let message = "A certificate with this key was revoked as compromised, so the key is \
                           not certified again. Generate a new key.";
            return Err(refuse_with(CertificateException::MalformedCsr, message));
        }
    }
    Ok(())
}

/// Returns whether `reason` says that somebody else may have the private key.
pub(super) fn is_compromise(reason: RevocationReason) -> bool {
    matches!(
        reason,
        RevocationReason::KeyCompromise
            | RevocationReason::CertificateAuthorityCompromise
            | RevocationReason::AaCompromise
    )
}

/// Returns whether the reason of `revocation` is a compromise.
pub(super) fn is_for_compromise(revocation: &RevocationRecord) -> bool {
    RevocationReason::named(&revocation.reason).is_some_and(is_compromise)
}

impl View for CompromisedKeys {
    type Scope = ();
    type Id = CertificateId;
    type Record = (CertificateId, KeyHash);

    fn locate(changed: Changed<'_>) -> Option<((), CertificateId)> {
        let Changed::Member(group, serial) = changed else {
            return None;
        };
        let authority = group.strip_prefix(INVENTORY_GROUP)?;
        Some(((), (authority.to_owned(), serial.try_into().ok()?)))
    }

    fn list(
        records: &Repository,
        (): &(),
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<Self::Record>, Failure> {
        let page =
            records.list_readable::<RevocationRecord>(Table::Revocations, &[], after, limit)?;
        let mut found = Vec::new();
        for stored in &page.records {
            found.extend(compromised_key(records, &stored.record)?);
        }
        Ok(Listed {
            records: found,
            next: page.next,
        })
    }

    fn read(
        records: &Repository,
        (): &(),
        (authority, serial): &CertificateId,
    ) -> Result<Option<Self::Record>, Failure> {
        let stored = records.keyed::<RevocationRecord>(&[authority.as_bytes(), serial]);
        match skip_damage(stored)?.flatten() {
            Some(stored) => compromised_key(records, &stored.record),
            None => Ok(None),
        }
    }

    fn insert(&mut self, (id, key): Self::Record) {
        self.by_key.entry(key).or_default().insert(id.clone());
        self.keys.insert(id, key);
    }

    fn remove(&mut self, id: &CertificateId) {
        if let Some(key) = self.keys.remove(id)
            && let Some(certificates) = self.by_key.get_mut(&key)
        {
            certificates.remove(id);
            if certificates.is_empty() {
                self.by_key.remove(&key);
            }
        }
    }
}

/// Returns `None` for another reason, or if the CA has no record of the certificate.
fn compromised_key(
    records: &Repository,
    revocation: &RevocationRecord,
) -> Result<Option<(CertificateId, KeyHash)>, Failure> {
    let serial = <[u8; 16]>::try_from(revocation.serial.as_slice()).ok();
    let Some(serial) = serial.filter(|_| is_for_compromise(revocation)) else {
        return Ok(None);
    };
    let certificate = records.certificate(&revocation.authority, Serial(serial));
    let Some(certificate) = skip_damage(certificate)?.flatten() else {
        return Ok(None);
    };
    let key = Summary::of_certificate(&certificate.der)?.key_hash;
    Ok(Some(((certificate.authority, serial), key)))
}
