//! The subject of a verified OIDC token, and the claims that constrain its session.

mod names;
mod tags;

use std::borrow::Cow;

use strongroom_aws::error::{QueryException, Refusal};
use strongroom_aws::json::Json;
use strongroom_aws::shape::{Path, Shape, Violations};
use strongroom_aws::sts::{
    RoleDurationSecondsType, RoleSessionNameType, SourceIdentityType, TagKeyListType, TagListType,
};
use strongroom_aws::text::sts as text;
use strongroom_base::id::AccountId;
use strongroom_policy::{Undetermined, Values, folded};

use super::{host_of, invalid};
use crate::storage::records::SessionClaimsRecord;

/// The longest subject, in characters (STS API, WebIdentitySubjectType).
const SUBJECT_LENGTH_MAX: usize = 255;
/// Maximum total size of the `amr` claim, which the session token must hold.
const METHODS_BYTES_MAX: usize = 4096;
/// The most characters of a claim's name in a message.
const NAME_SHOWN_LENGTH_MAX: usize = 200;
/// The claims that carry session tags and a source identity (IAM User Guide, "Passing session tags using
/// AssumeRoleWithWebIdentity").
const TAGS_CLAIM: &str = "https://aws.amazon.com/tags";
const SOURCE_IDENTITY_CLAIM: &str = "https://aws.amazon.com/source_identity";
/// The claims by which a provider limits sessions (STS API, AssumeRoleWithWebIdentity).
const ROLES_CLAIM: &str = "https://aws.amazon.com/roles";
const SESSION_DURATION_CLAIM: &str = "https://aws.amazon.com/session_duration";
const SESSION_NAME_CLAIM: &str = "https://aws.amazon.com/role_session_name";
/// The claims that can name a person, in order of preference.
const NAME_CLAIMS: [&str; 4] = [SESSION_NAME_CLAIM, "email", "preferred_username", "sub"];

type Claims = [(Cow<'static, str>, Json<'static>)];

/// The subject and claims of a verified OIDC token.
pub struct WebIdentity {
    /// The iss claim.
    pub issuer: String,
    /// The sub claim.
    pub subject: String,
    /// The client ID: the azp claim if there is one, otherwise the aud claim.
    pub audience: String,
    /// Session tags.
    pub tags: Option<TagListType>,
    /// The keys of the tags that chained sessions inherit.
    pub transitive: Option<TagKeyListType>,
    /// The source identity.
    pub source_identity: Option<SourceIdentityType>,
    /// The session name, if the token specifies one.
    pub session_name: Option<RoleSessionNameType>,
    /// The maximum session duration, if the token specifies one.
    pub session_duration: Option<RoleDurationSecondsType>,
    /// The ARNs of the roles that may be assumed, if the token restricts them.
    roles: Option<Vec<String>>,
    claims: Vec<(Cow<'static, str>, Json<'static>)>,
}

