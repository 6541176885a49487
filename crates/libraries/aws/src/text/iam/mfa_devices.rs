//! Texts about devices for a second factor, of IAM and STS, by the exception they belong to. Sources as in the parent.

// --- NoSuchEntity ---

/// MEM
pub fn no_such_device(serial_number: &str) -> String {
    format!("VirtualMFADevice with serial number {serial_number} does not exist.")
}

/// MEM: a device that the user does not have.
pub const NOT_OF_USER: &str = "MFA Device invalid for user.";

// --- EntityAlreadyExists ---

/// OBS
pub const EXISTS: &str = "MFADevice entity at the same path and name already exists.";

/// MEM: a device that a user has.
pub const IN_USE: &str = "MFA Device is already in use.";

// --- DeleteConflict ---

/// MEM: a device that a user has.
pub const DEACTIVATE_FIRST: &str = "MFA VirtualDevice in use. Must deactivate first.";

/// OBS: of a user.
pub const HAS_DEVICE: &str = "Cannot delete entity, must delete MFA device first.";

// --- InvalidAuthenticationCode ---

/// OBS
pub const INVALID_CODES: &str = "Authentication code for device is not valid.";

// --- AccessDenied ---

/// OBS; the space at the end is AWS's.
pub const INVALID_CODE: &str =
    "MultiFactorAuthentication failed with invalid MFA one time pass code. ";

/// OBS: a device that the caller does not have; the two spaces are AWS's.
pub const UNKNOWN_DEVICE: &str = "MultiFactorAuthentication failed, unable to validate MFA code.  Please verify your MFA serial number is valid and associated with this user.";

/// MEM: a serial number without a code, or a code without one.
pub const INCOMPLETE: &str =
    "MultiFactorAuthentication failed, must provide both MFA serial number and one time pass code.";

/// OBS: users who have a device and change which ones they have.
pub const SECOND_FACTOR_REQUIRED: &str = "To complete this action, please ensure that you are authenticated with an MFA device that is enabled for this user.";
