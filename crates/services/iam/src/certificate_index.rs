//! Signing certificates by fingerprint, which identify KMIP clients.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use strongroom_base::UnixMillis;
use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::storage::repository::Repository;
use strongroom_core::storage::repository::views::{Changed, View};
use strongroom_core::storage::scan::Listed;
use strongroom_crypto::digest::sha256;
use strongroom_store::{Cursor, Table};
use x509_cert::Certificate;
use x509_cert::der::Decode;

use crate::queries::{CERTIFICATES_GROUP, CredentialQueries};
use crate::records::SigningCertificateRecord;

/// A certificate of one owner. IAM accepts it only after its validity has begun.
pub struct Upload {
    /// The unique id of a user, or the id of an account for its root.
    pub owner: String,
    /// The certificate's id in IAM.
    pub id: String,
    /// Whether its status is Active.
    pub is_active: bool,
    /// The end of its validity.
    pub not_after: UnixMillis,
    uploaded: UnixMillis,
    fingerprint: [u8; 32],
}

impl Upload {
    fn of(record: SigningCertificateRecord) -> Option<Self> {
        let der = CertificateDer::from_pem_slice(record.body.as_bytes()).ok()?;
        let certificate = Certificate::from_der(&der).ok()?;
        let not_after = certificate.tbs_certificate().validity().not_after;
        Some(Self {
            owner: record.owner,
            id: record.id,
            is_active: !record.inactive,
            not_after: UnixMillis(0).plus(not_after.to_unix_duration()),
            uploaded: record.uploaded.into(),
            fingerprint: sha256(&[&der]),
        })
    }
}

/// The signing certificates of all accounts. A damaged record identifies nobody.
#[derive(Default)]
pub struct CertificateIndex {
    by_owner: BTreeMap<String, Vec<Arc<Upload>>>,
    by_fingerprint: HashMap<[u8; 32], Vec<Arc<Upload>>>,
}

impl CertificateIndex {
    /// Returns the uploads of the certificate with this SHA-256 digest, oldest first.
    pub fn uploads(&self, fingerprint: &[u8; 32]) -> Vec<Arc<Upload>> {
        self.by_fingerprint
            .get(fingerprint)
            .cloned()
            .unwrap_or_default()
    }

    /// Returns each owner with the expiry dates of its active certificates.
    pub fn expiries(&self) -> impl Iterator<Item = (&str, Vec<UnixMillis>)> {
        self.by_owner.iter().map(|(owner, uploads)| {
            let active = uploads.iter().filter(|upload| upload.is_active);
            (
                owner.as_str(),
                active.map(|upload| upload.not_after).collect(),
            )
        })
    }
}

impl View for CertificateIndex {
    type Scope = ();
    /// The owner.
    type Id = String;
    type Record = Vec<Upload>;

    fn locate(changed: Changed<'_>) -> Option<((), String)> {
        match changed {
            Changed::Member(CERTIFICATES_GROUP, owner) => {
                Some(((), str::from_utf8(owner).ok()?.to_owned()))
            }
            _ => None,
        }
    }

    fn list(
        records: &Repository,
        (): &(),
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<Vec<Upload>>, Failure> {
        let page = records
            .list_readable(Table::SigningCertificates, &[], after, limit)?
            .without_versions();
        Ok(Listed {
            records: vec![page.records.into_iter().filter_map(Upload::of).collect()],
            next: page.next,
        })
    }

    fn read(records: &Repository, (): &(), owner: &String) -> Result<Option<Vec<Upload>>, Failure> {
        let stored = skip_damage(records.signing_certificates(owner))?.unwrap_or_default();
        Ok(Some(
            stored
                .into_iter()
                .filter_map(|stored| Upload::of(stored.record))
                .collect(),
        ))
    }

    fn insert(&mut self, uploads: Vec<Upload>) {
        for upload in uploads.into_iter().map(Arc::new) {
            let same = self.by_fingerprint.entry(upload.fingerprint).or_default();
            let position = same.partition_point(|other| {
                (other.uploaded, &other.id) < (upload.uploaded, &upload.id)
            });
            same.insert(position, Arc::clone(&upload));
            self.by_owner
                .entry(upload.owner.clone())
                .or_default()
                .push(upload);
        }
    }

    fn remove(&mut self, owner: &String) {
        for upload in self.by_owner.remove(owner).unwrap_or_default() {
            let same = self.by_fingerprint.entry(upload.fingerprint).or_default();
            same.retain(|other| other.owner != *owner);
            if same.is_empty() {
                self.by_fingerprint.remove(&upload.fingerprint);
            }
        }
    }
}
