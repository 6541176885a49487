//! Reads mechanisms and their parameters (§6). Parameters are copied during `C_*Init`, because the
//! caller may free them afterwards.

mod counter_kdf;

use std::sync::Arc;

use cryptoki_sys::{
    CK_AES_CBC_ENCRYPT_DATA_PARAMS, CK_AES_CTR_PARAMS, CK_BYTE, CK_ECDH1_DERIVE_PARAMS,
    CK_EDDSA_PARAMS, CK_GCM_PARAMS, CK_HASH_SIGN_ADDITIONAL_CONTEXT, CK_HEDGE_TYPE, CK_HKDF_PARAMS,
    CK_KEY_DERIVATION_STRING_DATA, CK_MECHANISM, CK_MECHANISM_TYPE, CK_RSA_AES_KEY_WRAP_PARAMS,
    CK_RSA_PKCS_MGF_TYPE, CK_RSA_PKCS_OAEP_PARAMS, CK_RSA_PKCS_PSS_PARAMS,
    CK_SIGN_ADDITIONAL_CONTEXT, CK_ULONG, CKD_NULL, CKD_SHA1_KDF, CKD_SHA224_KDF, CKD_SHA256_KDF,
    CKD_SHA384_KDF, CKD_SHA512_KDF, CKF_HKDF_SALT_DATA, CKF_HKDF_SALT_KEY, CKF_HKDF_SALT_NULL,
    CKG_MGF1_SHA1, CKG_MGF1_SHA3_224, CKG_MGF1_SHA3_256, CKG_MGF1_SHA3_384, CKG_MGF1_SHA3_512,
    CKG_MGF1_SHA224, CKG_MGF1_SHA256, CKG_MGF1_SHA384, CKG_MGF1_SHA512, CKH_DETERMINISTIC_REQUIRED,
    CKR_ARGUMENTS_BAD, CKR_MECHANISM_INVALID, CKR_MECHANISM_PARAM_INVALID, CKZ_DATA_SPECIFIED,
};
use strongroom_base::Secret;
use strongroom_hsm_api::mechanism::{self, Family, Hash, Oaep, Parameter};
use strongroom_hsm_api::wire::{decode, encode};

use super::arguments;
use crate::failure::{Outcome, Rv};

const INVALID: Rv = Rv(CKR_MECHANISM_PARAM_INVALID);
/// The maximum size of parameters plus data that fits into one frame with the other fields.
const PAYLOAD_BYTES_MAX: usize = 65_500;
/// RFC 3394 §2.2.3.1 and RFC 5649 §3: the only initial values of AES key wrap that are supported.
const KEY_WRAP_IV: &[u8] = &[0xa6; 8];
const PADDED_KEY_WRAP_IV: &[u8] = &[0xa6, 0x59, 0x59, 0xa6];

/// A mechanism with its parameters.
#[derive(Clone)]
pub(crate) struct Mechanism {
    pub(crate) row: &'static mechanism::Mechanism,
    /// The parameters in the HSM's wire format.
    parameter: Arc<Secret<Vec<u8>>>,
    /// Whether the caller requires deterministic ML-DSA signatures. The HSM's are always hedged.
    pub(crate) must_repeat: bool,
    /// Whether a counter KDF has `CK_SP800_108_DKM_LENGTH_SUM_OF_SEGMENTS`.
    pub(crate) counts_segments: bool,
}

impl Mechanism {
    /// Reads a mechanism with its parameters.
    ///
    /// # Errors
    /// `CKR_ARGUMENTS_BAD`, `CKR_MECHANISM_INVALID` or `CKR_MECHANISM_PARAM_INVALID`.
    ///
    /// # Safety
    /// `raw` is null or points to a mechanism whose parameter is null or the structure that the
    /// standard defines for it. Neither is modified during the call.
    pub(crate) unsafe fn read(given: *const CK_MECHANISM) -> Outcome<Self> {
        // SAFETY: the caller guarantees that a non-null pointer is valid.
        let given = unsafe { given.as_ref() }.ok_or(Rv(CKR_ARGUMENTS_BAD))?;
        let row = find(given.mechanism).ok_or(Rv(CKR_MECHANISM_INVALID))?;
        // SAFETY: forwards this function's own contract.
        let parameter = unsafe { parameter(row, given) }?;
        let can_repeat = matches!(row.family, Family::MlDsa | Family::HashMlDsa);
        let must_repeat = can_repeat && given.ulParameterLen > 0 && {
            // SAFETY: both structures that were accepted above begin with this field.
            let hedged = unsafe { given.pParameter.cast::<CK_HEDGE_TYPE>().read_unaligned() };
            hedged == CKH_DETERMINISTIC_REQUIRED
        };
        let counts_segments = match row.family {
            // SAFETY: the parameter was accepted above.
            Family::CounterKdf => unsafe { counter_kdf::counts_segments(given) }?,
            _ => false,
        };
        Self {
            row,
            parameter: Arc::new(parameter),
            must_repeat,
            counts_segments,
        }
        .validated()
    }

