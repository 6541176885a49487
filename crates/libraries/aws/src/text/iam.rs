//! Texts of IAM, by the exception they belong to. Sources as in the parent.

pub mod account_settings;
pub mod credentials;
pub mod instance_profiles;
pub mod mfa_devices;
pub mod oidc_providers;

// --- NoSuchEntity ---

/// LS
pub fn no_such_user(name: &str) -> String {
    not_found("user", name)
}

/// LS
pub fn no_such_role(name: &str) -> String {
    not_found("role", name)
}

/// MEM
pub fn no_such_group(name: &str) -> String {
    not_found("group", name)
}

/// MEM: an inline policy.
pub fn no_such_user_policy(name: &str) -> String {
    not_found("user policy", name)
}

/// MEM: an inline policy.
pub fn no_such_role_policy(name: &str) -> String {
    not_found("role policy", name)
}

/// MEM: an inline policy.
pub fn no_such_group_policy(name: &str) -> String {
    not_found("group policy", name)
}

fn not_found(kind: &str, name: &str) -> String {
    format!("The {kind} with name {name} cannot be found.")
}

/// MEM
pub fn no_such_access_key(id: &str) -> String {
    format!("The Access Key with id {id} cannot be found.")
}

/// LS: a managed policy, or one that is not attached.
pub fn no_such_policy(arn: &str) -> String {
    format!("Policy {arn} was not found.")
}

/// LS: a managed policy that is to be attached.
pub fn not_attachable(arn: &str) -> String {
    format!("Policy {arn} does not exist or is not attachable.")
}

/// MEM
pub fn no_such_policy_version(arn: &str, version: &str) -> String {
    format!("Policy {arn} version {version} does not exist or is not attachable.")
}

/// CAP: a managed policy that is to be a boundary.
pub fn no_such_scope(arn: &str) -> String {
    format!("Scope ARN: {arn} does not exist or is not attachable.")
}

/// CAP: what is to lose its boundary has none; `id` is its unique id.
pub fn without_scope(id: &str) -> String {
    format!("Principal {id} does not have scope")
}

/// CAP: the user, group or role whose policies a simulation is to take.
pub const UNKNOWN_PRINCIPAL: &str = "Unable to retrieve specified IAM entity.";

// --- EntityAlreadyExists ---

/// OBS
pub fn user_exists(name: &str) -> String {
    exists("User", name)
}

/// MEM, after the text for users.
pub fn role_exists(name: &str) -> String {
    exists("Role", name)
}

/// MEM, after the text for users.
pub fn group_exists(name: &str) -> String {
    exists("Group", name)
}

fn exists(kind: &str, name: &str) -> String {
    format!("{kind} with name {name} already exists.")
}

/// MEM
pub fn policy_exists(name: &str) -> String {
    format!("A policy called {name} already exists. Duplicate names are not allowed.")
}

// --- DeleteConflict ---

/// MEM: managed policies are attached.
pub const HAS_ATTACHED_POLICIES: &str = "Cannot delete entity, must detach all policies first.";

/// MEM: inline policies.
pub const HAS_INLINE_POLICIES: &str = "Cannot delete entity, must delete policies first.";

/// MEM: of a user.
pub const HAS_ACCESS_KEYS: &str = "Cannot delete entity, must delete access keys first.";

/// MEM: of a group.
pub const HAS_USERS: &str = "Cannot delete entity, must remove users from group first.";

/// MEM: of a managed policy.
pub const IS_ATTACHED: &str = "Cannot delete a policy attached to entities.";

/// MEM: of a managed policy.
pub const HAS_VERSIONS: &str = "This policy has more than one version. Before you delete a policy, you must delete the policy's versions. The default version is deleted with the policy.";

/// MEM: of a version.
pub const IS_DEFAULT_VERSION: &str = "Cannot delete the default version of a policy.";

// --- LimitExceeded ---

/// MEM: `quota` as in AccessKeysPerUser, PoliciesPerRole, PolicySize, ACLSizePerRole.
pub fn quota_exceeded(quota: &str, max: usize) -> String {
    format!("Cannot exceed quota for {quota}: {max}")
}

/// CAP
pub fn too_many_groups(user: &str) -> String {
    format!("The maximum number of groups per user is exceeded for user: {user}.")
}

