//! Error messages of Secrets Manager. None contains a secret value.

/// CAP.
pub const NOT_FOUND: &str = "Secrets Manager can't find the specified secret.";
/// CAP.
pub const MARKED_FOR_DELETION: &str =
    "You can't perform this operation on the secret because it was marked for deletion.";
/// OWN. Strongroom's commands tell such a secret from a missing one by this message.
pub const ALL_VERSIONS_DELETED: &str = "All versions of the secret were deleted through the Vault API. Undelete one there, or run `strongroom secret restore`.";
/// OBS.
pub const NAME_SCHEDULED_FOR_DELETION: &str = "You can't create this secret because a secret with this name is already scheduled for deletion.";
/// MEM.
pub const INVALID_NAME: &str = "Invalid name. Must be a valid name containing alphanumeric characters, or any of the following: -/_+=.@";
/// CAP.
pub const STAGE_NOT_OF_VERSION: &str =
    "You provided a VersionStage that is not associated to the provided VersionId.";
/// CAP.
pub const NO_VALUE: &str = "You must provide either SecretString or SecretBinary.";
/// MEM.
pub const TWO_VALUES: &str =
    "You can't specify both a binary secret value and a string secret value in the same secret.";
/// OWN.
pub const VALUE_TOO_LONG: &str = "1 validation error detected: Value at 'secretString' failed to satisfy constraint: Member must have at most 65536 bytes in UTF-8";
/// CAP.
pub const CURRENT_CANNOT_BE_REMOVED: &str = "You can only move staging label AWSCURRENT to a different secret version. It can't be completely removed.";
/// OWN.
pub const NO_VERSION_NAMED: &str = "You must specify RemoveFromVersionId, MoveToVersionId or both.";
/// OWN.
pub const CURRENT_AND_PREVIOUS: &str =
    "A version can't have both staging labels AWSCURRENT and AWSPREVIOUS.";
/// OWN.
pub const VERSION_WITHOUT_VALUE: &str =
    "You can't attach a staging label to a version without a value. Call PutSecretValue first.";
/// CAP.
pub const ON_REPLICA: &str =
    "Operation not permitted on a replica secret. Call must be made in primary secret's region.";
/// OWN.
pub const NOT_A_REPLICA: &str =
    "Operation not permitted on a primary secret. Call must be made on the replica.";
/// CAP.
pub const RECOVERY_WINDOW: &str =
    "The RecoveryWindowInDays value must be between 7 and 30 days (inclusive).";
/// CAP.
pub const FORCE_WITH_WINDOW: &str =
    "You can't use ForceDeleteWithoutRecovery in conjunction with RecoveryWindowInDays.";
/// CAP.
pub const KMS_DENIED: &str = "Access to KMS is not allowed";
/// CAP.
pub const KEY_DISABLED: &str = "The operation failed because the specified KMS key is disabled.";
/// CAP.
pub const PUBLIC_POLICY: &str =
    "You can not attach a resource policy that grants Public access to your secret.";
/// CAP.
pub const POLICY_LOCKS_OUT: &str =
    "This resource policy will not allow you to manage this secret in the future.";
/// OWN.
pub const TAGS_LOCK_OUT: &str =
    "This change of tags will not allow you to manage the tags of this secret in the future.";
/// OWN.
pub const ONLY_DEFAULT_POLICY: &str = "The only resource policy name is default.";
/// MEM.
pub const UNSUPPORTED_PRINCIPAL: &str = "This resource policy contains an unsupported principal.";
/// CAP.
pub const NO_FUNCTION: &str = "No Lambda rotation function ARN is associated with this secret.";
/// CAP, with a remedy of our own.
pub const CANNOT_INVOKE: &str = "Secrets Manager cannot invoke the specified Lambda function. Ensure that the function policy grants access to the principal secretsmanager.amazonaws.com. On this server, the function must be in a [[rotation]] table of the configuration, and in the account and Region of the secret and the caller.";
/// OBS.
pub const ROTATION_INCOMPLETE: &str =
    "A previous rotation isn't complete. That rotation will be reattempted.";
/// OWN.
pub const ROTATION_LEFT_PENDING: &str = "A previous rotation isn't complete, and rotation is turned off. Remove the staging label AWSPENDING with UpdateSecretVersionStage first.";
/// OWN.
pub const ROTATION_MUST_RESUME: &str = "A previous rotation isn't complete, and rotation is turned off. Set RotateImmediately to true to resume it.";
/// OWN.
pub const WRONG_ROTATION_TOKEN: &str =
    "The RotationToken does not belong to a rotation of this secret that is in progress.";
/// Vault's text, which its clients look for.
pub const CHECK_AND_SET: &str = "check-and-set parameter did not match the current version";
/// OWN.
pub const REPLICA_HAS_OTHER_KEY: &str = "The Region already has a replica under another KMS key. Call UpdateSecret in that Region to change it.";
/// OWN.
pub const NO_EXTERNAL_SECRETS: &str = "This server has no managed external secrets. Omit Type, ExternalSecretRotationMetadata and ExternalSecretRotationRoleArn, and use a rotation function.";
/// OWN.
pub const INVALID_TOKEN: &str =
    "The pagination token is not valid. Repeat the other parameters of the previous call.";
