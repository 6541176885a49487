//! Reads mechanisms and their parameters (§6). Parameters are copied during `C_*Init`, because the
//! caller may free them afterwards.

mod counter_kdf;

use cryptoki_sys::{
    CK_AES_CBC_ENCRYPT_DATA_PARAMS, CK_AES_CTR_PARAMS, CK_BYTE, CK_ECDH1_DERIVE_PARAMS,
    CK_EDDSA_PARAMS, CK_GCM_MESSAGE_PARAMS, CK_GCM_PARAMS, CK_HASH_SIGN_ADDITIONAL_CONTEXT,
    CK_HEDGE_TYPE, CK_HKDF_PARAMS, CK_KEY_DERIVATION_STRING_DATA, CK_MECHANISM, CK_MECHANISM_TYPE,
    CK_RSA_AES_KEY_WRAP_PARAMS, CK_RSA_PKCS_MGF_TYPE, CK_RSA_PKCS_OAEP_PARAMS,
    CK_RSA_PKCS_PSS_PARAMS, CK_SIGN_ADDITIONAL_CONTEXT, CK_ULONG, CKD_NULL, CKD_SHA1_KDF,
    CKD_SHA224_KDF, CKD_SHA256_KDF, CKD_SHA384_KDF, CKD_SHA512_KDF, CKF_HKDF_SALT_DATA,
    CKF_HKDF_SALT_KEY, CKF_HKDF_SALT_NULL, CKG_MGF1_SHA1, CKG_MGF1_SHA3_224, CKG_MGF1_SHA3_256,
    CKG_MGF1_SHA3_384, CKG_MGF1_SHA3_512, CKG_MGF1_SHA224, CKG_MGF1_SHA256, CKG_MGF1_SHA384,
    CKG_MGF1_SHA512, CKH_DETERMINISTIC_REQUIRED, CKH_HEDGE_PREFERRED, CKH_HEDGE_REQUIRED,
    CKR_ARGUMENTS_BAD, CKR_MECHANISM_INVALID, CKR_MECHANISM_PARAM_INVALID, CKZ_DATA_SPECIFIED,
};
use strongroom_base::Secret;
use strongroom_key_protocol::mechanism::{self, Family, Hash, Oaep, Parameter};
use strongroom_key_protocol::wire::encode;

use crate::error::{Result, Rv};
use crate::ffi::arguments;
use crate::handles::to_hsm;
use crate::mechanism::{Mechanism, bounded};

const INVALID: Rv = Rv(CKR_MECHANISM_PARAM_INVALID);
/// RFC 3394 §2.2.3.1 and RFC 5649 §3: the only initial values of AES key wrap that are supported.
const KEY_WRAP_IV: &[u8] = &[0xa6; 8];
const PADDED_KEY_WRAP_IV: &[u8] = &[0xa6, 0x59, 0x59, 0xa6];

/// Reads a mechanism with its parameters.
///
/// # Errors
/// `CKR_ARGUMENTS_BAD`, `CKR_MECHANISM_INVALID` or `CKR_MECHANISM_PARAM_INVALID`.
///
/// # Safety
/// `raw` is null or points to a mechanism whose parameter is null or the structure that the
/// standard defines for it. Neither is modified during the call. If the standard defines none, the
/// parameter and its length may have any value.
pub(crate) unsafe fn read_mechanism(raw: *const CK_MECHANISM) -> Result<Mechanism> {
    // SAFETY: the caller guarantees that a non-null pointer is valid.
    let raw = unsafe { raw.as_ref() }.ok_or(Rv(CKR_ARGUMENTS_BAD))?;
    let info = find(raw.mechanism).ok_or(Rv(CKR_MECHANISM_INVALID))?;
    // SAFETY: forwards this function's own contract.
    let parameter = unsafe { parameter(info, raw) }?;
    let is_ml_dsa = matches!(info.family, Family::MlDsa | Family::HashMlDsa);
    let is_deterministic = is_ml_dsa && raw.ulParameterLen > 0 && {
        // SAFETY: both structures that were accepted above begin with this field.
        let hedge_variant = unsafe { raw.pParameter.cast::<CK_HEDGE_TYPE>().read_unaligned() };
        match hedge_variant {
            CKH_HEDGE_PREFERRED | CKH_HEDGE_REQUIRED => false,
            CKH_DETERMINISTIC_REQUIRED => true,
            _ => return Err(INVALID),
        }
    };
    let counts_segments = match info.family {
        // SAFETY: the parameter was accepted above.
        Family::CounterKdf => unsafe { counter_kdf::counts_segments(raw) }?,
        _ => false,
    };
    let mut mechanism = Mechanism::new(info, parameter)?;
    mechanism.is_deterministic = is_deterministic;
    mechanism.counts_segments = counts_segments;
    Ok(mechanism)
}

