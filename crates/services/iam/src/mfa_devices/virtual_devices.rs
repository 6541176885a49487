//! Virtual devices: made and deleted. The seed of a new one is shown once, as text and as a QR code, and is written
//! nowhere but into that answer.

use strongroom_audit::Value;
use strongroom_aws::error::{QueryException, Refusal};
use strongroom_aws::iam::{
    BootstrapDatum, CreateVirtualMFADeviceRequest, CreateVirtualMFADeviceResponse,
    DeleteVirtualMFADeviceRequest, PathType, VirtualMFADevice,
};
use strongroom_aws::shape::{Constraint, NoOutput, Path, Violations};
use strongroom_aws::text::iam::mfa_devices as text;
use strongroom_base::id::AccountId;
use strongroom_base::{Secret, hex};
use strongroom_core::access::authorize::{Authorized, Entity, Keys, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::identity::second_factors;
use strongroom_core::storage::records::{MfaDeviceRecord, UserRecord};
use strongroom_core::storage::repository::{Changes, DeviceName};
use strongroom_crypto::digest::sha256;
use strongroom_store::Expect;

use super::super::subjects::Subject;
use super::super::{DEFAULT_PATH, delete_conflict, in_turn, over_quota, tags};
use super::{get, qr_code};

/// IAM API, SerialNumber: 256 characters. That of a virtual device is its ARN.
const SERIAL_NUMBER_LENGTH_MAX: usize = 256;
/// IAM User Guide, "IAM and AWS STS quotas": as many virtual devices as users.
const DEVICES_PER_ACCOUNT_MAX: usize = UserRecord::PER_ACCOUNT_MAX;
const BASE_32: &[u8; 32] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

/// IAM API, CreateVirtualMFADevice. Errors: EntityAlreadyExists, InvalidInput, LimitExceeded, ValidationError.
pub(crate) struct CreateVirtualMFADevice;

impl Operation for CreateVirtualMFADevice {
    type Input = CreateVirtualMFADeviceRequest;
    type Output = CreateVirtualMFADeviceResponse;

    fn check(input: &CreateVirtualMFADeviceRequest) -> Result<(), Refusal> {
        tags::check(input.tags.as_ref())
    }

    fn targets(input: &CreateVirtualMFADeviceRequest) -> Vec<Target<'_>> {
        let name = input.virtual_mfa_device_name.as_str();
        tags::targets_of_new(Entity::New("mfa", path(input), name), input.tags.as_ref())
    }

    fn condition_keys<'i>(input: &'i CreateVirtualMFADeviceRequest, _: usize, keys: &mut Keys<'i>) {
        tags::condition_keys(input.tags.as_ref(), keys);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<CreateVirtualMFADeviceResponse, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let _making = request.core().making_token();
        let (call, input) = (request.call(), request.input());
        let (account, short_name) = (call.caller.account, input.virtual_mfa_device_name.as_str());
        let name = format!("{}{short_name}", path(input));
        let place = DeviceName { account, name };
        let number = second_factors::serial_number(call.caller.partition(), &place);
        require_short(&number, short_name)?;
        if call.core.records.mfa_device(&place)?.is_some() {
            return Err(refuse_with(
                QueryException::EntityAlreadyExists,
                text::EXISTS,
            ));
        }
        if call.core.records.count_mfa_devices(&account).await? >= DEVICES_PER_ACCOUNT_MAX {
            let quota = "VirtualMFADevicesPerAccount";
            return Err(over_quota(quota, DEVICES_PER_ACCOUNT_MAX));
        }
        let made = second_factors::new_seed(call.core, identity(&place).as_bytes()).await?;
        let device = MfaDeviceRecord {
            account,
            name: place.name,
            created: call.core.env.clock.now().into(),
            token: made.token,
            tags: tags::records(input.tags.as_ref()),
            holder: None,
            last_step: 0,
            steps_ahead: 0,
            wrong_codes: 0,
            paused_until: None,
        };
        let answer = shown_once(&number, short_name, &account, made.secret.expose());
        // CloudTrail tells of a new device its serial number alone.
        let told = Value::texts([("serialNumber", number.as_str())]);
        call.note_response(Value::Object(vec![("virtualMFADevice".to_owned(), told)]));
        let changes = Changes::default().put_mfa_device(Expect::Absent, &device);
        request.commit(changes).await?;
        Ok(answer)
    }
}

