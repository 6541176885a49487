//! The shapes of Parameter Store in AWS Systems Manager, version 2014-11-06, with the names and
//! constraints of botocore's model.

mod messages;
mod types;

pub use messages::*;
pub use types::*;

use crate::error::service_exceptions;
use crate::resource_type::ResourceType;
use crate::shape::OperationModel;

/// The prefix of X-Amz-Target.
pub const TARGET_PREFIX: &str = "AmazonSSM";
/// The service's name in credential scopes, ARNs and actions.
pub const SIGNING_NAME: &str = "ssm";
/// The member of additionalEventData with the parameters of a batch or a page.
pub const BATCH_MEMBER: &str = "parameterArns";

pub(crate) const PARAMETER: ResourceType = ResourceType {
    service: SIGNING_NAME,
    kind: "parameter",
    name: "AWS::SSM::Parameter",
    path_members: &["name", "names", "path", "resourceId"],
    batch_member: Some(BATCH_MEMBER),
};

/// The operations of Parameter Store.
pub const OPERATIONS: &[OperationModel] = &[
    OperationModel::new::<AddTagsToResourceRequest, AddTagsToResourceResult>("AddTagsToResource"),
    OperationModel::new::<DeleteParameterRequest, DeleteParameterResult>("DeleteParameter"),
    OperationModel::new::<DeleteParametersRequest, DeleteParametersResult>("DeleteParameters"),
    OperationModel::new::<DescribeParametersRequest, DescribeParametersResult>(
        "DescribeParameters",
    ),
    OperationModel::new::<GetParameterRequest, GetParameterResult>("GetParameter"),
    OperationModel::new::<GetParameterHistoryRequest, GetParameterHistoryResult>(
        "GetParameterHistory",
    ),
    OperationModel::new::<GetParametersRequest, GetParametersResult>("GetParameters"),
    OperationModel::new::<GetParametersByPathRequest, GetParametersByPathResult>(
        "GetParametersByPath",
    ),
    OperationModel::new::<LabelParameterVersionRequest, LabelParameterVersionResult>(
        "LabelParameterVersion",
    ),
    OperationModel::new::<ListTagsForResourceRequest, ListTagsForResourceResult>(
        "ListTagsForResource",
    ),
    OperationModel::new::<PutParameterRequest, PutParameterResult>("PutParameter"),
    OperationModel::new::<RemoveTagsFromResourceRequest, RemoveTagsFromResourceResult>(
        "RemoveTagsFromResource",
    ),
    OperationModel::new::<UnlabelParameterVersionRequest, UnlabelParameterVersionResult>(
        "UnlabelParameterVersion",
    ),
];

service_exceptions! {
    /// An exception of Parameter Store.
    SsmException;
    Modelled 400 {
        HierarchyLevelLimitExceeded = "HierarchyLevelLimitExceededException",
        InvalidAllowedPattern = "InvalidAllowedPatternException",
        InvalidFilterKey = "InvalidFilterKey",
        InvalidFilterOption = "InvalidFilterOption",
        InvalidKeyId = "InvalidKeyId",
        InvalidResourceId = "InvalidResourceId",
        InvalidResourceType = "InvalidResourceType",
        ParameterAlreadyExists = "ParameterAlreadyExists",
        ParameterLimitExceeded = "ParameterLimitExceeded",
        ParameterMaxVersionLimitExceeded = "ParameterMaxVersionLimitExceeded",
        ParameterNotFound = "ParameterNotFound",
        ParameterPatternMismatch = "ParameterPatternMismatchException",
        ParameterVersionLabelLimitExceeded = "ParameterVersionLabelLimitExceeded",
        ParameterVersionNotFound = "ParameterVersionNotFound",
        TooManyTags = "TooManyTagsError",
        Validation = "ValidationException",
    }
    Common 400 {
        InvalidFilterValue = "InvalidFilterValue",
        InvalidNextToken = "InvalidNextToken",
    }
}
