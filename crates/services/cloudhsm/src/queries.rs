//! Reads and writes the records of CloudHSM. Nothing is cached: an HSM loads its records when it
//! starts, and keeps them in its own memory.

use minicbor::{Decode, Encode};
use strongroom_base::id::{AccountId, Region};
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::{Record, Stored, text};
use strongroom_core::storage::repository::{Changes, Readable, Repository};
use strongroom_core::storage::scan::Listed;
use strongroom_store::{Cursor, Expect, Name, Table};

use super::records::{
    HsmBackupPartRecord, HsmBackupRecord, HsmClusterRecord, HsmHeadRecord, HsmRecord,
};

/// The number of records per read.
const PAGE_SIZE: usize = 200;

/// The full name of a cluster or backup.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct ResourceName {
    /// The owning account.
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    /// The Region.
    #[cbor(n(1), with = "text")]
    pub region: Region,
    /// `cluster-…` or `backup-…`.
    #[n(2)]
    pub id: String,
}

impl ResourceName {
    /// Returns the name of a cluster.
    pub fn of_cluster(record: &HsmClusterRecord) -> Self {
        Self {
            account: record.account,
            region: record.region.clone(),
            id: record.id.clone(),
        }
    }

    /// Returns the name of a backup.
    pub(crate) fn of_backup(record: &HsmBackupRecord) -> Self {
        Self {
            account: record.account,
            region: record.region.clone(),
            id: record.id.clone(),
        }
    }

    /// Returns the ARN (Service Authorization Reference, AWS CloudHSM). The prefix of the id is the
    /// resource type.
    pub fn arn(&self) -> String {
        let Self {
            account,
            region,
            id,
        } = self;
        let (partition, kind) = (region.partition(), id.split('-').next().unwrap_or_default());
        format!("arn:{partition}:cloudhsm:{region}:{account}:{kind}/{id}")
    }

    /// Parses an ARN. Returns `None` unless it is spelled as [`ResourceName::arn`] spells it.
    pub(crate) fn of_arn(arn: &str) -> Option<Self> {
        let mut parts = arn.splitn(6, ':').skip(3);
        let (region, account, resource) = (parts.next()?, parts.next()?, parts.next()?);
        let name = Self {
            account: account.parse().ok()?,
            region: region.parse().ok()?,
            id: resource.split_once('/')?.1.to_owned(),
        };
        (name.arn() == arn).then_some(name)
    }

    fn store_name(&self, table: Table) -> Name {
        let (account, region) = (self.account.as_str(), self.region.as_str());
        Name::new(
            table,
            &[account.as_bytes(), region.as_bytes(), self.id.as_bytes()],
        )
    }
}

/// Reads CloudHSM's records.
pub trait HsmQueries {
    /// Reads a cluster.
    fn hsm_cluster(&self, name: &ResourceName)
    -> Result<Option<Stored<HsmClusterRecord>>, Failure>;

    /// Returns the readable clusters of all accounts.
    fn all_hsm_clusters(&self) -> Result<Readable<HsmClusterRecord>, Failure>;

    /// Finds a cluster in any account. Fails if it may be a damaged one.
    fn hsm_cluster_with_id(&self, id: &str) -> Result<Option<HsmClusterRecord>, Failure>;

    /// Returns up to `limit` clusters of an account in a Region.
    fn list_hsm_clusters(
        &self,
        account: &AccountId,
        region: &Region,
        limit: usize,
    ) -> Result<Listed<HsmClusterRecord>, Failure>;

    /// Reads a backup.
    fn hsm_backup(&self, name: &ResourceName) -> Result<Option<Stored<HsmBackupRecord>>, Failure>;

    /// Returns the readable backups of all accounts.
    fn all_hsm_backups(&self) -> Result<Readable<HsmBackupRecord>, Failure>;

    /// Returns the backups of an account in a Region.
    fn hsm_backups(
        &self,
        account: &AccountId,
        region: &Region,
    ) -> Result<Vec<Stored<HsmBackupRecord>>, Failure>;

