//! A bucket of S3 with its policy compiled, as it is kept in memory, and whether that policy makes it public.

use strongroom_base::id::Region;
use strongroom_policy::bucket::is_public;
use strongroom_policy::{CompiledPolicy, Grammar, Policy};

use crate::failure::{Failure, Unreadable};
use crate::storage::records::{BucketRecord, Stored};

/// A bucket.
pub struct Bucket {
    /// The version of its record, which a change must rely on.
    pub version: u64,
    /// Its record.
    pub record: BucketRecord,
    /// Its policy, if it has one.
    pub policy: Option<CompiledPolicy>,
    /// Whether its policy lets in everybody.
    pub is_public: bool,
}

impl Bucket {
    /// The bucket that a record describes.
    pub(super) fn load(stored: Stored<BucketRecord>) -> Result<Self, Failure> {
        let document = stored.record.policy.as_deref();
        let policy = document.map(|document| Policy::parse_kept(document, Grammar::Key));
        let policy = policy.transpose().map_err(|_| Unreadable)?;
        Ok(Self {
            is_public: policy.as_ref().is_some_and(is_public),
            policy: policy.as_ref().map(CompiledPolicy::new),
            version: stored.version,
            record: stored.record,
        })
    }

    /// Its ARN.
    pub fn arn(&self) -> String {
        bucket_arn(&self.record.region, &self.record.name)
    }

    /// Whether only its own account, and services, have access: it is public and may not be.
    pub fn is_restricted(&self) -> bool {
        let blocked = self.record.public_access;
        self.is_public && blocked.is_some_and(|blocked| blocked.restricts_bucket)
    }
}

/// The ARN of a bucket, which names neither Region nor account.
pub fn bucket_arn(region: &Region, name: &str) -> String {
    format!("arn:{}:s3:::{name}", region.partition())
}
