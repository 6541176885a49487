//! MFA devices and the verification of their codes. Seeds stay in the key process.
//!
//! A code is valid once, and repeated wrong codes lock a device for a while. The use of a code and
//! the count of wrong codes are stored durably before the caller learns whether a code was right.

use std::time::Duration;

use strongroom_aws::error::QueryException;
use strongroom_aws::text::iam::mfa_devices as text;
use strongroom_base::UnixMillis;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::{
    CountedCode, GenerateCodeSeed, NewSecret, SynchronizeCodes, VerifyCode,
};
use strongroom_key_protocol::key::{Attributes, Origin, Spec, State as TokenState, Usage};
use strongroom_store::Expect;

use super::{Caller, Identity, iam_arn};
use crate::failure::{Failure, refuse_with};
use crate::key_process::CallError;
use crate::restriction::Restriction;
use crate::state::State;
use crate::storage::records::{MfaDeviceRecord, Stored};
use crate::storage::repository::{Changes, DeviceName};

/// The number of consecutive wrong codes that locks a device (RFC 4226 §7.3).
const WRONG_CODES_MAX: u32 = 5;
/// The first lockout period. Each further wrong code doubles it.
const PAUSE: Duration = Duration::from_secs(60);
/// The longest lockout period.
const PAUSE_MAX: Duration = Duration::from_secs(24 * 60 * 60);
/// The maximum number of attempts to verify a code while its device changes concurrently.
const ATTEMPTS_MAX: usize = 16;

/// The codes that a caller submits for a device.
#[derive(Clone, Copy)]
pub enum SubmittedCodes<'c> {
    /// A code.
    Code(&'c str),
    /// Two consecutive codes, which determine the device's clock drift.
    Codes(&'c str, &'c str),
}

/// The result of checking codes. Store the updated device record before revealing the result.
pub enum CodeCheck {
    /// The codes are valid.
    Right(MfaDeviceRecord),
    /// The codes are invalid.
    Wrong(MfaDeviceRecord),
    /// The device is locked. Nothing needs storing, and the client must get the same error as for a
    /// wrong code.
    Paused,
}

/// Returns the serial number of a device, which is its ARN.
pub fn serial_number(partition: &str, device: &DeviceName) -> String {
    iam_arn(partition, &device.account, &device.resource())
}

/// Generates the seed of a device. Hold [`State::making_token`] until it is stored.
pub async fn new_seed(state: &State, identity: &[u8]) -> Result<NewSecret, Failure> {
    let command = GenerateCodeSeed {
        attributes: Attributes {
            identity,
            placement: b"",
            owner: 0,
            spec: Spec::CodeSeed,
            usage: Usage::VerifyCode,
            origin: Origin::Generated,
            state: TokenState::Enabled,
            version: 1,
            wrapping: None,
        },
    };
    Ok(state.key_process.call(&command).await?)
}

/// Checks the submitted codes against a device.
pub async fn judge(
    state: &State,
    device: &MfaDeviceRecord,
    shown: SubmittedCodes<'_>,
) -> Result<CodeCheck, Failure> {
    // A standby is read-only, so it can neither mark a right code as used nor count a wrong one. If
    // it checked codes, an attacker could guess without limit.
    if state.records.is(Restriction::ReadOnly) {
        return Err(Restriction::ReadOnly.into());
    }
    let now = state.env.clock.now();
    if device.paused_until.is_some_and(|until| now < until.into()) {
        return Ok(CodeCheck::Paused);
    }
    Ok(match counted(state, device, shown).await? {
        Some((last_step, steps_ahead)) => CodeCheck::Right(MfaDeviceRecord {
            last_step,
            steps_ahead,
            wrong_codes: 0,
            paused_until: None,
            ..device.clone()
        }),
        None => CodeCheck::Wrong(after_wrong_code(device, now)),
    })
}