impl WebIdentity {
    /// Chooses the claim that names a person. `text` returns a claim if it is a string.
    pub fn choose_person<'c>(text: impl Fn(&str) -> Option<&'c str>) -> Option<&'c str> {
        NAME_CLAIMS
            .into_iter()
            .filter_map(text)
            .find(|name| (1..=SUBJECT_LENGTH_MAX).contains(&name.chars().count()))
    }

    /// Errors: InvalidIdentityToken and IDPRejectedClaim for claims that no session could have.
    pub(super) fn new(
        issuer: String,
        audience: String,
        claims: Vec<(Cow<'static, str>, Json<'static>)>,
    ) -> Result<Self, Refusal> {
        let subject = match claim(&claims, "sub") {
            Some(Json::String(subject)) => subject.to_string(),
            _ => return Err(invalid(text::missing_claim("sub"))),
        };
        if subject.is_empty() || subject.chars().count() > SUBJECT_LENGTH_MAX {
            return Err(rejected("sub"));
        }
        names::check(&claims)?;
        let (tags, transitive) = tags::read(&claims)?;
        let source_identity = claim(&claims, SOURCE_IDENTITY_CLAIM);
        let session_name = claim(&claims, SESSION_NAME_CLAIM);
        let session_duration = claim(&claims, SESSION_DURATION_CLAIM);
        Ok(Self {
            tags,
            transitive,
            source_identity: source_identity.map(source_identity_of).transpose()?,
            session_name: session_name.map(session_name_of).transpose()?,
            session_duration: session_duration.map(session_duration_of).transpose()?,
            roles: claim(&claims, ROLES_CLAIM).map(roles_of).transpose()?,
            issuer,
            subject,
            audience,
            claims,
        })
    }

    /// Returns the host and path of the issuer, as trust policies and condition keys write it.
    pub fn host(&self) -> &str {
        host_of(&self.issuer)
    }

    /// Returns the ARN of the provider in `account`.
    pub fn provider_arn(&self, partition: &str, account: &AccountId) -> String {
        super::provider_arn(partition, account, self.host())
    }

    /// Returns the claim that names the person.
    pub fn person(&self) -> Option<&str> {
        Self::choose_person(|name| match claim(&self.claims, name)? {
            Json::String(text) => Some(&**text),
            _ => None,
        })
    }

    /// Returns `HOST:PERSON`, by which audit records name the person.
    ///
    /// Returns `None` if no claim names a person, or if `session_name` is the name that derives
    /// from that claim. The client can choose any session name, so that name alone does not
    /// identify the person.
    pub fn person_behind(&self, session_name: &str) -> Option<String> {
        let person = self.person()?;
        (strongroom_audit::cloudtrail::session_name(person) != session_name)
            .then(|| format!("{}:{person}", self.host()))
    }

    /// Returns whether the token's roles claim includes `role`, or `None` if there is no such
    /// claim.
    pub fn names_role(&self, role: &str) -> Option<bool> {
        let roles = self.roles.as_ref()?;
        Some(roles.iter().any(|named| named == role))
    }

    /// Returns the claims that policies can test during the session. Errors: IDPRejectedClaim.
    pub fn session_claims(&self) -> Result<SessionClaimsRecord, Refusal> {
        let methods = claim(&self.claims, "amr")
            .map_or(Values::Absent, values_of)
            .into_texts();
        let bytes: usize = methods.iter().map(|method| method.len() + 1).sum();
        if bytes > METHODS_BYTES_MAX {
            return Err(rejected("amr"));
        }
        Ok(SessionClaimsRecord {
            key_prefix: format!("{}:", folded(self.host())),
            audience: self.audience.clone(),
            subject: self.subject.clone(),
            methods,
        })
    }

    /// Returns the values of the lowercase condition key `HOST:CLAIM`, or `None` if `key` does not
    /// belong to this provider.
    pub fn values(&self, key: &str) -> Option<Result<Values<'_>, Undetermined>> {
        let name = key.strip_prefix(&folded(self.host()))?.strip_prefix(':')?;
        // `oaud` is the original `aud` claim, even if `azp` takes its place.
        if name == "oaud" {
            let original = match claim(&self.claims, "aud") {
                Some(Json::Array(audiences)) if audiences.len() == 1 => audiences.first(),
                other => other,
            };
            return Some(Ok(original.map_or(Values::Absent, values_of)));
        }
        let named = self
            .claims
            .iter()
            .filter(|(claim, _)| folded(claim) == name);
        // A token can state that a claim's value is kept outside the token. The value is then
        // undetermined, with one exception: the token also has a claim of exactly that name, that
        // claim is not null, and no other claim's name differs from it only in case.
        let is_inline = |withheld: &str| {
            named.clone().count() == 1
                && claim(&self.claims, withheld).is_some_and(|value| *value != Json::Null)
        };
        if !names::withheld(&self.claims, name).all(is_inline) {
            return Some(Err(Undetermined));
        }
        let entries = named.map(|(claim, value)| match &**claim {
            "aud" => ("aud", Values::One(self.audience.as_str().into())),
            claim => (claim, values_of(value)),
        });
        Some(Ok(Values::named(entries, name)))
    }
}

