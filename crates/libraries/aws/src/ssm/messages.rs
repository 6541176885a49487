//! Requests and responses.

use super::types::{
    AllowedPattern, Boolean, GetParametersByPathMaxResults, KeyList, MaxResults, NextToken,
    PSParameterName, PSParameterValue, PSParameterVersion, Parameter, ParameterDataType,
    ParameterDescription, ParameterHistoryList, ParameterKeyId, ParameterLabelList, ParameterList,
    ParameterMetadataList, ParameterNameList, ParameterPolicies, ParameterStringFilterList,
    ParameterTier, ParameterType, ParametersFilterList, ResourceId, ResourceTypeForTagging,
    TagList,
};
use crate::structure;

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    AddTagsToResourceRequest {
        resource_type: ResourceTypeForTagging = "ResourceType", required;
        resource_id: ResourceId = "ResourceId", required;
        tags: TagList = "Tags", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    AddTagsToResourceResult {}
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeleteParameterRequest {
        name: PSParameterName = "Name", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeleteParameterResult {}
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeleteParametersRequest {
        names: ParameterNameList = "Names", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeleteParametersResult {
        deleted_parameters: ParameterNameList = "DeletedParameters";
        invalid_parameters: ParameterNameList = "InvalidParameters";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DescribeParametersRequest {
        filters: ParametersFilterList = "Filters";
        parameter_filters: ParameterStringFilterList = "ParameterFilters";
        max_results: MaxResults = "MaxResults";
        next_token: NextToken = "NextToken";
        shared: Boolean = "Shared";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DescribeParametersResult {
        parameters: ParameterMetadataList = "Parameters";
        next_token: NextToken = "NextToken";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetParameterRequest {
        name: PSParameterName = "Name", required;
        with_decryption: Boolean = "WithDecryption";
    }
}

structure! {
    GetParameterResult {
        parameter: Parameter = "Parameter";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetParameterHistoryRequest {
        name: PSParameterName = "Name", required;
        with_decryption: Boolean = "WithDecryption";
        max_results: MaxResults = "MaxResults";
        next_token: NextToken = "NextToken";
    }
}

structure! {
    GetParameterHistoryResult {
        parameters: ParameterHistoryList = "Parameters";
        next_token: NextToken = "NextToken";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetParametersRequest {
        names: ParameterNameList = "Names", required;
        with_decryption: Boolean = "WithDecryption";
    }
}

structure! {
    GetParametersResult {
        parameters: ParameterList = "Parameters";
        invalid_parameters: ParameterNameList = "InvalidParameters";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetParametersByPathRequest {
        path: PSParameterName = "Path", required;
        recursive: Boolean = "Recursive";
        parameter_filters: ParameterStringFilterList = "ParameterFilters";
        with_decryption: Boolean = "WithDecryption";
        max_results: GetParametersByPathMaxResults = "MaxResults";
        next_token: NextToken = "NextToken";
    }
}

structure! {
    GetParametersByPathResult {
        parameters: ParameterList = "Parameters";
        next_token: NextToken = "NextToken";
        // Not in AWS's model, so its SDKs ignore it.
        omitted_by_deny: Boolean = "OmittedByDeny";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    LabelParameterVersionRequest {
        name: PSParameterName = "Name", required;
        parameter_version: PSParameterVersion = "ParameterVersion";
        labels: ParameterLabelList = "Labels", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    LabelParameterVersionResult {
        invalid_labels: ParameterLabelList = "InvalidLabels";
        parameter_version: PSParameterVersion = "ParameterVersion";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListTagsForResourceRequest {
        resource_type: ResourceTypeForTagging = "ResourceType", required;
        resource_id: ResourceId = "ResourceId", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListTagsForResourceResult {
        tag_list: TagList = "TagList";
    }
}

structure! {
    PutParameterRequest {
        name: PSParameterName = "Name", required;
        description: ParameterDescription = "Description";
        value: PSParameterValue = "Value", required;
        kind: ParameterType = "Type";
        key_id: ParameterKeyId = "KeyId";
        overwrite: Boolean = "Overwrite";
        allowed_pattern: AllowedPattern = "AllowedPattern";
        tags: TagList = "Tags";
        tier: ParameterTier = "Tier";
        policies: ParameterPolicies = "Policies";
        data_type: ParameterDataType = "DataType";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    PutParameterResult {
        version: PSParameterVersion = "Version";
        tier: ParameterTier = "Tier";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RemoveTagsFromResourceRequest {
        resource_type: ResourceTypeForTagging = "ResourceType", required;
        resource_id: ResourceId = "ResourceId", required;
        tag_keys: KeyList = "TagKeys", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RemoveTagsFromResourceResult {}
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    UnlabelParameterVersionRequest {
        name: PSParameterName = "Name", required;
        parameter_version: PSParameterVersion = "ParameterVersion", required;
        labels: ParameterLabelList = "Labels", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    UnlabelParameterVersionResult {
        removed_labels: ParameterLabelList = "RemovedLabels";
        invalid_labels: ParameterLabelList = "InvalidLabels";
    }
}
