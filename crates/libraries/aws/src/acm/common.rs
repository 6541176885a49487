//! The scalar shapes, and the shapes that several groups of operations share.

use super::patterns;
use crate::{enumeration, integer, list, long, structure, text, timestamp};

enumeration!(AcmeAccountStatus {
    Valid = "VALID",
    Deactivated = "DEACTIVATED",
    Revoked = "REVOKED",
});
enumeration!(AcmeAuthorizationBehavior {
    PreApproved = "PRE_APPROVED",
});
enumeration!(AcmeContact {
    Required = "REQUIRED",
    NotRequired = "NOT_REQUIRED",
});
enumeration!(AcmeDomainValidationFailureReason {
    AccessDenied = "ACCESS_DENIED",
    DomainMismatch = "DOMAIN_MISMATCH",
    DomainNotAllowed = "DOMAIN_NOT_ALLOWED",
    EndpointNotActive = "ENDPOINT_NOT_ACTIVE",
    HostedZoneNotFound = "HOSTED_ZONE_NOT_FOUND",
    InternalFailure = "INTERNAL_FAILURE",
    InvalidChangeBatch = "INVALID_CHANGE_BATCH",
    InvalidPublicDomain = "INVALID_PUBLIC_DOMAIN",
    TimedOut = "TIMED_OUT",
});
enumeration!(AcmeDomainValidationStatus {
    Validating = "VALIDATING",
    Valid = "VALID",
    Invalid = "INVALID",
    Deleting = "DELETING",
});
enumeration!(AcmeEndpointStatus {
    Creating = "CREATING",
    Active = "ACTIVE",
    Deleting = "DELETING",
    Failed = "FAILED",
});
enumeration!(DomainScopeOption {
    Enabled = "ENABLED",
    Disabled = "DISABLED",
});
enumeration!(PrevalidationType {
    DnsPrevalidation = "DNS_PREVALIDATION",
    Dns = "DNS",
});
enumeration!(PublicKeyAlgorithm {
    Rsa2048 = "RSA_2048",
    EcPrime256v1 = "EC_prime256v1",
    EcSecp384r1 = "EC_secp384r1",
});
enumeration!(RecordType {
    Cname = "CNAME",
});
enumeration!(TimeType {
    Minutes = "MINUTES",
    Hours = "HOURS",
    Days = "DAYS",
});
integer!(ListAcmeAccountsRequestMaxResultsInteger, 1..=100);
integer!(ListAcmeDomainValidationsRequestMaxResultsInteger, 1..=100);
integer!(ListAcmeEndpointsRequestMaxResultsInteger, 1..=100);
integer!(
    ListAcmeExternalAccountBindingsRequestMaxResultsInteger,
    1..=100
);
list!(TagList of Tag, 1..=50);
long!(ExpirationValueLong, 1..);
text!(
    AcmeDomainValidationArn,
    1..=200,
    r"arn:aws[a-z-]*:acm:[a-z0-9-]+:[0-9]{12}:acme-endpoint/[a-zA-Z0-9-]+/acme-domain-validation/[a-zA-Z0-9-]+",
    patterns::is_validation_arn
);
text!(
    AcmeEndpointArn,
    1..=200,
    r"arn:aws[a-z-]*:acm:[a-z0-9-]+:[0-9]{12}:acme-endpoint/[a-zA-Z0-9-]+",
    patterns::is_endpoint_arn
);
text!(
    AcmeExternalAccountBindingArn,
    1..=200,
    r"arn:aws[a-z-]*:acm:[a-z0-9-]+:[0-9]{12}:acme-endpoint/[a-zA-Z0-9-]+/acme-external-account-binding/[a-zA-Z0-9-]+",
    patterns::is_binding_arn
);
text!(
    Arn,
    20..=2048,
    r"arn:[\w+=/,.@-]+:acm:[\w+=/,.@-]*:[0-9]+:[\w+=,.@-]+(/[\w+=,.@-]+)*",
    patterns::is_arn
);
// Without the model's pattern, which excludes single labels and IP addresses.
text!(DomainName, 1..=253);
text!(HostedZoneId, 1..=32, r"Z[A-Z0-9]+", patterns::is_zone_id);
text!(
    RoleArn,
    1..=2048,
    r"arn:aws[a-z-]*:iam::[0-9]{12}:role/.+",
    patterns::is_role_arn
);
text!(
    TagKey,
    1..=128,
    r"([\p{L}\p{Z}\p{N}_.:/=+\-@]*)",
    patterns::is_tag_value
);
text!(
    TagValue,
    0..=256,
    r"([\p{L}\p{Z}\p{N}_.:/=+\-@]*)",
    patterns::is_tag_value
);
text!(secret MacKey);
timestamp!(Timestamp);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    Tag {
        key: TagKey = "Key", required;
        value: TagValue = "Value";
    }
}
