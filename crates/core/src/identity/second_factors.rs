//! Devices for a second factor, and what comes of their codes. A code counts once, and after wrong ones a device takes
//! none for a while: both are durable before anybody learns whether a code was right. Seeds stay in the key process.

use std::time::Duration;

use strongroom_aws::error::QueryException;
use strongroom_aws::text::iam::mfa_devices as text;
use strongroom_base::UnixMillis;
use strongroom_hsm_api::Code;
use strongroom_hsm_api::command::{
    CountedCode, GenerateCodeSeed, NewSecret, SynchronizeCodes, VerifyCode,
};
use strongroom_hsm_api::key::{Attributes, Origin, Spec, State as TokenState, Usage};
use strongroom_store::Expect;

use super::{Caller, Identity, iam_arn};
use crate::failure::{Failure, refuse_with};
use crate::key_process::CallError;
use crate::restriction::Restriction;
use crate::state::State;
use crate::storage::records::{MfaDeviceRecord, Stored};
use crate::storage::repository::{Changes, DeviceName};

/// How many wrong codes in a row a device takes before it pauses (RFC 4226 §7.3).
const WRONG_CODES_MAX: u32 = 5;
/// The first pause. Each wrong code after it doubles the next.
const PAUSE: Duration = Duration::from_secs(60);
/// The longest pause.
const PAUSE_MAX: Duration = Duration::from_secs(24 * 60 * 60);
/// How often a code is verified again when its device was changed meanwhile.
const ATTEMPTS_MAX: usize = 16;

/// What is shown of a device.
#[derive(Clone, Copy)]
pub enum Shown<'c> {
    /// A code.
    Code(&'c str),
    /// Two codes that follow each other, which tell how far the device's clock is ahead.
    Codes(&'c str, &'c str),
}

/// What came of it. Whoever is told has stored the device as it is now.
pub enum Judged {
    /// It counts.
    Right(MfaDeviceRecord),
    /// It does not.
    Wrong(MfaDeviceRecord),
    /// The device takes no codes now. Nothing is to be stored, and nobody told this from a wrong code.
    Paused,
}

/// The serial number of a device: its ARN.
pub fn serial_number(partition: &str, device: &DeviceName) -> String {
    iam_arn(partition, &device.account, &device.resource())
}

/// Makes the seed of a device. Held by whoever stores it: [`State::making_token`].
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

/// Judges what is shown of a device.
pub async fn judge(
    state: &State,
    device: &MfaDeviceRecord,
    shown: Shown<'_>,
) -> Result<Judged, Failure> {
    // It could neither spend a right code nor count a wrong one, so its answer would help to guess.
    if state.records.is(Restriction::ReadOnly) {
        return Err(Restriction::ReadOnly.into());
    }
    let now = state.env.clock.now();
    if device.paused_until.is_some_and(|until| now < until.into()) {
        return Ok(Judged::Paused);
    }
    Ok(match counted(state, device, shown).await? {
        Some((last_step, steps_ahead)) => Judged::Right(MfaDeviceRecord {
            last_step,
            steps_ahead,
            wrong_codes: 0,
            paused_until: None,
            ..device.clone()
        }),
        None => Judged::Wrong(after_wrong_code(device, now)),
    })
}

/// The step that is shown, and how far the device's clock is ahead; `None` when it is none that counts.
async fn counted(
    state: &State,
    device: &MfaDeviceRecord,
    shown: Shown<'_>,
) -> Result<Option<(u64, i64)>, Failure> {
    let (token, last, ahead) = (&device.token, device.last_step, device.steps_ahead);
    let answer = match shown {
        Shown::Code(code) => {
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
        Shown::Codes(first, second) => {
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

/// How long nothing is taken after so many wrong ones in a row.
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

/// Verifies the code that a request brings of a device of its caller: when, or `None` when it brings none. Errors:
/// AccessDenied.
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
            // Somebody else showed a code of it, or its token was wrapped again.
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
    let (record, end) = match judge(state, &device.record, Shown::Code(code)).await? {
        Judged::Right(record) => (record, Ok(now)),
        Judged::Wrong(record) => (record, Err(denied(text::INVALID_CODE))),
        Judged::Paused => return Err(denied(text::INVALID_CODE)),
    };
    store(state, device.version, &record).await?;
    end
}

/// Stores what became of a device by its codes.
pub async fn store(state: &State, version: u64, record: &MfaDeviceRecord) -> Result<(), Failure> {
    let changes = Changes::default().put_mfa_device(Expect::At(version), record);
    state.records.commit(changes).await
}

/// The device with this serial number, if the caller is a user who has it.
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
