//! The errors of this crate, and their mapping from I/O errors and response codes. Each message
//! names the cause and a remedy, and contains no secret.

use std::io;
use std::path::{Path, PathBuf};

use crate::connection::CALL_TIME_MAX;
use crate::wire::Command;

/// The values of `TPM_RC` (Part 2).
mod rc {
    pub(super) const INITIALIZE: u32 = 0x100;
    pub(super) const FAILURE: u32 = 0x101;
    pub(super) const PCR_CHANGED: u32 = 0x128;
    pub(super) const OBJECT_MEMORY: u32 = 0x902;
    pub(super) const SESSION_MEMORY: u32 = 0x903;
    pub(super) const MEMORY: u32 = 0x904;
    pub(super) const YIELDED: u32 = 0x908;
    pub(super) const TESTING: u32 = 0x90a;
    pub(super) const LOCKOUT: u32 = 0x921;
    pub(super) const RETRY: u32 = 0x922;

    /// Marks the codes below, which also carry the position of a handle, session or parameter.
    pub(super) const FORMAT_ONE: u32 = 0x080;
    pub(super) const POSITION: u32 = 0xf40;
    pub(super) const VALUE: u32 = 0x084;
    pub(super) const HIERARCHY: u32 = 0x085;
    pub(super) const AUTH_FAIL: u32 = 0x08e;
    pub(super) const SIZE: u32 = 0x095;
    pub(super) const INSUFFICIENT: u32 = 0x09a;
    pub(super) const INTEGRITY: u32 = 0x09f;
    pub(super) const BAD_AUTH: u32 = 0x0a2;
}

const REPLACE_SLOT: &str = "unseal with another slot, then replace this one";
const ADMIT_DEVICE: &str =
    "under systemd, PrivateDevices=yes hides the TPM, so install the drop-in that admits it";

/// The reason why nothing was parsed, sealed or unsealed.
// Paths are written with `Debug`, which escapes control characters.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The text is not a list of PCRs.
    #[error(
        "invalid list of PCRs; enter numbers from 0 to 23 with commas between them, such \
         as 7 or 0,2,7"
    )]
    InvalidPcrs,
    /// The sealed object is malformed, or fails the TPM's integrity check.
    #[error("the sealed TPM object is damaged; {REPLACE_SLOT}")]
    Damaged,
    /// The sealed object has this unknown version.
    #[error("the sealed TPM object has the unknown format {0}; upgrade Strongroom")]
    NewerFormat(u8),
    /// The PIN is missing or empty. The TPM was not contacted.
    #[error("the TPM PIN is missing or empty; enter a PIN")]
    PinRequired,
    /// A PIN was given for an object that has none. The TPM was not contacted.
    #[error("this TPM slot has no PIN; unseal without one")]
    UnexpectedPin,

    /// The device does not exist.
    #[error(
        "the TPM device {0:?} does not exist; check the path, and enable the TPM in \
         the firmware settings; {ADMIT_DEVICE}"
    )]
    Absent(PathBuf),
    /// The path is neither a character device nor a socket.
    #[error(
        "{0:?} is neither a character device nor a Unix socket; name a TPM, such as \
         /dev/tpmrm0"
    )]
    NotADevice(PathBuf),
    /// The process may not open the device.
    #[error(
        "permission to open the TPM device {0:?} is denied; add this user to the \
         device's group, usually tss; {ADMIT_DEVICE}"
    )]
    PermissionDenied(PathBuf),
    /// Another process has opened a device that admits only one.
    #[error(
        "another process is using the TPM device {0:?}; use /dev/tpmrm0, which \
         processes can share"
    )]
    InUse(PathBuf),
    /// Any other I/O error.
    #[error(
        "cannot use the TPM device {0:?}: {1}; check the kernel log, or that \
         the simulator is running"
    )]
    Io(PathBuf, io::Error),
    /// The TPM closed the connection.
    #[error(
        "the TPM closed the connection; check that the device is a TPM, or restart the \
         simulator"
    )]
    Closed,
    /// The TPM did not answer in time.
    #[error(
        "the TPM did not answer within {} seconds; stop any program that is holding it, \
         or restart the machine",
        CALL_TIME_MAX.as_secs()
    )]
    TimedOut,
    /// A response is malformed.
    #[error("the TPM's response is malformed; check that the device is a TPM 2.0")]
    InvalidResponse,
    /// A command or a response fails its HMAC check.
    #[error(
        "a message to or from the TPM was altered; check the machine for tampering before \
         you try again"
    )]
    Unauthentic,

    /// The device is a TPM 1.2.
    #[error(
        "the device is a TPM 1.2; select TPM 2.0 in the firmware settings, or start swtpm \
         with --tpm2"
    )]
    Version,
    /// The TPM has not received TPM2_Startup.
    #[error(
        "the TPM has not been started up; run `tpm2_startup --clear`, or start swtpm with \
         --flags startup-clear"
    )]
    NotStarted,
    /// The TPM is in failure mode.
    #[error(
        "the TPM is in failure mode or not initialized; restart the machine, or start \
         swtpm with --flags startup-clear"
    )]
    Failed,
    /// The TPM keeps postponing a command.
    #[error("the TPM is busy or testing itself; try again later")]
    Busy,
    /// The TPM has no room for another object or session.
    #[error(
        "the TPM is full of objects or sessions that other programs left; run \
         `tpm2_flushcontext -t` and `tpm2_flushcontext -l` on the raw device, and then \
         use /dev/tpmrm0, which frees them itself"
    )]
    Full,
    /// The owner hierarchy has a password.
    #[error(
        "the TPM has an owner password, which is not supported; remove it with \
         `tpm2_changeauth -c owner -p PASSWORD`, or use another kind of slot"
    )]
    OwnerPassword,
    /// The owner hierarchy is disabled.
    #[error(
        "the TPM's storage hierarchy is disabled; enable it in the firmware settings, and \
         restart the machine"
    )]
    OwnerDisabled,
    /// The storage key is not the one that sealed the object.
    #[error("the slot was sealed to another TPM, or this TPM has been cleared; {REPLACE_SLOT}")]
    OtherTpm,
    /// The SHA-256 bank lacks this PCR.
    #[error(
        "the TPM has no PCR {0} in its SHA-256 bank; enable the bank in the firmware \
         settings or with `tpm2_pcrallocate sha256:all`, and restart the machine"
    )]
    PcrNotAllocated(u8),
    /// A selected PCR has another value than at sealing.
    #[error(
        "the TPM's PCRs have changed since the slot was sealed; undo the change to the \
         firmware or boot settings, or {REPLACE_SLOT}"
    )]
    PcrsChanged,
    /// PCRs are extended too often for a policy session to complete.
    #[error(
        "the TPM's PCRs are being extended continuously; try again when the machine is \
         less busy"
    )]
    PcrsUnstable,
    /// The TPM rejected the PIN, and counted the attempt.
    #[error(
        "the TPM rejected the PIN; check it before you try again, because repeated \
         failures lock the TPM"
    )]
    WrongPin,
    /// The TPM accepts no PIN until its lockout ends.
    #[error(
        "the TPM is locked after too many wrong PINs or power failures; wait for its \
         recovery time, run `tpm2_dictionarylockout --clear-lockout`, or unseal with \
         another slot"
    )]
    Lockout,
    /// Any other response code.
    #[error(
        "the TPM refused command {command:#x} with code {code:#x}; run \
         `tpm2_rc_decode {code:#x}` for the cause"
    )]
    Refused {
        /// The `TPM_CC`.
        command: u32,
        /// The `TPM_RC`.
        code: u32,
    },
}

