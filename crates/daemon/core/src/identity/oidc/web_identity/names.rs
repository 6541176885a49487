//! Refuses claims that look like one of AWS's claims for limiting or tagging a session (a *binding*
//! claim), but that STS would not read, for example because of a misspelled name. Ignoring such a
//! claim would lift a limit, or bypass a Deny on a tag.

use strongroom_aws::error::Refusal;
use strongroom_aws::json::Json;
use strongroom_policy::folded;

use super::tags::{FLAT_TAG_PREFIX, FLAT_TRANSITIVE_CLAIM};
use super::{
    Claims, ROLES_CLAIM, SESSION_DURATION_CLAIM, SESSION_NAME_CLAIM, SOURCE_IDENTITY_CLAIM,
    TAGS_CLAIM, claim, rejected_because,
};

const KNOWN: [&str; 6] = [
    TAGS_CLAIM,
    FLAT_TRANSITIVE_CLAIM,
    SOURCE_IDENTITY_CLAIM,
    ROLES_CLAIM,
    SESSION_DURATION_CLAIM,
    SESSION_NAME_CLAIM,
];
/// The prefixes of the names of binding claims after `aws.amazon.com/`, in lowercase and without
/// punctuation.
const STEMS: [&str; 8] = [
    "tag",
    "principaltag",
    "transitivetag",
    "samlattributesprincipaltag",
    "samlattributestransitivetag",
    "sourceidentity",
    "roles",
    "sessionduration",
];

/// Errors: IDPRejectedClaim.
pub(super) fn check(claims: &Claims) -> Result<(), Refusal> {
    for (name, _) in claims {
        let is_known = KNOWN.contains(&name.as_ref()) || name.starts_with(FLAT_TAG_PREFIX);
        if !is_known && resembles_binding_claim(name) {
            let reason = "its name is not one that STS reads; correct it in the identity provider";
            return Err(rejected_because(name, reason));
        }
    }
    // OpenID Connect Core §5.6.2: `_claim_names` lists the claims whose values are outside the
    // token.
    for name in member_names(claim(claims, "_claim_names")) {
        if resembles_binding_claim(name) {
            return Err(rejected_because(
                name,
                "the token itself must contain its value",
            ));
        }
    }
    // Keycloak turns each unescaped dot in a name into a nested object.
    let split = claim(claims, "https://aws").and_then(|rest| rest.get("amazon"));
    for rest in member_names(split) {
        let name = format!("https://aws.amazon.{rest}");
        if resembles_binding_claim(&name) {
            let reason = "its name was split at the dots; escape them in the identity provider";
            return Err(rejected_because(&name, reason));
        }
    }
    Ok(())
}

/// Returns the claims that the token declares to have their values elsewhere, and whose names in
/// lowercase equal `name`. Entra ID does that with `groups` if a user has too many groups.
pub(super) fn withheld<'c>(claims: &'c Claims, name: &str) -> impl Iterator<Item = &'c str> {
    let has_groups = claim(claims, "hasgroups").is_some_and(|has| *has != Json::Bool(false));
    member_names(claim(claims, "_claim_names"))
        .chain(has_groups.then_some("groups"))
        .filter(move |listed| folded(listed) == name)
}

fn resembles_binding_claim(name: &str) -> bool {
    let name = name.trim().to_ascii_lowercase().replace('\\', "");
    let location = name
        .split_once("://")
        .map_or(name.as_str(), |(_, rest)| rest);
    location
        .strip_prefix("aws.amazon.com/")
        .is_some_and(|path| {
            let letters: String = path.chars().filter(char::is_ascii_alphabetic).collect();
            // `roles` also covers `role_session_name`.
            STEMS.iter().any(|stem| letters.starts_with(stem))
        })
}

fn member_names<'j>(object: Option<&'j Json<'static>>) -> impl Iterator<Item = &'j str> {
    let members = match object {
        Some(Json::Object(members)) => members.as_slice(),
        _ => &[],
    };
    members.iter().map(|(name, _)| name.as_ref())
}
