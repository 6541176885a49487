//! Everything that is known of an account's users, groups, roles and policies. No secret is ever part of it.

use strongroom_aws::iam::{
    BooleanType, EntityType, GetAccountAuthorizationDetailsRequest,
    GetAccountAuthorizationDetailsResponse, MaxItemsType,
};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::Failure;

use super::instance_profiles::ByRole;
use super::listing::{Item, Kind, Listing};

use details::Details;

mod details;

/// Everything, in the order of GetAccountAuthorizationDetails.
const ALL: &[Kind] = &[
    Kind::Users,
    Kind::Groups,
    Kind::Roles,
    Kind::Policies,
    Kind::AwsPolicies,
];
/// The most items of one answer of GetAccountAuthorizationDetails, each with all its documents. IAM API, MaxItems: it
/// may have fewer than were asked for.
const DETAILS_MAX: i32 = 100;

/// IAM API, GetAccountAuthorizationDetails: of the policies that every account has, those in use.
pub(crate) struct GetAccountAuthorizationDetails;

impl Operation for GetAccountAuthorizationDetails {
    type Input = GetAccountAuthorizationDetailsRequest;
    type Output = GetAccountAuthorizationDetailsResponse;

    fn targets(_: &GetAccountAuthorizationDetailsRequest) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(
        request: Authorized<'_, Self>,
    ) -> Result<GetAccountAuthorizationDetailsResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let kinds = kinds_in(input);
        let max = Some(items_max(input.max_items));
        let listing = Listing::new(call, &kinds);
        let page = listing.page(input.marker.as_ref(), max, is_shown).await?;
        let has_roles = page.items.iter().any(|item| matches!(item, Item::Role(_)));
        let profiles = match has_roles {
            true => ByRole::read(call).await?,
            false => ByRole::default(),
        };
        let mut details = Details::default();
        for item in page.items {
            details.add(call, item, &profiles)?;
        }
        Ok(GetAccountAuthorizationDetailsResponse {
            is_truncated: Some(BooleanType(page.marker.is_some())),
            marker: page.marker,
            ..details.into()
        })
    }
}

fn items_max(asked: Option<MaxItemsType>) -> MaxItemsType {
    MaxItemsType(asked.map_or(DETAILS_MAX, |asked| asked.0.min(DETAILS_MAX)))
}

/// A marker counts the kinds that were asked for, so it is good for the same filter only.
fn kinds_in(input: &GetAccountAuthorizationDetailsRequest) -> Vec<Kind> {
    let filter = input.filter.as_ref().map_or(&[][..], |filter| &filter.0);
    let is_in = |kind: &Kind| filter.is_empty() || filter.contains(&entity_type(*kind));
    ALL.iter().copied().filter(is_in).collect()
}

fn entity_type(kind: Kind) -> EntityType {
    match kind {
        Kind::Users => EntityType::User,
        Kind::Groups => EntityType::Group,
        Kind::Roles => EntityType::Role,
        Kind::Policies => EntityType::LocalManagedPolicy,
        Kind::AwsPolicies => EntityType::AwsManagedPolicy,
    }
}

fn is_shown(item: &Item) -> bool {
    match item {
        Item::AwsPolicy(_, used) => used.is_any(None),
        Item::User(_) | Item::Group(_) | Item::Role(_) | Item::Policy(_) => true,
    }
}

#[cfg(test)]
mod tests;
