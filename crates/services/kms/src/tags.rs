//! Tags of keys.

use std::collections::BTreeSet;

use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::kms::{
    BooleanType, ListResourceTagsRequest, ListResourceTagsResponse, Tag, TagList,
    TagResourceRequest, UntagResourceRequest,
};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::text::{self, Where};
use strongroom_core::access::authorize::{
    Authorized, Keys, Operation, Requester, ResourceRef, Target,
};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::key::{CHANGEABLE, Key};
use strongroom_core::storage::records::TagRecord;
use strongroom_core::storage::repository::Changes;
use strongroom_core::tags::{self, KeyCase, is_reserved, is_tag_character};
use strongroom_store::Expect;

use crate::versions::retirement;
use crate::{paging, transit};

/// The tag that lists, separated by spaces, the networks from which machines may use this key to
/// unlock their disks through the Tang protocol.
pub const DISK_NETWORKS_TAG: &str = "strongroom:disk-networks";

/// KMS quotas: tags per key.
pub(super) const TAGS_MAX: usize = 50;
/// The list ID that ties a paging marker to this list.
const TAGS_LIST: u8 = 4;
const TAGS_PAGE: usize = 50;

/// Refuses reserved or duplicate tag keys, too many tags, and invalid characters.
pub(super) fn check(tags: Option<&TagList>) -> Result<(), Refusal> {
    let tags = tags.map_or(&[][..], |tags| &tags.0);
    let refuse = |text: &str| Err(Refusal::new(KmsException::Tag, text));
    let keys: BTreeSet<&str> = tags.iter().map(|tag| tag.tag_key.as_str()).collect();
    if keys.iter().any(|key| is_reserved(key)) {
        return refuse(text::RESERVED_TAG);
    }
    if keys.len() != tags.len() {
        return refuse(text::DUPLICATE_TAG_KEYS);
    }
    if tags.len() > TAGS_MAX {
        return refuse(text::TOO_MANY_TAGS);
    }
    let texts = tags
        .iter()
        .flat_map(|tag| [tag.tag_key.as_str(), tag.tag_value.as_str()]);
    if !texts.flat_map(str::chars).all(is_tag_character) {
        return refuse(text::INVALID_TAG);
    }
    Ok(())
}

/// Whether a request has any tags, for which it needs kms:TagResource.
pub(super) fn are_given(tags: Option<&TagList>) -> bool {
    tags.is_some_and(|tags| !tags.0.is_empty())
}

/// Converts the tags of a request to their stored form.
pub(super) fn records(tags: Option<&TagList>) -> Vec<TagRecord> {
    let tags = tags.map_or(&[][..], |tags| &tags.0);
    tags.iter()
        .map(|tag| TagRecord {
            key: tag.tag_key.as_str().to_owned(),
            value: tag.tag_value.as_str().to_owned(),
        })
        .collect()
}

/// KMS API, TagResource.
pub(super) struct TagResource;

impl Operation for TagResource {
    type Input = TagResourceRequest;
    type Output = NoOutput;

    fn targets(input: &TagResourceRequest) -> Vec<Target<'_>> {
        vec![Target::key(&input.key_id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        keys.request_tags(Some(&input.tags));
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let key = request.key()?;
        key.require_state(CHANGEABLE)?;
        check(Some(&request.input().tags))?;
        let mut record = key.record.clone();
        let added = records(Some(&request.input().tags));
        tags::merge(&mut record.tags, added, KeyCase::Sensitive, TAGS_MAX)
            .map_err(|_| refuse_with(KmsException::Tag, text::TOO_MANY_TAGS))?;
        transit::require_settings_kept(key, &record.tags)?;
        require_network_permission(request.call(), key, &record.tags)?;
        retirement::require_permission(request.call(), key, &record.tags)?;
        retirement::require_primary_first(&request.core().records, key, &record.tags)?;
        request
            .commit(Changes::default().put_key(Expect::At(key.version), &record))
            .await?;
        Ok(NoOutput)
    }
}

/// Requires the permission to change the policy of `key` if `tags` change [`DISK_NETWORKS_TAG`].
/// Machines in those networks use the key without credentials, so the tag grants access as a policy
/// does. Errors: AccessDeniedException.
fn require_network_permission(
    call: &Call<'_>,
    key: &Key,
    tags: &[TagRecord],
) -> Result<(), Failure> {
    let [old, new] = [key.record.tags.as_slice(), tags].map(|tags| {
        let found = tags.iter().find(|tag| tag.key == DISK_NETWORKS_TAG);
        found.map(|tag| tag.value.as_str())
    });
    if old == new {
        return Ok(());
    }
    let target = (&ResourceRef::Key(key), Where::Resource(&key.arn));
    Requester::of_call(call)?.require(call, "kms:PutKeyPolicy", target, &|_| {})
}

/// KMS API, UntagResource. Tags that the key does not have are ignored.
pub(super) struct UntagResource;

impl Operation for UntagResource {
    type Input = UntagResourceRequest;
    type Output = NoOutput;

    fn targets(input: &UntagResourceRequest) -> Vec<Target<'_>> {
        vec![Target::key(&input.key_id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        let tags = input.tag_keys.0.iter();
        keys.many("aws:tagkeys", tags.map(|key| key.as_str().into()).collect());
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let key = request.key()?;
        key.require_state(CHANGEABLE)?;
        let removed = request.input().tag_keys.0.iter().map(|key| key.as_str());
        let mut record = key.record.clone();
        if tags::remove(&mut record.tags, removed, KeyCase::Sensitive) {
            transit::require_settings_kept(key, &record.tags)?;
            request
                .commit(Changes::default().put_key(Expect::At(key.version), &record))
                .await?;
        }
        Ok(NoOutput)
    }
}

/// KMS API, ListResourceTags.
pub(super) struct ListResourceTags;

impl Operation for ListResourceTags {
    type Input = ListResourceTagsRequest;
    type Output = ListResourceTagsResponse;

    fn targets(input: &ListResourceTagsRequest) -> Vec<Target<'_>> {
        vec![Target::key(&input.key_id)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListResourceTagsResponse, Failure> {
        let input = request.input();
        let limit = paging::limit(input.limit, TAGS_PAGE, TAGS_PAGE);
        let key = request.key()?;
        let mut tags = key.record.tags.clone();
        tags.sort_by(|one, other| one.key.cmp(&other.key));
        let list = paging::List {
            kind: TAGS_LIST,
            owner: &key.arn,
        };
        let (page, next) = list.page(&tags, |tag| &tag.key, input.marker.as_ref(), limit)?;
        let shown = |tag: TagRecord| Tag {
            tag_key: tag.key.into(),
            tag_value: tag.value.into(),
        };
        Ok(ListResourceTagsResponse {
            tags: Some(TagList(page.into_iter().map(shown).collect())),
            truncated: Some(BooleanType(next.is_some())),
            next_marker: next,
        })
    }
}
