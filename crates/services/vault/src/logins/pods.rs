//! The tokens of pods. Vault asks the API server whether a pod still exists. Strongroom verifies only
//! the signature, so a token must expire soon.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use strongroom_aws::error::QueryException;
use strongroom_aws::json::{self, Json};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::sts::AssumeRoleWithWebIdentityRequest;
use strongroom_aws::text::sts::WRONG_AUDIENCE;
use strongroom_base::id::AccountId;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::identity::oidc::{host_of, issuer_url};
use strongroom_core::kms::Kms;
use strongroom_core::storage::repository::EntityName;

use crate::client::member;
use crate::error::Error;

/// The tag of a role that accepts long-lived tokens, if its value is `true`.
const LONG_LIVED_TAG: &str = "strongroom:vault-long-lived-tokens";
/// The longest lifetime of any other pod's token, in seconds. It is that of the tokens of EKS.
const LIFETIME_MAX: i64 = 24 * 60 * 60;
const SERVICE_ACCOUNT: &str = "system:serviceaccount:";

/// Unverified claims. They only cause a refusal or explain one.
pub(super) struct Claims {
    issuer: String,
    is_of_pod: bool,
    lifetime: Option<i64>,
}

impl Claims {
    /// STS refuses a token whose claims cannot be read.
    pub(super) fn read(jwt: &str) -> Self {
        let payload = jwt.split('.').nth(1).unwrap_or_default();
        let payload = URL_SAFE_NO_PAD.decode(payload).unwrap_or_default();
        let claims = json::parse(&payload).unwrap_or(Json::Null);
        let time = |name| match claims.get(name)? {
            Json::Number(number) => number.split('.').next()?.parse::<i64>().ok(),
            _ => None,
        };
        let times = time("exp").zip(time("iat"));
        Self {
            issuer: issuer_url(member(&claims, "iss").unwrap_or_default()).to_owned(),
            is_of_pod: member(&claims, "sub").is_some_and(|sub| sub.starts_with(SERVICE_ACCOUNT)),
            lifetime: times.map(|(expiry, issued)| expiry.saturating_sub(issued)),
        }
    }

    pub(super) fn is_long_lived(&self) -> bool {
        self.is_of_pod && self.lifetime.is_some_and(|seconds| seconds > LIFETIME_MAX)
    }

    /// Adds the wanted audience to the error for a wrong one, which only a verified token gets.
    pub(super) fn explain(&self, kms: &Kms, account: AccountId, error: Error) -> Error {
        let Error::Call(Failure::Refused(refusal)) = &error else {
            return error;
        };
        if refusal.message.as_deref() != Some(WRONG_AUDIENCE) {
            return error;
        }
        let wanted = match kms.records.oidc_provider(&account, host_of(&self.issuer)) {
            Ok(Some(provider)) => format!("[{}]", provider.record.client_ids.join(", ")),
            Ok(None) => {
                "the audiences of the server's [[oidc]] table, usually sts.amazonaws.com".to_owned()
            }
            Err(failure) => return failure.into(),
        };
        let remedy = match self.is_of_pod {
            true => {
                "; a pod's default token does not, so mount a projected serviceAccountToken with that audience"
            }
            false => "",
        };
        let message = format!(
            "{WRONG_AUDIENCE}: the token must have a single audience, one of {wanted}{remedy}"
        );
        refuse_with(QueryException::InvalidIdentityToken, message).into()
    }
}

/// Returns whether the role `arn` accepts long-lived tokens.
pub(super) fn allows_long_lived(kms: &Kms, account: AccountId, arn: &str) -> Result<bool, Failure> {
    let name = arn.rsplit('/').next().unwrap_or_default();
    let role = kms.records.role(&EntityName::new(account, name))?;
    let mut tags = role.iter().flat_map(|role| &role.record.tags);
    Ok(tags.any(|tag| tag.key == LONG_LIVED_TAG && tag.value == "true"))
}

/// Takes the place of AssumeRoleWithWebIdentity, so that the refusal is audited, and only a token
/// that the role trusts learns of it.
pub(super) struct RefuseLongLived;

impl Operation for RefuseLongLived {
    type Input = AssumeRoleWithWebIdentityRequest;
    type Output = NoOutput;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![Target::RoleForToken {
            arn: input.role_arn.as_str(),
            token: input.web_identity_token.0.expose(),
        }]
    }

    fn condition_keys<'i>(_: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        keys.one("sts:rolesessionname", super::SESSION_NAME);
    }

    async fn prepare(call: &Call<'_>, input: &Self::Input) -> Result<(), Failure> {
        let token = input.web_identity_token.0.expose();
        call.kms.refresh_provider_of(token).await
    }

    async fn run(_: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let message = format!(
            "the token is valid for more than 24 hours, and would log in after its pod is deleted; \
             mount a projected serviceAccountToken with expirationSeconds: 600, or accept that risk \
             with the tag {LONG_LIVED_TAG}=true on the role"
        );
        Err(refuse_with(QueryException::AccessDenied, message))
    }
}
