//! Information about slots, tokens and mechanisms (§5.5).

use cryptoki_sys::{
    CK_FLAGS, CK_MECHANISM_INFO, CK_MECHANISM_TYPE, CK_SLOT_ID, CK_SLOT_INFO, CK_TOKEN_INFO,
    CK_ULONG, CK_UNAVAILABLE_INFORMATION, CK_VERSION, CKF_LOGIN_REQUIRED, CKF_REMOVABLE_DEVICE,
    CKF_RNG, CKF_SO_PIN_COUNT_LOW, CKF_SO_PIN_FINAL_TRY, CKF_SO_PIN_LOCKED, CKF_TOKEN_INITIALIZED,
    CKF_TOKEN_PRESENT, CKF_USER_PIN_COUNT_LOW, CKF_USER_PIN_FINAL_TRY, CKF_USER_PIN_INITIALIZED,
    CKF_USER_PIN_LOCKED, CKF_WRITE_PROTECTED, CKR_MECHANISM_INVALID,
};
use strongroom_key_protocol::application::{
    ATTEMPTS_MAX, PASSWORD_LENGTH_MAX, PASSWORD_LENGTH_MIN, PASSWORD_LENGTH_MIN_IN_DEVELOPMENT,
    TokenState, USER_NAME_LENGTH_MAX,
};
use strongroom_key_protocol::mechanism;

use crate::error::{Result, Rv};
use crate::library::{Library, SESSIONS_MAX};
use crate::output::{ListOutput, padded, ulong};
use crate::slot::Slot;

const MANUFACTURER: &str = "Strongroom";
const MODEL: &str = "Software HSM";
const KMS_MODEL: &str = "KMS keys";
const KMS_LABEL: &str = "kms";
const UNUSED: &str = "Unused slot";
pub(crate) const VERSION: CK_VERSION = CK_VERSION {
    major: version_part(env!("CARGO_PKG_VERSION_MAJOR")),
    minor: version_part(env!("CARGO_PKG_VERSION_MINOR")),
};

const fn version_part(digits: &str) -> u8 {
    match u8::from_str_radix(digits, 10) {
        Ok(part) => part,
        Err(_) => u8::MAX,
    }
}

/// Implements C_GetSlotList.
///
/// # Errors
/// `CKR_BUFFER_TOO_SMALL`.
pub(crate) fn list(library: &Library, token_present: bool, out: &mut ListOutput<'_>) -> Result<()> {
    let is_down = |id| library.slot(id).is_ok_and(|slot| !slot.is_present());
    let ids = (0..library.slot_count()).filter(|id| !(token_present && is_down(*id)));
    let ids: Vec<CK_ULONG> = ids.collect();
    out.write(&ids)
}

/// Implements C_GetSlotInfo.
///
/// # Errors
/// `CKR_SLOT_ID_INVALID`.
pub(crate) fn slot_info(library: &Library, id: CK_SLOT_ID) -> Result<CK_SLOT_INFO> {
    let info = |description: &str, flags: CK_FLAGS| CK_SLOT_INFO {
        slotDescription: padded(description),
        manufacturerID: padded(MANUFACTURER),
        flags,
        hardwareVersion: VERSION,
        firmwareVersion: VERSION,
    };
    if library.is_unused(id) {
        return Ok(info(UNUSED, CKF_TOKEN_PRESENT));
    }
    let slot = library.slot(id)?;
    // §3.2 allows only a removable slot to be empty. The flag makes applications poll, so it is
    // set only while the token is absent.
    let flags = match slot.is_present() {
        true => CKF_TOKEN_PRESENT,
        false => CKF_REMOVABLE_DEVICE,
    };
    Ok(match slot.kms() {
        Some(_) => info(KMS_MODEL, flags),
        None => info(&format!("Cluster {}", slot.name), flags),
    })
}

