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
pub const UNSUPPORTED_TYPE: &str =
    "This server finds only the resource types kms:key and secretsmanager:secret by their tags.";
/// OWN.
pub const INVALID_TOKEN: &str =
    "PaginationToken is not valid. Repeat the other parameters of the previous call.";