/// MEM: all inline policies of a user, role or group; `kind` in lower case.
pub fn inline_policies_too_large(kind: &str, name: &str, max: usize) -> String {
    format!("Maximum policy size of {max} bytes exceeded for {kind} {name}")
}

/// MEM
pub fn too_many_versions(max: usize) -> String {
    format!(
        "A managed policy can have up to {max} versions. Before you create a new version, you must delete an existing version."
    )
}

/// MEM
pub const TOO_MANY_TAGS: &str = "The number of tags has reached the maximum limit.";

// --- MalformedPolicyDocument ---

/// LS: a trust policy, or that of a session.
pub const INVALID_JSON: &str = "This policy contains invalid Json";

/// OBS, CAP: also an identity policy that is no JSON.
pub const SYNTAX_ERRORS: &str = "Syntax errors in policy.";

/// CAP
pub const NO_STATEMENTS: &str = "Policy has no statements";

/// CAP: a managed policy.
pub const OLD_VERSION: &str = "Policy document must be version 2012-10-17 or greater.";

/// CAP: an identity policy.
pub const IDENTITY_POLICY_WITH_PRINCIPAL: &str = "Policy document should not specify a principal.";

/// OBS: `kind` is the member of Principal that holds it in capitals, as `AWS` and `SERVICE`.
pub fn invalid_principal(kind: &str, principal: &str) -> String {
    format!("Invalid principal in policy: \"{kind}\":\"{principal}\"")
}

/// OBS: of a member Federated.
pub const INVALID_PROVIDER: &str =
    "Federated principals must be valid domain names or SAML metadata ARNs";

/// MEM: `field` as in Resource of a trust policy.
pub fn prohibited_field(field: &str) -> String {
    format!("Has prohibited field {field}")
}

/// OBS: a trust policy.
pub const ALLOW_WITH_NOT_PRINCIPAL: &str = "Allow with NotPrincipal is not allowed.";

/// OBS: a trust policy, with Deny.
pub const TRUST_WITH_NOT_PRINCIPAL: &str = "AssumeRole policy must not contain NotPrincipal field.";

/// OBS: a trust policy with `"Principal": "*"`, where `{"AWS": "*"}` is taken.
pub const TRUST_OF_EVERYONE: &str =
    "AssumeRolepolicy contained an invalid principal: \"STAR\":\"*\".";

/// CAP: a trust policy.
pub const TRUST_OF_OTHER_ACTIONS: &str =
    "AssumeRole policy may only specify STS AssumeRole actions.";

/// MEM: `field` as in Principal of a trust policy.
pub fn missing_field(field: &str) -> String {
    format!("Missing required field {field}")
}

/// MEM
pub const STATEMENT_WITHOUT_ACTIONS: &str = "Policy statement must contain actions.";

/// MEM
pub const STATEMENT_WITHOUT_RESOURCES: &str = "Policy statement must contain resources.";

/// MEM
pub const REPEATED_SID: &str = "Statement IDs (SID) in a single policy must be unique.";

/// MEM
pub const INVALID_SID: &str = "Statement IDs (SID) must be alpha-numeric. Check that your input satisfies the regular expression [0-9A-Za-z]*";

/// MEM
pub const ACTION_WITHOUT_SERVICE: &str =
    "Actions/Conditions must be prefaced by a vendor, e.g., iam, sdb, ec2, etc.";

/// OBS
pub fn resource_is_no_arn(resource: &str) -> String {
    format!("Resource {resource} must be in ARN format or \"*\".")
}

/// OBS
pub fn resource_of_no_partition(partition: &str, resource: &str) -> String {
    format!("Partition \"{partition}\" is not valid for resource \"{resource}\".")
}

/// OBS
pub const RESOURCE_OF_NO_SERVICE: &str =
    "Resource vendor must be fully qualified and cannot contain regexes.";

/// OBS: part of an ARN can be no Region or no account.
pub const NO_ARN_OF_ITS_SERVICE: &str = "The policy failed legacy parsing";

/// OBS
pub fn iam_resource_in_region(resource: &str) -> String {
    format!("IAM resource {resource} cannot contain region information.")
}

/// OBS
pub const NO_IAM_RESOURCE: &str = "IAM resource path must either be \"*\", root, or start with user/, federated-user/, role/, group/, instance-profile/, mfa/, server-certificate/, policy/, sms-mfa/, saml-provider/, oidc-provider/, report/, access-report/.";

