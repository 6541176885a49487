//! TagResource, UntagResource and ListTagsForResource, for alarms and dashboards.

use std::collections::BTreeSet;

use strongroom_aws::cloudwatch::{
    AmazonResourceName, ListTagsForResourceInput, ListTagsForResourceOutput, Tag, TagList,
    TagResourceInput, TagResourceOutput, UntagResourceInput, UntagResourceOutput,
};
use strongroom_aws::error::{QueryException, Refusal};
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::records::TagRecord;
use strongroom_core::storage::repository::Changes;
use strongroom_core::tags::{self, KeyCase, is_reserved};
use strongroom_store::{Expect, Table};

use super::records::DashboardRecord;
use super::resources::{self, Resource, arn_target};
use super::tables;
use crate::tables::CloudWatchQueries;

/// CloudWatch API, TagResource.
pub(super) const TAGS_MAX: usize = 50;

/// CloudWatch API, TagResource.
pub(super) struct TagResource;

impl Operation for TagResource {
    type Input = TagResourceInput;
    type Output = TagResourceOutput;

    fn targets(input: &TagResourceInput) -> Vec<Target<'_>> {
        vec![arn_target(input.resource_arn.as_str())]
    }

    fn condition_keys<'i>(input: &'i TagResourceInput, _: usize, keys: &mut Keys<'i>) {
        condition_keys(&input.tags.0, keys);
    }

    fn check(input: &TagResourceInput) -> Result<(), Refusal> {
        check(&input.tags.0)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<TagResourceOutput, Failure> {
        let (_guard, request) = resources::lock(request).await?;
        let input = request.input();
        let add = |tags: &mut Vec<TagRecord>| merge(tags, &input.tags.0);
        let changes = change(request.call(), &input.resource_arn, add)?;
        request.commit(changes).await?;
        Ok(TagResourceOutput {})
    }
}

/// CloudWatch API, UntagResource.
pub(super) struct UntagResource;

impl Operation for UntagResource {
    type Input = UntagResourceInput;
    type Output = UntagResourceOutput;

    fn targets(input: &UntagResourceInput) -> Vec<Target<'_>> {
        vec![arn_target(input.resource_arn.as_str())]
    }

    fn condition_keys<'i>(input: &'i UntagResourceInput, _: usize, keys: &mut Keys<'i>) {
        let names = input.tag_keys.0.iter().map(|key| key.as_str().into());
        keys.many("aws:tagkeys", names.collect());
    }

    async fn run(request: Authorized<'_, Self>) -> Result<UntagResourceOutput, Failure> {
        let (_guard, request) = resources::lock(request).await?;
        let input = request.input();
        let changes = change(request.call(), &input.resource_arn, |tags| {
            let removed = input.tag_keys.0.iter().map(|key| key.as_str());
            tags::remove(tags, removed, KeyCase::Sensitive);
            Ok(())
        })?;
        request.commit(changes).await?;
        Ok(UntagResourceOutput {})
    }
}

/// CloudWatch API, ListTagsForResource.
pub(super) struct ListTagsForResource;

impl Operation for ListTagsForResource {
    type Input = ListTagsForResourceInput;
    type Output = ListTagsForResourceOutput;

    fn targets(input: &ListTagsForResourceInput) -> Vec<Target<'_>> {
        vec![arn_target(input.resource_arn.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListTagsForResourceOutput, Failure> {
        let (call, arn) = (request.call(), &request.input().resource_arn);
        let tags = resource(call, arn)?.tags(call)?;
        let tags = tags.ok_or_else(|| not_found(arn))?.into_iter();
        let tags = tags.map(|tag| Tag {
            key: tag.key.into(),
            value: tag.value.into(),
        });
        Ok(ListTagsForResourceOutput {
            tags: Some(TagList(tags.collect())),
        })
    }
}

/// Returns the tags of an optional parameter.
pub(super) fn listed(tags: Option<&TagList>) -> &[Tag] {
    tags.map_or(&[], |tags| &tags.0)
}

/// Fills in aws:RequestTag and aws:TagKeys.
pub(super) fn condition_keys<'i>(tags: &'i [Tag], keys: &mut Keys<'i>) {
    keys.request_tag_texts(tags.iter().map(pair));
}

/// Refuses too many tags, and repeated or reserved keys.
pub(super) fn check(tags: &[Tag]) -> Result<(), Refusal> {
    if tags.len() > TAGS_MAX {
        return Err(too_many());
    }
    let mut seen = BTreeSet::new();
    for key in tags.iter().map(|tag| tag.key.as_str()) {
        if is_reserved(key) {
            return Err(invalid_value(format!(
                "The tag key {key} has the reserved prefix aws:."
            )));
        }
        if !seen.insert(key) {
            return Err(invalid_value(format!(
                "The tag key {key} is specified more than once."
            )));
        }
    }
    Ok(())
}

/// Adds tags, and replaces the values of existing keys.
pub(super) fn merge(tags: &mut Vec<TagRecord>, added: &[Tag]) -> Result<(), Refusal> {
    let added = added.iter().map(pair).map(TagRecord::from);
    tags::merge(tags, added, KeyCase::Sensitive, TAGS_MAX).map_err(|_| too_many())?;
    tags.sort_by(|one, other| one.key.cmp(&other.key));
    Ok(())
}

fn pair(tag: &Tag) -> (&str, &str) {
    (tag.key.as_str(), tag.value.as_str())
}

fn too_many() -> Refusal {
    invalid_value(format!("A resource can have at most {TAGS_MAX} tags."))
}

fn change(
    call: &Call<'_>,
    arn: &AmazonResourceName,
    edit: impl FnOnce(&mut Vec<TagRecord>) -> Result<(), Refusal>,
) -> Result<Changes, Failure> {
    let (records, changes) = (&call.core.records, Changes::default());
    let resource = resource(call, arn)?;
    call.note_resource(arn.as_str().to_owned());
    match resource {
        Resource::Alarm(name) => {
            let key = resources::alarm_key(call, name);
            let mut alarm = records.alarm(&key)?.ok_or_else(|| not_found(arn))?;
            edit(&mut alarm.record.tags)?;
            Ok(changes.put(
                tables::alarm(&key),
                Expect::At(alarm.version),
                &alarm.record,
            ))
        }
        Resource::Dashboard(name) => {
            let name = resources::dashboard_name(call, Table::Dashboards, name);
            let dashboard = records.read::<DashboardRecord>(&name)?;
            let mut dashboard = dashboard.ok_or_else(|| not_found(arn))?;
            edit(&mut dashboard.record.tags)?;
            Ok(changes.put(name, Expect::At(dashboard.version), &dashboard.record))
        }
    }
}

fn resource<'n>(call: &Call<'_>, arn: &'n AmazonResourceName) -> Result<Resource<'n>, Refusal> {
    Resource::of_arn(call, arn.as_str()).ok_or_else(|| {
        invalid_value(
            "ResourceARN must be the ARN of your dashboard, or of your alarm in this Region.",
        )
    })
}

fn not_found(arn: &AmazonResourceName) -> Failure {
    let text = format!("The resource {} does not exist.", arn.as_str());
    refuse_with(QueryException::TaggedResourceNotFound, text)
}

fn invalid_value(text: impl Into<String>) -> Refusal {
    Refusal::new(QueryException::InvalidParameterValue, text)
}