/// Converts strings, numbers, Booleans and lists of them. Policies cannot compare other values.
fn values_of<'j>(value: &'j Json<'_>) -> Values<'j> {
    match value {
        Json::String(text) | Json::Number(text) => Values::One(text.as_ref().into()),
        Json::Bool(true) => Values::One("true".into()),
        Json::Bool(false) => Values::One("false".into()),
        Json::Array(items) => {
            // Items that policies cannot compare, such as null or an object, are skipped. Dropping
            // the whole list instead would hide the other items from a Deny.
            let texts = items.iter().filter_map(|item| match values_of(item) {
                Values::One(text) => Some(text),
                Values::Absent | Values::Many(_) | Values::Spellings(_) => None,
            });
            let texts: Vec<_> = texts.collect();
            match texts.is_empty() && !items.is_empty() {
                true => Values::Absent,
                false => Values::Many(texts),
            }
        }
        Json::Null | Json::Object(_) => Values::Absent,
    }
}

/// Returns the items of a list, or else the value itself. Providers omit the list around one item.
fn items_of<'j, 't>(value: &'j Json<'t>) -> &'j [Json<'t>] {
    match value {
        Json::Array(items) => items,
        single => std::slice::from_ref(single),
    }
}

/// STS API, AssumeRole: names that begin with aws: are reserved.
fn source_identity_of(claim: &Json<'_>) -> Result<SourceIdentityType, Refusal> {
    let source: Option<SourceIdentityType> = shaped(claim);
    let source = source.filter(|source| match source.as_str().get(..4) {
        Some(start) => !start.eq_ignore_ascii_case("aws:"),
        None => true,
    });
    source.ok_or_else(|| rejected(SOURCE_IDENTITY_CLAIM))
}

/// One ARN or a list of ARNs, which are compared as they are written.
fn roles_of(claim: &Json<'_>) -> Result<Vec<String>, Refusal> {
    let unusable = || invalid(text::rejected_claim(ROLES_CLAIM));
    let roles = items_of(claim).iter().map(|role| match role {
        Json::String(arn) => Some(arn.to_string()),
        _ => None,
    });
    roles.collect::<Option<_>>().ok_or_else(unusable)
}

fn session_name_of(claim: &Json<'_>) -> Result<RoleSessionNameType, Refusal> {
    shaped(claim).ok_or_else(|| invalid(text::rejected_claim(SESSION_NAME_CLAIM)))
}

/// A whole number of seconds, as a number or as a text.
fn session_duration_of(claim: &Json<'_>) -> Result<RoleDurationSecondsType, Refusal> {
    let seconds = match claim {
        Json::String(text) => shaped(&Json::Number(text.clone())),
        other => shaped(other),
    };
    seconds.ok_or_else(|| invalid(text::rejected_claim(SESSION_DURATION_CLAIM)))
}

/// Decodes and validates a claim with the shape of the corresponding AssumeRole parameter.
fn shaped<S: Shape>(json: &Json<'_>) -> Option<S> {
    let mut violations = Violations::default();
    let shape = S::decode(json, &Path::Root, &mut violations).ok()?;
    shape.filter(|_| violations.is_empty())
}

fn claim<'c>(claims: &'c Claims, name: &str) -> Option<&'c Json<'static>> {
    let found = claims.iter().find(|(known, _)| known == name);
    found.map(|(_, value)| value)
}

fn rejected(claim: &str) -> Refusal {
    Refusal::new(
        QueryException::IdpRejectedClaim,
        text::rejected_claim(claim),
    )
}

fn rejected_because(claim: &str, reason: &str) -> Refusal {
    let shown: String = claim.escape_debug().take(NAME_SHOWN_LENGTH_MAX).collect();
    let text = format!("{}: {reason}", text::rejected_claim(&shown));
    Refusal::new(QueryException::IdpRejectedClaim, text)
}