    fn validated(self) -> Outcome<Self> {
        if !self.fits_with(&[]) {
            return Err(INVALID);
        }
        self.row.check_parameter(&self.parameter()?)?;
        Ok(self)
    }

    /// Returns whether the parameters and `data` fit into one command.
    pub(crate) fn fits_with(&self, data: &[u8]) -> bool {
        self.parameter.expose().len() + data.len() <= PAYLOAD_BYTES_MAX
    }

    /// Reads the mechanism of a message-based cipher, whose parameters come with each message.
    ///
    /// # Errors
    /// `CKR_ARGUMENTS_BAD` or `CKR_MECHANISM_INVALID`.
    ///
    /// # Safety
    /// `raw` is null or points to a mechanism.
    pub(crate) unsafe fn of_messages(given: *const CK_MECHANISM) -> Outcome<Self> {
        // SAFETY: the caller guarantees that a non-null pointer is valid.
        let given = unsafe { given.as_ref() }.ok_or(Rv(CKR_ARGUMENTS_BAD))?;
        let row = find(given.mechanism).ok_or(Rv(CKR_MECHANISM_INVALID))?;
        let parameter = encode(&Parameter::None).into();
        Ok(Self {
            row,
            parameter: Arc::new(parameter),
            must_repeat: false,
            counts_segments: false,
        })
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
    ) -> Outcome<Self> {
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
    pub(crate) fn with_iv(&self, iv: Option<&[u8]>) -> Outcome<Self> {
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
    pub(crate) fn parameter(&self) -> Outcome<Parameter<'_>> {
        decode(self.parameter.expose()).map_err(|_| INVALID)
    }

    /// Checks that the mechanism supports one of `uses`.
    ///
    /// # Errors
    /// `CKR_MECHANISM_INVALID`.
    pub(crate) fn require(&self, uses: u32) -> Outcome<()> {
        if self.row.uses & uses == 0 {
            return Err(Rv(CKR_MECHANISM_INVALID));
        }
        Ok(())
    }
}

/// # Safety
/// As for [`arguments::bytes`].
unsafe fn bytes<'a>(start: *const CK_BYTE, count: CK_ULONG) -> Outcome<&'a [u8]> {
    // SAFETY: forwards this function's own contract.
    bounded(unsafe { arguments::bytes(start, count) }?)
}

/// Refuses a field that the wire format would truncate.
fn bounded(field: &[u8]) -> Outcome<&[u8]> {
    (field.len() <= PAYLOAD_BYTES_MAX)
        .then_some(field)
        .ok_or(INVALID)
}

fn find(number: CK_MECHANISM_TYPE) -> Option<&'static mechanism::Mechanism> {
    u32::try_from(number).ok().and_then(mechanism::find)
}

/// # Safety
/// As for [`read_mechanism`].
unsafe fn parameter(row: &mechanism::Mechanism, given: &CK_MECHANISM) -> Outcome<Secret<Vec<u8>>> {
    if given.ulParameterLen == 0 {
        return match row.family {
            Family::HashMlDsa if row.hash.is_none() => Err(INVALID),
            Family::AesCbc
            | Family::AesCbcPad
            | Family::AesCtr
            | Family::AesGcm
            | Family::AesDerive
            | Family::RsaPss
            | Family::RsaOaep
            | Family::RsaAesWrap
            | Family::Ecdh
            | Family::Hkdf
            | Family::CounterKdf => Err(INVALID),
            _ => Ok(encode(&Parameter::None).into()),
        };
    }
    // SAFETY: forwards this function's own contract.
    unsafe { given_parameter(row, given) }
}

