//! The tags of endpoints, domain validations and bindings.

use strongroom_aws::acm::{
    ListTagsForResourceRequest, ListTagsForResourceResponse, Tag, TagList, UntagResourceRequest,
};
use strongroom_aws::error::Refusal;
use strongroom_aws::shape::NoOutput;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::TagRecord;
use strongroom_core::tags::{self, KeyCase};

use super::invalid;
use super::resources::{self, Resource};
use crate::acm_pca::tags as rules;

pub(super) fn pairs(tags: Option<&TagList>) -> impl Iterator<Item = (&str, &str)> {
    let tags = tags.into_iter().flat_map(|tags| &tags.0);
    tags.map(|tag| {
        (
            tag.key.as_str(),
            tag.value.as_ref().map_or("", |it| it.as_str()),
        )
    })
}

pub(super) fn records(tags: Option<&TagList>) -> Vec<TagRecord> {
    pairs(tags).map(TagRecord::from).collect()
}

/// Checks the tags of a request. The only reserved key that it may have is `allowed`.
pub(super) fn check(tags: Option<&TagList>, allowed: &str) -> Result<(), Refusal> {
    rules::check_new(&records(tags), allowed).map_err(invalid)
}

/// Fills in aws:RequestTag and aws:TagKeys.
pub(super) fn condition_keys<'i>(tags: Option<&'i TagList>, keys: &mut Keys<'i>) {
    keys.request_tag_texts(pairs(tags));
}

/// AWS Certificate Manager API, UntagResource.
pub(super) struct UntagResource;

impl Operation for UntagResource {
    type Input = UntagResourceRequest;
    type Output = NoOutput;

    fn check(input: &Self::Input) -> Result<(), Refusal> {
        let mut keys = input.tag_keys.0.iter();
        keys.try_for_each(|key| rules::check_key(key.as_str()))
            .map_err(invalid)
    }

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![resources::target(input.resource_arn.as_str())]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        let removed = input.tag_keys.0.iter();
        keys.many(
            "aws:tagkeys",
            removed.map(|key| key.as_str().into()).collect(),
        );
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let input = request.input();
        let mut resource = Resource::find(request.call(), input.resource_arn.as_str())?;
        let removed = input.tag_keys.0.iter().map(|key| key.as_str());
        tags::remove(resource.tags(), removed, KeyCase::Sensitive);
        request.commit(resource.update()).await?;
        Ok(NoOutput)
    }
}

/// AWS Certificate Manager API, ListTagsForResource.
pub(super) struct ListTagsForResource;

impl Operation for ListTagsForResource {
    type Input = ListTagsForResourceRequest;
    type Output = ListTagsForResourceResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![resources::target(input.resource_arn.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let mut resource = Resource::find(request.call(), request.input().resource_arn.as_str())?;
        let tags = resource.tags().iter().map(|tag| Tag {
            key: tag.key.as_str().into(),
            value: Some(tag.value.as_str().into()),
        });
        Ok(ListTagsForResourceResponse {
            tags: Some(TagList(tags.collect())),
        })
    }
}
