//! Who has which device. A user gets one by two codes in a row that it shows, and who has one needs it to change that.

use strongroom_aws::error::QueryException;
use strongroom_aws::iam::{
    AuthenticationCodeType, DeactivateMFADeviceRequest, EnableMFADeviceRequest,
    ResyncMFADeviceRequest,
};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::text::iam::mfa_devices as text;
use strongroom_core::access::authorize::{Authorized, Entity, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::identity::Identity;
use strongroom_core::identity::second_factors::{self, CodeCheck, SubmittedCodes};
use strongroom_core::storage::records::{DeviceHolderRecord, MfaDeviceRecord, Stored, UserRecord};
use strongroom_core::storage::repository::Changes;
use strongroom_store::Expect;

use super::super::subjects::Subject;
use super::super::users::{named, named_or_caller};
use super::super::{in_turn, over_quota};
use super::{DEVICES_PER_USER_MAX, get, held_by, no_such_entity, of_user};

/// IAM API, EnableMFADevice. Errors: NoSuchEntity, EntityAlreadyExists, LimitExceeded, InvalidAuthenticationCode, AccessDenied.
pub(crate) struct EnableMFADevice;

impl Operation for EnableMFADevice {
    type Input = EnableMFADeviceRequest;
    type Output = NoOutput;

    fn targets(input: &EnableMFADeviceRequest) -> Vec<Target<'_>> {
        vec![Target::Entity(Entity::User(input.user_name.as_str()))]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let (call, input) = (request.call(), request.input());
        let user = UserRecord::get(call, input.user_name.as_str())?.record;
        let device = get(call, input.serial_number.as_str())?;
        if device.record.holder.is_some() {
            return Err(refuse_with(
                QueryException::EntityAlreadyExists,
                text::IN_USE,
            ));
        }
        let held = of_user(call, &user)?;
        if !held.is_empty() {
            require_second_factor(call, &user)?;
        }
        if held.len() >= DEVICES_PER_USER_MAX {
            return Err(over_quota("MFADevicesPerUser", DEVICES_PER_USER_MAX));
        }
        let codes = (&input.authentication_code_1, &input.authentication_code_2);
        let mut record = synchronized(call, &device, codes).await?;
        record.holder = Some(DeviceHolderRecord {
            user: user.entity.id.clone(),
            since: call.core.env.clock.now().into(),
        });
        let changes = Changes::default().put_mfa_device(Expect::At(device.version), &record);
        let changes = changes.hold_mfa_device(&user.entity.id, &record);
        request.commit(changes).await?;
        Ok(NoOutput)
    }
}

/// The device after two codes that it showed. Errors: InvalidAuthenticationCode.
async fn synchronized(
    call: &Call<'_>,
    device: &Stored<MfaDeviceRecord>,
    (first, second): (&AuthenticationCodeType, &AuthenticationCodeType),
) -> Result<MfaDeviceRecord, Failure> {
    let shown = SubmittedCodes::Codes(first.as_str(), second.as_str());
    // A device that nobody has lets nobody in: a pause would only keep its next user out.
    let is_held = device.record.holder.is_some();
    let mut record = device.record.clone();
    if !is_held {
        (record.wrong_codes, record.paused_until) = (0, None);
    }
    match second_factors::judge(call.core, &record, shown).await? {
        CodeCheck::Right(record) => return Ok(record),
        CodeCheck::Wrong(record) if is_held => {
            second_factors::store(call.core, device.version, &record).await?;
        }
        CodeCheck::Wrong(_) | CodeCheck::Paused => {}
    }
    Err(refuse_with(
        QueryException::InvalidAuthenticationCode,
        text::INVALID_CODES,
    ))
}

/// Refuses users who change their own devices without one of them: an access key alone must not get rid of the second
/// factor. Errors: AccessDenied.
fn require_second_factor(call: &Call<'_>, user: &UserRecord) -> Result<(), Failure> {
    let caller = &call.caller;
    let is_self = match &caller.identity {
        Identity::User(caller) => caller.record.entity.id == user.entity.id,
        _ => false,
    };
    if is_self && caller.second_factor().is_none() {
        let text = text::SECOND_FACTOR_REQUIRED;
        return Err(refuse_with(QueryException::AccessDenied, text));
    }
    Ok(())
}

/// IAM API, DeactivateMFADevice; without a name, of who calls. Errors: NoSuchEntity, AccessDenied.
pub(crate) struct DeactivateMFADevice;

impl Operation for DeactivateMFADevice {
    type Input = DeactivateMFADeviceRequest;
    type Output = NoOutput;

    fn targets(input: &DeactivateMFADeviceRequest) -> Vec<Target<'_>> {
        named_or_caller(input.user_name.as_ref().map(|name| name.as_str()))
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let (call, input) = (request.call(), request.input());
        let name = input.user_name.as_ref().map(|name| name.as_str());
        let user = named(call, name)?.ok_or_else(|| no_such_entity(text::NOT_OF_USER))?;
        let user = user.record;
        let device = held_by(call, &user, input.serial_number.as_str())?;
        require_second_factor(call, &user)?;
        let record = MfaDeviceRecord {
            holder: None,
            ..device.record
        };
        let changes = Changes::default().put_mfa_device(Expect::At(device.version), &record);
        let changes = changes.release_mfa_device(&user.entity.id, &record);
        request.commit(changes).await?;
        Ok(NoOutput)
    }
}

/// IAM API, ResyncMFADevice. Errors: NoSuchEntity, InvalidAuthenticationCode.
pub(crate) struct ResyncMFADevice;

impl Operation for ResyncMFADevice {
    type Input = ResyncMFADeviceRequest;
    type Output = NoOutput;

    fn targets(input: &ResyncMFADeviceRequest) -> Vec<Target<'_>> {
        vec![Target::Entity(Entity::User(input.user_name.as_str()))]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let (call, input) = (request.call(), request.input());
        let user = UserRecord::get(call, input.user_name.as_str())?.record;
        let device = held_by(call, &user, input.serial_number.as_str())?;
        let codes = (&input.authentication_code_1, &input.authentication_code_2);
        let record = synchronized(call, &device, codes).await?;
        let changes = Changes::default().put_mfa_device(Expect::At(device.version), &record);
        request.commit(changes).await?;
        Ok(NoOutput)
    }
}
