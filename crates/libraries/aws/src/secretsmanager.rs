//! The shapes of AWS Secrets Manager, version 2017-10-17, with the names and constraints of
//! botocore's model. They contain no Strongroom logic.

use crate::shape::{NoOutput, OperationModel};

mod common;
mod patterns;
mod policies;
mod replicas;
mod rotation;
mod secrets;
mod values;

pub use common::*;
pub use policies::*;
pub use replicas::*;
pub use rotation::*;
pub use secrets::*;
pub use values::*;

/// The prefix of X-Amz-Target.
pub const TARGET_PREFIX: &str = "secretsmanager";

/// Every operation of the API.
pub const OPERATIONS: &[OperationModel] = &[
    OperationModel::new::<AssociateCrossAccountReplicaRequest, AssociateCrossAccountReplicaResponse>(
        "AssociateCrossAccountReplica",
    ),
    OperationModel::new::<BatchGetSecretValueRequest, BatchGetSecretValueResponse>(
        "BatchGetSecretValue",
    ),
    OperationModel::new::<CancelRotateSecretRequest, CancelRotateSecretResponse>(
        "CancelRotateSecret",
    ),
    OperationModel::new::<CreateSecretRequest, CreateSecretResponse>("CreateSecret"),
    OperationModel::new::<DeleteResourcePolicyRequest, DeleteResourcePolicyResponse>(
        "DeleteResourcePolicy",
    ),
    OperationModel::new::<DeleteSecretRequest, DeleteSecretResponse>("DeleteSecret"),
    OperationModel::new::<DescribeSecretRequest, DescribeSecretResponse>("DescribeSecret"),
    OperationModel::new::<
        DisassociateCrossAccountReplicaRequest,
        DisassociateCrossAccountReplicaResponse,
    >("DisassociateCrossAccountReplica"),
    OperationModel::new::<GetRandomPasswordRequest, GetRandomPasswordResponse>("GetRandomPassword"),
    OperationModel::new::<GetResourcePolicyRequest, GetResourcePolicyResponse>("GetResourcePolicy"),
    OperationModel::new::<GetSecretValueRequest, GetSecretValueResponse>("GetSecretValue"),
    OperationModel::new::<ListResourcePoliciesRequest, ListResourcePoliciesResponse>(
        "ListResourcePolicies",
    ),
    OperationModel::new::<ListSecretVersionIdsRequest, ListSecretVersionIdsResponse>(
        "ListSecretVersionIds",
    ),
    OperationModel::new::<ListSecretsRequest, ListSecretsResponse>("ListSecrets"),
    OperationModel::new::<PutResourcePolicyRequest, PutResourcePolicyResponse>("PutResourcePolicy"),
    OperationModel::new::<PutSecretValueRequest, PutSecretValueResponse>("PutSecretValue"),
    OperationModel::new::<RemoveRegionsFromReplicationRequest, RemoveRegionsFromReplicationResponse>(
        "RemoveRegionsFromReplication",
    ),
    OperationModel::new::<ReplicateSecretToRegionsRequest, ReplicateSecretToRegionsResponse>(
        "ReplicateSecretToRegions",
    ),
    OperationModel::new::<RestoreSecretRequest, RestoreSecretResponse>("RestoreSecret"),
    OperationModel::new::<RotateSecretRequest, RotateSecretResponse>("RotateSecret"),
    OperationModel::new::<StopReplicationToReplicaRequest, StopReplicationToReplicaResponse>(
        "StopReplicationToReplica",
    ),
    OperationModel::new::<TagResourceRequest, NoOutput>("TagResource"),
    OperationModel::new::<UntagResourceRequest, NoOutput>("UntagResource"),
    OperationModel::new::<UpdateSecretRequest, UpdateSecretResponse>("UpdateSecret"),
    OperationModel::new::<UpdateSecretVersionStageRequest, UpdateSecretVersionStageResponse>(
        "UpdateSecretVersionStage",
    ),
    OperationModel::new::<ValidateResourcePolicyRequest, ValidateResourcePolicyResponse>(
        "ValidateResourcePolicy",
    ),
];