    /// Reads one part of a backup's content. Returns `None` after the last part.
    fn hsm_backup_part(
        &self,
        content: &[u8; 16],
        part: u32,
    ) -> Result<Option<Stored<HsmBackupPartRecord>>, Failure>;

    /// Reads the head of a cluster. Returns `None` before the first commit.
    fn hsm_head(&self, storage_id: &[u8; 16]) -> Result<Option<Stored<HsmHeadRecord>>, Failure>;

    /// Reads one record of a cluster.
    fn hsm_record(
        &self,
        storage_id: &[u8; 16],
        number: u64,
    ) -> Result<Option<Stored<HsmRecord>>, Failure>;

    /// Returns one page of a cluster's records.
    fn list_hsm_records(
        &self,
        storage_id: &[u8; 16],
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<Stored<HsmRecord>>, Failure>;
}

impl HsmQueries for Repository {
    fn hsm_cluster(
        &self,
        name: &ResourceName,
    ) -> Result<Option<Stored<HsmClusterRecord>>, Failure> {
        self.read(&name.store_name(Table::HsmClusters))
    }

    fn all_hsm_clusters(&self) -> Result<Readable<HsmClusterRecord>, Failure> {
        self.all_readable(Table::HsmClusters)
    }

    fn hsm_cluster_with_id(&self, id: &str) -> Result<Option<HsmClusterRecord>, Failure> {
        let all = self.all_hsm_clusters()?;
        match all.records.iter().find(|stored| stored.record.id == id) {
            Some(stored) => Ok(Some(stored.record.clone())),
            None => all.require_complete().map(|()| None),
        }
    }

    fn list_hsm_clusters(
        &self,
        account: &AccountId,
        region: &Region,
        limit: usize,
    ) -> Result<Listed<HsmClusterRecord>, Failure> {
        let leading = [account.as_str().as_bytes(), region.as_str().as_bytes()];
        self.list(Table::HsmClusters, &leading, None, limit)
    }

    fn hsm_backup(&self, name: &ResourceName) -> Result<Option<Stored<HsmBackupRecord>>, Failure> {
        self.read(&name.store_name(Table::HsmBackups))
    }

    fn all_hsm_backups(&self) -> Result<Readable<HsmBackupRecord>, Failure> {
        self.all_readable(Table::HsmBackups)
    }

    fn hsm_backups(
        &self,
        account: &AccountId,
        region: &Region,
    ) -> Result<Vec<Stored<HsmBackupRecord>>, Failure> {
        let leading = [account.as_str().as_bytes(), region.as_str().as_bytes()];
        read_all_pages(self, Table::HsmBackups, &leading)
    }

    fn hsm_backup_part(
        &self,
        content: &[u8; 16],
        part: u32,
    ) -> Result<Option<Stored<HsmBackupPartRecord>>, Failure> {
        self.read(&part_store_name(content, part))
    }

    fn hsm_head(&self, storage_id: &[u8; 16]) -> Result<Option<Stored<HsmHeadRecord>>, Failure> {
        self.read(&head_store_name(storage_id))
    }

    fn hsm_record(
        &self,
        storage_id: &[u8; 16],
        number: u64,
    ) -> Result<Option<Stored<HsmRecord>>, Failure> {
        self.read(&record_store_name(storage_id, number))
    }

    fn list_hsm_records(
        &self,
        storage_id: &[u8; 16],
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<Stored<HsmRecord>>, Failure> {
        self.list_stored(Table::HsmRecords, &[storage_id], after, limit)
    }
}

fn read_all_pages<R: Record>(
    records: &Repository,
    table: Table,
    leading: &[&[u8]],
) -> Result<Vec<Stored<R>>, Failure> {
    let (mut all, mut after) = (Vec::new(), None);
    loop {
        let page = records.list_stored(table, leading, after.as_ref(), PAGE_SIZE)?;
        all.extend(page.records);
        after = page.next;
        if after.is_none() {
            return Ok(all);
        }
    }
}

/// Writes CloudHSM's records.
pub(crate) trait HsmWrites {
    /// Writes a cluster.
    fn put_hsm_cluster(self, expect: Expect, record: &HsmClusterRecord) -> Self;

