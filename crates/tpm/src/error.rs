//! The errors of this crate, and their mapping from I/O errors and response codes. Each message
//! names the cause and a remedy, and contains no secret.

use std::path::{Path, PathBuf};
use std::{fmt, io};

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

/// The reason why nothing was parsed, sealed or unsealed.
#[derive(Debug)]
pub enum Error {
    /// The text is not a list of PCRs.
    InvalidPcrs,
    /// The sealed object is malformed, or fails the TPM's integrity check.
    Damaged,
    /// The sealed object has this unknown version.
    NewerFormat(u8),
    /// The PIN is missing or empty. The TPM was not contacted.
    PinRequired,
    /// A PIN was given for an object that has none. The TPM was not contacted.
    UnexpectedPin,

    /// The device does not exist.
    Absent(PathBuf),
    /// The path is neither a character device nor a socket.
    NotADevice(PathBuf),
    /// The process may not open the device.
    PermissionDenied(PathBuf),
    /// Another process has opened a device that admits only one.
    InUse(PathBuf),
    /// Any other I/O error.
    Io(PathBuf, io::Error),
    /// The TPM closed the connection.
    Closed,
    /// The TPM did not answer in time.
    TimedOut,
    /// A response is malformed.
    InvalidResponse,
    /// A command or a response fails its HMAC check.
    Unauthentic,

    /// The device is a TPM 1.2.
    Version,
    /// The TPM has not received TPM2_Startup.
    NotStarted,
    /// The TPM is in failure mode.
    Failed,
    /// The TPM keeps postponing a command.
    Busy,
    /// The TPM has no room for another object or session.
    Full,
    /// The owner hierarchy has a password.
    OwnerPassword,
    /// The owner hierarchy is disabled.
    OwnerDisabled,
    /// The storage key is not the one that sealed the object.
    OtherTpm,
    /// The SHA-256 bank lacks this PCR.
    PcrNotAllocated(u8),
    /// A selected PCR has another value than at sealing.
    PcrsChanged,
    /// PCRs are extended too often for a policy session to complete.
    PcrsUnstable,
    /// The TPM rejected the PIN, and counted the attempt.
    WrongPin,
    /// The TPM accepts no PIN until its lockout ends.
    Lockout,
    /// Any other response code.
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

impl fmt::Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        const REPLACE_SLOT: &str = "unseal with another slot, then replace this one";
        const ADMIT_DEVICE: &str = "under systemd, PrivateDevices=yes hides the TPM, so install \
                                    the drop-in that admits it";
        // Paths are written with `Debug`, which escapes control characters.
        match self {
            Self::InvalidPcrs => out.write_str(
                "invalid list of PCRs; enter numbers from 0 to 23 with commas between them, such \
                 as 7 or 0,2,7",
            ),
            Self::Damaged => write!(out, "the sealed TPM object is damaged; {REPLACE_SLOT}"),
            Self::NewerFormat(version) => write!(
                out,
                "the sealed TPM object has the unknown format {version}; upgrade Strongroom"
            ),
            Self::PinRequired => out.write_str("the TPM PIN is missing or empty; enter a PIN"),
            Self::UnexpectedPin => out.write_str("this TPM slot has no PIN; unseal without one"),
            Self::Absent(device) => write!(
                out,
                "the TPM device {device:?} does not exist; check the path, and enable the TPM in \
                 the firmware settings; {ADMIT_DEVICE}"
            ),
            Self::NotADevice(device) => write!(
                out,
                "{device:?} is neither a character device nor a Unix socket; name a TPM, such as \
                 /dev/tpmrm0"
            ),
            Self::PermissionDenied(device) => write!(
                out,
                "permission to open the TPM device {device:?} is denied; add this user to the \
                 device's group, usually tss; {ADMIT_DEVICE}"
            ),
            Self::InUse(device) => write!(
                out,
                "another process is using the TPM device {device:?}; use /dev/tpmrm0, which \
                 processes can share"
            ),
            Self::Io(device, error) => write!(
                out,
                "cannot use the TPM device {device:?}: {error}; check the kernel log, or that \
                 the simulator is running"
            ),
            Self::Closed => out.write_str(
                "the TPM closed the connection; check that the device is a TPM, or restart the \
                 simulator",
            ),
            Self::TimedOut => write!(
                out,
                "the TPM did not answer within {} seconds; stop any program that is holding it, \
                 or restart the machine",
                CALL_TIME_MAX.as_secs()
            ),
            Self::InvalidResponse => {
                out.write_str("the TPM's response is malformed; check that the device is a TPM 2.0")
            }
            Self::Unauthentic => out.write_str(
                "a message to or from the TPM was altered; check the machine for tampering before \
                 you try again",
            ),
            Self::Version => out.write_str(
                "the device is a TPM 1.2; select TPM 2.0 in the firmware settings, or start swtpm \
                 with --tpm2",
            ),
            Self::NotStarted => out.write_str(
                "the TPM has not been started up; run `tpm2_startup --clear`, or start swtpm with \
                 --flags startup-clear",
            ),
            Self::Failed => out.write_str(
                "the TPM is in failure mode or not initialized; restart the machine, or start \
                 swtpm with --flags startup-clear",
            ),
            Self::Busy => out.write_str("the TPM is busy or testing itself; try again later"),
            Self::Full => out.write_str(
                "the TPM is full of objects or sessions that other programs left; run \
                 `tpm2_flushcontext -t` and `tpm2_flushcontext -l` on the raw device, and then \
                 use /dev/tpmrm0, which frees them itself",
            ),
            Self::OwnerPassword => out.write_str(
                "the TPM has an owner password, which is not supported; remove it with \
                 `tpm2_changeauth -c owner -p PASSWORD`, or use another kind of slot",
            ),
            Self::OwnerDisabled => out.write_str(
                "the TPM's storage hierarchy is disabled; enable it in the firmware settings, and \
                 restart the machine",
            ),
            Self::OtherTpm => write!(
                out,
                "the slot was sealed to another TPM, or this TPM has been cleared; {REPLACE_SLOT}"
            ),
            Self::PcrNotAllocated(index) => write!(
                out,
                "the TPM has no PCR {index} in its SHA-256 bank; enable the bank in the firmware \
                 settings or with `tpm2_pcrallocate sha256:all`, and restart the machine"
            ),
            Self::PcrsChanged => write!(
                out,
                "the TPM's PCRs have changed since the slot was sealed; undo the change to the \
                 firmware or boot settings, or {REPLACE_SLOT}"
            ),
            Self::PcrsUnstable => out.write_str(
                "the TPM's PCRs are being extended continuously; try again when the machine is \
                 less busy",
            ),
            Self::WrongPin => out.write_str(
                "the TPM rejected the PIN; check it before you try again, because repeated \
                 failures lock the TPM",
            ),
            Self::Lockout => out.write_str(
                "the TPM is locked after too many wrong PINs or power failures; wait for its \
                 recovery time, run `tpm2_dictionarylockout --clear-lockout`, or unseal with \
                 another slot",
            ),
            Self::Refused { command, code } => write!(
                out,
                "the TPM refused command {command:#x} with code {code:#x}; run \
                 `tpm2_rc_decode {code:#x}` for the cause"
            ),
        }
    }
}

impl std::error::Error for Error {}
