//! The checks beyond the grammar that IAM applies to a new policy. Stored policies are never
//! checked again, and are evaluated even if they would fail these checks.

use crate::document::Listed;
use crate::pattern::is_everything;
use crate::policy::{Grammar, Policy};

/// The actions that a trust policy may name (IAM User Guide, "Passing session tags", "Monitor and
/// control actions taken with assumed roles"; STS API, ProvidedContext).
const TRUST_ACTIONS: &[&str] = &[
    "AssumeRole",
    "AssumeRoleWithSAML",
    "AssumeRoleWithWebIdentity",
    "SetContext",
    "SetSourceIdentity",
    "TagSession",
];

/// The valid prefixes of the resource part of an IAM ARN.
const IAM_RESOURCES: &[&str] = &[
    "user/",
    "federated-user/",
    "role/",
    "group/",
    "instance-profile/",
    "mfa/",
    "server-certificate/",
    "policy/",
    "sms-mfa/",
    "saml-provider/",
    "oidc-provider/",
    "report/",
    "access-report/",
];

/// The prefixes of the S3 resources whose ARNs have a Region and an account (Service Authorization
/// Reference, "Resource types defined by Amazon S3"). A bucket's ARN has neither.
const S3_RESOURCES_OF_REGIONS: &[&str] = &[
    "accesspoint/",
    "access-grants/",
    "async-request/",
    "job/",
    "storage-lens/",
    "storage-lens-group/",
];

/// Why IAM refuses a policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IamRejection<'p> {
    /// A trust policy names an action that is unrelated to assuming a role.
    TrustAction,
    /// A resource ARN does not name an AWS partition.
    Partition {
        /// The invalid partition.
        partition: &'p str,
        /// The resource.
        resource: &'p str,
    },
    /// The service of a resource ARN is empty or contains a wildcard.
    Service,
    /// The Region or the account of a resource ARN is malformed.
    Part,
    /// This IAM ARN names a Region, although IAM is global.
    RegionOfIam(&'p str),
    /// An IAM ARN has an unknown resource type.
    KindOfIam,
    /// This ARN names a Region, although its resource type has none.
    Region(&'p str),
    /// This ARN names an account, although its resource type has none.
    Account(&'p str),
}

/// Rejects a new policy that IAM would not accept. Key policies always pass, because KMS validates
/// their resources.
pub fn require_accepted(policy: &Policy) -> Result<(), IamRejection<'_>> {
    let mut statements = policy.statements().iter();
    match policy.grammar() {
        Grammar::Key => Ok(()),
        Grammar::Trust => match statements.all(|one| can_be_trust(one.actions.as_ref())) {
            true => Ok(()),
            false => Err(IamRejection::TrustAction),
        },
        Grammar::Identity => {
            let resources = statements.filter_map(|one| one.resources.as_ref());
            let mut resources = resources.flat_map(Listed::values);
            resources.try_for_each(|resource| require_resource(resource))
        }
    }
}

/// Returns whether `resource`, the last part of an ARN, has a resource type that IAM knows.
pub fn is_iam_resource(resource: &str) -> bool {
    resource == "root" || has_beginning(IAM_RESOURCES, resource)
}

fn can_be_trust(actions: Option<&Listed<String>>) -> bool {
    match actions {
        Some(Listed::These(actions)) => actions.iter().all(|action| can_be_assuming(action)),
        Some(Listed::AllBut(_)) | None => true,
    }
}

/// Returns whether a trust policy may name `action`. An `sts` pattern with wildcards is accepted,
/// because it might match one of the permitted actions.
fn can_be_assuming(action: &str) -> bool {
    let Some((service, name)) = action.split_once(':') else {
        return true;
    };
    let is_known = |name: &str| {
        TRUST_ACTIONS
            .iter()
            .any(|one| one.eq_ignore_ascii_case(name))
    };
    service == "*" || service.eq_ignore_ascii_case("sts") && (has_wildcard(name) || is_known(name))
}

/// IAM User Guide, "Resource": the missing parts of an incomplete ARN default to `*`, and the
/// service must not contain wildcards.
fn require_resource(resource: &str) -> Result<(), IamRejection<'_>> {
    if is_everything(resource) {
        return Ok(());
    }
    let mut parts = resource.splitn(6, ':').skip(1);
    let mut next = |absent| parts.next().unwrap_or(absent);
    let (partition, service) = (next(""), next(""));
    let place = [next("*"), next("*")];
    let last = next("*");
    if !is_partition(partition) {
        return Err(IamRejection::Partition {
            partition,
            resource,
        });
    }
    if service.is_empty() || has_wildcard(service) {
        return Err(IamRejection::Service);
    }
    let [region, account] = place;
    if !is_region(region) || !is_account(account) {
        return Err(IamRejection::Part);
    }
    match service {
        "iam" if is_stated(region) => Err(IamRejection::RegionOfIam(resource)),
        "iam" if !is_everything(last) && !is_iam_resource(last) => Err(IamRejection::KindOfIam),
        "s3" if !has_beginning(S3_RESOURCES_OF_REGIONS, last) => require_global(resource, place),
        "route53" if last.starts_with("hostedzone/") => require_global(resource, place),
        _ => Ok(()),
    }
}

/// Rejects a Region or an account in the ARN of a resource type that has neither.
fn require_global<'p>(
    resource: &'p str,
    [region, account]: [&str; 2],
) -> Result<(), IamRejection<'p>> {
    if is_stated(region) {
        return Err(IamRejection::Region(resource));
    }
    if is_stated(account) {
        return Err(IamRejection::Account(resource));
    }
    Ok(())
}

fn has_beginning(beginnings: &[&str], text: &str) -> bool {
    let mut beginnings = beginnings.iter();
    beginnings.any(|beginning| text.starts_with(beginning))
}

fn is_stated(part: &str) -> bool {
    !part.is_empty() && !has_wildcard(part)
}

fn has_wildcard(text: &str) -> bool {
    text.contains(['*', '?'])
}

/// Checks the form instead of a fixed list, because AWS adds a partition every few years.
fn is_partition(text: &str) -> bool {
    has_wildcard(text) || text.eq_ignore_ascii_case("aws") || text.starts_with("aws-")
}

fn is_region(text: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
    let begins = text.starts_with(|first: char| first.is_ascii_alphabetic());
    text.is_empty() || has_wildcard(text) || begins && text.bytes().all(is_plain)
}

/// Accepts twelve digits, or a name under which AWS itself owns resources, such as `aws`,
/// `aws-marketplace` or `cloudfront`.
fn is_account(text: &str) -> bool {
    let is_number = text.len() == 12 && text.bytes().all(|byte| byte.is_ascii_digit());
    let is_of_aws = text.starts_with("aws") || text == "cloudfront";
    text.is_empty() || has_wildcard(text) || is_number || is_of_aws
}

#[cfg(test)]
mod tests;
