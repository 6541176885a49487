//! Providers of OpenID Connect identities, as an account knows them: whom their tokens may be for. Their keys are the
//! operator's; nothing is fetched from a URL that an account supplies.

mod changes;
mod lifecycle;

use strongroom_aws::error::{QueryException, Refusal};
use strongroom_aws::iam::{self as wire, TagListType};
use strongroom_aws::text::iam::{INVALID_ARN, oidc_providers as text};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::identity::oidc::provider_with_arn;
use strongroom_core::request::query;
use strongroom_core::storage::records::{OidcProviderRecord, Stored};
use strongroom_core::table;
use strongroom_policy::Arn;

use super::{SERVICE, tags};
use crate::harms;

use changes::{Change, ListTags};
use lifecycle::{CreateProvider, DeleteProvider, GetProvider, ListProviders};

table! {
    "AddClientIDToOpenIDConnectProvider" query::<Change<wire::AddClientIDToOpenIDConnectProviderRequest>>, Entity ["iam:AddClientIDToOpenIDConnectProvider"], Mutation => [harms::PROVIDER_TRUSTED];
    "CreateOpenIDConnectProvider" query::<CreateProvider>, Entity ["iam:CreateOpenIDConnectProvider", "iam:TagOpenIDConnectProvider"], Mutation, Noted => [harms::PROVIDER_TRUSTED];
    "DeleteOpenIDConnectProvider" query::<DeleteProvider>, Entity ["iam:DeleteOpenIDConnectProvider"], Mutation => [harms::PROVIDER_REMOVED];
    "GetOpenIDConnectProvider" query::<GetProvider>, Entity ["iam:GetOpenIDConnectProvider"], Read;
    "ListOpenIDConnectProviderTags" query::<ListTags>, Entity ["iam:ListOpenIDConnectProviderTags"], Read;
    "ListOpenIDConnectProviders" query::<ListProviders>, Account ["iam:ListOpenIDConnectProviders"], Read;
    "RemoveClientIDFromOpenIDConnectProvider" query::<Change<wire::RemoveClientIDFromOpenIDConnectProviderRequest>>, Entity ["iam:RemoveClientIDFromOpenIDConnectProvider"], Mutation => [harms::PROVIDER_REMOVED];
    "TagOpenIDConnectProvider" query::<Change<wire::TagOpenIDConnectProviderRequest>>, Entity ["iam:TagOpenIDConnectProvider"], Mutation => [];
    "UntagOpenIDConnectProvider" query::<Change<wire::UntagOpenIDConnectProviderRequest>>, Entity ["iam:UntagOpenIDConnectProvider"], Mutation => [];
    "UpdateOpenIDConnectProviderThumbprint" query::<Change<wire::UpdateOpenIDConnectProviderThumbprintRequest>>, Entity ["iam:UpdateOpenIDConnectProviderThumbprint"], Mutation => [harms::PROVIDER_TRUSTED];
}

/// IAM API, CreateOpenIDConnectProvider: thumbprints of one provider.
const THUMBPRINTS_MAX: usize = 5;

/// Refuses a text that is not an ARN. Errors: InvalidInput.
fn check_arn(arn: &str) -> Result<(), Refusal> {
    let invalid = |_| Refusal::new(QueryException::InvalidInput, INVALID_ARN);
    arn.parse::<Arn>().map(drop).map_err(invalid)
}

/// The provider with this ARN. Errors: InvalidInput, NoSuchEntity.
fn get(call: &Call<'_>, arn: &str) -> Result<Stored<OidcProviderRecord>, Failure> {
    check_arn(arn)?;
    let found = provider_with_arn(&call.core.records, &call.caller, arn)?;
    found.ok_or_else(|| refuse_with(QueryException::NoSuchEntity, text::no_such_provider(arn)))
}

/// The tags as they are shown: sorted by key.
fn shown_tags(record: &OidcProviderRecord) -> Option<TagListType> {
    let mut sorted = record.tags.clone();
    sorted.sort_by(|one, other| one.key.cmp(&other.key));
    tags::shown(&sorted)
}

#[cfg(test)]
mod tests;
