//! Tags of devices. Their keys are compared without regard to case.

use std::borrow::Cow;

use strongroom_aws::error::Refusal;
use strongroom_aws::iam::{
    self as wire, BooleanType, ListMFADeviceTagsRequest, ListMFADeviceTagsResponse, MarkerType,
    MaxItemsType, ResponseMarkerType, Tag, TagListType, TagMFADeviceRequest, UntagMFADeviceRequest,
};
use strongroom_aws::shape::NoOutput;
use strongroom_core::access::authorize::{Authorized, Entity, Keys, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_core::storage::repository::Changes;
use strongroom_core::tags::{KeyCase, remove};
use strongroom_store::Expect;

use super::super::inputs::{Lists, lists};
use super::super::{in_turn, pages, tags};
use super::get;

fn target(serial_number: &str) -> Vec<Target<'_>> {
    vec![Target::Entity(Entity::MfaDevice(serial_number))]
}

/// IAM API, TagMFADevice. Errors: NoSuchEntity, InvalidInput, LimitExceeded.
pub(crate) struct TagMFADevice;

impl Operation for TagMFADevice {
    type Input = TagMFADeviceRequest;
    type Output = NoOutput;

    fn check(input: &TagMFADeviceRequest) -> Result<(), Refusal> {
        tags::check(Some(&input.tags))
    }

    fn targets(input: &TagMFADeviceRequest) -> Vec<Target<'_>> {
        target(input.serial_number.as_str())
    }

    fn condition_keys<'i>(input: &'i TagMFADeviceRequest, _: usize, keys: &mut Keys<'i>) {
        tags::condition_keys(Some(&input.tags), keys);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let input = request.input();
        let mut device = get(request.call(), input.serial_number.as_str())?;
        // A replaced tag moves to the end.
        let keys = input.tags.0.iter().map(|tag| tag.key.as_str());
        remove(&mut device.record.tags, keys, KeyCase::Insensitive);
        tags::merge(&mut device.record.tags, &input.tags, KeyCase::Insensitive)?;
        let changes = Changes::default().put_mfa_device(Expect::At(device.version), &device.record);
        request.commit(changes).await?;
        Ok(NoOutput)
    }
}

/// IAM API, UntagMFADevice. Tags that are not there are ignored. Errors: NoSuchEntity.
pub(crate) struct UntagMFADevice;

impl Operation for UntagMFADevice {
    type Input = UntagMFADeviceRequest;
    type Output = NoOutput;

    fn targets(input: &UntagMFADeviceRequest) -> Vec<Target<'_>> {
        target(input.serial_number.as_str())
    }

    fn condition_keys<'i>(input: &'i UntagMFADeviceRequest, _: usize, keys: &mut Keys<'i>) {
        let tag_keys = input.tag_keys.0.iter();
        let tag_keys = tag_keys.map(|key| Cow::Borrowed(key.as_str()));
        keys.many("aws:tagkeys", tag_keys.collect());
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let input = request.input();
        let mut device = get(request.call(), input.serial_number.as_str())?;
        let keys = input.tag_keys.0.iter().map(|key| key.as_str());
        remove(&mut device.record.tags, keys, KeyCase::Insensitive);
        let changes = Changes::default().put_mfa_device(Expect::At(device.version), &device.record);
        request.commit(changes).await?;
        Ok(NoOutput)
    }
}

lists! {
    ListMFADeviceTagsRequest ListMFADeviceTagsResponse tags: Vec<Tag> = TagListType;
}

/// IAM API, ListMFADeviceTags: sorted by key. Errors: NoSuchEntity.
pub(crate) struct ListMFADeviceTags;

impl Operation for ListMFADeviceTags {
    type Input = ListMFADeviceTagsRequest;
    type Output = ListMFADeviceTagsResponse;

    fn targets(input: &ListMFADeviceTagsRequest) -> Vec<Target<'_>> {
        target(input.serial_number.as_str())
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListMFADeviceTagsResponse, Failure> {
        let input = request.input();
        let device = get(request.call(), input.serial_number.as_str())?.record;
        let page = pages::of_list(input, device.tags, |tag| tag.key.clone())?;
        Ok(page.answer::<ListMFADeviceTagsRequest>(|page| {
            tags::shown(&page).map_or_else(Vec::new, |TagListType(tags)| tags)
        }))
    }
}
