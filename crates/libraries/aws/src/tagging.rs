//! The shapes of the Resource Groups Tagging API, version 2017-01-26, with the names and constraints
//! of botocore's model. They contain no Strongroom logic.

use crate::shape::OperationModel;
use crate::{boolean, integer, list, map, structure, text};

boolean!(ComplianceStatus);
boolean!(ExcludeCompliantResources);
boolean!(IncludeComplianceDetails);
integer!(ResourcesPerPage);
integer!(StatusCode);
integer!(TagsPerPage);
text!(AmazonResourceType, 0..=256, r"[\s\S]*", |_| true);
// The model lists two values, but the member also carries the codes of other services.
text!(ErrorCode);
text!(ErrorMessage);
text!(PaginationToken, 0..=2048, r"[\s\S]*", |_| true);
text!(ResourceARN, 1..=1011, r"[\s\S]*", |_| true);
text!(TagKey, 1..=128, r"[\s\S]*", |_| true);
text!(TagValue, 0..=256, r"[\s\S]*", |_| true);
list!(ResourceARNListForGet of ResourceARN, 1..=100);
list!(ResourceARNListForTagUntag of ResourceARN, 1..=20);
list!(ResourceTagMappingList of ResourceTagMapping);
list!(ResourceTypeFilterList of AmazonResourceType);
list!(TagFilterList of TagFilter, 0..=50);
list!(TagKeyList of TagKey);
list!(TagKeyListForUntag of TagKey, 1..=50);
list!(TagList of Tag);
list!(TagValueList of TagValue, 0..=20);
list!(TagValuesOutputList of TagValue);
map!(FailedResourcesMap, ResourceARN => FailureInfo);
map!(TagMap, TagKey => TagValue);

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetResourcesInput {
        pagination_token: PaginationToken = "PaginationToken";
        tag_filters: TagFilterList = "TagFilters";
        resources_per_page: ResourcesPerPage = "ResourcesPerPage";
        tags_per_page: TagsPerPage = "TagsPerPage";
        resource_type_filters: ResourceTypeFilterList = "ResourceTypeFilters";
        include_compliance_details: IncludeComplianceDetails = "IncludeComplianceDetails";
        exclude_compliant_resources: ExcludeCompliantResources = "ExcludeCompliantResources";
        resource_arn_list: ResourceARNListForGet = "ResourceARNList";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    TagFilter {
        key: TagKey = "Key";
        values: TagValueList = "Values";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetResourcesOutput {
        pagination_token: PaginationToken = "PaginationToken";
        resource_tag_mapping_list: ResourceTagMappingList = "ResourceTagMappingList";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ResourceTagMapping {
        resource_arn: ResourceARN = "ResourceARN";
        tags: TagList = "Tags";
        compliance_details: ComplianceDetails = "ComplianceDetails";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    Tag {
        key: TagKey = "Key", required;
        value: TagValue = "Value", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ComplianceDetails {
        noncompliant_keys: TagKeyList = "NoncompliantKeys";
        keys_with_noncompliant_values: TagKeyList = "KeysWithNoncompliantValues";
        missing_tag_keys: TagKeyList = "MissingTagKeys";
        compliance_status: ComplianceStatus = "ComplianceStatus";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetTagKeysInput {
        pagination_token: PaginationToken = "PaginationToken";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetTagKeysOutput {
        pagination_token: PaginationToken = "PaginationToken";
        tag_keys: TagKeyList = "TagKeys";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetTagValuesInput {
        pagination_token: PaginationToken = "PaginationToken";
        key: TagKey = "Key", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetTagValuesOutput {
        pagination_token: PaginationToken = "PaginationToken";
        tag_values: TagValuesOutputList = "TagValues";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    TagResourcesInput {
        resource_arn_list: ResourceARNListForTagUntag = "ResourceARNList", required;
        tags: TagMap = "Tags", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    TagResourcesOutput {
        failed_resources_map: FailedResourcesMap = "FailedResourcesMap";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    FailureInfo {
        status_code: StatusCode = "StatusCode";
        error_code: ErrorCode = "ErrorCode";
        error_message: ErrorMessage = "ErrorMessage";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    UntagResourcesInput {
        resource_arn_list: ResourceARNListForTagUntag = "ResourceARNList", required;
        tag_keys: TagKeyListForUntag = "TagKeys", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    UntagResourcesOutput {
        failed_resources_map: FailedResourcesMap = "FailedResourcesMap";
    }
}

/// The prefix of X-Amz-Target, and the service name in the paths of Smithy RPC v2 CBOR.
pub const TARGET_PREFIX: &str = "ResourceGroupsTaggingAPI_20170126";

/// The operations that are served.
pub const OPERATIONS: &[OperationModel] = &[
    OperationModel::new::<GetResourcesInput, GetResourcesOutput>("GetResources"),
    OperationModel::new::<GetTagKeysInput, GetTagKeysOutput>("GetTagKeys"),
    OperationModel::new::<GetTagValuesInput, GetTagValuesOutput>("GetTagValues"),
    OperationModel::new::<TagResourcesInput, TagResourcesOutput>("TagResources"),
    OperationModel::new::<UntagResourcesInput, UntagResourcesOutput>("UntagResources"),
];
