//! Sessions of roles for those whom an identity provider vouches for. Requests are not signed: the token is all.

use strongroom_aws::error::{QueryException, Refusal};
use strongroom_aws::shape::{Path, Violations};
use strongroom_aws::sts::{
    AssumeRoleWithWebIdentityRequest, AssumeRoleWithWebIdentityResponse, NonNegativeIntegerType,
    RoleDurationSecondsType,
};
use strongroom_aws::text::sts as text;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse};
use strongroom_core::identity::oidc::WebIdentity;

use super::sessions::{self, NewSession};
use super::{limits, roles, tags};

/// STS API, AssumeRoleWithWebIdentity.
pub(crate) struct AssumeRoleWithWebIdentity;

impl Operation for AssumeRoleWithWebIdentity {
    type Input = AssumeRoleWithWebIdentityRequest;
    type Output = AssumeRoleWithWebIdentityResponse;

    fn targets(input: &AssumeRoleWithWebIdentityRequest) -> Vec<Target<'_>> {
        vec![Target::RoleForToken {
            arn: input.role_arn.as_str(),
            token: input.web_identity_token.0.expose(),
        }]
    }

    fn condition_keys<'i>(
        input: &'i AssumeRoleWithWebIdentityRequest,
        _: usize,
        keys: &mut Keys<'i>,
    ) {
        let name = input.role_session_name.as_ref();
        keys.maybe("sts:rolesessionname", name.map(|name| name.as_str()));
    }

    fn check(input: &AssumeRoleWithWebIdentityRequest) -> Result<(), Refusal> {
        // ProviderId is for OAuth 2.0 access tokens, which no provider here issues.
        if let Some(provider) = &input.provider_id {
            let text = text::unknown_identity_provider(provider.as_str());
            return Err(Refusal::new(QueryException::InvalidIdentityToken, text));
        }
        requested_limits(input).check_sizes()?;
        requested_limits(input).check()
    }

    async fn prepare(
        call: &Call<'_>,
        input: &AssumeRoleWithWebIdentityRequest,
    ) -> Result<(), Failure> {
        let token = input.web_identity_token.0.expose();
        call.core.refresh_provider_of(token).await
    }

    async fn run(
        request: Authorized<'_, Self>,
    ) -> Result<AssumeRoleWithWebIdentityResponse, Failure> {
        let (core, call, input) = (request.core(), request.call(), request.input());
        let (role, partition) = (request.role()?, call.caller.partition());
        let who = call.web_identity.get();
        let who = who.ok_or_else(|| refuse(QueryException::InvalidIdentityToken))?;
        let name = session_name(input, who)?;
        let seconds = roles::seconds(role, &call.caller, input.duration_seconds)?;
        let seconds = match who.session_duration {
            Some(RoleDurationSecondsType(limit)) => seconds.min(limit.into()),
            None => seconds,
        };
        let requested_tags = requested_tags(who);
        requested_tags.check()?;
        let tags = requested_tags.inheriting(&call.caller)?;
        let (limits, account) = (requested_limits(input), role.record.entity.account);
        let packed = limits.packed_size(&tags.tags)?;
        let limits = limits.resolve(&core.records, partition, &account)?;
        let source = who.source_identity.as_ref();
        let session = NewSession {
            source_identity: source.map(|source| source.as_str().to_owned()),
            provider: Some(who.provider_arn(partition, &account)),
            claims: Some(who.session_claims()?),
            ..NewSession::of_role(role, name, seconds, limits, tags)
        };
        let credentials =
            sessions::begin(&request, session, input.minimum_session_token_size).await?;
        let mut answer = AssumeRoleWithWebIdentityResponse {
            subject_from_web_identity_token: Some(who.subject.as_str().into()),
            assumed_role_user: Some(roles::assumed(role, partition, name)),
            packed_policy_size: packed.map(NonNegativeIntegerType),
            provider: Some(who.issuer.as_str().into()),
            audience: Some(who.audience.as_str().into()),
            source_identity: source.cloned(),
            ..AssumeRoleWithWebIdentityResponse::default()
        };
        sessions::note(call, &credentials, &answer);
        answer.credentials = Some(credentials);
        Ok(answer)
    }
}

/// The name of the session: what the token says, or else the request. Errors: ValidationError when neither does, or both do
/// and differ.
fn session_name<'i>(
    input: &'i AssumeRoleWithWebIdentityRequest,
    who: &'i WebIdentity,
) -> Result<&'i str, Refusal> {
    let asked = input.role_session_name.as_ref().map(|name| name.as_str());
    let given = who.session_name.as_ref().map(|name| name.as_str());
    match (asked, given) {
        (Some(asked), Some(given)) if asked != given => {
            let text = text::SESSION_NAME_DIFFERS;
            Err(Refusal::new(QueryException::Validation, text))
        }
        (Some(name), _) | (None, Some(name)) => Ok(name),
        (None, None) => {
            let mut violations = Violations::default();
            violations.null(&Path::Member(&Path::Root, "RoleSessionName"));
            let text = violations.to_string();
            Err(Refusal::new(QueryException::Validation, text))
        }
    }
}

fn requested_tags(who: &WebIdentity) -> tags::RequestedTags<'_> {
    tags::RequestedTags {
        tags: who.tags.as_ref(),
        transitive: who.transitive.as_ref(),
    }
}

fn requested_limits(input: &AssumeRoleWithWebIdentityRequest) -> limits::RequestedLimits<'_> {
    limits::RequestedLimits {
        policy: input.policy.as_ref().map(|policy| policy.as_str()),
        arns: input.policy_arns.as_ref(),
    }
}

#[cfg(test)]
mod tests;
