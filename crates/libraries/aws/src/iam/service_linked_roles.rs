//! Roles that belong to services of AWS.

use super::{ArnType, GroupNameType, Role, RoleDescriptionType, RoleNameType};
use crate::patterns::is_name;
use crate::shape::OperationModel;
use crate::{enumeration, list, structure, text};

pub(super) const OPERATIONS: &[OperationModel] = &[
    OperationModel::new::<CreateServiceLinkedRoleRequest, CreateServiceLinkedRoleResponse>(
        "CreateServiceLinkedRole",
    ),
    OperationModel::new::<DeleteServiceLinkedRoleRequest, DeleteServiceLinkedRoleResponse>(
        "DeleteServiceLinkedRole",
    ),
    OperationModel::new::<
        GetServiceLinkedRoleDeletionStatusRequest,
        GetServiceLinkedRoleDeletionStatusResponse,
    >("GetServiceLinkedRoleDeletionStatus"),
];

text!(CustomSuffixType, 1..=64, r"[\w+=,.@-]+", is_name);
text!(DeletionTaskIdType, 1..=1000);
text!(ReasonType, 0..=1000);
text!(RegionNameType, 1..=100);

enumeration!(DeletionTaskStatusType {
    Succeeded = "SUCCEEDED",
    InProgress = "IN_PROGRESS",
    Failed = "FAILED",
    NotStarted = "NOT_STARTED",
});

list!(ArnListType of ArnType);
list!(RoleUsageListType of RoleUsageType);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CreateServiceLinkedRoleRequest {
        aws_service_name: GroupNameType = "AWSServiceName", required;
        description: RoleDescriptionType = "Description";
        custom_suffix: CustomSuffixType = "CustomSuffix";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CreateServiceLinkedRoleResponse {
        role: Role = "Role";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeleteServiceLinkedRoleRequest {
        role_name: RoleNameType = "RoleName", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeleteServiceLinkedRoleResponse {
        deletion_task_id: DeletionTaskIdType = "DeletionTaskId", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetServiceLinkedRoleDeletionStatusRequest {
        deletion_task_id: DeletionTaskIdType = "DeletionTaskId", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetServiceLinkedRoleDeletionStatusResponse {
        status: DeletionTaskStatusType = "Status", required;
        reason: DeletionTaskFailureReasonType = "Reason";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DeletionTaskFailureReasonType {
        reason: ReasonType = "Reason";
        role_usage_list: RoleUsageListType = "RoleUsageList";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    RoleUsageType {
        region: RegionNameType = "Region";
        resources: ArnListType = "Resources";
    }
}
