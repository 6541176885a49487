//! Verifies that this gateway uses the same store as the gateways of the other nodes. The service
//! compares the store's name on every message; this proves that the name leads to the same buckets.

use strongroom_aws::s3::admission::{Bucket, CheckStore, ClaimStore, StoreCheck};
use strongroom_aws::s3::{Code, Error};
use strongroom_aws::text::s3 as text;

use crate::gateway::Gateway;
use crate::store::StoreError;

/// The buckets that the service names may be deleted before they are looked up.
const ATTEMPTS_MAX: usize = 2;

impl Gateway {
    /// Checks the store at startup, and records it if this is a cluster's first gateway.
    ///
    /// # Errors
    /// A message for the operator if the cluster uses another store. A service or store that cannot
    /// be reached is not an error, because every later request is checked too.
    pub async fn claim_store(&self) -> Result<(), String> {
        if self.store_mismatch().await.is_ok_and(|it| it.is_none()) {
            // Another gateway may be first, which the next check reports.
            let _claimed = self.service.call(&ClaimStore {}).await;
        }
        match self.store_mismatch().await {
            Ok(Some(reason)) => Err(reason),
            Ok(None) | Err(_) => Ok(()),
        }
    }

    /// Fails unless the gateway may create, delete or reconfigure buckets in its store.
    pub(crate) async fn require_shared_store(&self) -> Result<(), StoreError> {
        let Some(reason) = self.store_mismatch().await? else {
            return Ok(());
        };
        tracing::error!(reason, "refusing to change a bucket");
        let error = Error::new(Code::ServiceUnavailable, text::OTHER_STORE);
        Err(StoreError::Client(error))
    }

    /// Returns the cause and remedy if the store is not the cluster's.
    async fn store_mismatch(&self) -> Result<Option<String>, StoreError> {
        if !self.service.names_store() {
            return Ok(None);
        }
        let mut names = Vec::new();
        for _ in 0..ATTEMPTS_MAX {
            let buckets = match self.service.call(&CheckStore {}).await {
                Ok(StoreCheck::Accepted(buckets)) => buckets,
                Ok(StoreCheck::Refused(reason)) => return Ok(Some(reason)),
                // The server is of an earlier release, and so a single machine.
                Err(error) if error.code == Code::MethodNotAllowed => return Ok(None),
                Err(error) => return Err(StoreError::Client(error)),
            };
            if buckets.is_empty() || self.holds_any(&buckets).await? {
                return Ok(None);
            }
            names = buckets.into_iter().map(|bucket| bucket.name).collect();
        }
        Ok(Some(format!(
            "this store does not hold the cluster's buckets ({}); point --store at the store of the \
             other gateways or, if those buckets are lost, run `strongroom s3 forget-store`",
            names.join(", ")
        )))
    }

    async fn holds_any(&self, buckets: &[Bucket]) -> Result<bool, StoreError> {
        let mut outcome = Ok(false);
        for bucket in buckets {
            match self.store.verify_bucket(bucket).await {
                Ok(()) => return Ok(true),
                Err(StoreError::NoSuchBucket | StoreError::ForeignBucket) => {}
                Err(error) => outcome = Err(error),
            }
        }
        outcome
    }
}
