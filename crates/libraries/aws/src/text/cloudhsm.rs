//! The messages of CloudHSM. AWS documents only the one of InitializeCluster; the others are our
//! own.

/// CAP: the StateMessage of InitializeCluster.
pub const INITIALIZING: &str =
    "Cluster is initializing. State will change to INITIALIZED upon completion.";

/// OWN: `kind` is `Cluster`, `HSM` or `Backup`.
pub fn not_found(kind: &str, id: &str) -> String {
    format!("{kind} {id} not found.")
}

/// OWN
pub fn wrong_state(cluster: &str, state: &str, required: &str) -> String {
    format!("Cluster {cluster} is in state {state}; the operation requires {required}.")
}

/// OWN
pub fn wrong_backup_state(backup: &str, state: &str, required: &str) -> String {
    format!("Backup {backup} is in state {state}; the operation requires {required}.")
}

/// OWN
pub fn unknown_type(name: &str) -> String {
    format!("HsmType {name} is not available; use hsm2m.medium.")
}

/// OWN
pub fn unknown_zone(zone: &str, cluster: &str) -> String {
    format!("Cluster {cluster} has no subnet in Availability Zone {zone}.")
}

/// CreateHsm in a zone where no node runs.
pub fn zone_without_node(zone: &str) -> String {
    format!(
        "No node runs in Availability Zone {zone}. Choose another zone, or have an operator add a \
         node with this zone in its [cluster] section."
    )
}

/// OWN
pub fn too_many(resources: &str, max: usize) -> String {
    format!("You have reached the limit of {max} {resources}.")
}

/// OWN
pub fn node_absent(zone: &str) -> String {
    format!("The node for {zone} is not running. Start it, or plan fewer HSMs.")
}

/// OWN
pub const SOCKETS_UNUSABLE: &str = "The server cannot create the socket of an HSM. Ask its operator to correct the setting `sockets` in [hsm]; the server's log has the cause.";
/// OWN
pub const PLANNED_HSMS: &str = "PlannedHsms must be a number from 1 to the number of subnets.";
/// OWN
pub const REPEATED_SUBNET: &str =
    "SubnetIds must not contain duplicates: each subnet represents one Availability Zone.";
/// OWN
pub const RETENTION: &str = "BackupRetentionPolicy requires Type DAYS and a Value from 7 to 379.";
/// OWN
pub const NO_CHANGE: &str = "Specify HsmType or BackupRetentionPolicy.";
/// OWN
pub const CLUSTER_HAS_HSMS: &str = "The cluster still has HSMs. Delete them first.";
/// OWN
pub const ONE_NAME: &str = "Specify exactly one of HsmId, EniId and EniIp.";
/// OWN
pub const ADDRESS_IN_USE: &str = "Another HSM of the cluster has this IP address.";
/// OWN
pub const OTHER_MODE: &str = "Mode must match the mode of the source backup.";
/// OWN
pub const INVALID_TOKEN: &str = "NextToken is not valid for this operation.";
/// OWN
pub const TOO_MANY_FILTERS: &str = "You can specify at most 30 filters.";
/// OWN
pub const NOT_A_CERTIFICATE: &str = "must contain exactly one PEM certificate.";
/// OWN
pub const OTHER_KEY: &str =
    "SignedCert does not contain the public key of the cluster's certificate signing request.";
/// OWN
pub const NOT_SELF_SIGNED: &str = "TrustAnchor is not self-signed.";
/// OWN
pub const NOT_SIGNED: &str = "SignedCert is not signed by TrustAnchor.";
/// OWN
pub const SAME_REGION: &str =
    "DestinationRegion must be a valid Region other than the backup's own.";
/// OWN
pub const ONLY_BACKUPS: &str = "Only backups can have a resource policy.";
/// OWN
pub const NO_RESOURCE: &str = "ResourceArn is required. Specify the ARN of a backup.";
/// OWN
pub const NO_POLICY: &str = "Policy is required. To remove a policy, use DeleteResourcePolicy.";
/// OWN
pub const INVALID_ADDRESS: &str = "IpAddress is not a valid IPv4 address.";
/// OWN
pub const SUBNET_FULL: &str = "The subnet has no free IP address. Use another Availability Zone.";
/// OWN
pub const NO_ROLLBACK: &str = "The cluster's HsmType is hsm2m.medium and cannot be changed.";
/// OWN
pub const TAGS: &str = "Tag keys must be unique and must not begin with aws:.";

/// OWN
pub fn unknown_filter(name: &str) -> String {
    format!("{name} is not a filter of this operation.")
}

/// OWN
pub fn too_many_tags(max: usize) -> String {
    format!("A resource can have at most {max} tags.")
}

/// OWN
pub fn malformed_policy(cause: &str) -> String {
    format!("Policy is not a valid resource policy: {cause}")
}

/// OWN
pub fn unknown_principal(arn: &str) -> String {
    format!("Policy names a principal that does not exist: {arn}")
}

/// OWN
pub fn server_full(max: usize) -> String {
    format!(
        "The server has reached its limit of {max} HSMs. Delete an HSM, or ask the operator to raise the quota hsms_per_server."
    )
}
