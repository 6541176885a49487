//! Reads a person's name and groups from an ID token.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;
use strongroom_core::identity::oidc::{WebIdentity, issuer_url};

use super::{Interruption, failure, mismatch};
use strongroom_aws::strongroom::sign_in::{Role, Settings};

const GROUPS_SHOWN_MAX: usize = 20;

/// The payload of a token. Reading it does not verify the signature.
pub(super) struct Claims(Value);

impl Claims {
    /// Reads a token that the provider has issued to this client (OpenID Connect Core §3.1.3.7).
    pub(super) fn read(token: &str, settings: &Settings) -> Result<Self, Interruption> {
        let claims = Self(decode_part(token, 1).ok_or_else(|| unsupported(token))?);
        if claims.text("iss").map(issuer_url) != Some(settings.issuer.as_str()) {
            return Err(mismatch("issuer"));
        }
        if !claims.list("aud").contains(&settings.client_id.as_str()) {
            return Err(mismatch("audience"));
        }
        Ok(claims)
    }

    pub(super) fn check_nonce(&self, nonce: &str) -> Result<(), Interruption> {
        if self.text("nonce") != Some(nonce) {
            return Err(mismatch("nonce"));
        }
        Ok(())
    }

    pub(super) fn is_member(&self, claim: &str, role: &Role) -> bool {
        let own = self.list(claim);
        role.groups
            .as_ref()
            .is_none_or(|groups| groups.iter().any(|group| own.contains(&group.as_str())))
    }

    pub(super) fn person(&self) -> &str {
        WebIdentity::choose_person(|claim| self.text(claim)).unwrap_or_default()
    }

    pub(super) fn session_name(&self) -> String {
        strongroom_audit::cloudtrail::session_name(self.person())
    }

    /// Explains why the groups in `claim` match no role.
    pub(super) fn explain_no_role(&self, claim: &str) -> String {
        let person = self.person();
        // A distributed claim (OpenID Connect Core §5.6.2) is named in the token but stored
        // elsewhere. Entra ID sends the groups that way if there are more than 200.
        let is_distributed = self
            .0
            .get("_claim_names")
            .is_some_and(|names| names.get(claim).is_some());
        match self.0.get(claim) {
            None if is_distributed => format!(
                "the provider left \"{claim}\" out of the ID token of {person}, as Entra ID does for \
                 too many groups; an administrator must limit it to the application's groups"
            ),
            None | Some(Value::Null) => format!(
                "the ID token of {person} has no \"{claim}\" claim; an administrator must check the \
                 person's groups, the provider's claim mapping, and `scopes` and `groups_claim` in \
                 [oidc.sign_in]"
            ),
            Some(Value::Array(_) | Value::String(_)) => {
                let mut groups = self.list(claim);
                if groups.len() > GROUPS_SHOWN_MAX {
                    groups.truncate(GROUPS_SHOWN_MAX);
                    groups.push("…");
                }
                format!(
                    "no role is offered to the groups of {person}, {groups:?}; ask an administrator"
                )
            }
            Some(_) => format!(
                "the \"{claim}\" claim of {person} is not a list of names; an administrator must \
                 check `groups_claim` in [oidc.sign_in]"
            ),
        }
    }

    fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.as_str()
    }

    /// Returns the values of a claim that is a string or a list of strings.
    fn list(&self, name: &str) -> Vec<&str> {
        match self.0.get(name) {
            Some(Value::Array(values)) => values.iter().filter_map(Value::as_str).collect(),
            _ => self.text(name).into_iter().collect(),
        }
    }
}

/// Explains why the form of a token is refused.
pub(super) fn unsupported(token: &str) -> Interruption {
    let header = decode_part(token, 0).unwrap_or_default();
    let algorithm = header
        .get("alg")
        .and_then(Value::as_str)
        .unwrap_or("unknown");
    let algorithm = algorithm.escape_default().to_string();
    failure(format!(
        "the identity provider's ID token is not a supported signed JWT (algorithm {algorithm:.32}); \
         an administrator must select an asymmetric signing key, as for RS256, and no encryption"
    ))
}

fn decode_part(token: &str, index: usize) -> Option<Value> {
    let part = URL_SAFE_NO_PAD.decode(token.split('.').nth(index)?).ok()?;
    serde_json::from_slice(&part).ok()
}
