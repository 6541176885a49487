//! TagResource and UntagResource. A change that would take the caller's own permission away is
//! refused.

use std::collections::BTreeSet;
use std::sync::Arc;

use strongroom_aws::secretsmanager::{Tag, TagListType, TagResourceRequest, UntagResourceRequest};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::text::secretsmanager as text;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::TagRecord;
use strongroom_core::tags::{self, KeyCase, is_reserved, is_tag_character};

use super::change::{lock, save};
use super::draft::Draft;
use super::policies::require_kept_permission;
use super::records::secrets::SecretRecord;
use super::retention;
use super::rules::{TAGS_MAX, invalid_parameter, invalid_request, require_manageable, targets};
use super::secret::Secret;

/// Secrets Manager API, TagResource.
pub(super) struct TagResource;

impl Operation for TagResource {
    type Input = TagResourceRequest;
    type Output = NoOutput;

    fn targets(input: &TagResourceRequest) -> Vec<Target<'_>> {
        targets(&input.secret_id)
    }

    fn condition_keys<'i>(input: &'i TagResourceRequest, _: usize, keys: &mut Keys<'i>) {
        condition_keys(Some(&input.tags), keys);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let tags = &request.input().tags;
        change(request, |record| {
            add(record, tags)?;
            require_honoured(record, tags)
        })
        .await
    }
}

/// Secrets Manager API, UntagResource.
pub(super) struct UntagResource;

impl Operation for UntagResource {
    type Input = UntagResourceRequest;
    type Output = NoOutput;

    fn targets(input: &UntagResourceRequest) -> Vec<Target<'_>> {
        targets(&input.secret_id)
    }

    fn condition_keys<'i>(input: &'i UntagResourceRequest, _: usize, keys: &mut Keys<'i>) {
        let removed = input.tag_keys.0.iter().map(|key| key.as_str().into());
        keys.many("aws:tagkeys", removed.collect());
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let removed = &request.input().tag_keys.0;
        change(request, |record| {
            let keys = removed.iter().map(|key| key.as_str());
            tags::remove(&mut record.tags, keys, KeyCase::Sensitive);
            Ok(())
        })
        .await
    }
}

/// Adds `aws:RequestTag/…` and `aws:TagKeys`.
pub(super) fn condition_keys<'i>(tags: Option<&'i TagListType>, keys: &mut Keys<'i>) {
    keys.request_tag_texts(tags.iter().flat_map(|tags| &tags.0).map(pair));
}

/// Adds tags to a secret, or replaces their values. Errors: InvalidParameterException,
/// InvalidRequestException.
pub(super) fn add(record: &mut SecretRecord, tags: &TagListType) -> Result<(), Failure> {
    let mut seen = BTreeSet::new();
    for (key, value) in tags.0.iter().map(pair) {
        if key.is_empty() || is_reserved(key) || !seen.insert(key) {
            return Err(invalid_parameter(text::INVALID_TAG_KEY));
        }
        if !key.chars().chain(value.chars()).all(is_tag_character) {
            return Err(invalid_request(text::INVALID_TAG_CHARACTER));
        }
        // One at a time, so that the first faulty tag determines the error.
        let added = [TagRecord::from((key, value))];
        tags::merge(&mut record.tags, added, KeyCase::Sensitive, TAGS_MAX)
            .map_err(|_| invalid_request(text::too_many("tags", TAGS_MAX)))?;
    }
    Ok(())
}

/// Refuses those of the requested `tags` that are settings, and would not take effect in `record`.
pub(super) fn require_honoured(record: &SecretRecord, tags: &TagListType) -> Result<(), Failure> {
    let mut pairs = tags.0.iter().map(pair);
    pairs.try_for_each(|tag| retention::require_honoured(record, tag))
}

async fn change<O: Operation>(
    request: Authorized<'_, O>,
    edit: impl FnOnce(&mut SecretRecord) -> Result<(), Failure>,
) -> Result<NoOutput, Failure> {
    let (_guard, request, secret) = lock(request).await?;
    require_manageable(&secret.record)?;
    apply(&request, &secret, edit).await
}

/// Changes the tags of a locked secret.
pub(super) async fn apply<O: Operation>(
    request: &Authorized<'_, O>,
    secret: &Arc<Secret>,
    edit: impl FnOnce(&mut SecretRecord) -> Result<(), Failure>,
) -> Result<NoOutput, Failure> {
    let mut draft = Draft::of(secret);
    edit(&mut draft.record)?;
    if draft.record != secret.record {
        let action = request
            .call()
            .op
            .actions
            .first()
            .copied()
            .unwrap_or_default();
        require_kept_permission(request, action, &draft.record, text::TAGS_LOCK_OUT)?;
        save(request, draft).await?;
    }
    Ok(NoOutput)
}

fn pair(tag: &Tag) -> (&str, &str) {
    (
        tag.key.as_ref().map_or("", |key| key.as_str()),
        tag.value.as_ref().map_or("", |value| value.as_str()),
    )
}
