//! Shapes that several groups of operations share.

use super::patterns;
use crate::{blob, boolean, enumeration, integer, list, structure, text, timestamp};

blob!(secret SecretBinaryType, 1..=65536);
boolean!(BooleanType);
enumeration!(FilterNameStringType {
    Description = "description",
    Name = "name",
    TagKey = "tag-key",
    TagValue = "tag-value",
    PrimaryRegion = "primary-region",
    OwningService = "owning-service",
    All = "all",
});
enumeration!(StatusType {
    InSync = "InSync",
    Failed = "Failed",
    InProgress = "InProgress",
    Pending = "Pending",
    Detached = "Detached",
});
integer!(AutomaticallyRotateAfterDaysType, 1..=1000);
integer!(MaxResultsType, 1..=100);
text!(ClientRequestTokenType, 32..=64);
text!(DurationType, 2..=3, r"[0-9]+h", patterns::is_duration);
text!(ErrorMessage);
text!(ExternalSecretRotationMetadataItemKeyType, 1..=256);
text!(ExternalSecretRotationMetadataItemValueType, 1..=2048);
text!(
    FilterValueStringType,
    0..=512,
    r"^\!?[a-zA-Z0-9 :_@\/\+\=\.\-\!]*$",
    patterns::is_filter_value
);
text!(KmsKeyIdType, 0..=2048);
text!(NameType, 1..=512);
text!(NextTokenType, 1..=4096);
text!(RegionType, 1..=128, r"^([a-z]+-)+\d+$", patterns::is_region);
text!(RoleARNType, 20..=2048);
text!(RotationLambdaARNType, 0..=2048);
text!(
    ScheduleExpressionType,
    1..=256,
    r"[0-9A-Za-z\(\)#\?\*\-\/, ]+",
    patterns::is_schedule
);
text!(SecretARNType, 20..=2048);
text!(SecretIdType, 1..=2048);
text!(SecretNameType, 1..=256);
text!(SecretVersionIdType, 32..=64);
text!(SecretVersionStageType, 1..=256);
text!(StatusMessageType, 1..=4096);
text!(secret SecretStringType, 1..=65536);
timestamp!(LastAccessedDateType);
list!(AddReplicaRegionListType of ReplicaRegionType, 1..);
list!(ExternalSecretRotationMetadataType of ExternalSecretRotationMetadataItem);
list!(FilterValuesStringList of FilterValueStringType, 1..=10);
list!(FiltersListType of Filter, 0..=10);
list!(ReplicationStatusListType of ReplicationStatusType);
list!(SecretVersionStagesType of SecretVersionStageType, 1..=20);

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    Filter {
        key: FilterNameStringType = "Key";
        values: FilterValuesStringList = "Values";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ReplicaRegionType {
        region: RegionType = "Region";
        kms_key_id: KmsKeyIdType = "KmsKeyId";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ReplicationStatusType {
        region: RegionType = "Region";
        kms_key_id: KmsKeyIdType = "KmsKeyId";
        status: StatusType = "Status";
        status_message: StatusMessageType = "StatusMessage";
        last_accessed_date: LastAccessedDateType = "LastAccessedDate";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    RotationRulesType {
        automatically_after_days: AutomaticallyRotateAfterDaysType = "AutomaticallyAfterDays";
        duration: DurationType = "Duration";
        schedule_expression: ScheduleExpressionType = "ScheduleExpression";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ExternalSecretRotationMetadataItem {
        key: ExternalSecretRotationMetadataItemKeyType = "Key";
        value: ExternalSecretRotationMetadataItemValueType = "Value";
    }
}
