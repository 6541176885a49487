//! Replicas in other Regions and accounts.

use super::{
    AddReplicaRegionListType, BooleanType, RegionType, ReplicationStatusListType, RoleARNType,
    SecretARNType, SecretIdType, StatusType,
};
use crate::{enumeration, list, structure};

enumeration!(ReplicaRestrictionType {
    SameOrg = "SameOrg",
    NoRestriction = "NoRestriction",
});
list!(RemoveReplicaRegionListType of RegionType, 1..);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ReplicateSecretToRegionsRequest {
        secret_id: SecretIdType = "SecretId", required;
        add_replica_regions: AddReplicaRegionListType = "AddReplicaRegions", required;
        force_overwrite_replica_secret: BooleanType = "ForceOverwriteReplicaSecret";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ReplicateSecretToRegionsResponse {
        arn: SecretARNType = "ARN";
        replication_status: ReplicationStatusListType = "ReplicationStatus";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RemoveRegionsFromReplicationRequest {
        secret_id: SecretIdType = "SecretId", required;
        remove_replica_regions: RemoveReplicaRegionListType = "RemoveReplicaRegions", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    RemoveRegionsFromReplicationResponse {
        arn: SecretARNType = "ARN";
        replication_status: ReplicationStatusListType = "ReplicationStatus";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    StopReplicationToReplicaRequest {
        secret_id: SecretIdType = "SecretId", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    StopReplicationToReplicaResponse {
        arn: SecretARNType = "ARN";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    AssociateCrossAccountReplicaRequest {
        secret_id: SecretIdType = "SecretId", required;
        cross_account_replica_arn: SecretARNType = "CrossAccountReplicaARN", required;
        replica_restriction: ReplicaRestrictionType = "ReplicaRestriction";
        replication_role_arn: RoleARNType = "ReplicationRoleARN";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    AssociateCrossAccountReplicaResponse {
        arn: SecretARNType = "ARN";
        cross_account_replica_arn: SecretARNType = "CrossAccountReplicaARN";
        replication_status: StatusType = "ReplicationStatus";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DisassociateCrossAccountReplicaRequest {
        secret_id: SecretIdType = "SecretId", required;
        cross_account_replica_arn: SecretARNType = "CrossAccountReplicaARN", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DisassociateCrossAccountReplicaResponse {
        arn: SecretARNType = "ARN";
        cross_account_replica_arn: SecretARNType = "CrossAccountReplicaARN";
    }
}
