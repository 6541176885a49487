//! Devices as they are shown, by user and by account. No seed is ever shown again.

use std::sync::Arc;

use strongroom_aws::iam::{
    self as wire, AssignmentStatusType, BooleanType, DateType, GetMFADeviceRequest,
    GetMFADeviceResponse, ListMFADevicesRequest, ListMFADevicesResponse,
    ListVirtualMFADevicesRequest, ListVirtualMFADevicesResponse, MFADevice, MarkerType,
    MaxItemsType, ResponseMarkerType, VirtualMFADevice,
};
use strongroom_core::access::authorize::{Authorized, Entity, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::identity::User;
use strongroom_core::storage::records::{MfaDeviceRecord, UserRecord};

use super::super::inputs::{Lists, lists};
use super::super::pages::{self, Page};
use super::super::subjects::Subject;
use super::super::users::{self, named, named_or_caller};
use super::{get, held_by, of_user, serial_number};

lists! {
    ListMFADevicesRequest ListMFADevicesResponse mfa_devices: Vec<MFADevice> = wire::MfaDeviceListType;
    ListVirtualMFADevicesRequest ListVirtualMFADevicesResponse virtual_mfa_devices: Vec<VirtualMFADevice> = wire::VirtualMFADeviceListType;
}

/// IAM API, ListMFADevices; without a name, of who calls. Errors: NoSuchEntity.
pub(crate) struct ListMFADevices;

impl Operation for ListMFADevices {
    type Input = ListMFADevicesRequest;
    type Output = ListMFADevicesResponse;

    fn targets(input: &ListMFADevicesRequest) -> Vec<Target<'_>> {
        named_or_caller(input.user_name.as_ref().map(|name| name.as_str()))
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListMFADevicesResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let name = input.user_name.as_ref().map(|name| name.as_str());
        let devices = match named(call, name)? {
            Some(user) => held_devices(call, &user.record)?,
            // A root has none.
            None => Vec::new(),
        };
        let page = pages::of_list(input, devices, |device| {
            device.serial_number.as_str().to_owned()
        })?;
        Ok(page.answer::<ListMFADevicesRequest>(|devices| devices))
    }
}

fn held_devices(call: &Call<'_>, user: &UserRecord) -> Result<Vec<MFADevice>, Failure> {
    let shown = |device: &MfaDeviceRecord| {
        Some(MFADevice {
            user_name: user.entity.name.as_str().into(),
            serial_number: serial_number(call, device).into(),
            enable_date: enabled(device)?,
        })
    };
    Ok(of_user(call, user)?.iter().filter_map(shown).collect())
}

fn enabled(device: &MfaDeviceRecord) -> Option<DateType> {
    let holder = device.holder.as_ref()?;
    Some(DateType(holder.since.into()))
}

/// IAM API, GetMFADevice; without a name, of whoever has the device. Errors: NoSuchEntity.
pub(crate) struct GetMFADevice;

impl Operation for GetMFADevice {
    type Input = GetMFADeviceRequest;
    type Output = GetMFADeviceResponse;

    fn targets(input: &GetMFADeviceRequest) -> Vec<Target<'_>> {
        let by_device = Entity::HolderOfMfaDevice(input.serial_number.as_str());
        let name = input.user_name.as_ref();
        vec![Target::Entity(
            name.map_or(by_device, |name| Entity::User(name.as_str())),
        )]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetMFADeviceResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let serial_number = input.serial_number.as_str();
        let (device, user_name) = match &input.user_name {
            Some(name) => {
                let user = UserRecord::get(call, name.as_str())?.record;
                let device = held_by(call, &user, serial_number)?.record;
                (device, Some(user.entity.name))
            }
            None => {
                let device = get(call, serial_number)?.record;
                let user = holder(call, &device)?;
                (device, user.map(|user| user.record.entity.name.clone()))
            }
        };
        Ok(GetMFADeviceResponse {
            user_name: user_name.map(Into::into),
            serial_number: super::serial_number(call, &device).into(),
            enable_date: enabled(&device),
            certifications: None,
        })
    }
}

fn holder(call: &Call<'_>, device: &MfaDeviceRecord) -> Result<Option<Arc<User>>, Failure> {
    match &device.holder {
        Some(holder) => call.core.records.user_with_id(&holder.user),
        None => Ok(None),
    }
}

/// IAM API, ListVirtualMFADevices.
pub(crate) struct ListVirtualMFADevices;

impl Operation for ListVirtualMFADevices {
    type Input = ListVirtualMFADevicesRequest;
    type Output = ListVirtualMFADevicesResponse;

    fn targets(_: &ListVirtualMFADevicesRequest) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListVirtualMFADevicesResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let is_wanted = |device: &MfaDeviceRecord| match input.assignment_status {
            Some(AssignmentStatusType::Assigned) => device.holder.is_some(),
            Some(AssignmentStatusType::Unassigned) => device.holder.is_none(),
            Some(AssignmentStatusType::Any) | None => true,
        };
        let Page { items, marker } = pages::of_records(call, input, is_wanted).await?;
        let items = items.iter().map(|device| shown(call, device));
        let items = items.collect::<Result<_, Failure>>()?;
        let page = Page { items, marker };
        Ok(page.answer::<ListVirtualMFADevicesRequest>(|devices| devices))
    }
}

/// A device as lists show it: without tags, seed and QR code.
fn shown(call: &Call<'_>, device: &MfaDeviceRecord) -> Result<VirtualMFADevice, Failure> {
    let user = holder(call, device)?;
    Ok(VirtualMFADevice {
        serial_number: serial_number(call, device).into(),
        base_32_string_seed: None,
        qr_code_png: None,
        user: user.map(|user| users::shown(call, &user.record)),
        enable_date: enabled(device),
        tags: None,
    })
}
