//! The parameters of the SP 800-108 counter KDF, in the layouts of PKCS#11 3 and of AWS CloudHSM
//! (include/cloudhsm_pkcs11_vendor_defs.h). They are distinguished by the size of the structure.

use cryptoki_sys::{
    CK_BYTE, CK_MECHANISM, CK_MECHANISM_TYPE, CK_PRF_DATA_PARAM, CK_SP800_108_BYTE_ARRAY,
    CK_SP800_108_COUNTER_FORMAT, CK_SP800_108_DKM_LENGTH, CK_SP800_108_DKM_LENGTH_FORMAT,
    CK_SP800_108_DKM_LENGTH_SUM_OF_KEYS, CK_SP800_108_DKM_LENGTH_SUM_OF_SEGMENTS,
    CK_SP800_108_ITERATION_VARIABLE, CK_SP800_108_KDF_PARAMS, CK_ULONG,
};
use strongroom_key_protocol::mechanism::{Family, KdfInput, Parameter};
use strongroom_key_protocol::wire::List;

use super::{INVALID, bytes, find, narrow, read, read_sized};
use crate::error::Result;

const PARTS_MAX: CK_ULONG = 32;

// CloudHSM's part types.
const COUNTER: CK_ULONG = 4;
const LABEL: CK_ULONG = 5;
const CONTEXT: CK_ULONG = 6;
const LENGTH: CK_ULONG = 7;
const BYTES: CK_ULONG = 8;

/// CloudHSM's structure, which is a prefix of the standard's.
#[repr(C)]
#[derive(Clone, Copy)]
struct Header {
    prf: CK_MECHANISM_TYPE,
    count: CK_ULONG,
    parts: *const CK_PRF_DATA_PARAM,
}

/// # Safety
/// The parameter is one of the two structures, and its pointers are null or valid.
pub(super) unsafe fn parameter<'a>(raw: &CK_MECHANISM) -> Result<Parameter<'a>> {
    // SAFETY: forwards this function's own contract.
    let standard = unsafe { read::<CK_SP800_108_KDF_PARAMS>(raw) }.ok();
    let header = match standard {
        Some(raw) if raw.ulAdditionalDerivedKeys != 0 => return Err(INVALID),
        Some(raw) => Header {
            prf: raw.prfType,
            count: raw.ulNumberOfDataParams,
            parts: raw.pDataParams,
        },
        // SAFETY: forwards this function's own contract.
        None => unsafe { read(raw) }?,
    };
    let prf = find(header.prf).filter(|info| matches!(info.family, Family::Hmac | Family::AesCmac));
    let hash = prf.ok_or(INVALID)?.hash;
    if header.count > PARTS_MAX || header.parts.is_null() {
        return Err(INVALID);
    }
    let parts: Vec<_> = (0..narrow::<usize>(header.count)?)
        // SAFETY: the index is within the caller's array, and the read needs no alignment.
        .map(|index| unsafe { header.parts.wrapping_add(index).read_unaligned() })
        .collect();
    let read_part = match standard {
        Some(_) => standard_part,
        None if parts
            .iter()
            .any(|part| part.type_ == CK_SP800_108_ITERATION_VARIABLE) =>
        {
            renumbered_part
        }
        None => cloudhsm_part,
    };
    // SAFETY: forwards this function's own contract.
    let typed = parts
        .iter()
        .map(|part| Ok((part.type_, unsafe { read_part(part) }?)));
    let input = List(arrange(typed.collect::<Result<_>>()?)?);
    Ok(Parameter::CounterKdf { hash, input })
}

/// Returns whether the length field counts whole PRF outputs instead of the key's bits.
///
/// # Errors
/// `CKR_MECHANISM_PARAM_INVALID` for an unknown method. Zero, an unset field, counts the key.
///
/// # Safety
/// [`parameter`] has accepted `raw`.
pub(super) unsafe fn counts_segments(raw: &CK_MECHANISM) -> Result<bool> {
    // SAFETY: forwards this function's own contract.
    let standard = unsafe { read::<CK_SP800_108_KDF_PARAMS>(raw) };
    let Ok(standard) = standard else {
        return Ok(false);
    };
    let mut counts = false;
    for index in 0..narrow::<usize>(standard.ulNumberOfDataParams)? {
        // SAFETY: the index is within the caller's array, and the read needs no alignment.
        let part = unsafe { standard.pDataParams.wrapping_add(index).read_unaligned() };
        if part.type_ != CK_SP800_108_DKM_LENGTH {
            continue;
        }
        let (start, length) = (part.pValue.cast::<CK_BYTE>(), part.ulValueLen);
        // SAFETY: forwards this function's own contract.
        let format = unsafe { read_sized::<CK_SP800_108_DKM_LENGTH_FORMAT>(start, length) }?;
        match format.dkmLengthMethod {
            0 | CK_SP800_108_DKM_LENGTH_SUM_OF_KEYS => {}
            CK_SP800_108_DKM_LENGTH_SUM_OF_SEGMENTS => counts = true,
            _ => return Err(INVALID),
        }
    }
    Ok(counts)
}

