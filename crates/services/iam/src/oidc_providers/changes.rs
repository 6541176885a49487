//! Client ids, thumbprints and tags of providers.

use std::borrow::Cow;
use std::marker::PhantomData;

use strongroom_aws::error::{QueryException, Refusal};
use strongroom_aws::iam::{
    self as wire, BooleanType, ListOpenIDConnectProviderTagsRequest,
    ListOpenIDConnectProviderTagsResponse, MarkerType, MaxItemsType, ResponseMarkerType,
    TagListType,
};
use strongroom_aws::shape::{NoOutput, Shape};
use strongroom_aws::text;
use strongroom_core::access::authorize::{Authorized, Entity, Keys, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_core::identity::oidc::AUDIENCES_MAX;
use strongroom_core::storage::records::OidcProviderRecord;
use strongroom_core::storage::repository::Changes;
use strongroom_core::tags::{KeyCase, remove};
use strongroom_store::Expect;

use super::super::inputs::{Lists, lists};
use super::super::{in_turn, over_quota, pages, tags};
use super::{THUMBPRINTS_MAX, get};

/// An input that changes one provider.
pub(crate) trait ChangesProvider: Shape + Send + Sync + 'static {
    /// The provider's ARN.
    fn arn(&self) -> &str;

    /// Refuses what no provider could have.
    fn check(&self) -> Result<(), Refusal> {
        Ok(())
    }

    /// The condition keys that it has.
    fn condition_keys<'i>(&'i self, _: &mut Keys<'i>) {}

    /// Changes the record. Errors: LimitExceeded.
    fn apply(&self, record: &mut OidcProviderRecord) -> Result<(), Failure>;
}

/// IAM API, AddClientIDToOpenIDConnectProvider, RemoveClientIDFromOpenIDConnectProvider, TagOpenIDConnectProvider,
/// UntagOpenIDConnectProvider, UpdateOpenIDConnectProviderThumbprint. Errors: InvalidInput, LimitExceeded, NoSuchEntity.
pub(crate) struct Change<I>(PhantomData<I>);

impl<I: ChangesProvider> Operation for Change<I> {
    type Input = I;
    type Output = NoOutput;

    fn check(input: &I) -> Result<(), Refusal> {
        input.check()
    }

    fn targets(input: &I) -> Vec<Target<'_>> {
        vec![Target::Entity(Entity::OidcProvider(input.arn()))]
    }

    fn condition_keys<'i>(input: &'i I, _: usize, keys: &mut Keys<'i>) {
        input.condition_keys(keys);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let stored = get(request.call(), request.input().arn())?;
        let mut changed = stored.record.clone();
        request.input().apply(&mut changed)?;
        if changed != stored.record {
            let expect = Expect::At(stored.version);
            let changes = Changes::default().put_oidc_provider(expect, &changed);
            request.commit(changes).await?;
        }
        Ok(NoOutput)
    }
}

impl ChangesProvider for wire::AddClientIDToOpenIDConnectProviderRequest {
    fn arn(&self) -> &str {
        self.open_id_connect_provider_arn.as_str()
    }

    fn apply(&self, record: &mut OidcProviderRecord) -> Result<(), Failure> {
        record.add_client_id(self.client_id.as_str());
        match record.client_ids.len() > AUDIENCES_MAX {
            true => {
                let quota = text::iam::oidc_providers::CLIENT_IDS_QUOTA;
                Err(over_quota(quota, AUDIENCES_MAX))
            }
            false => Ok(()),
        }
    }
}

impl ChangesProvider for wire::RemoveClientIDFromOpenIDConnectProviderRequest {
    fn arn(&self) -> &str {
        self.open_id_connect_provider_arn.as_str()
    }

    fn apply(&self, record: &mut OidcProviderRecord) -> Result<(), Failure> {
        record
            .client_ids
            .retain(|known| known != self.client_id.as_str());
        Ok(())
    }
}

impl ChangesProvider for wire::UpdateOpenIDConnectProviderThumbprintRequest {
    fn arn(&self) -> &str {
        self.open_id_connect_provider_arn.as_str()
    }

    fn check(&self) -> Result<(), Refusal> {
        let text = match self.thumbprint_list.0.len() {
            0 => text::iam::oidc_providers::NO_THUMBPRINT,
            1..=THUMBPRINTS_MAX => return Ok(()),
            _ => text::iam::oidc_providers::TOO_MANY_THUMBPRINTS,
        };
        Err(Refusal::new(QueryException::InvalidInput, text))
    }

    fn apply(&self, record: &mut OidcProviderRecord) -> Result<(), Failure> {
        let thumbprints = self.thumbprint_list.0.iter();
        record.thumbprints = thumbprints.map(|one| one.as_str().to_owned()).collect();
        Ok(())
    }
}

impl ChangesProvider for wire::TagOpenIDConnectProviderRequest {
    fn arn(&self) -> &str {
        self.open_id_connect_provider_arn.as_str()
    }

    fn check(&self) -> Result<(), Refusal> {
        tags::check(Some(&self.tags))
    }

    fn condition_keys<'i>(&'i self, keys: &mut Keys<'i>) {
        tags::condition_keys(Some(&self.tags), keys);
    }

    fn apply(&self, record: &mut OidcProviderRecord) -> Result<(), Failure> {
        tags::merge(&mut record.tags, &self.tags, KeyCase::Insensitive)
    }
}

impl ChangesProvider for wire::UntagOpenIDConnectProviderRequest {
    fn arn(&self) -> &str {
        self.open_id_connect_provider_arn.as_str()
    }

    fn condition_keys<'i>(&'i self, keys: &mut Keys<'i>) {
        let tag_keys = self.tag_keys.0.iter();
        let tag_keys = tag_keys.map(|key| Cow::Borrowed(key.as_str()));
        keys.many("aws:tagkeys", tag_keys.collect());
    }

    fn apply(&self, record: &mut OidcProviderRecord) -> Result<(), Failure> {
        let keys = self.tag_keys.0.iter().map(|key| key.as_str());
        remove(&mut record.tags, keys, KeyCase::Insensitive);
        Ok(())
    }
}

lists! {
    ListOpenIDConnectProviderTagsRequest ListOpenIDConnectProviderTagsResponse tags: Option<TagListType> = Option::unwrap_or_default;
}

/// IAM API, ListOpenIDConnectProviderTags: sorted by key. Errors: NoSuchEntity.
pub(crate) struct ListTags;

impl Operation for ListTags {
    type Input = ListOpenIDConnectProviderTagsRequest;
    type Output = ListOpenIDConnectProviderTagsResponse;

    fn targets(input: &ListOpenIDConnectProviderTagsRequest) -> Vec<Target<'_>> {
        let arn = input.open_id_connect_provider_arn.as_str();
        vec![Target::Entity(Entity::OidcProvider(arn))]
    }

    async fn run(
        request: Authorized<'_, Self>,
    ) -> Result<ListOpenIDConnectProviderTagsResponse, Failure> {
        let input = request.input();
        let arn = input.open_id_connect_provider_arn.as_str();
        let record = get(request.call(), arn)?.record;
        let page = pages::of_list(input, record.tags, |tag| tag.key.clone())?;
        Ok(page.answer::<ListOpenIDConnectProviderTagsRequest>(|found| tags::shown(&found)))
    }
}
