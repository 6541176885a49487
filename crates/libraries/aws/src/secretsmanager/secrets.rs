//! Creating, describing, listing, tagging and deleting secrets.

use super::{
    AddReplicaRegionListType, BooleanType, ClientRequestTokenType,
    ExternalSecretRotationMetadataType, FiltersListType, KmsKeyIdType, LastAccessedDateType,
    MaxResultsType, NameType, NextTokenType, RegionType, ReplicationStatusListType, RoleARNType,
    RotationLambdaARNType, RotationRulesType, SecretARNType, SecretBinaryType, SecretIdType,
    SecretNameType, SecretStringType, SecretVersionIdType, SecretVersionStagesType,
    StatusMessageType, StatusType,
};
use crate::{boolean, enumeration, integer, list, map, structure, text, timestamp};

boolean!(RotationEnabledType);
enumeration!(SortByType {
    CreatedDate = "created-date",
    LastAccessedDate = "last-accessed-date",
    LastChangedDate = "last-changed-date",
    Name = "name",
});
enumeration!(SortOrderType {
    Asc = "asc",
    Desc = "desc",
});
integer!(RecoveryWindowInDaysType);
text!(DescriptionType, 0..=2048);
text!(MedeaTypeType, 0..=256);
text!(OwningServiceType, 1..=128);
text!(TagKeyType, 1..=128);
text!(TagValueType, 0..=256);
timestamp!(DeletedDateType);
timestamp!(DeletionDateType);
timestamp!(LastChangedDateType);
timestamp!(LastRotatedDateType);
timestamp!(NextRotationDateType);
timestamp!(TimestampType);
list!(CrossAccountReplicaListType of CrossAccountReplicaEntry, 1..=100);
list!(SecretListType of SecretListEntry);
list!(TagKeyListType of TagKeyType);
list!(TagListType of Tag);
map!(SecretVersionsToStagesMapType, SecretVersionIdType => SecretVersionStagesType);

