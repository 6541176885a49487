//! The constants and the big-endian encoding of Part 2, as far as sealing needs them.

use strongroom_crypto::digest::{SHA256_BYTES, sha256};

use crate::Error;

/// The length of a command's or response's tag, size and code.
pub(crate) const HEADER_BYTES: usize = 10;

pub(crate) const ST_NO_SESSIONS: u16 = 0x8001;
pub(crate) const ST_SESSIONS: u16 = 0x8002;

pub(crate) const ALG_KEYEDHASH: [u8; 2] = [0, 0x08];
pub(crate) const ALG_SHA256: [u8; 2] = [0, 0x0b];
pub(crate) const ALG_NULL: [u8; 2] = [0, 0x10];
pub(crate) const ALG_ECC: [u8; 2] = [0, 0x23];
/// `TPMT_SYM_DEF`: the algorithm, the key's length in bits and the mode.
pub(crate) const AES_128_CFB: [u8; 6] = [0, 0x06, 0, 128, 0, 0x43];

/// A `TPM2B` without content.
pub(crate) const EMPTY: [u8; 2] = [0; 2];
/// The last parameters of both creation commands: no `outsideInfo` and no `creationPCR`.
pub(crate) const NO_CREATION_DATA: [u8; 6] = [0; 6];

/// The bits of `TPMA_OBJECT`.
pub(crate) mod attribute {
    pub(crate) const FIXED_TPM: u32 = 1 << 1;
    pub(crate) const FIXED_PARENT: u32 = 1 << 4;
    pub(crate) const SENSITIVE_DATA_ORIGIN: u32 = 1 << 5;
    pub(crate) const USER_WITH_AUTH: u32 = 1 << 6;
    pub(crate) const ADMIN_WITH_POLICY: u32 = 1 << 7;
    pub(crate) const NO_DA: u32 = 1 << 10;
    pub(crate) const RESTRICTED: u32 = 1 << 16;
    pub(crate) const DECRYPT: u32 = 1 << 17;
}

pub(crate) type Handle = [u8; 4];
pub(crate) type Digest = [u8; SHA256_BYTES];
/// The name of an object: its hash algorithm, and the digest of its public area.
pub(crate) type Name = [u8; 2 + SHA256_BYTES];

/// `TPM_CC`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u32)]
pub(crate) enum Command {
    CreatePrimary = 0x131,
    Create = 0x153,
    Load = 0x157,
    Unseal = 0x15e,
    FlushContext = 0x165,
    PolicyAuthValue = 0x16b,
    StartAuthSession = 0x176,
    GetCapability = 0x17a,
    PcrRead = 0x17e,
    PolicyPcr = 0x17f,
    PolicyRestart = 0x180,
}

impl Command {
    pub(crate) fn code(self) -> [u8; 4] {
        (self as u32).to_be_bytes()
    }
}

/// Reads fields from the front of a message. Every error is [`Error::InvalidResponse`].
pub(crate) struct Reader<'a>(pub(crate) &'a [u8]);

impl<'a> Reader<'a> {
    pub(crate) fn bytes(&mut self, length: usize) -> Result<&'a [u8], Error> {
        self.0.split_off(..length).ok_or(Error::InvalidResponse)
    }

    pub(crate) fn array<const N: usize>(&mut self) -> Result<[u8; N], Error> {
        let (array, rest) = self.0.split_first_chunk().ok_or(Error::InvalidResponse)?;
        self.0 = rest;
        Ok(*array)
    }

    pub(crate) fn u16(&mut self) -> Result<u16, Error> {
        self.array().map(u16::from_be_bytes)
    }

    pub(crate) fn u32(&mut self) -> Result<u32, Error> {
        self.array().map(u32::from_be_bytes)
    }

    /// Reads a 32-bit length or count.
    pub(crate) fn length(&mut self) -> Result<usize, Error> {
        usize::try_from(self.u32()?).map_err(|_| Error::InvalidResponse)
    }

    /// Reads the content of a `TPM2B`.
    pub(crate) fn sized(&mut self) -> Result<&'a [u8], Error> {
        let length = self.u16()?;
        self.bytes(length.into())
    }

    /// Reads the content of a `TPM2B` that must have `N` bytes.
    pub(crate) fn sized_array<const N: usize>(&mut self) -> Result<[u8; N], Error> {
        self.sized()?.try_into().map_err(|_| Error::InvalidResponse)
    }

    /// Skips `expected`, which must come next.
    pub(crate) fn literal(&mut self, expected: &[u8]) -> Result<(), Error> {
        let rest = self.0.strip_prefix(expected);
        self.0 = rest.ok_or(Error::InvalidResponse)?;
        Ok(())
    }

    pub(crate) fn finish(self) -> Result<(), Error> {
        self.0
            .is_empty()
            .then_some(())
            .ok_or(Error::InvalidResponse)
    }
}

/// Encodes a `TPM2B`. It allocates once, so it leaves no stray copy of a secret.
pub(crate) fn sized(content: &[u8]) -> Vec<u8> {
    // INVARIANT: no field reaches 1 KiB.
    let length = u16::try_from(content.len()).unwrap_or(u16::MAX);
    [&length.to_be_bytes(), content].concat()
}

/// Encodes a command. `authorization` is one `TPMS_AUTH_COMMAND`, or empty.
pub(crate) fn encode(
    command: Command,
    handles: &[Handle],
    authorization: &[u8],
    parameters: &[u8],
) -> Vec<u8> {
    let length = |bytes: usize| u32::try_from(bytes).unwrap_or(u32::MAX).to_be_bytes();
    let mut body = handles.concat();
    let mut tag = ST_NO_SESSIONS;
    if !authorization.is_empty() {
        tag = ST_SESSIONS;
        body.extend(length(authorization.len()));
        body.extend(authorization);
    }
    body.extend(parameters);
    let size = length(HEADER_BYTES + body.len());
    [&tag.to_be_bytes()[..], &size, &command.code(), &body].concat()
}

/// Computes the name of the object with this `TPMT_PUBLIC` (Part 1, "Names").
pub(crate) fn name_of(public: &[u8]) -> Name {
    let mut name: Name = [0; _];
    let (algorithm, digest) = name.split_at_mut(ALG_SHA256.len());
    algorithm.copy_from_slice(&ALG_SHA256);
    digest.copy_from_slice(&sha256(&[public]));
    name
}
