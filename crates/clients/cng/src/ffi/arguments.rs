//! Converts the arguments of entry points. No pointer needs to be aligned.

use std::ffi::c_void;
use std::ptr::NonNull;

use windows_sys::Win32::Foundation::{NTE_BAD_FLAGS, NTE_BUFFER_TOO_SMALL};
use windows_sys::Win32::Security::Cryptography::{
    AT_KEYEXCHANGE, AT_SIGNATURE, BCRYPT_PKCS1_PADDING_INFO, BCRYPT_PSS_PADDING_INFO,
    CERT_NCRYPT_KEY_SPEC, NCRYPT_MACHINE_KEY_FLAG, NCRYPT_MAX_PROPERTY_DATA,
    NCRYPT_NO_PADDING_FLAG, NCRYPT_PAD_PKCS1_FLAG, NCRYPT_PAD_PSS_FLAG, NCRYPT_SILENT_FLAG,
};
use windows_sys::core::PCWSTR;

use crate::algorithm::{Algorithm, Hash, Scheme};
use crate::error::{Error, Result};
use crate::text::NAME_UNITS_MAX;

pub(super) const PADDING_FLAGS: u32 =
    NCRYPT_NO_PADDING_FLAG | NCRYPT_PAD_PKCS1_FLAG | NCRYPT_PAD_PSS_FLAG;

/// The place for one result.
pub(super) struct Out<T>(NonNull<T>);

impl<T> Out<T> {
    /// # Safety
    /// `pointer` must be null, or writable while the result lives.
    pub(super) unsafe fn new(pointer: *mut T) -> Result<Self> {
        NonNull::new(pointer).map(Self).ok_or_else(null)
    }

    pub(super) fn set(&self, value: T) {
        // SAFETY: the contract of `new`.
        unsafe { self.0.write_unaligned(value) }
    }
}

/// A buffer for bytes, or only the place for their number.
pub(super) struct Output {
    start: *mut u8,
    capacity: u32,
    length: Out<u32>,
}

impl Output {
    /// # Safety
    /// Each pointer must be null or writable while the result lives, `start` for `capacity` bytes.
    pub(super) unsafe fn new(start: *mut u8, capacity: u32, length: *mut u32) -> Result<Self> {
        let length = from_c!(Out::new(length))?;
        Ok(Self {
            start,
            capacity,
            length,
        })
    }

    /// Reports the length of the result, and returns whether the caller also wants its bytes.
    pub(super) fn reserve(&self, length: u32) -> Result<bool> {
        self.length.set(length);
        if !self.start.is_null() && self.capacity < length {
            return Err(Error::new(NTE_BUFFER_TOO_SMALL, "the buffer is too small"));
        }
        Ok(!self.start.is_null())
    }

    pub(super) fn write(&self, bytes: &[u8]) -> Result<()> {
        let length = bytes.len().try_into().map_err(|_| too_long())?;
        if self.reserve(length)? {
            // SAFETY: `reserve` has checked the buffer that was given to `new`.
            unsafe { self.start.copy_from(bytes.as_ptr(), bytes.len()) };
        }
        Ok(())
    }
}

/// # Safety
/// `pointer` must be null or readable.
pub(super) unsafe fn read<T: Copy>(pointer: *const T) -> Result<T> {
    if pointer.is_null() {
        return Err(null());
    }
    Ok(from_c!(pointer.read_unaligned()))
}

/// # Safety
/// `start` must be null, or readable for `length` bytes that do not change during `'a`.
pub(super) unsafe fn bytes<'a>(start: *const u8, length: u32) -> Result<&'a [u8]> {
    match length {
        0 => Ok(&[]),
        _ if start.is_null() => Err(null()),
        1..=NCRYPT_MAX_PROPERTY_DATA => {
            Ok(from_c!(std::slice::from_raw_parts(start, length as usize)))
        }
        _ => Err(too_long()),
    }
}

/// # Safety
/// `start` must be null or terminated.
pub(super) unsafe fn string(start: PCWSTR) -> Result<String> {
    let mut units = Vec::new();
    while units.len() <= NAME_UNITS_MAX {
        match from_c!(read(start.wrapping_add(units.len())))? {
            0 => {
                return String::from_utf16(&units)
                    .map_err(|_| Error::invalid("a name is not UTF-16"));
            }
            unit => units.push(unit),
        }
    }
    Err(too_long())
}

/// # Safety
/// `start` must be null or terminated.
pub(super) unsafe fn optional_string(start: PCWSTR) -> Result<Option<String>> {
    if start.is_null() {
        return Ok(None);
    }
    from_c!(string(start)).map(Some)
}

/// Reads the padding of an RSA signature. For ECDSA it is ignored, because signtool passes one.
///
/// # Safety
/// `padding` must be null, or the structure that `flags` select.
pub(super) unsafe fn scheme(
    algorithm: &Algorithm,
    padding: *const c_void,
    flags: u32,
) -> Result<Scheme> {
    match (algorithm.curve, flags & PADDING_FLAGS) {
        (Some(curve), _) => Ok(Scheme::Ecdsa(curve)),
        (None, NCRYPT_PAD_PKCS1_FLAG) => {
            let padding: BCRYPT_PKCS1_PADDING_INFO = from_c!(read(padding.cast()))?;
            let name = from_c!(optional_string(padding.pszAlgId))?;
            Ok(Scheme::Pkcs1(name.as_deref().map(Hash::named).transpose()?))
        }
        (None, NCRYPT_PAD_PSS_FLAG) => {
            let padding: BCRYPT_PSS_PADDING_INFO = from_c!(read(padding.cast()))?;
            Ok(Scheme::Pss {
                hash: Hash::named(&from_c!(string(padding.pszAlgId))?)?,
                salt: padding.cbSalt.try_into().map_err(|_| too_long())?,
            })
        }
        (None, _) => Err(Error::new(
            NTE_BAD_FLAGS,
            "RSA needs either PKCS #1 or PSS padding",
        )),
    }
}

/// Refuses unknown flags. Applications pass the silent and machine flags to any function.
pub(super) fn check_flags(flags: u32, known: u32) -> Result<()> {
    match flags & !(known | NCRYPT_SILENT_FLAG | NCRYPT_MACHINE_KEY_FLAG) {
        0 => Ok(()),
        unknown => Err(Error::new(
            NTE_BAD_FLAGS,
            format!("the flags {unknown:#x} are not supported"),
        )),
    }
}

/// A name has one key, whichever legacy key spec the application gives.
pub(super) fn check_key_spec(spec: u32) -> Result<()> {
    match spec {
        0 | AT_KEYEXCHANGE | AT_SIGNATURE | CERT_NCRYPT_KEY_SPEC => Ok(()),
        _ => Err(Error::invalid("the legacy key spec is unknown")),
    }
}

fn null() -> Error {
    Error::invalid("a required pointer is null")
}

fn too_long() -> Error {
    Error::invalid("an argument is too long")
}
