//! The resource types of CloudTrail. A service declares them with its shapes, because the audit log
//! is also read without a server.

/// A type of resource in audit records.
pub struct ResourceType {
    /// The service in its ARNs and audit records.
    pub service: &'static str,
    /// The first word of the resource in its ARNs.
    pub kind: &'static str,
    /// Its name in events, such as `AWS::KMIP::Object`.
    pub name: &'static str,
    /// If its name is a path with an optional leading slash, the request parameters that can have it.
    pub path_members: &'static [&'static str],
    /// The member of additionalEventData that lists ARNs, if one call can concern many.
    pub batch_member: Option<&'static str>,
}