    /// Deletes a cluster.
    fn delete_hsm_cluster(self, cluster: &Stored<HsmClusterRecord>) -> Self;

    /// Writes a backup.
    fn put_hsm_backup(self, expect: Expect, record: &HsmBackupRecord) -> Self;

    /// Deletes a backup.
    fn delete_hsm_backup(self, backup: &Stored<HsmBackupRecord>) -> Self;

    /// Writes one part of a backup's content.
    fn create_hsm_backup_part(
        self,
        content: &[u8; 16],
        part: u32,
        record: &HsmBackupPartRecord,
    ) -> Self;

    /// Deletes one part of a backup's content.
    fn delete_hsm_backup_part(self, content: &[u8; 16], part: u32, version: u64) -> Self;

    /// Writes the head of a cluster's records.
    fn put_hsm_head(self, storage_id: &[u8; 16], expect: Expect, head: &HsmHeadRecord) -> Self;

    /// Deletes the head of a cluster's records.
    fn delete_hsm_head(self, storage_id: &[u8; 16], version: u64) -> Self;

    /// Writes a record of a cluster.
    fn put_hsm_record(self, storage_id: &[u8; 16], expect: Expect, record: &HsmRecord) -> Self;

    /// Deletes a record of a cluster.
    fn delete_hsm_record(self, storage_id: &[u8; 16], number: u64, version: u64) -> Self;
}

impl HsmWrites for Changes {
    fn put_hsm_cluster(self, expect: Expect, record: &HsmClusterRecord) -> Self {
        let name = ResourceName::of_cluster(record).store_name(Table::HsmClusters);
        self.put(name, expect, record)
    }

    fn delete_hsm_cluster(self, cluster: &Stored<HsmClusterRecord>) -> Self {
        let name = ResourceName::of_cluster(&cluster.record).store_name(Table::HsmClusters);
        self.delete(name, cluster.version)
    }

    fn put_hsm_backup(self, expect: Expect, record: &HsmBackupRecord) -> Self {
        let name = ResourceName::of_backup(record).store_name(Table::HsmBackups);
        self.put(name, expect, record)
    }

    fn delete_hsm_backup(self, backup: &Stored<HsmBackupRecord>) -> Self {
        let name = ResourceName::of_backup(&backup.record).store_name(Table::HsmBackups);
        self.delete(name, backup.version)
    }

    fn create_hsm_backup_part(
        self,
        content: &[u8; 16],
        part: u32,
        record: &HsmBackupPartRecord,
    ) -> Self {
        self.put(part_store_name(content, part), Expect::Absent, record)
    }

    fn delete_hsm_backup_part(self, content: &[u8; 16], part: u32, version: u64) -> Self {
        self.delete(part_store_name(content, part), version)
    }

    fn put_hsm_head(self, storage_id: &[u8; 16], expect: Expect, head: &HsmHeadRecord) -> Self {
        self.put(head_store_name(storage_id), expect, head)
    }

    fn delete_hsm_head(self, storage_id: &[u8; 16], version: u64) -> Self {
        self.delete(head_store_name(storage_id), version)
    }

    fn put_hsm_record(self, storage_id: &[u8; 16], expect: Expect, record: &HsmRecord) -> Self {
        self.put(record_store_name(storage_id, record.number), expect, record)
    }

    fn delete_hsm_record(self, storage_id: &[u8; 16], number: u64, version: u64) -> Self {
        self.delete(record_store_name(storage_id, number), version)
    }
}

fn head_store_name(storage_id: &[u8; 16]) -> Name {
    Name::new(Table::HsmHeads, &[storage_id])
}

pub(crate) fn record_store_name(storage_id: &[u8; 16], number: u64) -> Name {
    Name::new(Table::HsmRecords, &[storage_id, &number.to_be_bytes()])
}

fn part_store_name(content: &[u8; 16], part: u32) -> Name {
    Name::new(Table::HsmBackupParts, &[content, &part.to_be_bytes()])
}
