//! Texts of the server itself: rates, the Query protocol, faults. Sources as in the parent.

/// DOC, ThrottlingException.
pub const THROTTLED: &str =
    "You have exceeded the rate at which you may call KMS. Reduce the frequency of your calls.";

/// OWN, ThrottlingException.
pub const BACKLOG: &str = "Too many calls of your account are waiting. Make fewer calls at a time, and retry with backoff.";

const SEE_REFERENCE: &str = "The API reference of Strongroom lists the supported operations.";

/// DOC, Query, InvalidAction, with a remedy of our own.
pub fn unknown_action(action: &str, version: &str) -> String {
    format!("Could not find operation {action} for version {version}. {SEE_REFERENCE}")
}

/// OWN, UnknownOperationException, which has no text on AWS.
pub fn unknown_operation(service: &str, operation: &str) -> String {
    format!("Strongroom does not support the {service} operation {operation}. {SEE_REFERENCE}")
}

/// DOC, Query, MissingAction.
pub const ACTION_REQUIRED: &str = "The request is missing an action or a required parameter.";

/// OWN, Query, MalformedInput: not a form that can be read in one way.
pub const MALFORMED_FORM: &str = "The request body is not a valid form.";

/// OWN, Query, MalformedInput.
pub fn too_many_parameters(parameters_max: usize) -> String {
    format!("The request has more than {parameters_max} parameters.")
}

/// CAP, Query, MalformedInput: the number of an item is no number, or what should name one does not.
pub const UNEXPECTED_LIST: &str = "Start of list found where not expected";

/// MEM, Query, MalformedInput: parts of a value that has none, or no value where one must be.
pub const UNEXPECTED_STRUCTURE: &str = "Start of structure or map found where not expected.";

/// OWN, Query, MalformedInput: a value for what has parts.
pub const UNEXPECTED_VALUE: &str = "Value found where not expected.";

/// OWN, Query, MalformedInput: two parameters for one value.
pub const REPEATED_PARAMETER: &str = "A parameter of the request is repeated.";

/// OWN, Query, MalformedInput; the code CAP.
pub const NOT_AN_INTEGER: &str = "A parameter of the request is not a valid integer.";

/// OWN, Query, MalformedInput.
pub const NOT_A_DOUBLE: &str = "A parameter of the request is not a valid number.";

/// OWN, Query, MalformedInput.
pub const NOT_A_BOOLEAN: &str = "A parameter of the request is not a valid boolean.";

/// OWN, Query, MalformedInput.
pub const NOT_A_TIMESTAMP: &str = "A parameter of the request is not a valid timestamp.";

/// CAP, Query, MalformedInput: items are counted from 1.
pub fn invalid_index(index: &str) -> String {
    format!("{index} is not a valid index")
}

/// CAP, Query, MalformedInput.
pub fn negative_index(index: &str) -> String {
    format!("Key {index} may not have a leading '-'")
}

/// CAP, Query, MalformedInput: `skipped` items are left out one after another.
pub fn sparse_list(skipped: u64) -> String {
    format!("Excessively sparse input would skip {skipped} list elements")
}

/// DOC, Query, Throttling.
pub const RATE_EXCEEDED: &str = "Rate exceeded";

/// DOC, Query, InternalFailure.
pub const INTERNAL_FAILURE: &str =
    "The request processing has failed because of an unknown error, exception or failure.";

// --- Faults ---

/// OWN, KMSInternalException: nothing more is told.
pub const INTERNAL: &str = "The request failed because of an internal error. It can be retried.";

/// DOC, KMSInternalException, where a fault is wanted.
pub const KMS_INTERNAL: &str =
    "The request was rejected because an internal exception occurred. The request can be retried.";

/// DOC, DependencyTimeoutException.
pub const DEPENDENCY_TIMEOUT: &str =
    "The system timed out while trying to fulfill the request. You can retry the request.";

/// DOC, KeyUnavailableException.
pub const KEY_NOT_AVAILABLE: &str = "The request was rejected because the specified KMS key was not available. You can retry the request.";

/// OWN, KMSInternalException: a change was refused because it could not be made durable.
pub const DISK_FULL: &str =
    "The request failed because the server's disk is full. Nothing was changed.";

/// OWN, KMSInternalException: a record does not open or cannot be read.
pub const STORE_DAMAGED: &str = "The request failed because stored data is damaged.";

/// OWN, KMSInternalException.
pub const TASK_FAILED: &str =
    "The request failed because a task of the server ended unexpectedly. It can be retried.";

/// OWN, KMSInternalException.
pub const ENCODING_FAILED: &str = "The request failed because the server could not encode its result. The server log has the cause.";

/// OWN, KMSInternalException.
pub const DEFECT: &str =
    "The request failed because of a defect in the server. The server log has the cause.";

/// OWN, KMSInternalException.
pub const INVALID_REPLY: &str = "The request failed because the key process or an HSM sent an invalid reply. It can be retried.";

/// OWN, KMSInternalException.
pub const KEY_PROCESS_UNAVAILABLE: &str =
    "The request failed because the key process did not answer. It can be retried.";

