//! Reads and writes the records of Private CA. None of them is cached.

use strongroom_base::id::{AccountId, Region};
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::{Record, Stored};
use strongroom_core::storage::repository::{Changes, Repository};
use strongroom_core::storage::scan::Listed;
use strongroom_pki::Serial;
use strongroom_store::{Cursor, Expect, Name, Table};

use super::records::{
    AuthorityRecord, CertificateRecord, IssueRequestRecord, PermissionRecord, ResourceName,
    RevocationRecord,
};

/// Followed by the id of a CA, the group in which changes of its certificates are announced.
pub(super) const INVENTORY_GROUP: &str = "issued/";

/// A record whose content determines where it is stored.
pub trait Keyed: Record {
    /// Its table.
    const TABLE: Table;

    /// Returns the components of its name.
    fn components(&self) -> Vec<&[u8]>;

    /// Returns its name in the store.
    fn store_name(&self) -> Name {
        Name::new(Self::TABLE, &self.components())
    }

    /// Tells the views that index it that `changes` write or delete it.
    fn announce(&self, changes: Changes) -> Changes {
        changes
    }
}

impl ResourceName {
    /// Parses the ARN of a resource of `service` whose type is `kind`. Returns the name and the rest
    /// of the ARN, or `None` unless the ARN is spelled as [`ResourceName::arn`] spells it.
    pub(crate) fn of_arn<'a>(arn: &'a str, service: &str, kind: &str) -> Option<(Self, &'a str)> {
        let mut parts = arn.splitn(6, ':').skip(3);
        let (region, account, resource) = (parts.next()?, parts.next()?, parts.next()?);
        let name = Self {
            account: account.parse().ok()?,
            region: region.parse().ok()?,
            id: resource.split('/').nth(1)?.to_owned(),
        };
        let rest = arn.strip_prefix(&name.arn(service, kind))?;
        Some((name, rest))
    }

    /// Returns the ARN of this resource of `service`, whose type is `kind`.
    pub(crate) fn arn(&self, service: &str, kind: &str) -> String {
        let (account, region, id) = (&self.account, &self.region, &self.id);
        let partition = region.partition();
        format!("arn:{partition}:{service}:{region}:{account}:{kind}/{id}")
    }

    /// Returns the account, the Region and the id.
    pub fn parts(&self) -> Vec<&[u8]> {
        let parts = [self.account.as_str(), self.region.as_str(), &self.id];
        parts.map(str::as_bytes).to_vec()
    }
}

/// Returns the leading components of the resources of an account in a Region.
pub(crate) fn scope<'s>(account: &'s AccountId, region: &'s Region) -> [&'s [u8]; 2] {
    [account.as_str().as_bytes(), region.as_str().as_bytes()]
}

impl Keyed for AuthorityRecord {
    const TABLE: Table = Table::CertificateAuthorities;

    fn components(&self) -> Vec<&[u8]> {
        self.name.parts()
    }
}

/// The index by which a CRL's URL, which has only an id, leads to its CA.
impl Keyed for ResourceName {
    const TABLE: Table = Table::CertificateAuthorityIds;

    fn components(&self) -> Vec<&[u8]> {
        vec![self.id.as_bytes()]
    }
}

impl Keyed for CertificateRecord {
    const TABLE: Table = Table::Certificates;

    fn components(&self) -> Vec<&[u8]> {
        vec![self.authority.as_bytes(), &self.serial]
    }

    fn announce(&self, changes: Changes) -> Changes {
        let group = format!("{INVENTORY_GROUP}{}", self.authority);
        changes.indexing(&group, &self.serial)
    }
}

impl Keyed for RevocationRecord {
    const TABLE: Table = Table::Revocations;

    fn components(&self) -> Vec<&[u8]> {
        vec![self.authority.as_bytes(), &self.serial]
    }

    fn announce(&self, changes: Changes) -> Changes {
        let group = format!("{INVENTORY_GROUP}{}", self.authority);
        changes.indexing(&group, &self.serial)
    }
}

impl Keyed for IssueRequestRecord {
    const TABLE: Table = Table::CertificateRequests;

    fn components(&self) -> Vec<&[u8]> {
        vec![self.authority.as_bytes(), &self.hash]
    }
}

impl Keyed for PermissionRecord {
    const TABLE: Table = Table::CertificatePermissions;

    fn components(&self) -> Vec<&[u8]> {
        vec![self.authority.as_bytes()]
    }
}

/// Reads the records of certificate authorities.
pub trait CertificateQueries {
    /// Reads the record whose name has these components.
    fn keyed<R: Keyed>(&self, parts: &[&[u8]]) -> Result<Option<Stored<R>>, Failure>;

    /// Reads one page of the records whose names begin with `leading`.
    fn list_keyed<R: Keyed>(
        &self,
        leading: &[&[u8]],
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<Stored<R>>, Failure>;

    /// Returns the name of the CA with this id, in any account.
    fn authority_name(&self, id: &str) -> Result<Option<ResourceName>, Failure>;

    /// Reads a certificate of the CA with the id `authority`.
    fn certificate(
        &self,
        authority: &str,
        serial: Serial,
    ) -> Result<Option<CertificateRecord>, Failure>;
}

impl CertificateQueries for Repository {
    fn keyed<R: Keyed>(&self, parts: &[&[u8]]) -> Result<Option<Stored<R>>, Failure> {
        self.read(&Name::new(R::TABLE, parts))
    }

    fn list_keyed<R: Keyed>(
        &self,
        leading: &[&[u8]],
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<Stored<R>>, Failure> {
        self.list_stored(R::TABLE, leading, after, limit)
    }

    fn authority_name(&self, id: &str) -> Result<Option<ResourceName>, Failure> {
        Ok(self.keyed(&[id.as_bytes()])?.map(|stored| stored.record))
    }

    fn certificate(
        &self,
        authority: &str,
        serial: Serial,
    ) -> Result<Option<CertificateRecord>, Failure> {
        let stored = self.keyed(&[authority.as_bytes(), &serial.0])?;
        Ok(stored.map(|stored| stored.record))
    }
}

/// Writes the records of certificate authorities.
pub(crate) trait CertificateWrites {
    /// Writes a new record.
    fn insert<R: Keyed>(self, record: &R) -> Self;

    /// Writes `stored` in place of the version that it was read as.
    fn update<R: Keyed>(self, stored: &Stored<R>) -> Self;

    /// Deletes a record.
    fn remove<R: Keyed>(self, stored: &Stored<R>) -> Self;

    /// Makes the commit conflict if the record has changed.
    fn if_unchanged<R: Keyed>(self, stored: &Stored<R>) -> Self;
}

impl CertificateWrites for Changes {
    fn insert<R: Keyed>(self, record: &R) -> Self {
        record.announce(self.put(record.store_name(), Expect::Absent, record))
    }

    fn update<R: Keyed>(self, stored: &Stored<R>) -> Self {
        let Stored { version, record } = stored;
        record.announce(self.put(record.store_name(), Expect::At(*version), record))
    }

    fn remove<R: Keyed>(self, stored: &Stored<R>) -> Self {
        let Stored { version, record } = stored;
        record.announce(self.delete(record.store_name(), *version))
    }

    fn if_unchanged<R: Keyed>(self, stored: &Stored<R>) -> Self {
        self.relying_on(stored.record.store_name(), stored.version)
    }
}
