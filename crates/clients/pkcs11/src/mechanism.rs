//! A caller's mechanism, with an owned and validated copy of its parameters.

use std::sync::Arc;

use cryptoki_sys::{CKR_MECHANISM_INVALID, CKR_MECHANISM_PARAM_INVALID};
use strongroom_base::Secret;
use strongroom_crypto::hash::Hash;
use strongroom_key_protocol::mechanism::{self, GCM_IV_BYTES, Parameter};
use strongroom_key_protocol::wire::{decode, encode};

use crate::error::{Result, Rv};

const INVALID: Rv = Rv(CKR_MECHANISM_PARAM_INVALID);
/// The maximum size of parameters plus data that fits into one frame with the other fields.
const PAYLOAD_BYTES_MAX: usize = 65_500;

/// A generated AES-GCM IV.
pub(crate) type Iv = [u8; GCM_IV_BYTES];

/// A mechanism with its parameters.
#[derive(Clone)]
pub(crate) struct Mechanism {
    pub(crate) info: &'static mechanism::Mechanism,
    /// The parameters in the HSM's wire format.
    parameter: Arc<Secret<Vec<u8>>>,
    /// Whether the caller requires deterministic ML-DSA signatures. The HSM's are always hedged.
    pub(crate) is_deterministic: bool,
    /// Whether a counter KDF has `CK_SP800_108_DKM_LENGTH_SUM_OF_SEGMENTS`.
    pub(crate) counts_segments: bool,
}

impl Mechanism {
    /// Combines a mechanism with its encoded parameters.
    ///
    /// # Errors
    /// `CKR_MECHANISM_PARAM_INVALID` if they are too large or do not suit the mechanism.
    pub(crate) fn new(
        info: &'static mechanism::Mechanism,
        parameter: Secret<Vec<u8>>,
    ) -> Result<Self> {
        Self::unchecked(info, parameter).validated()
    }

    /// Creates a mechanism whose parameters are supplied later, by [`Self::with_gcm`].
    pub(crate) fn without_parameter(info: &'static mechanism::Mechanism) -> Self {
        Self::unchecked(info, encode(&Parameter::None).into())
    }

    fn unchecked(info: &'static mechanism::Mechanism, parameter: Secret<Vec<u8>>) -> Self {
        Self {
            info,
            parameter: Arc::new(parameter),
            is_deterministic: false,
            counts_segments: false,
        }
    }

    fn validated(self) -> Result<Self> {
        if !self.fits_with(&[]) {
            return Err(INVALID);
        }
        self.info.check_parameter(&self.parameter()?)?;
        Ok(self)
    }

    /// Returns whether the parameters and `data` fit into one command.
    pub(crate) fn fits_with(&self, data: &[u8]) -> bool {
        self.parameter.expose().len() + data.len() <= PAYLOAD_BYTES_MAX
    }

    /// Returns this mechanism with other AES-GCM parameters. Without an IV, the HSM generates one.
    ///
    /// # Errors
    /// `CKR_MECHANISM_PARAM_INVALID` if they are out of range.
    pub(crate) fn with_gcm(
        &self,
        iv: Option<&[u8]>,
        associated: &[u8],
        tag_bits: u8,
    ) -> Result<Self> {
        let associated = bounded(associated)?;
        let parameter = match iv {
            Some(iv) => Parameter::Gcm {
                iv: bounded(iv)?,
                associated,
                tag_bits,
            },
            None => Parameter::GcmPrefixed {
                associated,
                tag_bits,
            },
        };
        let parameter = Arc::new(encode(&parameter).into());
        Self { parameter, ..*self }.validated()
    }

    /// Replaces the IV of AES-GCM parameters, like [`Self::with_gcm`].
    pub(crate) fn with_iv(&self, iv: Option<&[u8]>) -> Result<Self> {
        match self.parameter()? {
            Parameter::Gcm {
                associated,
                tag_bits,
                ..
            }
            | Parameter::GcmPrefixed {
                associated,
                tag_bits,
            } => self.with_gcm(iv, associated, tag_bits),
            _ => Err(INVALID),
        }
    }

    /// Decodes the parameters. This cannot fail in practice, because the library encoded them.
    pub(crate) fn parameter(&self) -> Result<Parameter<'_>> {
        decode(self.parameter.expose()).map_err(|_| INVALID)
    }

    /// Checks that the mechanism supports one of `uses`.
    ///
    /// # Errors
    /// `CKR_MECHANISM_INVALID`.
    pub(crate) fn require(&self, uses: u32) -> Result<()> {
        if self.info.uses & uses == 0 {
            return Err(Rv(CKR_MECHANISM_INVALID));
        }
        Ok(())
    }
}

/// Refuses a field that the wire format would truncate.
pub(crate) fn bounded(field: &[u8]) -> Result<&[u8]> {
    (field.len() <= PAYLOAD_BYTES_MAX)
        .then_some(field)
        .ok_or(INVALID)
}

/// Converts a hash function of the wire protocol to that of the crypto crate.
pub(crate) fn hash(hash: mechanism::Hash) -> Hash {
    match hash {
        mechanism::Hash::Sha1 => Hash::Sha1,
        mechanism::Hash::Sha224 => Hash::Sha224,
        mechanism::Hash::Sha256 => Hash::Sha256,
        mechanism::Hash::Sha384 => Hash::Sha384,
        mechanism::Hash::Sha512 => Hash::Sha512,
        mechanism::Hash::Sha3_224 => Hash::Sha3_224,
        mechanism::Hash::Sha3_256 => Hash::Sha3_256,
        mechanism::Hash::Sha3_384 => Hash::Sha3_384,
        mechanism::Hash::Sha3_512 => Hash::Sha3_512,
    }
}