/// Reads the mechanism of a message-based cipher, whose parameters come with each message.
///
/// # Errors
/// `CKR_ARGUMENTS_BAD`, `CKR_MECHANISM_INVALID` or `CKR_MECHANISM_PARAM_INVALID`.
///
/// # Safety
/// `raw` is null or points to a mechanism.
pub(crate) unsafe fn read_message_mechanism(raw: *const CK_MECHANISM) -> Result<Mechanism> {
    // SAFETY: the caller guarantees that a non-null pointer is valid.
    let raw = unsafe { raw.as_ref() }.ok_or(Rv(CKR_ARGUMENTS_BAD))?;
    let info = find(raw.mechanism).ok_or(Rv(CKR_MECHANISM_INVALID))?;
    // Some callers pass a GCM structure here too. The messages' own parameters replace it.
    let sizes = [
        0,
        size_of::<CK_GCM_MESSAGE_PARAMS>(),
        size_of::<CK_GCM_PARAMS>(),
        size_of::<LegacyGcmParams>(),
    ];
    if info.family == Family::AesGcm && !sizes.contains(&narrow(raw.ulParameterLen)?) {
        return Err(INVALID);
    }
    Ok(Mechanism::without_parameter(info))
}

/// # Safety
/// As for [`arguments::bytes`].
unsafe fn bytes<'a>(start: *const CK_BYTE, count: CK_ULONG) -> Result<&'a [u8]> {
    // SAFETY: forwards this function's own contract.
    bounded(unsafe { arguments::bytes(start, count) }.map_err(|_| INVALID)?)
}

fn find(number: CK_MECHANISM_TYPE) -> Option<&'static mechanism::Mechanism> {
    u32::try_from(number).ok().and_then(mechanism::find)
}

/// Returns whether the standard defines a parameter, even an optional one, for these mechanisms.
fn has_parameter(family: Family) -> bool {
    match family {
        Family::AesCbc
        | Family::AesCbcPad
        | Family::AesCtr
        | Family::AesGcm
        | Family::AesDerive
        | Family::AesKeyWrap
        | Family::AesKeyWrapPadded
        | Family::AesKeyWrapPkcs7
        | Family::RsaPss
        | Family::RsaOaep
        | Family::RsaAesWrap
        | Family::Ecdh
        | Family::Eddsa
        | Family::MlDsa
        | Family::HashMlDsa
        | Family::Hkdf
        | Family::CounterKdf => true,
        Family::Digest
        | Family::Hmac
        | Family::AesCmac
        | Family::AesEcb
        | Family::RsaPkcs
        | Family::RsaRaw
        | Family::Ecdsa
        | Family::MlKem
        | Family::AesKey
        | Family::GenericSecret
        | Family::RsaKeyPair
        | Family::EcKeyPair
        | Family::EdwardsKeyPair
        | Family::MontgomeryKeyPair
        | Family::MlDsaKeyPair
        | Family::MlKemKeyPair => false,
    }
}

