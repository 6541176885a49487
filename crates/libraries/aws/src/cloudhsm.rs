//! The shapes of AWS CloudHSM V2, version 2017-04-28, with the names and constraints of botocore's
//! model. They contain no Strongroom logic.

use crate::shape::OperationModel;

mod backups;
mod clusters;
mod common;
mod patterns;
mod policies;
mod tags;

pub use backups::*;
pub use clusters::*;
pub use common::*;
pub use policies::*;
pub use tags::*;

/// The prefix of X-Amz-Target, and the service name in the paths of Smithy RPC v2 CBOR.
pub const TARGET_PREFIX: &str = "BaldrApiService";
/// The input member with which CreateCluster fails unless that many HSMs could be added to the
/// cluster. AWS has no such member.
pub const PLANNED_HSMS: &str = "PlannedHsms";

/// Every operation of the API.
pub const OPERATIONS: &[OperationModel] = &[
    OperationModel::new::<CopyBackupToRegionRequest, CopyBackupToRegionResponse>(
        "CopyBackupToRegion",
    ),
    OperationModel::new::<CreateClusterRequest, CreateClusterResponse>("CreateCluster"),
    OperationModel::new::<CreateHsmRequest, CreateHsmResponse>("CreateHsm"),
    OperationModel::new::<DeleteBackupRequest, DeleteBackupResponse>("DeleteBackup"),
    OperationModel::new::<DeleteClusterRequest, DeleteClusterResponse>("DeleteCluster"),
    OperationModel::new::<DeleteHsmRequest, DeleteHsmResponse>("DeleteHsm"),
    OperationModel::new::<DeleteResourcePolicyRequest, DeleteResourcePolicyResponse>(
        "DeleteResourcePolicy",
    ),
    OperationModel::new::<DescribeBackupsRequest, DescribeBackupsResponse>("DescribeBackups"),
    OperationModel::new::<DescribeClustersRequest, DescribeClustersResponse>("DescribeClusters"),
    OperationModel::new::<GetResourcePolicyRequest, GetResourcePolicyResponse>("GetResourcePolicy"),
    OperationModel::new::<InitializeClusterRequest, InitializeClusterResponse>("InitializeCluster"),
    OperationModel::new::<ListTagsRequest, ListTagsResponse>("ListTags"),
    OperationModel::new::<ModifyBackupAttributesRequest, ModifyBackupAttributesResponse>(
        "ModifyBackupAttributes",
    ),
    OperationModel::new::<ModifyClusterRequest, ModifyClusterResponse>("ModifyCluster"),
    OperationModel::new::<PutResourcePolicyRequest, PutResourcePolicyResponse>("PutResourcePolicy"),
    OperationModel::new::<RestoreBackupRequest, RestoreBackupResponse>("RestoreBackup"),
    OperationModel::new::<TagResourceRequest, TagResourceResponse>("TagResource"),
    OperationModel::new::<UntagResourceRequest, UntagResourceResponse>("UntagResource"),
];

#[cfg(test)]
mod tests;