/// Implements C_GetTokenInfo.
///
/// # Errors
/// `CKR_SLOT_ID_INVALID`, or `CKR_TOKEN_NOT_PRESENT` if the HSM is unreachable.
pub(crate) fn token_info(library: &Library, id: CK_SLOT_ID) -> Result<CK_TOKEN_INFO> {
    if library.is_unused(id) {
        return Ok(uninitialized_token());
    }
    let slot = library.slot(id)?;
    let (sessions, read_write) = library.session_counts(slot);
    if slot.kms().is_some() {
        return Ok(CK_TOKEN_INFO {
            label: padded(KMS_LABEL),
            model: padded(KMS_MODEL),
            serialNumber: padded(KMS_LABEL),
            flags: CKF_TOKEN_INITIALIZED | CKF_USER_PIN_INITIALIZED | CKF_WRITE_PROTECTED,
            ulSessionCount: ulong(sessions),
            ulRwSessionCount: ulong(read_write),
            ulMinPinLen: 0,
            ..uninitialized_token()
        });
    }
    let (greeting, state) = slot.probe()?;
    let initialized: CK_FLAGS = match state.is_activated {
        true => CKF_TOKEN_INITIALIZED | CKF_USER_PIN_INITIALIZED,
        false => 0,
    };
    let pin_length_min = match greeting.is_for_development {
        true => PASSWORD_LENGTH_MIN_IN_DEVELOPMENT,
        false => PASSWORD_LENGTH_MIN,
    };
    Ok(CK_TOKEN_INFO {
        label: padded(&slot.hsm()?.token_label(&state.label)?),
        serialNumber: padded(&greeting.serial),
        flags: CKF_RNG | CKF_LOGIN_REQUIRED | initialized | pin_flags(&state),
        ulSessionCount: ulong(sessions),
        ulRwSessionCount: ulong(read_write),
        ulMinPinLen: ulong(pin_length_min),
        ..uninitialized_token()
    })
}

/// Returns the token of an unused slot. Without one, the slot would be missing from the list of
/// present tokens, and PowerDNS would end its search for a label there.
fn uninitialized_token() -> CK_TOKEN_INFO {
    let unknown = CK_UNAVAILABLE_INFORMATION;
    CK_TOKEN_INFO {
        label: padded(UNUSED),
        manufacturerID: padded(MANUFACTURER),
        model: padded(MODEL),
        serialNumber: padded(""),
        flags: CKF_WRITE_PROTECTED,
        ulMaxSessionCount: ulong(SESSIONS_MAX),
        ulSessionCount: 0,
        ulMaxRwSessionCount: ulong(SESSIONS_MAX),
        ulRwSessionCount: 0,
        // A PIN may have the form `name:password`.
        ulMaxPinLen: ulong(USER_NAME_LENGTH_MAX + 1 + PASSWORD_LENGTH_MAX),
        ulMinPinLen: ulong(PASSWORD_LENGTH_MIN),
        ulTotalPublicMemory: unknown,
        ulFreePublicMemory: unknown,
        ulTotalPrivateMemory: unknown,
        ulFreePrivateMemory: unknown,
        hardwareVersion: VERSION,
        firmwareVersion: VERSION,
        utcTime: padded(""),
    }
}

/// Implements C_GetMechanismList.
///
/// # Errors
/// `CKR_SLOT_ID_INVALID`, `CKR_BUFFER_TOO_SMALL`.
pub(crate) fn mechanisms(
    library: &Library,
    id: CK_SLOT_ID,
    out: &mut ListOutput<'_>,
) -> Result<()> {
    if library.is_unused(id) {
        return out.write(&[]);
    }
    let slot = library.slot(id)?;
    let all = mechanism::TABLE
        .iter()
        .filter(|row| slot.listed_uses(row) != 0);
    let all: Vec<CK_ULONG> = all.map(|mechanism| mechanism.number.into()).collect();
    out.write(&all)
}

/// Implements C_GetMechanismInfo.
///
/// # Errors
/// `CKR_MECHANISM_INVALID` if the mechanism is not supported.
pub(crate) fn mechanism_info(slot: &Slot, number: CK_MECHANISM_TYPE) -> Result<CK_MECHANISM_INFO> {
    let info = u32::try_from(number).ok().and_then(mechanism::find);
    let info = info.ok_or(Rv(CKR_MECHANISM_INVALID))?;
    let flags = slot.listed_uses(info);
    if flags == 0 {
        return Err(Rv(CKR_MECHANISM_INVALID));
    }
    let (min, max) = info.sizes;
    Ok(CK_MECHANISM_INFO {
        ulMinKeySize: min.into(),
        ulMaxKeySize: max.into(),
        flags: flags.into(),
    })
}

/// Returns the token flags that report failed login attempts.
fn pin_flags(state: &TokenState) -> CK_FLAGS {
    let flags = |attempts, [low, final_try, locked]: [CK_FLAGS; 3]| match ATTEMPTS_MAX
        .saturating_sub(attempts)
    {
        ATTEMPTS_MAX => 0,
        1 => low | final_try,
        0 => low | locked,
        _ => low,
    };
    let user = [
        CKF_USER_PIN_COUNT_LOW,
        CKF_USER_PIN_FINAL_TRY,
        CKF_USER_PIN_LOCKED,
    ];
    let admin = [
        CKF_SO_PIN_COUNT_LOW,
        CKF_SO_PIN_FINAL_TRY,
        CKF_SO_PIN_LOCKED,
    ];
    flags(state.user_attempts, user) | flags(state.admin_attempts, admin)
}