fn path(input: &CreateVirtualMFADeviceRequest) -> &str {
    input.path.as_ref().map_or(DEFAULT_PATH, PathType::as_str)
}

/// Refuses a name whose serial number nobody could send.
fn require_short(serial_number: &str, name: &str) -> Result<(), Failure> {
    let over = serial_number.len().saturating_sub(SERIAL_NUMBER_LENGTH_MAX);
    if over == 0 {
        return Ok(());
    }
    let max = name.len().saturating_sub(over);
    let mut violations = Violations::default();
    let path = Path::Member(&Path::Root, "VirtualMFADeviceName");
    let longest = Constraint::LengthMax(i64::try_from(max).unwrap_or(0));
    violations.add(&path, name, &longest);
    let text = violations.to_string();
    Err(refuse_with(QueryException::Validation, text))
}

/// What the token of a seed is bound to: account and name, which alone may be too long.
fn identity(place: &DeviceName) -> String {
    let name = sha256(&[place.name.as_bytes()]);
    format!("{}/mfa/{}", place.account, hex::encode(&name))
}

fn shown_once(
    serial_number: &str,
    name: &str,
    account: &AccountId,
    seed: &[u8],
) -> CreateVirtualMFADeviceResponse {
    let seed = base_32(seed);
    let (name, account) = (name.as_bytes(), account.as_str().as_bytes());
    // IAM API, VirtualMFADevice, QRCodePNG.
    let parts = [
        &b"otpauth://totp/"[..],
        name,
        b"@",
        account,
        b"?secret=",
        seed.expose(),
    ];
    let uri = Secret::new(parts.concat());
    CreateVirtualMFADeviceResponse {
        virtual_mfa_device: VirtualMFADevice {
            serial_number: serial_number.into(),
            qr_code_png: qr_code::png(uri.expose()).map(BootstrapDatum),
            base_32_string_seed: Some(BootstrapDatum(seed)),
            user: None,
            enable_date: None,
            tags: None,
        },
    }
}

/// RFC 4648 §6, of whole groups of five bytes.
fn base_32(bytes: &[u8]) -> Secret<Vec<u8>> {
    // No part of it is left where a shorter text was.
    let mut text = Secret::new(Vec::with_capacity(bytes.len().div_ceil(5) * 8));
    for group in bytes.chunks(5) {
        let bits = group
            .iter()
            .fold(0_u64, |bits, byte| (bits << 8) | u64::from(*byte));
        for place in (0..8).rev() {
            let digit = usize::try_from((bits >> (5 * place)) & 31).unwrap_or(0);
            text.expose_mut().extend(BASE_32.get(digit));
        }
    }
    text
}

/// IAM API, DeleteVirtualMFADevice. Errors: NoSuchEntity, DeleteConflict.
pub(crate) struct DeleteVirtualMFADevice;

impl Operation for DeleteVirtualMFADevice {
    type Input = DeleteVirtualMFADeviceRequest;
    type Output = NoOutput;

    fn targets(input: &DeleteVirtualMFADeviceRequest) -> Vec<Target<'_>> {
        let serial_number = input.serial_number.as_str();
        vec![Target::Entity(Entity::MfaDevice(serial_number))]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let device = get(request.call(), request.input().serial_number.as_str())?;
        if device.record.holder.is_some() {
            return Err(delete_conflict(text::DEACTIVATE_FIRST));
        }
        let changes = Changes::default().delete_mfa_device(&device);
        request.commit(changes).await?;
        Ok(NoOutput)
    }
}

#[cfg(test)]
mod tests {
    use super::base_32;

    #[test]
    fn base_32_is_that_of_rfc_4648() {
        for (bytes, text) in [
            (&b""[..], ""),
            (b"fooba", "MZXW6YTB"),
            (b"12345678901234567890", "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ"),
        ] {
            assert!(base_32(bytes).matches(text.as_bytes()), "{text}");
        }
    }
}
