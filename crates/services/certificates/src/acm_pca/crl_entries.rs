//! The revocations of a CA, kept in memory between its CRLs. After a revocation, a node reads only
//! the new records, unless it has lost track of them.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use strongroom_aws::acm_pca::RevocationReason;
use strongroom_base::UnixMillis;
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::scan;
use strongroom_core::unsealed::Core;
use strongroom_pki::crl::Entry;
use strongroom_store::Cursor;

use super::authority::Authority;
use super::records::{RETENTION, RevocationRecord};
use super::retention_time;
use crate::acm_pca::queries::CertificateQueries;

/// The entries of a CRL.
#[derive(Default)]
pub(super) struct Entries {
    /// The version of the CA's record, and the revision up to which its revocations were read.
    read: Option<(u64, u64)>,
    by_serial: BTreeMap<Vec<u8>, Revoked>,
}

struct Revoked {
    at: i64,
    reason: RevocationReason,
    /// The notAfter of the certificate.
    expires: i64,
}

impl Entries {
    /// Updates the entries for a CRL that is valid for `lifetime` seconds.
    pub(super) async fn update(
        &mut self,
        core: &Core,
        authority: &Authority,
        lifetime: i64,
    ) -> Result<(), Failure> {
        let (records, id) = (&core.records, authority.record.name.id.as_str());
        let revision = records.revision(id);
        // If this update fails, the next one reads everything.
        let earlier = self.read.take().filter(|it| it.0 == authority.version);
        match earlier.and_then(|(_, from)| records.revised_members(id, from, revision)) {
            Some(serials) => {
                for serial in serials {
                    if let Some(stored) = records.keyed(&[id.as_bytes(), &serial])? {
                        self.insert(stored);
                    }
                }
            }
            None => {
                self.by_serial.clear();
                let read = |after: Option<&Cursor>, limit| {
                    records.list_keyed(&[id.as_bytes()], after, limit)
                };
                let take = |stored| {
                    self.insert(stored);
                    ControlFlow::Continue(())
                };
                scan::each(None, read, take).await?;
            }
        }
        // RFC 5280 §3.3: an entry stays for one CRL after its certificate expires. The sweep
        // deletes its record after RETENTION, which caps that time.
        let oldest =
            retention_time(core).seconds() - lifetime.min(RETENTION.as_secs().cast_signed());
        self.by_serial.retain(|_, it| it.expires >= oldest);
        self.read = Some((authority.version, revision));
        Ok(())
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Entry<'_>> {
        self.by_serial.iter().map(|(serial, revoked)| Entry {
            serial,
            revoked_at: revoked.at,
            reason: revoked.reason,
        })
    }

    fn insert(&mut self, Stored { record, .. }: Stored<RevocationRecord>) {
        let revoked = Revoked {
            at: UnixMillis::from(record.revoked).seconds(),
            reason: RevocationReason::named(&record.reason)
                .unwrap_or(RevocationReason::Unspecified),
            expires: UnixMillis::from(record.expires).seconds(),
        };
        self.by_serial.insert(record.serial, revoked);
    }
}