/// # Safety
/// As for [`read_mechanism`].
unsafe fn given_parameter(
    row: &mechanism::Mechanism,
    given: &CK_MECHANISM,
) -> Outcome<Secret<Vec<u8>>> {
    let cbc: CK_AES_CBC_ENCRYPT_DATA_PARAMS;
    let parameter = match row.family {
        Family::AesCbc | Family::AesCbcPad => {
            // SAFETY: forwards this function's own contract.
            let iv = unsafe { bytes(given.pParameter.cast(), given.ulParameterLen) }?;
            Parameter::Iv(iv)
        }
        Family::AesCtr => {
            // SAFETY: forwards this function's own contract.
            let given = unsafe { read::<CK_AES_CTR_PARAMS>(given) }?;
            Parameter::Counter {
                bits: small(given.ulCounterBits)?,
                block: given.cb,
            }
        }
        Family::AesKeyWrap | Family::AesKeyWrapPkcs7 | Family::AesKeyWrapPadded => {
            // SAFETY: forwards this function's own contract.
            let iv = unsafe { bytes(given.pParameter.cast(), given.ulParameterLen) }?;
            match (row.family, iv) {
                (Family::AesKeyWrap | Family::AesKeyWrapPkcs7, KEY_WRAP_IV)
                | (Family::AesKeyWrapPadded, PADDED_KEY_WRAP_IV) => Parameter::None,
                _ => return Err(INVALID),
            }
        }
        Family::AesGcm if row.number == mechanism::CLOUDHSM_AES_GCM => {
            // SAFETY: forwards this function's own contract.
            let given = unsafe { read_gcm(given) }?;
            let length = if given.pIv.is_null() {
                0
            } else {
                given.ulIvLen
            };
            // SAFETY: forwards this function's own contract.
            let unused = unsafe { bytes(given.pIv, length) }?;
            if unused.iter().any(|byte| *byte != 0) {
                return Err(INVALID);
            }
            Parameter::GcmPrefixed {
                // SAFETY: forwards this function's own contract.
                associated: unsafe { bytes(given.pAAD, given.ulAADLen) }?,
                tag_bits: small(given.ulTagBits)?,
            }
        }
        Family::AesGcm => {
            // SAFETY: forwards this function's own contract.
            let given = unsafe { read_gcm(given) }?;
            Parameter::Gcm {
                // SAFETY: forwards this function's own contract.
                iv: unsafe { bytes(given.pIv, given.ulIvLen) }?,
                // SAFETY: forwards this function's own contract.
                associated: unsafe { bytes(given.pAAD, given.ulAADLen) }?,
                tag_bits: small(given.ulTagBits)?,
            }
        }
        Family::AesDerive if row.number == mechanism::AES_ECB_ENCRYPT_DATA => {
            // SAFETY: forwards this function's own contract.
            let given = unsafe { read::<CK_KEY_DERIVATION_STRING_DATA>(given) }?;
            // SAFETY: forwards this function's own contract.
            let data = unsafe { bytes(given.pData, given.ulLen) }?;
            Parameter::EncryptData { iv: &[], data }
        }
        Family::AesDerive => {
            // SAFETY: forwards this function's own contract.
            cbc = unsafe { read(given) }?;
            // SAFETY: forwards this function's own contract.
            let data = unsafe { bytes(cbc.pData, cbc.length) }?;
            Parameter::EncryptData { iv: &cbc.iv, data }
        }
        Family::RsaPss => {
            // SAFETY: forwards this function's own contract.
            let given = unsafe { read::<CK_RSA_PKCS_PSS_PARAMS>(given) }?;
            Parameter::Pss {
                hash: hash(given.hashAlg)?,
                mask: mask(given.mgf)?,
                salt: small(given.sLen)?,
            }
        }
        Family::RsaOaep => {
            // SAFETY: forwards this function's own contract.
            let given = unsafe { read::<CK_RSA_PKCS_OAEP_PARAMS>(given) }?;
            // SAFETY: forwards this function's own contract.
            Parameter::Oaep(unsafe { oaep(&given) }?)
        }
        Family::RsaAesWrap => {
            // SAFETY: forwards this function's own contract.
            let given = unsafe { read::<CK_RSA_AES_KEY_WRAP_PARAMS>(given) }?;
            // SAFETY: the caller guarantees that a non-null pointer is valid.
            let inner = unsafe { given.pOAEPParams.as_ref() }.ok_or(INVALID)?;
            Parameter::RsaAes {
                key_bits: small(given.ulAESKeyBits)?,
                // SAFETY: forwards this function's own contract.
                oaep: unsafe { oaep(inner) }?,
            }
        }
        Family::Ecdh => {
            // SAFETY: forwards this function's own contract.
            let given = unsafe { read::<CK_ECDH1_DERIVE_PARAMS>(given) }?;
            Parameter::Agreement {
                kdf: kdf(given.kdf)?,
                // SAFETY: forwards this function's own contract.
                shared: unsafe { bytes(given.pSharedData, given.ulSharedDataLen) }?,
                // SAFETY: forwards this function's own contract.
                public: unsafe { bytes(given.pPublicData, given.ulPublicDataLen) }?,
            }
        }
        Family::Eddsa => {
            // SAFETY: forwards this function's own contract.
            let given = unsafe { read::<CK_EDDSA_PARAMS>(given) }?;
            Parameter::Signature {
                is_prehashed: given.phFlag != 0,
                // SAFETY: forwards this function's own contract.
                context: unsafe { bytes(given.pContextData, given.ulContextDataLen) }?,
            }
        }
        Family::HashMlDsa if row.hash.is_none() => {
            // SAFETY: forwards this function's own contract.
            let given = unsafe { read::<CK_HASH_SIGN_ADDITIONAL_CONTEXT>(given) }?;
            Parameter::Prehashed {
                hash: hash(given.hash)?,
                // SAFETY: forwards this function's own contract.
                context: unsafe { bytes(given.pContext, given.ulContextLen) }?,
            }
        }
        Family::MlDsa | Family::HashMlDsa => {
            // SAFETY: forwards this function's own contract.
            let given = unsafe { read::<CK_SIGN_ADDITIONAL_CONTEXT>(given) }?;
            Parameter::Signature {
                is_prehashed: false,
                // SAFETY: forwards this function's own contract.
                context: unsafe { bytes(given.pContext, given.ulContextLen) }?,
            }
        }
        // SAFETY: forwards this function's own contract.
        Family::Hkdf => unsafe { hkdf(given) }?,
        // SAFETY: forwards this function's own contract.
        Family::CounterKdf => unsafe { counter_kdf::parameter(given) }?,
        _ => return Err(INVALID),
    };
    Ok(encode(&parameter).into())
}