/// OWN.
pub const IDS_OR_FILTERS: &str = "You must include Filters or SecretIdList, but not both.";
/// OWN.
pub const PAGES_NEED_FILTERS: &str = "You can use MaxResults and NextToken only with Filters.";
/// OWN; the code CAP.
pub const DUPLICATE_ID: &str = "SecretIdList can't contain the same ID more than once.";
/// OWN; the code CAP.
pub const BATCH_TOO_LARGE: &str = "MaxResults can't be greater than 20.";
/// OWN.
pub const INCOMPLETE_FILTER: &str = "Each filter must have a Key and Values.";
/// OWN.
pub const INVALID_TAG_KEY: &str = "Each tag needs a unique key that does not begin with aws:.";
/// MEM, with a remedy of our own.
pub const INVALID_TAG_CHARACTER: &str = "Request rejected by the downstream tagging service. Please check that you're only using allowed characters. Keys and values can contain letters, digits, spaces and _.:/=+-@";
/// OWN.
pub const NO_CHARACTERS: &str = "All characters are excluded, or all characters of a required type. Exclude fewer, or set RequireEachIncludedType to false.";
/// MEM.
pub const PASSWORD_TOO_SHORT: &str = "Password length is too short based on the required types.";
/// CAP.
pub const REPLICATION_SUCCEEDED: &str = "Replication succeeded";
/// OWN.
pub const INVALID_REPLICA_REGION: &str =
    "Each replica needs a Region of its own, other than the secret's and in the same partition.";
/// OWN.
pub const REPLICA_LACKS_VERSION: &str = "Replication failed: a version is under another KMS key than when the replica was added. Add the replica again to copy it.";
/// OWN.
pub const REPLICA_GONE: &str = "Replication failed: the replica no longer exists.";
/// OWN.
pub const INVALID_OTHER_ACCOUNT_ARN: &str =
    "Specify the complete ARN of a secret of another account in this Region.";
/// OWN.
pub const CROSS_ACCOUNT_MEMBERS: &str = "A cross-account replica needs a customer managed key in KmsKeyId, and can't have SecretString, SecretBinary, Description or AddReplicaRegions.";
/// OWN.
pub const CROSS_ACCOUNT_OPTIONS: &str = "This server has neither organizations nor replication roles. Set ReplicaRestriction to NoRestriction, and omit ReplicationRoleARN.";
/// OWN.
pub const CROSS_ACCOUNT_PRIMARY: &str = "The primary secret must be in your account, use a customer managed key, and have no other cross-account replica.";
/// OWN.
pub const CROSS_ACCOUNT_REPLICA: &str =
    "CrossAccountReplicaARN is not a cross-account replica of this secret.";
/// OWN.
pub const METADATA_TOO_LARGE: &str =
    "The metadata of the secret is too large. Remove tags, replicas or policy statements.";

/// CAP.
pub fn no_value_for_stage(stage: &str) -> String {
    format!("Secrets Manager can't find the specified secret value for staging label: {stage}")
}

/// CAP.
pub fn no_value_for_version(id: &str) -> String {
    format!("Secrets Manager can't find the specified secret value for VersionId: {id}")
}

/// CAP.
pub fn exists(name: &str) -> String {
    format!("The operation failed because the secret {name} already exists.")
}

/// CAP.
pub fn token_in_use(token: &str, arn: &str) -> String {
    format!(
        "You can't use ClientRequestToken {token} because that value is already in use for a version of secret {arn}."
    )
}

/// CAP.
pub fn label_attached(label: &str, version: &str) -> String {
    format!(
        "The parameter RemoveFromVersionId can't be empty. Staging label {label} is currently attached to version {version}, so you must explicitly reference that version in RemoveFromVersionId."
    )
}

/// OWN.
pub fn label_not_attached(label: &str, version: &str) -> String {
    format!("Staging label {label} is not attached to version {version}.")
}

/// CAP.
pub fn has_replicas(arn: &str, replicas: &str) -> String {
    format!("You can't delete secret {arn} that still has replica regions [{replicas}].")
}

/// OWN.
pub fn too_many(what: &str, limit: usize) -> String {
    format!("The request would exceed the limit of {limit} {what}.")
}

/// CAP. `cause` is the message of KMS.
pub fn invalid_key(cause: &str) -> String {
    format!("The operation failed because of an invalid KMS key: {cause}")
}

/// MEM.
pub fn cannot_encrypt(cause: &str) -> String {
    format!("Secrets Manager can't encrypt the secret value: {cause}")
}

/// MEM.
pub fn cannot_decrypt(cause: &str) -> String {
    format!("Secrets Manager can't decrypt the secret value: {cause}")
}

/// MEM, with the cause.
pub fn malformed_policy(cause: &str) -> String {
    format!("This resource policy contains a syntax error: {cause}")
}

/// OWN.
pub fn invalid_schedule(cause: &str) -> String {
    format!("The rotation schedule is not valid: {cause}.")
}

/// MEM.
pub fn replica_name_taken(name: &str) -> String {
    format!("Replication failed: Secret name {name} already exists in the replica Region.")
}

/// OWN. `status` is a StatusMessage.
pub fn replica_cannot_follow(arn: &str, status: &str) -> String {
    let status = status.trim_end_matches('.');
    format!(
        "Nothing was changed, because the replica {arn} would keep serving the old value. {status}. Correct this or remove the replica, and repeat the call."
    )
}

/// OWN.
pub fn replication_failed(cause: &str) -> String {
    format!("Replication failed: {cause}")
}
