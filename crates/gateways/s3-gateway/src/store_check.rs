//! Verifies that this gateway uses the same store as the gateways of the other nodes. The service
//! compares the store's name on every message; this proves that the name leads to the same buckets.

use strongroom_aws::s3::admission::{Bucket, CheckStore, ClaimStore, StoreCheck};
use strongroom_aws::s3::{Code, Error};
use strongroom_aws::text::s3 as text;

use crate::gateway::Gateway;
use crate::store::StoreError;

/// The buckets that the service names may be deleted before they are looked up, and another gateway
/// may record its store first.
const ATTEMPTS_MAX: usize = 2;

/// The result of [`Gateway::claim_store`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Claim {
    /// The gateway may use its store.
    Accepted,
    /// The cluster uses another store. The text gives the cause and remedy to the operator.
    Refused(String),
}

impl Gateway {
    /// Checks the store, and records it if this is a cluster's first gateway.
    ///
    /// # Errors
    /// If the service or the store cannot be reached.
    pub async fn claim_store(&self) -> Result<Claim, StoreError> {
        let mut outcome = Ok(Claim::Accepted);
        for _ in (0..ATTEMPTS_MAX).filter(|_| self.service.names_store()) {
            outcome = self.try_claim().await;
            if matches!(outcome, Ok(Claim::Accepted)) {
                break;
            }
        }
        outcome
    }

    /// Fails unless the gateway may create, delete or reconfigure buckets in its store.
    pub(crate) async fn require_shared_store(&self) -> Result<(), StoreError> {
        let Claim::Refused(reason) = self.claim_store().await? else {
            return Ok(());
        };
        tracing::error!(reason, "refusing to change a bucket");
        let error = Error::new(Code::ServiceUnavailable, text::OTHER_STORE);
        Err(StoreError::Client(error))
    }

    async fn try_claim(&self) -> Result<Claim, StoreError> {
        let (buckets, is_proof) = match self.service.call(&CheckStore {}).await {
            Ok(StoreCheck::Accepted { buckets, is_proof }) => (buckets, is_proof),
            Ok(StoreCheck::Refused(reason)) => return Ok(Claim::Refused(reason)),
            Err(error) => return Err(StoreError::Client(error)),
        };
        let found = self.find_any(&buckets).await?;
        if is_proof && found.is_none() {
            let names: Vec<_> = buckets.into_iter().map(|bucket| bucket.name).collect();
            return Ok(Claim::Refused(format!(
                "this store does not hold the cluster's buckets ({}); use the store that has them \
                 or, if they are lost, run `strongroom s3 forget-store`",
                names.join(", ")
            )));
        }
        let claimed = self.service.call(&ClaimStore { found }).await;
        claimed.map(|_| Claim::Accepted).map_err(StoreError::Client)
    }

    async fn find_any(&self, buckets: &[Bucket]) -> Result<Option<Bucket>, StoreError> {
        let mut outcome = Ok(None);
        for bucket in buckets {
            match self.store.find_bucket(bucket).await {
                Ok(()) => return Ok(Some(bucket.clone())),
                Err(StoreError::NoSuchBucket | StoreError::ForeignBucket) => {}
                Err(error) => outcome = Err(error),
            }
        }
        outcome
    }
}