/// Copies a mechanism's parameter structure.
///
/// # Safety
/// As for [`read_mechanism`], and `T` is the structure that the standard defines for the mechanism.
pub(super) unsafe fn read<T: Copy>(given: &CK_MECHANISM) -> Outcome<T> {
    // SAFETY: forwards this function's own contract.
    unsafe { read_sized(given.pParameter.cast(), given.ulParameterLen) }
}

/// # Safety
/// `start` is null or points to `length` bytes, which are a valid `T` if that is its size.
unsafe fn read_sized<T: Copy>(start: *const CK_BYTE, length: CK_ULONG) -> Outcome<T> {
    if start.is_null() || usize::try_from(length) != Ok(size_of::<T>()) {
        return Err(INVALID);
    }
    // SAFETY: `start` is not null, the size matches, and the read needs no alignment. The caller
    // guarantees the rest.
    Ok(unsafe { start.cast::<T>().read_unaligned() })
}

/// `CK_GCM_PARAMS` without `ulIvBits`, as some headers of version 2.40 define it.
#[repr(C)]
#[derive(Clone, Copy)]
struct ShorterGcm {
    iv: *mut CK_BYTE,
    iv_length: CK_ULONG,
    associated: *mut CK_BYTE,
    associated_length: CK_ULONG,
    tag_bits: CK_ULONG,
}

