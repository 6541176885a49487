//! Bucket tags. S3's operations replace all of them. Those of S3 Control change single tags, and are
//! the only ones that work while tags control access.

use std::iter;

use strongroom_aws::error::Refusal;
use strongroom_aws::s3::shapes::{
    AccountId, DeleteBucketTaggingRequest, GetBucketTaggingOutput, GetBucketTaggingRequest,
    ListTagsForResourceRequest, ListTagsForResourceResult, PutBucketTaggingRequest, S3ResourceArn,
    Tag, TagList, TagResourceRequest, TagSet, UntagResourceRequest,
};
use strongroom_aws::s3::tags::find_fault;
use strongroom_aws::s3::{Code, control};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::text::s3 as text;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::TagRecord;
use strongroom_core::tags::{self, KeyCase, TooManyTags, is_reserved};

use super::bucket_operation::{change, refusal, targets};

/// Maximum number of tags on a bucket (S3 User Guide, "Using cost allocation S3 bucket tags").
pub(super) const TAGS_MAX: usize = 50;

/// Fills in aws:RequestTag and aws:TagKeys.
pub(super) fn condition_keys<'i>(tags: &'i [Tag], keys: &mut Keys<'i>) {
    keys.request_tag_texts(pairs(tags));
}

/// Validates bucket tags. Fails with InvalidTag.
pub(super) fn check(tags: &[Tag]) -> Result<(), Refusal> {
    let fault = if tags.len() > TAGS_MAX {
        Some(Code::TooManyTags.message())
    } else if tags.iter().any(|tag| is_reserved(tag.key.as_str())) {
        Some(text::SYSTEM_TAG)
    } else {
        find_fault(pairs(tags))
    };
    fault.map_or(Ok(()), |message| {
        Err(Refusal::new(Code::InvalidTag, message))
    })
}

/// Converts tags into their stored form.
pub(super) fn records(tags: &[Tag]) -> Vec<TagRecord> {
    pairs(tags).map(TagRecord::from).collect()
}

/// S3 API, GetBucketTagging.
pub(crate) struct GetBucketTagging;

impl Operation for GetBucketTagging {
    type Input = GetBucketTaggingRequest;
    type Output = GetBucketTaggingOutput;

    fn targets(input: &GetBucketTaggingRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetBucketTaggingOutput, Failure> {
        let tags = &request.bucket()?.record.tags;
        if tags.is_empty() {
            return Err(refusal(Code::NoSuchTagSet).into());
        }
        Ok(GetBucketTaggingOutput {
            tag_set: TagSet(to_api(tags)),
        })
    }
}

/// S3 API, PutBucketTagging. It replaces all existing tags.
pub(crate) struct PutBucketTagging;

impl Operation for PutBucketTagging {
    type Input = PutBucketTaggingRequest;
    type Output = NoOutput;

    fn targets(input: &PutBucketTaggingRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    fn condition_keys<'i>(input: &'i PutBucketTaggingRequest, _: usize, keys: &mut Keys<'i>) {
        condition_keys(&input.tagging.tag_set.0, keys);
    }

    fn check(input: &PutBucketTaggingRequest) -> Result<(), Refusal> {
        check(&input.tagging.tag_set.0)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        require_abac_disabled(&request)?;
        let tags = records(&request.input().tagging.tag_set.0);
        change(&request, |record| record.tags = tags).await
    }
}

/// S3 API, DeleteBucketTagging.
pub(crate) struct DeleteBucketTagging;

impl Operation for DeleteBucketTagging {
    type Input = DeleteBucketTaggingRequest;
    type Output = NoOutput;

    fn targets(input: &DeleteBucketTaggingRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        require_abac_disabled(&request)?;
        change(&request, |record| record.tags.clear()).await
    }
}

/// S3 Control API, ListTagsForResource.
pub(crate) struct ListTagsForResource;

impl Operation for ListTagsForResource {
    type Input = ListTagsForResourceRequest;
    type Output = ListTagsForResourceResult;

    fn targets(input: &ListTagsForResourceRequest) -> Vec<Target<'_>> {
        resource_targets(&input.resource_arn, Some(&input.account_id))
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListTagsForResourceResult, Failure> {
        require_partition(&request, &request.input().resource_arn)?;
        Ok(ListTagsForResourceResult {
            tags: Some(TagList(to_api(&request.bucket()?.record.tags))),
        })
    }
}

/// S3 Control API, TagResource. A tag whose key exists gets the new value.
pub(crate) struct TagResource;

impl Operation for TagResource {
    type Input = TagResourceRequest;
    type Output = NoOutput;

