//! TagResource, UntagResource and ListTags, for clusters and backups.

use std::collections::BTreeSet;

use strongroom_aws::cloudhsm::{
    ListTagsRequest, ListTagsResponse, ResourceId, TagList, TagResourceRequest,
    TagResourceResponse, UntagResourceRequest, UntagResourceResponse,
};
use strongroom_aws::error::{CloudHsmException, Refusal};
use strongroom_aws::text::cloudhsm as text;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::records::{Stored, TagRecord};
use strongroom_core::storage::repository::Changes;
use strongroom_core::tags::{self, KeyCase, is_reserved};
use strongroom_store::Expect;

use super::pagination::{Order, Paging};
use super::records::{HsmBackupRecord, HsmClusterRecord};
use super::{authorization, backup, cluster, lock_clusters, responses};
use crate::queries::HsmWrites;

/// The maximum number of tags on a cluster or backup (AWS CloudHSM API, TagList).
pub(super) const TAGS_MAX: usize = 50;

/// Fills in aws:RequestTag and aws:TagKeys.
pub(super) fn condition_keys<'i>(tags: Option<&'i TagList>, keys: &mut Keys<'i>) {
    let tags = tags.into_iter().flat_map(|tags| &tags.0);
    keys.request_tag_texts(tags.map(|tag| (tag.key.as_str(), tag.value.as_str())));
}

/// Refuses duplicate and reserved tag keys. Errors: CloudHsmTagException.
pub(super) fn check(tags: Option<&TagList>) -> Result<(), Refusal> {
    let tags = tags.map_or(&[][..], |tags| &tags.0);
    let keys: BTreeSet<&str> = tags.iter().map(|tag| tag.key.as_str()).collect();
    match keys.len() == tags.len() && !keys.iter().any(|key| is_reserved(key)) {
        true => Ok(()),
        false => Err(Refusal::new(CloudHsmException::Tag, text::TAGS)),
    }
}

/// Converts tags to their stored form.
pub(super) fn records(tags: Option<&TagList>) -> Vec<TagRecord> {
    let tags = tags.into_iter().flat_map(|tags| &tags.0);
    let records = tags.map(|tag| TagRecord {
        key: tag.key.as_str().to_owned(),
        value: tag.value.as_str().to_owned(),
    });
    records.collect()
}

fn targets(id: &ResourceId) -> Vec<Target<'_>> {
    vec![authorization::target(id.as_str())]
}

/// A cluster or a backup.
enum TaggedResource {
    Cluster(Stored<HsmClusterRecord>),
    Backup(Stored<HsmBackupRecord>),
}

impl TaggedResource {
    /// Errors: CloudHsmResourceNotFoundException.
    fn find(call: &Call<'_>, id: &ResourceId) -> Result<Self, Failure> {
        let id = id.as_str();
        match id.starts_with("backup-") {
            true => backup(call, id).map(Self::Backup),
            false => cluster(call, id).map(Self::Cluster),
        }
    }

    fn tags(&mut self) -> &mut Vec<TagRecord> {
        match self {
            Self::Cluster(stored) => &mut stored.record.tags,
            Self::Backup(stored) => &mut stored.record.tags,
        }
    }

    fn changes(&self) -> Changes {
        let changes = Changes::default();
        match self {
            Self::Cluster(stored) => {
                changes.put_hsm_cluster(Expect::At(stored.version), &stored.record)
            }
            Self::Backup(stored) => {
                changes.put_hsm_backup(Expect::At(stored.version), &stored.record)
            }
        }
    }
}

/// AWS CloudHSM API, TagResource. An existing key gets the new value.
pub(crate) struct TagResource;

impl Operation for TagResource {
    type Input = TagResourceRequest;
    type Output = TagResourceResponse;

    fn targets(input: &TagResourceRequest) -> Vec<Target<'_>> {
        targets(&input.resource_id)
    }

    fn condition_keys<'i>(input: &'i TagResourceRequest, _: usize, keys: &mut Keys<'i>) {
        condition_keys(Some(&input.tag_list), keys);
    }

    fn check(input: &TagResourceRequest) -> Result<(), Refusal> {
        check(Some(&input.tag_list))
    }

    async fn run(request: Authorized<'_, Self>) -> Result<TagResourceResponse, Failure> {
        let (_guard, request) = lock_clusters(request).await?;
        let input = request.input();
        let mut resource = TaggedResource::find(request.call(), &input.resource_id)?;
        let added = records(Some(&input.tag_list));
        tags::merge(resource.tags(), added, KeyCase::Sensitive, TAGS_MAX).map_err(|_| {
            let text = text::too_many_tags(TAGS_MAX);
            refuse_with(CloudHsmException::ResourceLimitExceeded, text)
        })?;
        request.commit(resource.changes()).await?;
        Ok(TagResourceResponse {})
    }
}

/// AWS CloudHSM API, UntagResource.
pub(crate) struct UntagResource;

impl Operation for UntagResource {
    type Input = UntagResourceRequest;
    type Output = UntagResourceResponse;

    fn targets(input: &UntagResourceRequest) -> Vec<Target<'_>> {
        targets(&input.resource_id)
    }

    fn condition_keys<'i>(input: &'i UntagResourceRequest, _: usize, keys: &mut Keys<'i>) {
        let tags = input.tag_key_list.0.iter();
        keys.many("aws:tagkeys", tags.map(|key| key.as_str().into()).collect());
    }

    async fn run(request: Authorized<'_, Self>) -> Result<UntagResourceResponse, Failure> {
        let (_guard, request) = lock_clusters(request).await?;
        let input = request.input();
        let mut resource = TaggedResource::find(request.call(), &input.resource_id)?;
        let removed = input.tag_key_list.0.iter().map(|key| key.as_str());
        tags::remove(resource.tags(), removed, KeyCase::Sensitive);
        request.commit(resource.changes()).await?;
        Ok(UntagResourceResponse {})
    }
}

/// AWS CloudHSM API, ListTags.
pub(crate) struct ListTags;

impl Operation for ListTags {
    type Input = ListTagsRequest;
    type Output = ListTagsResponse;

    fn targets(input: &ListTagsRequest) -> Vec<Target<'_>> {
        targets(&input.resource_id)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListTagsResponse, Failure> {
        let input = request.input();
        let mut resource = TaggedResource::find(request.call(), &input.resource_id)?;
        let tags = std::mem::take(resource.tags());
        let limit = input
            .max_results
            .and_then(|limit| usize::try_from(limit.0).ok());
        let paging = Paging {
            list: input.resource_id.as_str(),
            order: Order::Ascending,
            token: input.next_token.as_ref(),
            limit: limit.unwrap_or(TAGS_MAX),
        };
        // A key may contain Unicode line separators but no angle brackets, and a token the reverse.
        let position = |tag: &TagRecord| tag.key.replace('\u{2028}', "<").replace('\u{2029}', ">");
        let page = paging.page(tags, position)?;
        Ok(ListTagsResponse {
            tag_list: TagList(page.items.iter().map(responses::tag).collect()),
            next_token: page.next,
        })
    }
}
