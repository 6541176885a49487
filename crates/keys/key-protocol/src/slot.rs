//! The slots of `hsm.seal`, changes to them, and the proofs that authorize those changes.

use crate::status::SealKind;
use crate::wire::{Field, Malformed, Reader};

/// The name of the slot with which a seal is created.
pub const FIRST_SLOT: &str = "initial";
/// The most slots in one seal.
pub const SLOTS_MAX: usize = 16;
/// The longest slot name, in bytes.
pub const NAME_LENGTH_MAX: usize = 32;
/// The longest name of a slot's node, in bytes.
pub const NODE_LENGTH_MAX: usize = 255;
/// The most bytes that a TPM or token may store in its slot.
pub const HARDWARE_LENGTH_MAX: usize = 2048;
/// The length of the secret that a TPM or token holds.
pub const HARDWARE_SECRET_LENGTH: usize = 32;
/// The most secrets that one command tries.
pub const SECRETS_MAX: usize = 64;

/// Returns whether `name` has only letters, digits, `.`, `_` and `-`, and starts with a letter or
/// digit.
pub fn is_valid_name(name: &str) -> bool {
    name.len() <= NAME_LENGTH_MAX
        && name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
}

crate::message! {
    /// The public description of a slot.
    #[derive(Clone, Debug, PartialEq, Eq)]
    SlotInfo {
        /// Its name, unique in the seal.
        name: String,
        /// The kind of secret that opens it.
        kind: SealKind,
        /// The number of shares that open it; 0 for other kinds.
        threshold: u8,
        /// The number of shares that exist; 0 for other kinds.
        shares: u8,
        /// The secret as a TPM or token encrypted it; empty for other kinds.
        hardware: Vec<u8>,
        /// The node whose TPM holds the secret; empty otherwise.
        node: String,
    }
    /// A slot of the loaded seal.
    #[derive(Clone, Debug, PartialEq, Eq)]
    SlotStatus {
        /// Its description.
        info: SlotInfo,
        /// Whether operators have shown that they have its passphrase or shares.
        is_tested: bool,
        /// Whether this process has opened it.
        is_opened: bool,
    }
    /// The values that an operator needs to make one proof.
    Challenge {
        /// The key to encrypt the proof to.
        exchange_key: [u8; 32],
        /// A random value that the key process accepts once.
        nonce: [u8; 16],
    }
    /// A passphrase or shares, encrypted to the key process and bound to one request.
    Proof {
        /// The nonce of the challenge.
        nonce: [u8; 16],
        /// The encrypted secrets.
        sealed: Vec<u8>,
    }
    /// The reply to a valid proof.
    Proven {
        /// The slot that its secrets opened.
        slot: String,
    }
}

/// A change to the slots of a seal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SlotChange {
    /// Adds a slot. The proof contains its secret or the encoded list of its shares, unless the key
    /// process is to generate them.
    Add {
        /// The new slot.
        slot: SlotInfo,
        /// The X25519 key to which new shares are encrypted.
        recipient: [u8; 32],
    },
    /// Marks the named slot as tested. Only its own secret authorizes this.
    MarkTested(String),
    /// Removes the named slot.
    Remove(String),
}

impl SlotChange {
    /// Returns the name of the affected slot.
    pub fn name(&self) -> &str {
        match self {
            Self::Add { slot, .. } => &slot.name,
            Self::MarkTested(name) | Self::Remove(name) => name,
        }
    }
}

impl Field<'_> for SlotChange {
    fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        match reader.field::<u8>()? {
            1 => Ok(Self::Add {
                slot: reader.field()?,
                recipient: reader.field()?,
            }),
            2 => reader.field().map(Self::MarkTested),
            3 => reader.field().map(Self::Remove),
            _ => Err(Malformed),
        }
    }

    fn write(&self, out: &mut Vec<u8>) {
        match self {
            Self::Add { slot, recipient } => {
                out.push(1);
                slot.write(out);
                recipient.write(out);
            }
            Self::MarkTested(name) => {
                out.push(2);
                name.write(out);
            }
            Self::Remove(name) => {
                out.push(3);
                name.write(out);
            }
        }
    }
}

/// Begins the `hardware` bytes of a destroyable slot. The last byte is the format.
pub const DESTROYABLE_MAGIC: &[u8] = b"SRSKEY\x01";

/// Splits the `hardware` bytes of a destroyable slot into its key file's ID and the device's bytes.
pub fn split_destroyable(hardware: &[u8]) -> Option<(&[u8; 16], &[u8])> {
    hardware
        .strip_prefix(DESTROYABLE_MAGIC)?
        .split_first_chunk()
}
