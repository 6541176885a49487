//! ListIdentityProviders: the issuers that the server trusts, as they apply to the caller's account.
//! IAM's own list has only the providers that the account has created.

use strongroom_aws::strongroom::{
    IdentityProvider, IdentityProviderList, ListIdentityProvidersRequest,
    ListIdentityProvidersResponse, ProviderSource, ProviderState,
};
use strongroom_core::access::authorize::{Authorized, Operation, ResourceRef, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::identity::oidc::{host_of, provider_arn, providers_of};
use strongroom_core::unsealed::added_providers::ListedProvider;

use crate::permissions::may;
use crate::question::text_list;

pub(super) struct ListIdentityProviders;

impl Operation for ListIdentityProviders {
    type Input = ListIdentityProvidersRequest;
    type Output = ListIdentityProvidersResponse;

    fn targets(_: &ListIdentityProvidersRequest) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListIdentityProvidersResponse, Failure> {
        let call = request.call();
        let listed = call.core.listed_providers()?;
        let mut providers = Vec::new();
        for provider in &listed {
            let is_added =
                |other: &ListedProvider| !other.is_configured && other.issuer == provider.issuer;
            let (source, state) = match (provider.is_configured, listed.iter().any(is_added)) {
                (false, _) => (ProviderSource::Added, ProviderState::Trusted),
                (true, false) => (ProviderSource::Configuration, ProviderState::Trusted),
                (true, true) => (ProviderSource::Configuration, ProviderState::Overridden),
            };
            let (issuer, audiences) = (&provider.issuer, &provider.audiences);
            providers.push(describe(call, issuer, audiences, source, state)?);
        }
        for record in providers_of(&call.core.records, &call.caller.account).await? {
            let issuer = format!("https://{}", record.host);
            if listed.iter().all(|provider| provider.issuer != issuer) {
                let (source, state) = (ProviderSource::Account, ProviderState::NotSetUp);
                providers.push(describe(call, &issuer, &[], source, state)?);
            }
        }
        Ok(ListIdentityProvidersResponse {
            providers: IdentityProviderList(providers),
        })
    }
}

/// Applies the account's own record of the issuer, which rejects it or replaces its audiences.
fn describe(
    call: &Call<'_>,
    issuer: &str,
    audiences: &[String],
    source: ProviderSource,
    state: ProviderState,
) -> Result<IdentityProvider, Failure> {
    let (account, host) = (&call.caller.account, host_of(issuer));
    let arn = provider_arn(call.caller.partition(), account, host);
    let own = call.core.records.oidc_provider(account, host)?;
    let own = own.as_ref().map(|stored| &stored.record);
    let audiences = own.map_or(audiences, |own| own.client_ids.as_slice());
    let tags = own.map(|own| own.tags.as_slice()).unwrap_or_default();
    let may_read = may(
        call,
        "iam:GetOpenIDConnectProvider",
        &ResourceRef::Own(&arn, tags),
    )?;
    Ok(IdentityProvider {
        issuer: issuer.into(),
        arn: arn.into(),
        source,
        state: match own.is_some_and(|own| own.is_deleted) {
            true => ProviderState::Rejected,
            false => state,
        },
        audiences: may_read.then(|| text_list(audiences.iter().map(String::as_str))),
    })
}
