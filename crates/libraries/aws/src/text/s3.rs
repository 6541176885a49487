//! Texts of S3. Sources as in the parent.

/// MEM
pub const TWO_SIGNATURES: &str = "Only one auth mechanism allowed; only the X-Amz-Algorithm query parameter, Signature query string parameter or the Authorization header should be specified";
/// MEM
pub const UNSUPPORTED_SIGNATURE: &str =
    "The authorization mechanism you have provided is not supported. Please use AWS4-HMAC-SHA256.";
/// MEM
pub const MALFORMED_HEADER: &str = "The authorization header is malformed";
/// MEM
pub const MALFORMED_CREDENTIAL: &str = "Error parsing the X-Amz-Credential parameter";
/// MEM
pub const INCOMPLETE_URL: &str = "Query-string authentication version 4 requires the X-Amz-Algorithm, X-Amz-Credential, X-Amz-Signature, X-Amz-Date, X-Amz-SignedHeaders, and X-Amz-Expires parameters.";
/// MEM
pub const MALFORMED_URL_DATE: &str =
    "X-Amz-Date must be in the ISO8601 Long Format \"yyyyMMdd'T'HHmmss'Z'\"";
/// MEM
pub const EXPIRES_NO_NUMBER: &str = "X-Amz-Expires should be a number";
/// MEM
pub const EXPIRES_NEGATIVE: &str = "X-Amz-Expires must be non-negative";
/// MEM
pub const EXPIRES_TOO_LONG: &str = "X-Amz-Expires must be less than a week (in seconds); that is, the given X-Amz-Expires must be less than 604800 seconds";
/// MEM
pub const NOT_YET_VALID: &str = "Request is not valid yet";
/// DOC
pub const EXPIRED: &str = "Request has expired";
/// MEM
pub const UNSIGNED_HEADERS: &str =
    "There were headers present in the request which were not signed";
/// MEM
pub const NO_DATE: &str = "AWS authentication requires a valid Date or x-amz-date header";
/// MEM
pub const INCOMPLETE_V2_URL: &str =
    "Query-string authentication requires the Signature, Expires and AWSAccessKeyId parameters";

/// MEM
pub fn invalid_expires(expires: &str) -> String {
    format!("Invalid date (should be seconds since epoch): {expires}")
}

/// MEM
pub fn missing_header(name: &str) -> String {
    format!("Missing required header for this request: {name}")
}

/// MEM
pub fn other_terminator(terminator: &str) -> String {
    format!("; incorrect terminal \"{terminator}\". This endpoint uses \"aws4_request\".")
}

/// MEM
pub fn other_service(service: &str) -> String {
    format!("; incorrect service \"{service}\". This endpoint belongs to \"s3\".")
}

/// MEM
pub fn other_date(date: &str, timestamp: &str) -> String {
    format!(
        "; Invalid credential date \"{date}\". This date is not the same as X-Amz-Date: \"{timestamp}\"."
    )
}

/// OWN
pub fn no_region(region: &str) -> String {
    format!("; \"{region}\" is not a valid Region.")
}

/// OBS
pub fn wrong_region(region: &str, expected: &str) -> String {
    format!("{MALFORMED_HEADER}; the region '{region}' is wrong; expecting '{expected}'")
}

/// OBS
pub const KMS_NEEDS_VERSION_4: &str = "Requests specifying Server Side Encryption with AWS KMS managed keys require AWS Signature Version 4.";
/// OBS
pub const KMS_NEEDS_TLS: &str = "Requests specifying Server Side Encryption with AWS KMS managed keys must be made over a secure connection.";
/// OBS
pub const CUSTOMER_KEYS_NEED_TLS: &str = "Requests specifying Server Side Encryption with Customer provided keys must be made over a secure connection.";
/// OBS
pub const CUSTOMER_KEYS_ALONE: &str = "Server Side Encryption with Customer provided key is incompatible with the encryption method specified";
/// MEM
pub const KMS_HEADER_REQUIRED: &str = "Server Side Encryption with AWS KMS managed key requires HTTP header x-amz-server-side-encryption : aws:kms";
/// MEM
pub const UNKNOWN_ENCRYPTION: &str = "The encryption method specified is not supported";
/// OWN
pub const CONTEXT_NOT_READABLE: &str = "The header x-amz-server-side-encryption-context must be a base64-encoded JSON object of strings, without aws:s3:arn.";
/// OWN
pub const DSSE_NOT_IMPLEMENTED: &str = "Dual-layer encryption (aws:kms:dsse) is not implemented.";
/// The default encryption of a bucket is that of FSx or AWS Backup.
pub const ENCRYPTION_OF_OTHER_SERVICE: &str =
    "aws:fsx and aws:backup are not implemented. Use AES256 or aws:kms.";