    fn targets(input: &TagResourceRequest) -> Vec<Target<'_>> {
        resource_targets(&input.resource_arn, None)
    }

    fn condition_keys<'i>(input: &'i TagResourceRequest, _: usize, keys: &mut Keys<'i>) {
        condition_keys(&input.tags.0, keys);
    }

    fn check(input: &TagResourceRequest) -> Result<(), Refusal> {
        let tags = &input.tags.0;
        if tags.len() > TAGS_MAX {
            return Err(refusal(Code::TooManyTags));
        }
        check(tags)?;
        let mut texts = pairs(tags).flat_map(|(key, value)| [key, value]);
        match texts.all(control::is_tag_text) {
            true => Ok(()),
            false => Err(Refusal::new(Code::InvalidTag, text::TAG_CHARACTERS)),
        }
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (input, bucket) = (request.input(), request.bucket()?);
        require_partition(&request, &input.resource_arn)?;
        // Unlike the other two operations, this one also takes the requester's account.
        let accounts = [bucket.record.account, request.caller().account];
        if accounts
            .iter()
            .all(|account| account.as_str() != input.account_id.as_str())
        {
            return Err(refusal(Code::AccessDenied).into());
        }
        let mut merged = bucket.record.tags.clone();
        tags::merge(
            &mut merged,
            records(&input.tags.0),
            KeyCase::Sensitive,
            TAGS_MAX,
        )
        .map_err(|TooManyTags| refusal(Code::TooManyTags))?;
        change(&request, |record| record.tags = merged).await
    }
}

/// S3 Control API, UntagResource. Keys that the bucket does not have are ignored.
pub(crate) struct UntagResource;

impl Operation for UntagResource {
    type Input = UntagResourceRequest;
    type Output = NoOutput;

    fn targets(input: &UntagResourceRequest) -> Vec<Target<'_>> {
        resource_targets(&input.resource_arn, Some(&input.account_id))
    }

    fn condition_keys<'i>(input: &'i UntagResourceRequest, _: usize, keys: &mut Keys<'i>) {
        let removed = input.tag_keys.0.iter().map(|key| key.as_str().into());
        keys.many("aws:tagkeys", removed.collect());
    }

    fn check(input: &UntagResourceRequest) -> Result<(), Refusal> {
        let keys = &input.tag_keys.0;
        if keys.len() > TAGS_MAX {
            return Err(refusal(Code::TooManyTags));
        }
        // Each key is checked alone, because a repeated one is not ambiguous here.
        let mut keys = keys.iter();
        match keys.find_map(|key| find_fault(iter::once((key.as_str(), "")))) {
            Some(message) => Err(Refusal::new(Code::InvalidTag, message)),
            None => Ok(()),
        }
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let input = request.input();
        require_partition(&request, &input.resource_arn)?;
        let mut remaining = request.bucket()?.record.tags.clone();
        let removed = input.tag_keys.0.iter().map(|key| key.as_str());
        tags::remove(&mut remaining, removed, KeyCase::Sensitive);
        change(&request, |record| record.tags = remaining).await
    }
}

fn pairs(tags: &[Tag]) -> impl Iterator<Item = (&str, &str)> {
    tags.iter()
        .map(|tag| (tag.key.as_str(), tag.value.as_str()))
}

fn to_api(tags: &[TagRecord]) -> Vec<Tag> {
    let tags = tags.iter().map(|tag| Tag {
        key: tag.key.as_str().into(),
        value: tag.value.as_str().into(),
    });
    tags.collect()
}

/// S3 API, PutBucketAbac: while tags control access, the ordinary tagging permission must not be
/// enough to change them.
fn require_abac_disabled<O: Operation>(request: &Authorized<'_, O>) -> Result<(), Failure> {
    match request.bucket()?.record.tags_decide {
        true => Err(Refusal::new(Code::InvalidRequest, text::TAGS_DECIDE).into()),
        false => Ok(()),
    }
}

fn resource_targets<'i>(arn: &'i S3ResourceArn, owner: Option<&'i AccountId>) -> Vec<Target<'i>> {
    vec![Target::Bucket {
        // The request parser accepts only the ARN of a bucket.
        name: control::bucket_of(arn.as_str()).unwrap_or_default(),
        owner: owner.map(AccountId::as_str),
    }]
}

/// Buckets are found by name alone, so the ARN may name another partition than the bucket's.
fn require_partition<O: Operation>(
    request: &Authorized<'_, O>,
    arn: &S3ResourceArn,
) -> Result<(), Failure> {
    match request.bucket()?.arn() == arn.as_str() {
        true => Ok(()),
        false => Err(Refusal::new(Code::InvalidRequest, text::INVALID_PARTITION).into()),
    }
}