/// Returns the time step of the codes and the device's clock drift, or `None` if they are invalid.
async fn counted(
    state: &State,
    device: &MfaDeviceRecord,
    shown: SubmittedCodes<'_>,
) -> Result<Option<(u64, i64)>, Failure> {
    let (token, last, ahead) = (&device.token, device.last_step, device.steps_ahead);
    let answer = match shown {
        SubmittedCodes::Code(code) => {
            let code = code.as_bytes();
            let command = VerifyCode {
                token,
                code,
                ahead,
                last,
            };
            let answer = state.key_process.call(&command).await;
            answer.map(|CountedCode { step }| (step, ahead))
        }
        SubmittedCodes::Codes(first, second) => {
            let (first, second) = (first.as_bytes(), second.as_bytes());
            let command = SynchronizeCodes {
                token,
                first,
                second,
                last,
            };
            let answer = state.key_process.call(&command).await;
            answer.map(|found| (found.step, found.ahead))
        }
    };
    match answer {
        Ok(found) => Ok(Some(found)),
        Err(CallError::Refused(Code::OneTimeCodeRefused)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Returns the lockout period after `wrong` consecutive failures, if any.
pub fn pause_after(wrong: u32) -> Option<Duration> {
    let more = wrong.checked_sub(WRONG_CODES_MAX)?;
    let doubled = PAUSE.saturating_mul(2_u32.saturating_pow(more));
    Some(doubled.min(PAUSE_MAX))
}

fn after_wrong_code(device: &MfaDeviceRecord, now: UnixMillis) -> MfaDeviceRecord {
    let wrong_codes = device.wrong_codes.saturating_add(1);
    let pause = pause_after(wrong_codes);
    MfaDeviceRecord {
        wrong_codes,
        paused_until: pause.map(|pause| now.plus(pause).into()),
        ..device.clone()
    }
}

/// Verifies a request's MFA code against a device of its caller. Returns the time of verification,
/// or `None` if the request has no code. Errors: AccessDenied.
pub async fn verify(
    state: &State,
    caller: &Caller,
    serial_number: Option<&str>,
    code: Option<&str>,
) -> Result<Option<UnixMillis>, Failure> {
    let (serial_number, code) = match (serial_number, code) {
        (None, None) => return Ok(None),
        (Some(serial_number), Some(code)) => (serial_number, code),
        _ => return Err(denied(text::INCOMPLETE)),
    };
    let mut met = Failure::Conflict;
    for _ in 0..ATTEMPTS_MAX {
        let device = device_of(state, caller, serial_number)?;
        let device = device.ok_or_else(|| denied(text::UNKNOWN_DEVICE))?;
        match verify_once(state, &device, code).await {
            // Another request used the device, or the device's seed was encrypted again under
            // another domain key.
            Err(failure @ (Failure::Conflict | Failure::Stale(_))) => met = failure,
            ended => return ended.map(Some),
        }
    }
    Err(met)
}

async fn verify_once(
    state: &State,
    device: &Stored<MfaDeviceRecord>,
    code: &str,
) -> Result<UnixMillis, Failure> {
    let now = state.env.clock.now();
    let (record, end) = match judge(state, &device.record, SubmittedCodes::Code(code)).await? {
        CodeCheck::Right(record) => (record, Ok(now)),
        CodeCheck::Wrong(record) => (record, Err(denied(text::INVALID_CODE))),
        CodeCheck::Paused => return Err(denied(text::INVALID_CODE)),
    };
    store(state, device.version, &record).await?;
    end
}

/// Stores the device record that results from checking a code.
pub async fn store(state: &State, version: u64, record: &MfaDeviceRecord) -> Result<(), Failure> {
    let changes = Changes::default().put_mfa_device(Expect::At(version), record);
    state.records.commit(changes).await
}

/// Returns the device with this serial number, if it is assigned to the calling user.
fn device_of(
    state: &State,
    caller: &Caller,
    serial_number: &str,
) -> Result<Option<Stored<MfaDeviceRecord>>, Failure> {
    let Identity::User(user) = &caller.identity else {
        return Ok(None);
    };
    let Some(name) = DeviceName::with_serial_number(caller.account, serial_number) else {
        return Ok(None);
    };
    let id = &user.record.entity.id;
    let is_theirs = |device: &Stored<MfaDeviceRecord>| {
        let holder = device.record.holder.as_ref();
        holder.is_some_and(|holder| holder.user == *id)
    };
    Ok(state.records.mfa_device(&name)?.filter(is_theirs))
}

fn denied(text: &str) -> Failure {
    refuse_with(QueryException::AccessDenied, text)
}