/// # Safety
/// As for [`read_mechanism`].
unsafe fn read_gcm(given: &CK_MECHANISM) -> Outcome<CK_GCM_PARAMS> {
    if usize::try_from(given.ulParameterLen) != Ok(size_of::<ShorterGcm>()) {
        // SAFETY: forwards this function's own contract.
        return unsafe { read(given) };
    }
    // SAFETY: forwards this function's own contract.
    let shorter = unsafe { read::<ShorterGcm>(given) }?;
    Ok(CK_GCM_PARAMS {
        pIv: shorter.iv,
        ulIvLen: shorter.iv_length,
        ulIvBits: 0,
        pAAD: shorter.associated,
        ulAADLen: shorter.associated_length,
        ulTagBits: shorter.tag_bits,
    })
}

/// # Safety
/// The label is null or valid for its stated length.
unsafe fn oaep<'a>(given: &CK_RSA_PKCS_OAEP_PARAMS) -> Outcome<Oaep<'a>> {
    if given.source != CKZ_DATA_SPECIFIED && given.ulSourceDataLen != 0 {
        return Err(INVALID);
    }
    Ok(Oaep {
        hash: hash(given.hashAlg)?,
        mask: mask(given.mgf)?,
        // SAFETY: forwards this function's own contract.
        label: unsafe { bytes(given.pSourceData.cast(), given.ulSourceDataLen) }?,
    })
}

/// # Safety
/// As for [`read_mechanism`].
unsafe fn hkdf<'a>(given: &CK_MECHANISM) -> Outcome<Parameter<'a>> {
    // SAFETY: forwards this function's own contract.
    let given = unsafe { read::<CK_HKDF_PARAMS>(given) }?;
    let (salt, salt_key) = match given.ulSaltType {
        CKF_HKDF_SALT_NULL => (&[][..], 0),
        // SAFETY: forwards this function's own contract.
        CKF_HKDF_SALT_DATA => (unsafe { bytes(given.pSalt, given.ulSaltLen) }?, 0),
        CKF_HKDF_SALT_KEY if given.hSaltKey != 0 => (&[][..], given.hSaltKey),
        // Only the extract step has a salt.
        _ if given.bExtract == 0 => (&[][..], 0),
        _ => return Err(INVALID),
    };
    Ok(Parameter::Hkdf {
        extracts: given.bExtract != 0,
        expands: given.bExpand != 0,
        hash: hash(given.prfHashMechanism)?,
        salt,
        salt_key,
        // SAFETY: forwards this function's own contract.
        info: unsafe { bytes(given.pInfo, given.ulInfoLen) }?,
    })
}

fn small<T: TryFrom<CK_ULONG>>(number: CK_ULONG) -> Outcome<T> {
    T::try_from(number).map_err(|_| INVALID)
}

fn hash(number: CK_MECHANISM_TYPE) -> Outcome<Hash> {
    let row = find(number).filter(|row| row.family == Family::Digest);
    row.and_then(|row| row.hash).ok_or(INVALID)
}

fn mask(number: CK_RSA_PKCS_MGF_TYPE) -> Outcome<Hash> {
    match number {
        CKG_MGF1_SHA1 => Ok(Hash::Sha1),
        CKG_MGF1_SHA224 => Ok(Hash::Sha224),
        CKG_MGF1_SHA256 => Ok(Hash::Sha256),
        CKG_MGF1_SHA384 => Ok(Hash::Sha384),
        CKG_MGF1_SHA512 => Ok(Hash::Sha512),
        CKG_MGF1_SHA3_224 => Ok(Hash::Sha3_224),
        CKG_MGF1_SHA3_256 => Ok(Hash::Sha3_256),
        CKG_MGF1_SHA3_384 => Ok(Hash::Sha3_384),
        CKG_MGF1_SHA3_512 => Ok(Hash::Sha3_512),
        _ => Err(INVALID),
    }
}

fn kdf(number: CK_ULONG) -> Outcome<Option<Hash>> {
    match number {
        CKD_NULL => Ok(None),
        CKD_SHA1_KDF => Ok(Some(Hash::Sha1)),
        CKD_SHA224_KDF => Ok(Some(Hash::Sha224)),
        CKD_SHA256_KDF => Ok(Some(Hash::Sha256)),
        CKD_SHA384_KDF => Ok(Some(Hash::Sha384)),
        CKD_SHA512_KDF => Ok(Some(Hash::Sha512)),
        _ => Err(INVALID),
    }
}