/// OWN, KMSInternalException.
pub const AUDIT_UNREADABLE: &str = "The request failed because the audit log could not be read.";

/// OWN, KMSInternalException: a call that leaves no trace must not succeed.
pub const AUDIT_UNAVAILABLE: &str = "The request failed because its audit record could not be written. The server's disk may be full.";

/// OWN, ServiceUnavailableException: the server is sealed.
pub const SEALED: &str = "The server is sealed. Its operators can open it with strongroom unseal.";

/// OWN, RequestEntityTooLargeException.
pub fn body_too_large(bytes_max: usize) -> String {
    format!("The request body is longer than {bytes_max} bytes.")
}

/// OWN, SerializationException, which has no text for a body that cannot be read.
pub fn body_too_deep(depth_max: usize) -> String {
    format!("The request body has more than {depth_max} levels of objects and lists.")
}

/// OWN, SerializationException.
pub fn too_many_values(values_max: usize) -> String {
    format!("The request body has more than {values_max} values.")
}

/// OWN, RequestHeaderSectionTooLargeException.
pub fn too_many_headers(headers_max: usize) -> String {
    format!("The request has more than {headers_max} headers.")
}

/// OWN, RequestHeaderSectionTooLargeException.
pub fn headers_too_large(bytes_max: usize) -> String {
    format!("The headers of the request are longer than {bytes_max} bytes.")
}

/// OWN, MalformedHttpRequestException: a request with both framings, or one that never ends.
pub const MALFORMED_HTTP: &str = "The HTTP request could not be read.";

/// OWN, RequestTimeoutException.
pub const REQUEST_TIMEOUT: &str = "The request was not received in time.";

/// OWN, ServiceUnavailableException, from a node of a cluster.
pub const NO_LEASE: &str =
    "This node has lost contact with its cluster, or is being removed. Retry the request.";

/// OWN, ServiceUnavailableException, from a node of a cluster.
pub const NO_LEADER: &str =
    "The cluster cannot make changes now. Nothing was changed. Retry the request.";

/// OWN, KMSInternalException, from a node of a cluster.
pub const UNCERTAIN: &str =
    "The cluster did not confirm the change, which may or may not have taken effect.";

/// OWN, KMSInternalException.
pub const JOURNAL_UNAVAILABLE: &str = "New key material cannot be copied to the backup journal, so nothing was changed. Try again, or contact the operator.";

/// OWN, ServiceUnavailableException.
pub const SUPERSEDED: &str =
    "A standby has replaced this server. Send all calls to the new server.";

/// OWN, ServiceUnavailableException, for a check of readiness.
pub const MAY_BE_SUPERSEDED: &str =
    "A standby may have replaced this server. Check the backup journal with `strongroom status`.";

/// OWN, UnsupportedOperationException, from a serving standby.
pub fn for_main_site(main_site: &str) -> String {
    format!("{READ_ONLY} Send this call to the main site, {main_site}.")
}

/// OWN, the beginning of [`for_main_site`].
pub const READ_ONLY: &str = "This server is a standby. It makes no changes, checks no MFA codes, and \
    serves no HSMs, custom key stores, S3 objects, certificates, metrics or audit events.";

/// OWN, ServiceUnavailableException, from a serving standby.
pub const STALE: &str = "This server is a standby that may lack changes of the main site, so it \
    answers no calls. An operator can see why with `strongroom status`.";

/// OWN, KMSInternalException, from a serving standby.
pub const UNCONFIRMED_KEY: &str = "This server is a standby, and the main site has not yet confirmed \
    the key's newest material. Until then, the key only decrypts and verifies here. If the main site is \
    lost, an operator must promote this server.";

/// OWN, an internal error.
pub const SILENT_STANDBY: &str = "A standby has not reported its uses of keys and credentials, so the \
    last use is unknown. An operator can check with `strongroom status`.";

/// OWN, ServiceUnavailableException.
pub const UNMIGRATED: &str =
    "This server is migrating its data after an upgrade. Try again later, or contact the operator.";

/// OWN, ServiceUnavailableException.
pub const BEHIND: &str =
    "This server lacks changes that its backup journal has. Contact the operator.";

/// OWN, KMSInternalException, from a node of a cluster.
pub const SHARED_STORE_FULL: &str =
    "The request failed because the cluster's store is full. Nothing was changed.";

/// The remaining space of the cluster's store is kept for other accounts.
pub const SPACE_SHARE_USED: &str = "The request failed because the cluster's store is full for \
    this account. Nothing was changed. Delete unused resources, or ask the operator to raise \
    etcd's quota.";

/// etcd does not report its usage.
pub const SHARED_STORE_UNMEASURED: &str = "The request failed because the free space of the cluster's store is unknown. Nothing was changed.";

/// OWN, an internal error, from a node of a cluster.
pub const SILENT_NODE: &str = "Another node of the cluster did not answer, so the result would be \
    incomplete. Try again. If this persists, run `strongroom status --all` on the server.";
