//! ProtectCluster and UnprotectCluster of Strongroom's own API. `guards` decides which calls a
//! protection covers. The supervisor of each HSM passes it on to that HSM.

use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::{ClusterProtectionRequest, ProtectionResponse};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::protection::Protection;
use strongroom_core::storage::repository::Changes;

use crate::records::ClusterStage;
use crate::{authorization, cluster, lock_clusters, name};

/// Protects a cluster and all of its backups.
pub struct ProtectCluster;

impl Operation for ProtectCluster {
    type Input = ClusterProtectionRequest;
    type Output = ProtectionResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authorization::target(input.cluster_id.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (_guard, request) = lock_clusters(request).await?;
        let (call, id) = (request.call(), request.input().cluster_id.as_str());
        let (records, arn) = (&call.core.records, name(call, id).arn());
        let stage = cluster(call, id)?.record.stage;
        if matches!(stage, ClusterStage::Deleting | ClusterStage::Zeroized) {
            let text = format!(
                "{id} is being deleted, or is zeroized. Create a cluster from its backup, and \
                 protect that one."
            );
            return Err(refuse_with(KmsException::Validation, text));
        }
        let protection = Protection::of(records, call.caller.account, id)?;
        if let Some(changes) = protection.begin(records, arn.clone(), request.env().clock.now())? {
            call.note_resource(arn.clone());
            request.commit(changes).await?;
        }
        Ok(ProtectionResponse { arn: arn.into() })
    }
}

/// Ends the protection of a cluster, which need no longer exist. That needs approval.
pub struct UnprotectCluster;

impl Operation for UnprotectCluster {
    type Input = ClusterProtectionRequest;
    type Output = ProtectionResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authorization::target(input.cluster_id.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, id) = (request.call(), request.input().cluster_id.as_str());
        let arn = name(call, id).arn();
        let protection = Protection::of(&call.core.records, call.caller.account, id)?;
        if protection.is_on() {
            call.note_resource(arn.clone());
            request.commit(protection.end(Changes::default())).await?;
        } else {
            // A mistyped ID must not look like a success.
            cluster(call, id)?;
        }
        Ok(ProtectionResponse { arn: arn.into() })
    }
}
