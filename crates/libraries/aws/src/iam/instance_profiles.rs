//! Instance profiles: what hands a role to a machine.

use super::{
    BooleanType, InstanceProfile, InstanceProfileListType, InstanceProfileNameType, MarkerType,
    MaxItemsType, PathPrefixType, PathType, ResponseMarkerType, RoleNameType, TagKeyListType,
    TagListType,
};
use crate::shape::{NoOutput, OperationModel};
use crate::structure;

pub(super) const OPERATIONS: &[OperationModel] = &[
    OperationModel::new::<AddRoleToInstanceProfileRequest, NoOutput>("AddRoleToInstanceProfile"),
    OperationModel::new::<CreateInstanceProfileRequest, CreateInstanceProfileResponse>(
        "CreateInstanceProfile",
    ),
    OperationModel::new::<DeleteInstanceProfileRequest, NoOutput>("DeleteInstanceProfile"),
    OperationModel::new::<GetInstanceProfileRequest, GetInstanceProfileResponse>(
        "GetInstanceProfile",
    ),
    OperationModel::new::<ListInstanceProfileTagsRequest, ListInstanceProfileTagsResponse>(
        "ListInstanceProfileTags",
    ),
    OperationModel::new::<ListInstanceProfilesRequest, ListInstanceProfilesResponse>(
        "ListInstanceProfiles",
    ),
    OperationModel::new::<ListInstanceProfilesForRoleRequest, ListInstanceProfilesForRoleResponse>(
        "ListInstanceProfilesForRole",
    ),
    OperationModel::new::<RemoveRoleFromInstanceProfileRequest, NoOutput>(
        "RemoveRoleFromInstanceProfile",
    ),
    OperationModel::new::<TagInstanceProfileRequest, NoOutput>("TagInstanceProfile"),
    OperationModel::new::<UntagInstanceProfileRequest, NoOutput>("UntagInstanceProfile"),
];

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CreateInstanceProfileRequest {
        instance_profile_name: InstanceProfileNameType = "InstanceProfileName", required;
        path: PathType = "Path";
        tags: TagListType = "Tags";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CreateInstanceProfileResponse {
        instance_profile: InstanceProfile = "InstanceProfile", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetInstanceProfileRequest {
        instance_profile_name: InstanceProfileNameType = "InstanceProfileName", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetInstanceProfileResponse {
        instance_profile: InstanceProfile = "InstanceProfile", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeleteInstanceProfileRequest {
        instance_profile_name: InstanceProfileNameType = "InstanceProfileName", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListInstanceProfilesRequest {
        path_prefix: PathPrefixType = "PathPrefix";
        marker: MarkerType = "Marker";
        max_items: MaxItemsType = "MaxItems";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListInstanceProfilesResponse {
        instance_profiles: InstanceProfileListType = "InstanceProfiles", required;
        is_truncated: BooleanType = "IsTruncated";
        marker: ResponseMarkerType = "Marker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListInstanceProfilesForRoleRequest {
        role_name: RoleNameType = "RoleName", required;
        marker: MarkerType = "Marker";
        max_items: MaxItemsType = "MaxItems";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListInstanceProfilesForRoleResponse {
        instance_profiles: InstanceProfileListType = "InstanceProfiles", required;
        is_truncated: BooleanType = "IsTruncated";
        marker: ResponseMarkerType = "Marker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    AddRoleToInstanceProfileRequest {
        instance_profile_name: InstanceProfileNameType = "InstanceProfileName", required;
        role_name: RoleNameType = "RoleName", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RemoveRoleFromInstanceProfileRequest {
        instance_profile_name: InstanceProfileNameType = "InstanceProfileName", required;
        role_name: RoleNameType = "RoleName", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    TagInstanceProfileRequest {
        instance_profile_name: InstanceProfileNameType = "InstanceProfileName", required;
        tags: TagListType = "Tags", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    UntagInstanceProfileRequest {
        instance_profile_name: InstanceProfileNameType = "InstanceProfileName", required;
        tag_keys: TagKeyListType = "TagKeys", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListInstanceProfileTagsRequest {
        instance_profile_name: InstanceProfileNameType = "InstanceProfileName", required;
        marker: MarkerType = "Marker";
        max_items: MaxItemsType = "MaxItems";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListInstanceProfileTagsResponse {
        tags: TagListType = "Tags", required;
        is_truncated: BooleanType = "IsTruncated";
        marker: ResponseMarkerType = "Marker";
    }
}
