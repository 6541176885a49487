//! Tags of users, roles and managed policies. The keys of users and roles are compared without regard to case (IAM User
//! Guide, "Rules for tagging in IAM and AWS STS").

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::marker::PhantomData;

use strongroom_aws::error::{QueryException, Refusal};
use strongroom_aws::iam::{Tag, TagListType};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::text;
use strongroom_core::access::authorize::{Authorized, Entity, Keys, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::records::{EntityKind, TagRecord, UserRecord};
use strongroom_core::storage::repository::EntityRecord;
use strongroom_core::tags::{self, KeyCase};
use strongroom_policy::folded;

use super::inputs::{BringsTagKeys, BringsTags, Lists, Names};
use super::subjects::{Subject, Tagged};
use super::{in_turn, pages, replace};

/// IAM User Guide, "IAM and AWS STS quotas": tags of one entity.
pub(super) const TAGS_MAX: usize = 50;

/// Refuses tags that no user or role may have: duplicate or reserved ones. Errors: InvalidInput.
pub(super) fn check(tags: Option<&TagListType>) -> Result<(), Refusal> {
    check_of::<UserRecord>(tags)
}

/// Refuses tags that nothing of this kind may have: duplicate or reserved ones. Errors: InvalidInput.
pub(super) fn check_of<R: EntityRecord>(tags: Option<&TagListType>) -> Result<(), Refusal> {
    let mut known = BTreeSet::new();
    for tag in tags.iter().flat_map(|tags| &tags.0) {
        let key = tag.key.as_str();
        if folded(key).starts_with("aws:") {
            return Err(invalid(text::RESERVED_TAG));
        }
        if !known.insert(key_case::<R>().normalize(key)) {
            return Err(invalid(text::iam::DUPLICATE_TAG_KEYS));
        }
    }
    Ok(())
}

fn invalid(text: &str) -> Refusal {
    Refusal::new(QueryException::InvalidInput, text)
}

/// Tags as they are stored.
pub(super) fn records(tags: Option<&TagListType>) -> Vec<TagRecord> {
    let tags = tags.iter().flat_map(|tags| &tags.0);
    tags.map(record).collect()
}

fn record(tag: &Tag) -> TagRecord {
    TagRecord {
        key: tag.key.as_str().to_owned(),
        value: tag.value.as_str().to_owned(),
    }
}

/// Tags as they are shown; `None` when there are none.
pub(super) fn shown(tags: &[TagRecord]) -> Option<TagListType> {
    let list = tags.iter().map(shown_tag).collect();
    (!tags.is_empty()).then_some(TagListType(list))
}

fn shown_tag(tag: &TagRecord) -> Tag {
    Tag {
        key: tag.key.as_str().into(),
        value: tag.value.as_str().into(),
    }
}

/// What is to be made, and once more if it is made with tags, which need a permission of their own (IAM User Guide,
/// "Tagging IAM resources").
pub(super) fn targets_of_new<'i>(
    entity: Entity<'i>,
    tags: Option<&TagListType>,
) -> Vec<Target<'i>> {
    let mut targets = vec![Target::Entity(entity)];
    if tags.is_some_and(|tags| !tags.0.is_empty()) {
        targets.push(Target::Entity(entity));
    }
    targets
}

/// Fills in aws:RequestTag and aws:TagKeys.
pub(super) fn condition_keys<'i>(tags: Option<&'i TagListType>, keys: &mut Keys<'i>) {
    let tags = tags.into_iter().flat_map(|tags| &tags.0);
    keys.request_tag_texts(tags.map(|tag| (tag.key.as_str(), tag.value.as_str())));
}

/// IAM API, TagUser, TagRole, TagPolicy. Errors: NoSuchEntity, InvalidInput, LimitExceeded.
pub(crate) struct AddTags<I>(PhantomData<I>);

impl<I: BringsTags<Record: Tagged>> Operation for AddTags<I> {
    type Input = I;
    type Output = NoOutput;

    fn check(input: &I) -> Result<(), Refusal> {
        check_of::<I::Record>(Some(input.tags()))
    }

    fn targets(input: &I) -> Vec<Target<'_>> {
        vec![Target::Entity(I::Record::target(input.name()))]
    }

    fn condition_keys<'i>(input: &'i I, _: usize, keys: &mut Keys<'i>) {
        condition_keys(Some(input.tags()), keys);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let mut stored = I::Record::get(request.call(), request.input().name())?;
        let case = key_case::<I::Record>();
        merge(stored.record.tags_mut(), request.input().tags(), case)?;
        replace(&request, &stored).await
    }
}

/// Adds tags, and replaces those with the same keys. Errors: LimitExceeded.
pub(super) fn merge(
    tags: &mut Vec<TagRecord>,
    added: &TagListType,
    case: KeyCase,
) -> Result<(), Failure> {
    tags::merge(tags, records(Some(added)), case, TAGS_MAX)
        .map_err(|_| refuse_with(QueryException::LimitExceeded, text::iam::TOO_MANY_TAGS))
}

fn key_case<R: EntityRecord>() -> KeyCase {
    match R::KIND {
        EntityKind::User | EntityKind::Role => KeyCase::Insensitive,
        _ => KeyCase::Sensitive,
    }
}

/// IAM API, UntagUser, UntagRole, UntagPolicy. Tags that are not there are ignored. Errors: NoSuchEntity.
pub(crate) struct RemoveTags<I>(PhantomData<I>);

impl<I: BringsTagKeys<Record: Tagged>> Operation for RemoveTags<I> {
    type Input = I;
    type Output = NoOutput;

    fn targets(input: &I) -> Vec<Target<'_>> {
        vec![Target::Entity(I::Record::target(input.name()))]
    }

    fn condition_keys<'i>(input: &'i I, _: usize, keys: &mut Keys<'i>) {
        let tag_keys = input.tag_keys().into_iter();
        keys.many("aws:tagkeys", tag_keys.map(Cow::Borrowed).collect());
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let mut stored = I::Record::get(request.call(), request.input().name())?;
        let keys = request.input().tag_keys();
        if !tags::remove(stored.record.tags_mut(), keys, key_case::<I::Record>()) {
            return Ok(NoOutput);
        }
        replace(&request, &stored).await
    }
}

/// IAM API, ListUserTags, ListRoleTags, ListPolicyTags: sorted by key. Errors: NoSuchEntity.
pub(crate) struct ListTags<I>(PhantomData<I>);

impl<I> Operation for ListTags<I>
where
    I: Names<Record: Tagged> + Lists<Items = Vec<Tag>>,
{
    type Input = I;
    type Output = I::Output;

    fn targets(input: &I) -> Vec<Target<'_>> {
        vec![Target::Entity(I::Record::target(input.name()))]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<I::Output, Failure> {
        let input = request.input();
        let tagged = I::Record::get(request.call(), input.name())?.record;
        let page = pages::of_list(input, tagged.tags().to_vec(), |tag| tag.key.clone())?;
        Ok(page.answer::<I>(|tags| tags.iter().map(shown_tag).collect()))
    }
}
