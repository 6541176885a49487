//! The tags of parameters.

use std::collections::BTreeSet;

use strongroom_aws::error::Refusal;
use strongroom_aws::ssm::SsmException::{
    InvalidResourceId, InvalidResourceType, TooManyTags, Validation,
};
use strongroom_aws::ssm::{
    AddTagsToResourceRequest, AddTagsToResourceResult, ListTagsForResourceRequest,
    ListTagsForResourceResult, RemoveTagsFromResourceRequest, RemoveTagsFromResourceResult,
    ResourceId, ResourceTypeForTagging, Tag, TagList,
};
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::records::TagRecord;
use strongroom_core::tags::{self, KeyCase};

use crate::name::{ParameterName, place};
use crate::{authorization, queries};

pub(crate) const TAGS_MAX: usize = 50;

pub(crate) struct AddTagsToResource;

impl Operation for AddTagsToResource {
    type Input = AddTagsToResourceRequest;
    type Output = AddTagsToResourceResult;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authorization::identified(input.resource_id.as_str())]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        keys.request_tag_texts(pairs(&input.tags));
    }

    fn check(input: &Self::Input) -> Result<(), Refusal> {
        require_parameter(input.resource_type)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let input = request.input();
        change(request, &input.resource_id, |own| add(own, &input.tags)).await?;
        Ok(AddTagsToResourceResult {})
    }
}

pub(crate) struct RemoveTagsFromResource;

impl Operation for RemoveTagsFromResource {
    type Input = RemoveTagsFromResourceRequest;
    type Output = RemoveTagsFromResourceResult;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authorization::identified(input.resource_id.as_str())]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        let removed = input.tag_keys.0.iter().map(|key| key.as_str().into());
        keys.many("aws:tagkeys", removed.collect());
    }

    fn check(input: &Self::Input) -> Result<(), Refusal> {
        require_parameter(input.resource_type)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let input = request.input();
        change(request, &input.resource_id, |own| {
            tags::remove(
                own,
                input.tag_keys.0.iter().map(|key| key.as_str()),
                KeyCase::Sensitive,
            );
            Ok(())
        })
        .await?;
        Ok(RemoveTagsFromResourceResult {})
    }
}

pub(crate) struct ListTagsForResource;

impl Operation for ListTagsForResource {
    type Input = ListTagsForResourceRequest;
    type Output = ListTagsForResourceResult;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authorization::identified(input.resource_id.as_str())]
    }

    fn check(input: &Self::Input) -> Result<(), Refusal> {
        require_parameter(input.resource_type)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, input) = (request.call(), request.input());
        let name = ParameterName::parse_id(&place(call), input.resource_id.as_str())?;
        let found = authorization::read(call, &name)?.ok_or_else(|| missing(&input.resource_id))?;
        let tags = found.record.tags.iter().map(|tag| Tag {
            key: tag.key.as_str().into(),
            value: tag.value.as_str().into(),
        });
        Ok(ListTagsForResourceResult {
            tag_list: Some(TagList(tags.collect())),
        })
    }
}

pub(crate) fn pairs(tags: &TagList) -> impl Iterator<Item = (&str, &str)> {
    tags.0
        .iter()
        .map(|tag| (tag.key.as_str(), tag.value.as_str()))
}

/// Adds tags, or replaces their values.
pub(crate) fn add(own: &mut Vec<TagRecord>, added: &TagList) -> Result<(), Failure> {
    let mut seen = BTreeSet::new();
    if pairs(added).any(|(key, _)| tags::is_reserved(key) || !seen.insert(key)) {
        return Err(refuse_with(
            Validation,
            "Tag keys must be unique, and cannot begin with \"aws:\".",
        ));
    }
    let added = pairs(added).map(TagRecord::from);
    tags::merge(own, added, KeyCase::Sensitive, TAGS_MAX).map_err(|_| {
        refuse_with(
            TooManyTags,
            format!("A parameter can have at most {TAGS_MAX} tags."),
        )
    })
}

async fn change<O: Operation>(
    request: Authorized<'_, O>,
    id: &ResourceId,
    edit: impl FnOnce(&mut Vec<TagRecord>) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let (_guard, request, old) = authorization::lock(request, id.as_str()).await?;
    let old = old.ok_or_else(|| missing(id))?;
    let mut new = old.record.clone();
    edit(&mut new.tags)?;
    request
        .commit(queries::update(&request.core().records, &old, &new)?)
        .await
}

fn require_parameter(kind: ResourceTypeForTagging) -> Result<(), Refusal> {
    match kind {
        ResourceTypeForTagging::Parameter => Ok(()),
        _ => Err(Refusal::new(
            InvalidResourceType,
            "Only the ResourceType Parameter is supported.",
        )),
    }
}

fn missing(id: &ResourceId) -> Failure {
    refuse_with(
        InvalidResourceId,
        format!("Parameter {} not found.", id.as_str()),
    )
}
