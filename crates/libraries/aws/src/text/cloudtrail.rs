//! Texts of CloudTrail, by the exception they belong to. Sources as in the parent.

// --- InvalidTrailNameException ---

/// MEM
pub const TRAIL_NAME_BLANK: &str = "Trail name cannot be blank!";

/// MEM: `length` in characters.
pub fn trail_name_too_short(min: usize, length: usize) -> String {
    format!(
        "Trail name too short. Minimum allowed length: {min} characters. Specified name length: {length} characters."
    )
}

/// MEM: `length` in characters.
pub fn trail_name_too_long(max: usize, length: usize) -> String {
    format!(
        "Trail name too long. Maximum allowed length: {max} characters. Specified name length: {length} characters."
    )
}

/// MEM
pub const TRAIL_NAME_START: &str = "Trail name must starts with a letter or number.";

/// MEM
pub const TRAIL_NAME_END: &str = "Trail name must ends with a letter or number.";

/// OBS
pub const TRAIL_NAME_CHARACTERS: &str = "Trail name or ARN can only contain uppercase letters, lowercase letters, numbers, periods (.), hyphens (-), and underscores (_).";

/// OWN: adjacent periods, hyphens or underscores; a name that is an IP address.
pub const TRAIL_NAME_FORM: &str = "Trail name must not have adjacent periods, hyphens or underscores, and must not be formatted as an IP address.";

// --- CloudTrailARNInvalidException ---

/// OWN
pub fn invalid_arn(arn: &str) -> String {
    format!("The ARN {arn} is not the ARN of a trail.")
}

// --- TrailNotFoundException, TrailAlreadyExistsException, MaximumNumberOfTrailsExceededException ---

/// MEM: `name` as the client wrote it.
pub fn unknown_trail(name: &str, account: &str) -> String {
    format!("Unknown trail: {name} for the user: {account}")
}

/// MEM
pub fn trail_exists(name: &str, account: &str) -> String {
    format!("Trail {name} already exists for customer: {account}")
}

/// OBS
pub fn too_many_trails(account: &str, max: usize, region: &str) -> String {
    format!("User: {account} already has {max} trails in {region}.")
}

// --- InvalidHomeRegionException ---

/// OWN
pub fn other_home_region(name: &str, home: &str) -> String {
    format!("The trail {name} can be changed only in its home Region {home}.")
}

// --- InvalidS3BucketNameException, InvalidS3PrefixException ---

/// OWN
pub fn invalid_bucket(name: &str) -> String {
    format!("S3 bucket name {name} is not valid.")
}

/// OWN: `max` in characters.
pub fn invalid_prefix(max: usize) -> String {
    format!("S3 key prefix is not valid. Maximum allowed length: {max} characters.")
}

// --- InvalidParameterCombinationException ---

/// OBS
pub const MULTI_REGION_WITHOUT_GLOBAL: &str =
    "Multi-Region trail must include global service events.";

/// OWN
pub const BOTH_KINDS_OF_SELECTORS: &str =
    "Specify either EventSelectors or AdvancedEventSelectors.";

// --- UnsupportedOperationException ---

/// OWN: what this server does not have, such as SNS topics.
pub fn unsupported(member: &str) -> String {
    format!("{member} is not supported.")
}

// --- InvalidKmsKeyIdException, InsufficientEncryptionPolicyException ---

/// OWN
pub const INVALID_KMS_KEY_ID: &str =
    "KmsKeyId must be a key ID, a key ARN, an alias name or an alias ARN.";

/// OWN
pub fn insufficient_key_policy(key: &str) -> String {
    format!(
        "Insufficient permissions to access KMS key {key}. Its key policy must allow kms:GenerateDataKey for the service principal cloudtrail.amazonaws.com."
    )
}

// --- InvalidEventSelectorsException ---

/// OWN
pub fn too_many_selectors(max: usize) -> String {
    format!("A trail must have 1 to {max} event selectors.")
}

/// OWN
pub fn source_cannot_be_excluded(source: &str) -> String {
    format!("Events of the source {source} cannot be excluded.")
}

/// OWN
pub fn too_many_selector_values(max: usize) -> String {
    format!("The event selectors of a trail can have at most {max} values.")
}

/// OWN
pub fn selectors_too_large(max: usize) -> String {
    format!("The event selectors of a trail can have at most {max} bytes. Use shorter prefixes.")
}

/// OWN
pub const DATA_RESOURCE_TYPE: &str =
    "Each data resource needs the Type AWS::S3::Object and at least one value.";

/// OWN
pub fn invalid_data_resource(value: &str) -> String {
    format!(
        "Value {value} for DataResources.Values is invalid. Use arn:aws:s3 for all buckets, or arn:aws:s3:::BUCKET/ with an optional prefix and no wildcards."
    )
}

/// OWN
pub fn unknown_selector_field(field: &str, known: &[&str]) -> String {
    format!(
        "The field {field} is not supported. Use one of: {}.",
        known.join(", ")
    )
}

/// OWN
pub fn invalid_selector_field(field: &str, requirement: &str) -> String {
    format!("In an advanced event selector, the field {field} {requirement}.")
}

// --- TagsLimitExceededException, InvalidTagParameterException, ResourceTypeNotSupportedException ---

/// OWN
pub fn too_many_tags(max: usize) -> String {
    format!("A trail can have at most {max} tags.")
}

/// OWN
pub const DUPLICATE_TAG_KEYS: &str = "Tag keys must be unique.";

/// OWN
pub const RESERVED_TAG_KEY: &str = "Tag keys must not begin with aws:.";

/// OWN
pub const TAG_CHARACTERS: &str =
    "Tags can contain only letters, digits, spaces and the characters _ . : / = + - @.";

/// OWN: `max` resources.
pub fn wrong_number_of_resources(max: usize) -> String {
    format!("Specify 1 to {max} resources to list their tags.")
}

// --- LookupEvents and lists ---

/// MEM, InvalidMaxResultsException
pub fn invalid_max_results(value: &str, max: usize) -> String {
    format!("A max results value of {value} is not valid. Specify max results between 1 and {max}.")
}

/// OWN, InvalidLookupAttributesException
pub const READ_ONLY_VALUE: &str =
    "The value of the lookup attribute ReadOnly must be true or false.";

/// OWN, InvalidLookupAttributesException
pub fn lookup_value_too_long(max: usize) -> String {
    format!(
        "The value of a lookup attribute can have at most {max} characters. Underscores, spaces, commas and line feeds count as two."
    )
}

/// OWN, InvalidTimeRangeException
pub const START_AFTER_END: &str = "The start time must not be after the end time.";

/// OWN, InvalidNextTokenException, InvalidTokenException
pub const INVALID_TOKEN: &str =
    "The token is not valid, or was returned for a request with different parameters.";

/// MEM, ThrottlingException
pub const RATE_EXCEEDED: &str = "Rate exceeded";
