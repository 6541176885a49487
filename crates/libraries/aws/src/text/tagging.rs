//! Error messages of the Resource Groups Tagging API.

/// OWN.
pub const ARNS_WITH_OTHERS: &str =
    "You can't specify ResourceARNList together with filters or pagination parameters.";
/// OWN.
pub const EXCLUDE_NEEDS_DETAILS: &str =
    "You can use ExcludeCompliantResources only if IncludeComplianceDetails is true.";
/// OWN.
pub const PAGE_SIZE: &str =
    "ResourcesPerPage must be between 1 and 100, and TagsPerPage between 100 and 500.";
/// OWN.
pub const FILTER_WITHOUT_KEY: &str = "Each tag filter must have a Key.";
/// OWN.
pub const UNSUPPORTED_TYPE: &str = "This server finds only the resource types kms:key, secretsmanager:secret and ssm:parameter by their tags.";
/// OWN.
pub const INVALID_TOKEN: &str =
    "PaginationToken is not valid. Repeat the other parameters of the previous call.";
/// MEM, with a remedy of our own.
pub const TYPE_WITHOUT_TAGS: &str = "Unrecognized service or resource type for tagging. This API tags only KMS keys, secrets and parameters. For other resources, call their own service.";

/// OBS.
pub fn invalid_arn(arn: &str) -> String {
    format!("{arn} is not a valid AmazonResourceName (ARN)")
}

/// OBS for the `field` Region, OWN for Partition and Account.
pub fn arn_elsewhere(field: &str, arn: &str, operation: &str) -> String {
    let lowercase = field.to_lowercase();
    format!(
        "{field} in the ARN {arn} does not match with the {lowercase} in which {operation} API is invoked"
    )
}