structure! {
    CreateSecretRequest {
        name: NameType = "Name", required;
        client_request_token: ClientRequestTokenType = "ClientRequestToken";
        description: DescriptionType = "Description";
        kms_key_id: KmsKeyIdType = "KmsKeyId";
        secret_binary: SecretBinaryType = "SecretBinary";
        secret_string: SecretStringType = "SecretString";
        tags: TagListType = "Tags";
        add_replica_regions: AddReplicaRegionListType = "AddReplicaRegions";
        force_overwrite_replica_secret: BooleanType = "ForceOverwriteReplicaSecret";
        kind: MedeaTypeType = "Type";
        cross_account_primary_arn: SecretARNType = "CrossAccountPrimaryARN";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    Tag {
        key: TagKeyType = "Key";
        value: TagValueType = "Value";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CreateSecretResponse {
        arn: SecretARNType = "ARN";
        name: SecretNameType = "Name";
        version_id: SecretVersionIdType = "VersionId";
        replication_status: ReplicationStatusListType = "ReplicationStatus";
    }
}

structure! {
    UpdateSecretRequest {
        secret_id: SecretIdType = "SecretId", required;
        client_request_token: ClientRequestTokenType = "ClientRequestToken";
        description: DescriptionType = "Description";
        kms_key_id: KmsKeyIdType = "KmsKeyId";
        secret_binary: SecretBinaryType = "SecretBinary";
        secret_string: SecretStringType = "SecretString";
        kind: MedeaTypeType = "Type";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    UpdateSecretResponse {
        arn: SecretARNType = "ARN";
        name: SecretNameType = "Name";
        version_id: SecretVersionIdType = "VersionId";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DescribeSecretRequest {
        secret_id: SecretIdType = "SecretId", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DescribeSecretResponse {
        arn: SecretARNType = "ARN";
        name: SecretNameType = "Name";
        kind: MedeaTypeType = "Type";
        description: DescriptionType = "Description";
        kms_key_id: KmsKeyIdType = "KmsKeyId";
        rotation_enabled: RotationEnabledType = "RotationEnabled";
        rotation_lambda_arn: RotationLambdaARNType = "RotationLambdaARN";
        rotation_rules: RotationRulesType = "RotationRules";
        external_secret_rotation_metadata: ExternalSecretRotationMetadataType = "ExternalSecretRotationMetadata";
        external_secret_rotation_role_arn: RoleARNType = "ExternalSecretRotationRoleArn";
        last_rotated_date: LastRotatedDateType = "LastRotatedDate";
        last_changed_date: LastChangedDateType = "LastChangedDate";
        last_accessed_date: LastAccessedDateType = "LastAccessedDate";
        deleted_date: DeletedDateType = "DeletedDate";
        next_rotation_date: NextRotationDateType = "NextRotationDate";
        tags: TagListType = "Tags";
        version_ids_to_stages: SecretVersionsToStagesMapType = "VersionIdsToStages";
        owning_service: OwningServiceType = "OwningService";
        created_date: TimestampType = "CreatedDate";
        primary_region: RegionType = "PrimaryRegion";
        replication_status: ReplicationStatusListType = "ReplicationStatus";
        cross_account_primary: CrossAccountPrimaryType = "CrossAccountPrimary";
        cross_account_replicas: CrossAccountReplicaListType = "CrossAccountReplicas";
        // Not in AWS's model, so its SDKs ignore it.
        deletion_date: DeletionDateType = "DeletionDate";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CrossAccountPrimaryType {
        primary_secret_arn: SecretARNType = "PrimarySecretARN";
        replication_status: StatusType = "ReplicationStatus";
        status_message: StatusMessageType = "StatusMessage";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CrossAccountReplicaEntry {
        replica_secret_arn: SecretARNType = "ReplicaSecretARN";
        replication_role_arn: RoleARNType = "ReplicationRoleARN";
        replication_status: StatusType = "ReplicationStatus";
        status_message: StatusMessageType = "StatusMessage";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListSecretsRequest {
        include_planned_deletion: BooleanType = "IncludePlannedDeletion";
        max_results: MaxResultsType = "MaxResults";
        next_token: NextTokenType = "NextToken";
        filters: FiltersListType = "Filters";
        sort_order: SortOrderType = "SortOrder";
        sort_by: SortByType = "SortBy";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListSecretsResponse {
        secret_list: SecretListType = "SecretList";
        next_token: NextTokenType = "NextToken";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    SecretListEntry {
        arn: SecretARNType = "ARN";
        name: SecretNameType = "Name";
        kind: MedeaTypeType = "Type";
        description: DescriptionType = "Description";
        kms_key_id: KmsKeyIdType = "KmsKeyId";
        rotation_enabled: RotationEnabledType = "RotationEnabled";
        rotation_lambda_arn: RotationLambdaARNType = "RotationLambdaARN";
        rotation_rules: RotationRulesType = "RotationRules";
        external_secret_rotation_metadata: ExternalSecretRotationMetadataType = "ExternalSecretRotationMetadata";
        external_secret_rotation_role_arn: RoleARNType = "ExternalSecretRotationRoleArn";
        last_rotated_date: LastRotatedDateType = "LastRotatedDate";
        last_changed_date: LastChangedDateType = "LastChangedDate";
        last_accessed_date: LastAccessedDateType = "LastAccessedDate";
        deleted_date: DeletedDateType = "DeletedDate";
        next_rotation_date: NextRotationDateType = "NextRotationDate";
        tags: TagListType = "Tags";
        secret_versions_to_stages: SecretVersionsToStagesMapType = "SecretVersionsToStages";
        owning_service: OwningServiceType = "OwningService";
        created_date: TimestampType = "CreatedDate";
        primary_region: RegionType = "PrimaryRegion";
        // Not in AWS's model, so its SDKs ignore it.
        deletion_date: DeletionDateType = "DeletionDate";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeleteSecretRequest {
        secret_id: SecretIdType = "SecretId", required;
        recovery_window_in_days: RecoveryWindowInDaysType = "RecoveryWindowInDays";
        force_delete_without_recovery: BooleanType = "ForceDeleteWithoutRecovery";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DeleteSecretResponse {
        arn: SecretARNType = "ARN";
        name: SecretNameType = "Name";
        deletion_date: DeletionDateType = "DeletionDate";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RestoreSecretRequest {
        secret_id: SecretIdType = "SecretId", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    RestoreSecretResponse {
        arn: SecretARNType = "ARN";
        name: SecretNameType = "Name";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    TagResourceRequest {
        secret_id: SecretIdType = "SecretId", required;
        tags: TagListType = "Tags", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    UntagResourceRequest {
        secret_id: SecretIdType = "SecretId", required;
        tag_keys: TagKeyListType = "TagKeys", required;
    }
}
