//! Texts of key policies. Sources as in the parent.

/// CAP, ValidationException: GetKeyPolicy, PutKeyPolicy of a policy that no key has.
pub const POLICY_NAME_NOT_VALID: &str = "Invalid policy name";

/// OBS, NotFoundException: GetKeyPolicy of the other policy.
pub const NO_SUCH_POLICY: &str = "No such policy exists";

/// OBS, MalformedPolicyDocumentException: the lockout check.
pub const POLICY_LOCKS_OUT: &str =
    "The new key policy will not allow you to update the key policy in the future.";

/// OBS, MalformedPolicyDocumentException.
pub const POLICY_INVALID_PRINCIPALS: &str =
    "Policy contains a statement with one or more invalid principals.";

/// DOC, ValidationException: PutKeyPolicy of the other policy.
pub const AWS_RAM_POLICY: &str = "The AWS_RAM policy can only be managed by the RAM service";