/// A label or context selects the fixed order of SP 800-108r1 §4.1.
fn arrange(mut parts: Vec<(CK_ULONG, KdfInput<'_>)>) -> Result<Vec<KdfInput<'_>>> {
    if parts
        .iter()
        .any(|(kind, _)| matches!(*kind, LABEL | CONTEXT))
    {
        parts.sort_by_key(|(kind, _)| *kind);
        let are_distinct = parts.is_sorted_by(|one, next| one.0 < next.0);
        if !are_distinct || parts.iter().any(|(kind, _)| *kind == BYTES) {
            return Err(INVALID);
        }
        let after_label = parts.partition_point(|(kind, _)| *kind <= LABEL);
        parts.insert(after_label, (BYTES, KdfInput::Bytes(&[0])));
    }
    Ok(parts.into_iter().map(|(_, part)| part).collect())
}

/// # Safety
/// The value is null or valid for its stated length.
unsafe fn standard_part<'a>(part: &CK_PRF_DATA_PARAM) -> Result<KdfInput<'a>> {
    let (start, length) = (part.pValue.cast::<CK_BYTE>(), part.ulValueLen);
    match part.type_ {
        CK_SP800_108_ITERATION_VARIABLE => {
            // SAFETY: forwards this function's own contract.
            let format = unsafe { read_sized::<CK_SP800_108_COUNTER_FORMAT>(start, length) }?;
            Ok(KdfInput::Counter {
                bits: narrow(format.ulWidthInBits)?,
                is_little_endian: format.bLittleEndian != 0,
            })
        }
        CK_SP800_108_DKM_LENGTH => {
            // SAFETY: forwards this function's own contract.
            let format = unsafe { read_sized::<CK_SP800_108_DKM_LENGTH_FORMAT>(start, length) }?;
            Ok(KdfInput::Length {
                bits: narrow(format.ulWidthInBits)?,
                is_little_endian: format.bLittleEndian != 0,
            })
        }
        // SAFETY: forwards this function's own contract.
        CK_SP800_108_BYTE_ARRAY => Ok(KdfInput::Bytes(unsafe { bytes(start, length) }?)),
        _ => Err(INVALID),
    }
}

/// Reads CloudHSM's structures under the standard's type numbers.
///
/// # Safety
/// The value is null or valid for its stated length.
unsafe fn renumbered_part<'a>(part: &CK_PRF_DATA_PARAM) -> Result<KdfInput<'a>> {
    let type_ = match part.type_ {
        CK_SP800_108_ITERATION_VARIABLE => COUNTER,
        CK_SP800_108_DKM_LENGTH => LENGTH,
        CK_SP800_108_BYTE_ARRAY => BYTES,
        _ => return Err(INVALID),
    };
    // SAFETY: forwards this function's own contract.
    unsafe { cloudhsm_part(&CK_PRF_DATA_PARAM { type_, ..*part }) }
}

/// # Safety
/// The value is null or valid for its stated length.
unsafe fn cloudhsm_part<'a>(part: &CK_PRF_DATA_PARAM) -> Result<KdfInput<'a>> {
    let (start, length) = (part.pValue.cast::<CK_BYTE>(), part.ulValueLen);
    match part.type_ {
        COUNTER => Ok(KdfInput::Counter {
            // SAFETY: forwards this function's own contract.
            bits: narrow(unsafe { read_sized(start, length) }?)?,
            is_little_endian: false,
        }),
        // SAFETY: forwards this function's own contract.
        LENGTH => match unsafe { read_sized::<[CK_ULONG; 2]>(start, length) }? {
            [CK_SP800_108_DKM_LENGTH_SUM_OF_KEYS, bits] => Ok(KdfInput::Length {
                bits: narrow(bits)?,
                is_little_endian: false,
            }),
            _ => Err(INVALID),
        },
        // SAFETY: forwards this function's own contract.
        LABEL | CONTEXT | BYTES => Ok(KdfInput::Bytes(unsafe { bytes(start, length) }?)),
        _ => Err(INVALID),
    }
}