/// OBS
pub fn resource_in_region(resource: &str) -> String {
    format!("Resource {resource} can not contain region information.")
}

/// OBS
pub fn resource_in_account(resource: &str) -> String {
    format!("Resource {resource} cannot contain an account id.")
}

// --- InvalidInput ---

/// OBS: CreateRole.
pub const RESERVED_ROLE_PATH: &str =
    "Path prefix '/aws-service-role/' can only be used for AWS Service linked Roles";

/// OBS: CreateRole.
pub const RESERVED_ROLE_NAME: &str =
    "Role name prefix AWSServiceRoleFor can only be used for AWS Service Linked Roles";

pub use super::sts::DUPLICATE_TAG_KEYS;

// --- ValidationError ---

/// MEM: a call that is about the caller when it names no user, and the caller is none.
pub const USER_NAME_REQUIRED: &str = "Must specify userName when calling with non-User credentials";

/// OWN
pub const INVALID_MARKER: &str = "Invalid Marker.";

/// CAP
pub fn no_arn(text: &str) -> String {
    format!("ARN {text} is not valid.")
}

/// CAP: of a policy that is to be detached; the two spaces are AWS's.
pub const INVALID_ARN: &str = "Invalid ARN:  Could not be parsed!";

/// CAP, OBS: characters that a member cannot have; `None` of members whose pattern is told instead.
pub fn invalid_characters(member: &str) -> Option<String> {
    let wanted = match member {
        "userName" | "newUserName" | "groupName" | "newGroupName" | "roleName" | "policyName" => {
            "contain only alphanumeric characters and/or the following: +=,.@_-"
        }
        "path" | "newPath" => {
            "begin and end with / and contain only alphanumeric characters and/or / characters."
        }
        "pathPrefix" => {
            "begin with the / character and contain only alphanumeric characters and/or / characters."
        }
        "policyDocument" | "assumeRolePolicyDocument" => "contain only printable ASCII characters.",
        _ => return None,
    };
    Some(format!(
        "The specified value for {member} is invalid. It must {wanted}"
    ))
}

// --- InvalidInput ---

/// MEM: PolicySourceArn of a simulation.
pub fn unclear_entity(arn: &str) -> String {
    format!("Invalid Entity Arn: {arn} does not clearly define entity type and name.")
}

/// CAP: `number` from 1.
pub fn unreadable_input(number: usize) -> String {
    format!("Policy input list item {number} has invalid content")
}

/// CAP: the resources of a simulation.
pub fn resources_are_no_arns(resources: &str) -> String {
    format!("ResourceNames are not in a valid ARN format: {resources}")
}

/// OWN: `parameter` as in ResourcePolicy.
pub fn unreadable_policy(parameter: &str, problem: &str) -> String {
    format!("Invalid policy in {parameter}: {problem}")
}

/// OWN, after IAM API, CallerArn.
pub const CALLER_ARN_REQUIRED: &str =
    "CallerArn is required when ResourcePolicy is given and PolicySourceArn is not a user.";

/// OWN, after IAM API, CallerArn.
pub fn caller_is_no_user(arn: &str) -> String {
    format!("CallerArn must be the ARN of a user: {arn}")
}

/// OWN, after IAM API, ResourceOwner.
pub fn owner_is_no_account(owner: &str) -> String {
    format!("ResourceOwner must be the ARN of an account: {owner}")
}

/// OWN, after IAM API, PermissionsBoundaryPolicyInputList.
pub const MORE_THAN_ONE_BOUNDARY: &str =
    "PermissionsBoundaryPolicyInputList can have only one policy.";

/// OWN: `what` as in actions and resources.
pub fn simulation_too_large(what: &str, max: usize) -> String {
    format!("The simulation has more than {max} {what}.")
}

/// OWN
pub const CONTEXT_ENTRY_WITHOUT_NAME: &str = "ContextEntries has an entry without ContextKeyName.";

/// OWN, InvalidInput
pub fn unknown_scenario(scenario: &str) -> String {
    format!("ResourceHandlingOption {scenario} is not an EC2 scenario such as EC2-VPC-EBS.")
}

/// OWN, InvalidInput
pub fn scenario_needs_resource(scenario: &str, kind: &str) -> String {
    format!("ResourceHandlingOption {scenario} requires a resource of type {kind} in ResourceArns.")
}
