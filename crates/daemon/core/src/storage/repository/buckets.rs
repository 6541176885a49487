//! Stores S3 buckets, and caches them with their compiled policies, because every object request
//! needs its bucket's policy. The index of an account's buckets is updated in the same commit as
//! the bucket.

use std::sync::Arc;

use strongroom_base::id::AccountId;
use strongroom_store::{Cursor, Expect, Name, Table};

use super::counts::Change;
use super::{Changes, Invalidation, Listed, Repository, cached};
use crate::failure::Failure;
use crate::storage::buckets::Bucket;
use crate::storage::records::{BucketRecord, OwnedBucketRecord};

impl Repository {
    /// Returns the bucket with this name in any account, if it exists.
    pub fn bucket(&self, name: &str) -> Result<Option<Arc<Bucket>>, Failure> {
        cached(&self.buckets, &name.to_owned(), || {
            let found = self.read::<BucketRecord>(&store_name(name))?;
            found.map(Bucket::load).transpose()
        })
    }

    /// Lists the buckets of an account, in arbitrary order.
    pub fn list_owned_buckets(
        &self,
        account: &AccountId,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<OwnedBucketRecord>, Failure> {
        let leading = [account.as_str().as_bytes()];
        self.list(Table::OwnedBuckets, &leading, after, limit)
    }
}

impl Changes {
    /// Writes a new bucket.
    pub fn create_bucket(mut self, record: &BucketRecord) -> Self {
        let counted = (record.account, Table::OwnedBuckets);
        self.recounted.push((counted, Change::Created));
        let owned = OwnedBucketRecord {
            name: record.name.clone(),
            region: record.region.clone(),
            created: record.created,
        };
        self.put(owned_store_name(record), Expect::Absent, &owned)
            .put_bucket(Expect::Absent, record)
    }

    /// Writes a bucket.
    pub fn put_bucket(self, expect: Expect, record: &BucketRecord) -> Self {
        self.put(store_name(&record.name), expect, record)
            .touching(Invalidation::Bucket(record.name.clone()))
    }

    /// Deletes a bucket.
    pub fn delete_bucket(mut self, bucket: &Bucket) -> Self {
        let record = &bucket.record;
        let counted = (record.account, Table::OwnedBuckets);
        self.recounted.push((counted, Change::Deleted));
        self.delete(owned_store_name(record), 1)
            .delete(store_name(&record.name), bucket.version)
            .touching(Invalidation::Bucket(record.name.clone()))
    }
}

fn store_name(name: &str) -> Name {
    Name::new(Table::Buckets, &[name.as_bytes()])
}

fn owned_store_name(record: &BucketRecord) -> Name {
    let account = record.account.as_str().as_bytes();
    Name::new(Table::OwnedBuckets, &[account, record.name.as_bytes()])
}