/// OBS
pub const KEY_WITHOUT_KMS: &str = "a KMSMasterKeyID is not applicable if the default sse algorithm is not aws:kms or aws:kms:dsse";
/// MEM
pub const UNSPECIFIED_LOCATION: &str = "The unspecified location constraint is incompatible for the region specific endpoint this request was sent to.";
/// OWN
pub const OTHER_OWNERSHIP: &str =
    "ACLs are not supported. Set ObjectOwnership to BucketOwnerEnforced.";
/// OWN
pub const NO_OBJECT_LOCK: &str = "Object Lock is not implemented.";
/// MEM
pub fn unsupported_cors_method(method: &str) -> String {
    format!("Found unsupported HTTP method in CORS config. Unsupported method is {method}")
}
/// OWN
pub fn invalid_cors_value(element: &str, value: &str, requirement: &str) -> String {
    format!("{element} \"{value}\" {requirement}.")
}
/// OWN
pub fn cors_too_large(rules_max: usize, bytes_max: usize) -> String {
    format!("A CORS configuration can have at most {rules_max} rules and {bytes_max} bytes.")
}
/// MEM
pub const INVALID_PRINCIPAL: &str = "Invalid principal in policy";
/// OWN
pub const TAGS_DECIDE: &str = "The tags of this bucket control access to it. Change them with TagResource and UntagResource of S3 Control.";
/// MEM
pub const INVALID_TAG_KEY: &str = "The TagKey you have provided is invalid";
/// MEM
pub const INVALID_TAG_VALUE: &str = "The TagValue you have provided is invalid";
/// MEM
pub const SYSTEM_TAG: &str = "System tags cannot be added/updated by requester";
/// MEM
pub const REPEATED_TAG_KEY: &str = "Cannot provide multiple Tags with the same key";
/// DOC, then OWN
pub const TAG_CHARACTERS: &str = "This request contains a tag key or value that isn't valid. Use only letters, digits, spaces and the characters _ . : / = + - @.";
/// DOC
pub const INVALID_PARTITION: &str = "The AWS partition in the resourceArn is invalid.";
/// MEM
pub const INVALID_CONTINUATION_TOKEN: &str = "The continuation token provided is incorrect";
/// OWN
pub const NO_NAMESPACES: &str = "Only the global bucket namespace is implemented.";
/// OWN
pub const NO_MFA_DELETE: &str = "MFA delete is not implemented.";

/// MEM
pub fn other_location(constraint: &str) -> String {
    format!(
        "The {constraint} location constraint is incompatible for the region specific endpoint this request was sent to."
    )
}

/// OWN
pub fn policy_too_long(max: usize) -> String {
    format!("A bucket policy can have at most {max} bytes")
}

/// OBS
pub fn public_policy_blocked(caller: &str, arn: &str) -> String {
    format!(
        "User: {caller} is not authorized to perform: s3:PutBucketPolicy on resource: \"{arn}\" because public policies are blocked by the BlockPublicPolicy block public access setting."
    )
}

/// OWN
pub const NO_CHUNKS: &str = "Bucket operations do not accept chunked bodies.";

/// OBS
pub const ANONYMOUS_UPLOAD: &str =
    "Anonymous users cannot initiate multipart uploads.  Please authenticate.";

/// OBS
pub const ANONYMOUS_COPY: &str = "Anonymous users cannot copy objects.  Please authenticate.";

/// A request to a gateway whose store is not the one that the cluster has recorded.
pub const OTHER_STORE: &str = "This gateway does not use the object store of its cluster. Use \
    another gateway, and have an operator check the --store or --folder option of this one.";
