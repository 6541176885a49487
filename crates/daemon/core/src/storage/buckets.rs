//! The in-memory form of an S3 bucket, with its compiled policy and its public status.

use strongroom_base::id::Region;
use strongroom_policy::bucket::is_public;
use strongroom_policy::{CompiledPolicy, Grammar, Policy};

use crate::failure::{Failure, Unreadable};
use crate::storage::records::{BucketRecord, Stored};

pub struct Bucket {
    /// The version of the record, which a commit must expect.
    pub version: u64,
    pub record: BucketRecord,
    /// Its policy, if it has one.
    pub policy: Option<CompiledPolicy>,
    /// Whether its policy grants public access.
    pub is_public: bool,
}

impl Bucket {
    /// Builds a bucket from its record, and compiles its policy.
    pub(super) fn load(stored: Stored<BucketRecord>) -> Result<Self, Failure> {
        let document = stored.record.policy.as_deref();
        let policy = document.map(|document| Policy::parse_stored(document, Grammar::Key));
        let policy = policy.transpose().map_err(|_| Unreadable)?;
        Ok(Self {
            is_public: policy.as_ref().is_some_and(is_public),
            policy: policy.as_ref().map(CompiledPolicy::new),
            version: stored.version,
            record: stored.record,
        })
    }

    /// Returns the ARN of the bucket.
    pub fn arn(&self) -> String {
        bucket_arn(&self.record.region, &self.record.name)
    }

    /// Returns whether access is limited to the owning account and to services, because the bucket
    /// is public and has `RestrictPublicBuckets` set.
    pub fn is_restricted(&self) -> bool {
        let blocked = self.record.public_access;
        self.is_public && blocked.is_some_and(|blocked| blocked.restricts_bucket)
    }
}

/// Returns the ARN of a bucket, which contains neither a Region nor an account.
pub fn bucket_arn(region: &Region, name: &str) -> String {
    format!("arn:{}:s3:::{name}", region.partition())
}
