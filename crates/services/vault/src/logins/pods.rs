//! The tokens of pods. A signature stays valid after its pod is deleted, so the API server must confirm
//! a token. Where it cannot be asked, the token must expire soon.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use strongroom_aws::error::{KmsException, QueryException};
use strongroom_aws::json::{self, Json};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::sts::AssumeRoleWithWebIdentityRequest;
use strongroom_aws::text::sts::WRONG_AUDIENCE;
use strongroom_base::id::AccountId;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::identity::oidc::discovery::token_review::Review;
use strongroom_core::identity::oidc::{host_of, issuer_url};
use strongroom_core::request::{Running, query};
use strongroom_core::unsealed::Core;

use crate::client::{member, run_own};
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

    pub(super) fn is_of_pod(&self) -> bool {
        self.is_of_pod
    }

    fn is_long_lived(&self) -> bool {
        self.lifetime.is_none_or(|seconds| seconds > LIFETIME_MAX)
    }

    /// Adds the wanted audience to the error for a wrong one, which only a verified token gets.
    pub(super) fn explain(
        &self,
        core: &Core,
        account: AccountId,
        further: &[String],
        error: Error,
    ) -> Error {
        let Error::Call(Failure::Refused(refusal)) = &error else {
            return error;
        };
        if refusal.message.as_deref() != Some(WRONG_AUDIENCE) {
            return error;
        }
        let wanted = match core.records.oidc_provider(&account, host_of(&self.issuer)) {
            Ok(Some(provider)) => format!("[{}]", provider.record.client_ids.join(", ")),
            Ok(None) => format!(
                "the provider's audiences, usually sts.amazonaws.com, or of `audiences` in the \
                 server's [vault] table, now [{}]",
                further.join(", ")
            ),
            Err(failure) => return failure.into(),
        };
        let remedy = match self.is_of_pod {
            true => {
                "; a pod's default token has the API server's, so mount a projected serviceAccountToken with one of these"
            }
            false => "",
        };
        let message = format!("{WRONG_AUDIENCE}: the token must have one of {wanted}{remedy}");
        refuse_with(QueryException::InvalidIdentityToken, message).into()
    }
}

/// Runs AssumeRoleWithWebIdentity after [`RequirePod`]. It is authorized again, after the wait.
pub(super) fn assume_role<'r>(call: &'r Call<'r>) -> Running<'r> {
    Box::pin(async move {
        query::<RequirePod>(call).await?;
        call.begin_attempt();
        run_own(call).await
    })
}

/// Refuses a token whose pod is gone, or may be. It is authorized as AssumeRoleWithWebIdentity, so
/// that the refusal is audited, and only a token that the role trusts reaches the API server.
struct RequirePod;

impl Operation for RequirePod {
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
        call.core.refresh_provider_of(token).await
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let token = request.input().web_identity_token.0.expose();
        let who = request.call().web_identity.get();
        let who = who.ok_or(Cause::Invariant("an authorized token is not verified"))?;
        let providers = request.core().providers_for(Some(&who.issuer))?;
        let review = match providers.discovery(&who.issuer) {
            Some(discovery) => discovery.review(token, &who.audience).await,
            None => Review::Unavailable,
        };
        let mut tags = request.role()?.record.tags.iter();
        let allows_long_lived = tags.any(|tag| tag.key == LONG_LIVED_TAG && tag.value == "true");
        match review {
            Review::Confirmed => Ok(NoOutput),
            Review::Rejected => Err(refuse_with(
                QueryException::AccessDenied,
                "the API server refuses the token, as it does once its pod or service account is deleted",
            )),
            Review::Busy => Err(refuse_with(
                KmsException::Throttling,
                "the API server has too many tokens to review; try again",
            )),
            Review::Unavailable if allows_long_lived || !Claims::read(token).is_long_lived() => {
                Ok(NoOutput)
            }
            Review::Unavailable => Err(refuse_with(
                QueryException::AccessDenied,
                format!(
                    "the token is valid for more than 24 hours, and no API server has confirmed \
                     that its pod exists; let Strongroom review tokens, mount a projected \
                     serviceAccountToken with expirationSeconds: 600, or accept that a deleted pod \
                     logs in with the tag {LONG_LIVED_TAG}=true on the role"
                ),
            )),
        }
    }
}