/// # Safety
/// As for [`read_mechanism`].
unsafe fn parameter(info: &mechanism::Mechanism, raw: &CK_MECHANISM) -> Result<Secret<Vec<u8>>> {
    // PowerDNS leaves both fields uninitialized for a mechanism without parameters.
    if !has_parameter(info.family) || raw.ulParameterLen == 0 {
        return match info.family {
            Family::HashMlDsa if info.hash.is_none() => Err(INVALID),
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
    unsafe { non_empty_parameter(info, raw) }
}

/// # Safety
/// As for [`read_mechanism`].
unsafe fn non_empty_parameter(
    info: &mechanism::Mechanism,
    raw: &CK_MECHANISM,
) -> Result<Secret<Vec<u8>>> {
    let cbc: CK_AES_CBC_ENCRYPT_DATA_PARAMS;
    let parameter = match info.family {
        Family::AesCbc | Family::AesCbcPad => {
            // SAFETY: forwards this function's own contract.
            let iv = unsafe { bytes(raw.pParameter.cast(), raw.ulParameterLen) }?;
            Parameter::Iv(iv)
        }
        Family::AesCtr => {
            // SAFETY: forwards this function's own contract.
            let raw = unsafe { read::<CK_AES_CTR_PARAMS>(raw) }?;
            Parameter::Counter {
                bits: narrow(raw.ulCounterBits)?,
                block: raw.cb,
            }
        }
        Family::AesKeyWrap | Family::AesKeyWrapPkcs7 | Family::AesKeyWrapPadded => {
            // SAFETY: forwards this function's own contract.
            let iv = unsafe { bytes(raw.pParameter.cast(), raw.ulParameterLen) }?;
            match (info.family, iv) {
                (Family::AesKeyWrap | Family::AesKeyWrapPkcs7, KEY_WRAP_IV)
                | (Family::AesKeyWrapPadded, PADDED_KEY_WRAP_IV) => Parameter::None,
                _ => return Err(INVALID),
            }
        }
        Family::AesGcm if info.number == mechanism::CLOUDHSM_AES_GCM => {
            // SAFETY: forwards this function's own contract.
            let raw = unsafe { read_gcm(raw) }?;
            let length = if raw.pIv.is_null() { 0 } else { raw.ulIvLen };
            // SAFETY: forwards this function's own contract.
            let unused = unsafe { bytes(raw.pIv, length) }?;
            if unused.iter().any(|byte| *byte != 0) {
                return Err(INVALID);
            }
            Parameter::GcmPrefixed {
                // SAFETY: forwards this function's own contract.
                associated: unsafe { bytes(raw.pAAD, raw.ulAADLen) }?,
                tag_bits: narrow(raw.ulTagBits)?,
            }
        }
        Family::AesGcm => {
            // SAFETY: forwards this function's own contract.
            let raw = unsafe { read_gcm(raw) }?;
            Parameter::Gcm {
                // SAFETY: forwards this function's own contract.
                iv: unsafe { bytes(raw.pIv, raw.ulIvLen) }?,
                // SAFETY: forwards this function's own contract.
                associated: unsafe { bytes(raw.pAAD, raw.ulAADLen) }?,
                tag_bits: narrow(raw.ulTagBits)?,
            }
        }
        Family::AesDerive if info.number == mechanism::AES_ECB_ENCRYPT_DATA => {
            // SAFETY: forwards this function's own contract.
            let raw = unsafe { read::<CK_KEY_DERIVATION_STRING_DATA>(raw) }?;
            // SAFETY: forwards this function's own contract.
            let data = unsafe { bytes(raw.pData, raw.ulLen) }?;
            Parameter::EncryptData { iv: &[], data }
        }
        Family::AesDerive => {
            // SAFETY: forwards this function's own contract.
            cbc = unsafe { read(raw) }?;
            // SAFETY: forwards this function's own contract.
            let data = unsafe { bytes(cbc.pData, cbc.length) }?;
            Parameter::EncryptData { iv: &cbc.iv, data }
        }
        Family::RsaPss => {
            // SAFETY: forwards this function's own contract.
            let raw = unsafe { read::<CK_RSA_PKCS_PSS_PARAMS>(raw) }?;
            Parameter::Pss {
                hash: hash(raw.hashAlg)?,
                mask: mgf1_hash(raw.mgf)?,
                salt: narrow(raw.sLen)?,
            }
        }
        Family::RsaOaep => {
            // SAFETY: forwards this function's own contract.
            let raw = unsafe { read::<CK_RSA_PKCS_OAEP_PARAMS>(raw) }?;
            // SAFETY: forwards this function's own contract.
            Parameter::Oaep(unsafe { oaep(&raw) }?)
        }
        Family::RsaAesWrap => {
            // SAFETY: forwards this function's own contract.
            let raw = unsafe { read::<CK_RSA_AES_KEY_WRAP_PARAMS>(raw) }?;
            // SAFETY: the caller guarantees that a non-null pointer is valid.
            let inner = unsafe { raw.pOAEPParams.as_ref() }.ok_or(INVALID)?;
            Parameter::RsaAes {
                key_bits: narrow(raw.ulAESKeyBits)?,
                // SAFETY: forwards this function's own contract.
                oaep: unsafe { oaep(inner) }?,
            }
        }
        Family::Ecdh => {
            // SAFETY: forwards this function's own contract.
            let raw = unsafe { read::<CK_ECDH1_DERIVE_PARAMS>(raw) }?;
            Parameter::Agreement {
                kdf: kdf(raw.kdf)?,
                // SAFETY: forwards this function's own contract.
                shared: unsafe { bytes(raw.pSharedData, raw.ulSharedDataLen) }?,
                // SAFETY: forwards this function's own contract.
                public: unsafe { bytes(raw.pPublicData, raw.ulPublicDataLen) }?,
            }
        }
        Family::Eddsa => {
            // SAFETY: forwards this function's own contract.
            let raw = unsafe { read::<CK_EDDSA_PARAMS>(raw) }?;
            Parameter::Signature {
                is_prehashed: raw.phFlag != 0,
                // SAFETY: forwards this function's own contract.
                context: unsafe { bytes(raw.pContextData, raw.ulContextDataLen) }?,
            }
        }
        Family::HashMlDsa if info.hash.is_none() => {
            // SAFETY: forwards this function's own contract.
            let raw = unsafe { read::<CK_HASH_SIGN_ADDITIONAL_CONTEXT>(raw) }?;
            Parameter::Prehashed {
                hash: hash(raw.hash)?,
                // SAFETY: forwards this function's own contract.
                context: unsafe { bytes(raw.pContext, raw.ulContextLen) }?,
            }
        }
        Family::MlDsa | Family::HashMlDsa => {
            // SAFETY: forwards this function's own contract.
            let raw = unsafe { read::<CK_SIGN_ADDITIONAL_CONTEXT>(raw) }?;
            Parameter::Signature {
                is_prehashed: false,
                // SAFETY: forwards this function's own contract.
                context: unsafe { bytes(raw.pContext, raw.ulContextLen) }?,
            }
        }
        // SAFETY: forwards this function's own contract.
        Family::Hkdf => unsafe { hkdf(raw) }?,
        // SAFETY: forwards this function's own contract.
        Family::CounterKdf => unsafe { counter_kdf::parameter(raw) }?,
        _ => return Err(INVALID),
    };
    Ok(encode(&parameter).into())
}

/// Copies a mechanism's parameter structure.
///
/// # Safety
/// As for [`read_mechanism`], and `T` is the structure that the standard defines for the mechanism.
pub(super) unsafe fn read<T: Copy>(raw: &CK_MECHANISM) -> Result<T> {
    // SAFETY: forwards this function's own contract.
    unsafe { read_sized(raw.pParameter.cast(), raw.ulParameterLen) }
}

/// # Safety
/// `start` is null or points to `length` bytes, which are a valid `T` if that is its size.
unsafe fn read_sized<T: Copy>(start: *const CK_BYTE, length: CK_ULONG) -> Result<T> {
    if start.is_null() || usize::try_from(length) != Ok(size_of::<T>()) {
        return Err(INVALID);
    }
    // SAFETY: `start` is not null, the size matches, and the read needs no alignment. The caller
    // guarantees the rest.
    Ok(unsafe { start.cast::<T>().read_unaligned() })
}

/// `CK_GCM_PARAMS` without `ulIvBits`, as some headers of version 2.40 define it.
#[repr(C)]
#[cfg_attr(windows, repr(packed))]
#[derive(Clone, Copy)]
struct LegacyGcmParams {
    iv: *mut CK_BYTE,
    iv_length: CK_ULONG,
    associated: *mut CK_BYTE,
    associated_length: CK_ULONG,
    tag_bits: CK_ULONG,
}

/// # Safety
/// As for [`read_mechanism`].
unsafe fn read_gcm(raw: &CK_MECHANISM) -> Result<CK_GCM_PARAMS> {
    if usize::try_from(raw.ulParameterLen) != Ok(size_of::<LegacyGcmParams>()) {
        // SAFETY: forwards this function's own contract.
        return unsafe { read(raw) };
    }
    // SAFETY: forwards this function's own contract.
    let legacy = unsafe { read::<LegacyGcmParams>(raw) }?;
    Ok(CK_GCM_PARAMS {
        pIv: legacy.iv,
        ulIvLen: legacy.iv_length,
        ulIvBits: 0,
        pAAD: legacy.associated,
        ulAADLen: legacy.associated_length,
        ulTagBits: legacy.tag_bits,
    })
}

/// # Safety
/// The label is null or valid for its stated length.
unsafe fn oaep<'a>(raw: &CK_RSA_PKCS_OAEP_PARAMS) -> Result<Oaep<'a>> {
    if raw.source != CKZ_DATA_SPECIFIED && raw.ulSourceDataLen != 0 {
        return Err(INVALID);
    }
    Ok(Oaep {
        hash: hash(raw.hashAlg)?,
        mask: mgf1_hash(raw.mgf)?,
        // SAFETY: forwards this function's own contract.
        label: unsafe { bytes(raw.pSourceData.cast(), raw.ulSourceDataLen) }?,
    })
}

/// # Safety
/// As for [`read_mechanism`].
unsafe fn hkdf<'a>(raw: &CK_MECHANISM) -> Result<Parameter<'a>> {
    // SAFETY: forwards this function's own contract.
    let raw = unsafe { read::<CK_HKDF_PARAMS>(raw) }?;
    let (salt, salt_key) = match raw.ulSaltType {
        CKF_HKDF_SALT_NULL => (&[][..], 0),
        // SAFETY: forwards this function's own contract.
        CKF_HKDF_SALT_DATA => (unsafe { bytes(raw.pSalt, raw.ulSaltLen) }?, 0),
        CKF_HKDF_SALT_KEY if raw.hSaltKey != 0 => (&[][..], to_hsm(raw.hSaltKey)),
        // Only the extract step has a salt.
        _ if raw.bExtract == 0 => (&[][..], 0),
        _ => return Err(INVALID),
    };
    Ok(Parameter::Hkdf {
        extracts: raw.bExtract != 0,
        expands: raw.bExpand != 0,
        hash: prf_hash(raw.prfHashMechanism)?,
        salt,
        salt_key,
        // SAFETY: forwards this function's own contract.
        info: unsafe { bytes(raw.pInfo, raw.ulInfoLen) }?,
    })
}

fn narrow<T: TryFrom<CK_ULONG>>(number: CK_ULONG) -> Result<T> {
    T::try_from(number).map_err(|_| INVALID)
}

fn hash(number: CK_MECHANISM_TYPE) -> Result<Hash> {
    let info = find(number).filter(|info| info.family == Family::Digest);
    info.and_then(|info| info.hash).ok_or(INVALID)
}

/// Returns the hash function of HKDF, which callers name by its digest or by its HMAC mechanism.
fn prf_hash(number: CK_MECHANISM_TYPE) -> Result<Hash> {
    let info = find(number).filter(|info| matches!(info.family, Family::Digest | Family::Hmac));
    info.and_then(|info| info.hash).ok_or(INVALID)
}

fn mgf1_hash(number: CK_RSA_PKCS_MGF_TYPE) -> Result<Hash> {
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

fn kdf(number: CK_ULONG) -> Result<Option<Hash>> {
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