impl Error {
    /// Whether the object belongs to another TPM, or to this one before it was cleared.
    pub fn is_other_tpm(&self) -> bool {
        matches!(self, Self::OtherTpm)
    }

    pub(crate) fn of_io(device: &Path, error: io::Error) -> Self {
        let device = device.to_owned();
        match error.kind() {
            io::ErrorKind::NotFound => Self::Absent(device),
            io::ErrorKind::PermissionDenied => Self::PermissionDenied(device),
            io::ErrorKind::ResourceBusy => Self::InUse(device),
            io::ErrorKind::BrokenPipe | io::ErrorKind::ConnectionReset => Self::Closed,
            _ => Self::Io(device, error),
        }
    }

    pub(crate) fn of_response(command: Command, code: u32) -> Self {
        let cause = match code & rc::FORMAT_ONE {
            0 => code,
            _ => code & !rc::POSITION,
        };
        match (command, cause) {
            (_, rc::INITIALIZE) => Self::NotStarted,
            (_, rc::FAILURE) => Self::Failed,
            (_, rc::RETRY | rc::YIELDED | rc::TESTING) => Self::Busy,
            (_, rc::OBJECT_MEMORY | rc::SESSION_MEMORY | rc::MEMORY) => Self::Full,
            (_, rc::LOCKOUT) => Self::Lockout,
            (Command::CreatePrimary, rc::BAD_AUTH | rc::AUTH_FAIL) => Self::OwnerPassword,
            (Command::CreatePrimary, rc::HIERARCHY) => Self::OwnerDisabled,
            (Command::Load, rc::INTEGRITY | rc::SIZE | rc::INSUFFICIENT) => Self::Damaged,
            (Command::PolicyPcr, rc::VALUE) => Self::PcrsChanged,
            (Command::Unseal, rc::PCR_CHANGED) => Self::PcrsUnstable,
            (Command::Unseal, rc::AUTH_FAIL) => Self::WrongPin,
            // This code is for objects without a PIN, whose auth value cannot be wrong.
            (Command::Create | Command::Unseal, rc::BAD_AUTH) => Self::Unauthentic,
            _ => Self::Refused {
                command: command as u32,
                code,
            },
        }
    }
}
