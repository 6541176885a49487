//! Policy documents of IAM: read when they are given, URL-encoded when they are shown. What cannot be read is never
//! kept.

use strongroom_aws::error::{QueryException, Refusal};
use strongroom_aws::text::iam as text;
use strongroom_aws::xml::uri_encode;
use strongroom_policy::{
    Effect, Grammar, IamRejection, Policy, PolicyError, Problem, counted_characters, open_trust,
    require_accepted,
};

/// Reads the policy of a session, or of who may assume a role. Errors: MalformedPolicyDocument.
pub(crate) fn read(document: &str, grammar: Grammar) -> Result<Policy, Refusal> {
    let policy = Policy::parse(document, grammar).map_err(|error| malformed(&error, grammar))?;
    if grammar == Grammar::Trust {
        require_accepted(&policy).map_err(|why| unaccepted(&why))?;
        if let Some(open) = open_trust(&policy) {
            return Err(refusal(open.to_string()));
        }
    }
    Ok(policy)
}

/// Reads an identity policy that is to be kept. Errors: MalformedPolicyDocument.
pub(super) fn read_identity(document: &str) -> Result<Policy, Refusal> {
    let policy = match Policy::parse(document, Grammar::Identity) {
        Err(PolicyError::Syntax { .. }) => return Err(refusal(text::SYNTAX_ERRORS.to_owned())),
        read => read.map_err(|error| malformed(&error, Grammar::Identity))?,
    };
    require_accepted(&policy).map_err(|why| unaccepted(&why))?;
    Ok(policy)
}

fn refusal(text: String) -> Refusal {
    Refusal::new(QueryException::MalformedPolicyDocument, text)
}

/// Refuses a document of more characters than `max`, white space not counted. Errors: LimitExceeded.
pub(super) fn require_size(document: &str, quota: &str, max: usize) -> Result<(), Refusal> {
    if counted_characters(document) <= max {
        return Ok(());
    }
    let text = text::quota_exceeded(quota, max);
    Err(Refusal::new(QueryException::LimitExceeded, text))
}

/// A document as answers show it (IAM API: RFC 3986).
pub(super) fn shown(document: &str) -> String {
    uri_encode(document)
}

/// What is told of a principal that there is not, under this member of Principal.
pub(super) fn invalid_principal(member: &str, value: &str) -> Refusal {
    let text = match member {
        "Federated" => text::INVALID_PROVIDER.to_owned(),
        _ => text::invalid_principal(&member.to_ascii_uppercase(), value),
    };
    refusal(text)
}

/// What is told of a document that cannot be read.
fn malformed(error: &PolicyError, grammar: Grammar) -> Refusal {
    let text = match error {
        PolicyError::Syntax { .. } => text::INVALID_JSON.to_owned(),
        // OBS: without the element, which an identity policy must have, a trust policy has no statements either.
        PolicyError::Document(Problem::Missing("Statement")) if grammar == Grammar::Trust => {
            text::NO_STATEMENTS.to_owned()
        }
        PolicyError::Document(problem) | PolicyError::Statement { problem, .. } => wrong(problem),
        PolicyError::Principal { member, value, .. } => return invalid_principal(member, value),
        PolicyError::TooLarge { .. }
        | PolicyError::Character
        | PolicyError::Duplicate { .. }
        | PolicyError::TooDeep => text::SYNTAX_ERRORS.to_owned(),
    };
    refusal(text)
}

fn wrong(problem: &Problem) -> String {
    match problem {
        Problem::Missing("Action") => text::STATEMENT_WITHOUT_ACTIONS.to_owned(),
        Problem::Missing("Resource") => text::STATEMENT_WITHOUT_RESOURCES.to_owned(),
        Problem::Missing("Principal") => text::missing_field("Principal"),
        Problem::Empty("Statement") => text::NO_STATEMENTS.to_owned(),
        Problem::Unknown(field) if matches!(&**field, "Principal" | "NotPrincipal") => {
            text::IDENTITY_POLICY_WITH_PRINCIPAL.to_owned()
        }
        Problem::Unknown(field) if matches!(&**field, "Resource" | "NotResource") => {
            text::prohibited_field(field)
        }
        Problem::NotPrincipal(Effect::Allow) => text::ALLOW_WITH_NOT_PRINCIPAL.to_owned(),
        Problem::NotPrincipal(Effect::Deny) => text::TRUST_WITH_NOT_PRINCIPAL.to_owned(),
        Problem::Value("Principal", value) if value == "*" => text::TRUST_OF_EVERYONE.to_owned(),
        Problem::RepeatedSid(_) => text::REPEATED_SID.to_owned(),
        Problem::Value("Sid", _) => text::INVALID_SID.to_owned(),
        Problem::Value("Action" | "NotAction", _) => text::ACTION_WITHOUT_SERVICE.to_owned(),
        Problem::Value("Resource" | "NotResource", value) => text::resource_is_no_arn(value),
        Problem::Missing(_)
        | Problem::Unknown(_)
        | Problem::Value(..)
        | Problem::Both(..)
        | Problem::Type(_)
        | Problem::Empty(_)
        | Problem::Operator(_)
        | Problem::OverlyPermissive => text::SYNTAX_ERRORS.to_owned(),
    }
}

/// What is told of a document that can be read, and that IAM does not take.
fn unaccepted(why: &IamRejection<'_>) -> Refusal {
    refusal(match *why {
        IamRejection::TrustAction => text::TRUST_OF_OTHER_ACTIONS.to_owned(),
        IamRejection::Partition {
            partition,
            resource,
        } => text::resource_of_no_partition(partition, resource),
        IamRejection::Service => text::RESOURCE_OF_NO_SERVICE.to_owned(),
        IamRejection::Part => text::NO_ARN_OF_ITS_SERVICE.to_owned(),
        IamRejection::RegionOfIam(resource) => text::iam_resource_in_region(resource),
        IamRejection::KindOfIam => text::NO_IAM_RESOURCE.to_owned(),
        IamRejection::Region(resource) => text::resource_in_region(resource),
        IamRejection::Account(resource) => text::resource_in_account(resource),
    })
}
