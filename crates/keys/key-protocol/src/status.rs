//! The status that the key process reports.

use crate::slot::SlotStatus;
use crate::wire::List;

crate::numbers! {
    /// The lifecycle phase of a key process.
    Phase: u8 {
        /// There is no domain yet. The service can create one, or load its seal.
        Empty = 0,
        /// The seal is loaded; the unseal secret is missing.
        Sealed = 1,
        /// Keys can be used.
        Open = 2,
        /// A self-test failed, so only GetStatus is available.
        Failed = 3,
    }
    /// How the root key is sealed.
    SealKind: u8 {
        /// By a key file beside the data: for development only.
        KeyFile = 1,
        /// By a passphrase, through Argon2id.
        Passphrase = 2,
        /// By M of N Shamir shares.
        Shares = 3,
        /// By a random secret that a TPM 2.0 holds.
        Tpm = 4,
        /// By a random secret that a PKCS#11 token holds.
        Pkcs11 = 5,
    }
}

impl SealKind {
    /// Returns whether a device holds the secret. Such a slot unseals, but authorizes nothing.
    pub fn is_hardware(self) -> bool {
        matches!(self, Self::Tpm | Self::Pkcs11)
    }

    /// Returns the name that operators see.
    pub fn name(self) -> &'static str {
        match self {
            Self::KeyFile => "key-file",
            Self::Passphrase => "passphrase",
            Self::Shares => "shares",
            Self::Tpm => "tpm",
            Self::Pkcs11 => "pkcs11",
        }
    }
}

crate::message! {
    /// A security protection of the process, and whether it is in effect on this machine.
    Protection {
        /// Its name, as printed.
        name: String,
        /// Whether it is in effect.
        held: bool,
    }
    /// The reply to GetStatus.
    Status {
        /// The phase.
        phase: Phase,
        /// The ephemeral X25519 key to which secrets must be sealed.
        exchange_key: [u8; 32],
        /// The domain's id; zero while Empty.
        domain: [u8; 16],
        /// The slots of the seal; none while Empty.
        slots: List<SlotStatus>,
        /// The slot that unsealed the key process; empty before that, and for an HSM.
        unsealed_by: String,
        /// The version of the loaded or confirmed `hsm.seal`.
        seal_version: u64,
        /// The threshold of the slot that has received the most shares; 0 if no slot has shares.
        shares_needed: u8,
        /// Shares given so far.
        shares_given: u8,
        /// The current epoch; 0 unless Open.
        epoch: u32,
        /// The epochs that can still unwrap tokens.
        epochs: List<u32>,
        /// The number of self-tests that passed at power-up.
        self_tests_passed: u32,
        /// The protections of the process.
        protections: List<Protection>,
    }
}
