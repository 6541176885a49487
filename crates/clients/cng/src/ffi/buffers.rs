//! The results and states of enumerations, which live until FreeBuffer. An address from the
//! application is only looked up, never dereferenced.

use std::any::Any;
use std::ffi::c_void;
use std::sync::{Arc, Mutex};

use windows_sys::Win32::Security::Cryptography::{
    NCRYPT_ASYMMETRIC_ENCRYPTION_INTERFACE, NCRYPT_SIGNATURE_INTERFACE, NCRYPT_SIGNATURE_OPERATION,
    NCryptAlgorithmName, NCryptKeyName,
};

use crate::algorithm::Algorithm;
use crate::error::{Error, Result};
use crate::handles::Table;
use crate::store::Listing;
use crate::text::wide;

static BUFFERS: Table<usize, dyn Any + Send + Sync> = Table::new();

/// C structures, and the strings that they point to.
struct Array<T> {
    entries: Vec<T>,
    _strings: Vec<Vec<u16>>,
}

// SAFETY: the entries point only to the strings, and have no destructors.
unsafe impl<T: Copy> Send for Array<T> {}
// SAFETY: once shared, an array is only dropped.
unsafe impl<T: Copy> Sync for Array<T> {}

pub(super) fn algorithm_names(algorithms: &[&Algorithm]) -> Result<*mut NCryptAlgorithmName> {
    let mut names: Vec<_> = algorithms
        .iter()
        .map(|algorithm| wide(algorithm.name))
        .collect();
    let entries = algorithms
        .iter()
        .zip(&mut names)
        .map(|(algorithm, name)| NCryptAlgorithmName {
            pszName: name.as_mut_ptr(),
            dwClass: match algorithm.curve {
                None => NCRYPT_ASYMMETRIC_ENCRYPTION_INTERFACE,
                Some(_) => NCRYPT_SIGNATURE_INTERFACE,
            },
            dwAlgOperations: NCRYPT_SIGNATURE_OPERATION,
            dwFlags: 0,
        });
    lend(entries.collect(), names)
}

pub(super) fn key_name(
    name: &str,
    algorithm: &Algorithm,
    flags: u32,
) -> Result<*mut NCryptKeyName> {
    let (mut name, mut algorithm) = (wide(name), wide(algorithm.name));
    let entry = NCryptKeyName {
        pszName: name.as_mut_ptr(),
        pszAlgid: algorithm.as_mut_ptr(),
        dwLegacyKeySpec: 0,
        dwFlags: flags,
    };
    lend(vec![entry], vec![name, algorithm])
}

pub(super) fn keep_listing(listing: Listing) -> Result<*mut c_void> {
    let listing = Arc::new(Mutex::new(listing));
    let address = Arc::as_ptr(&listing);
    BUFFERS.insert(address.addr(), listing)?;
    Ok(address.cast_mut().cast())
}

pub(super) fn listing(address: *mut c_void) -> Result<Arc<Mutex<Listing>>> {
    let buffer = BUFFERS.get(address.addr()).map_err(|_| unknown())?;
    buffer.downcast().map_err(|_| unknown())
}

pub(super) fn free(address: *mut c_void) -> Result<()> {
    BUFFERS.remove(address.addr()).map_err(|_| unknown())
}

fn lend<T: Copy + 'static>(entries: Vec<T>, strings: Vec<Vec<u16>>) -> Result<*mut T> {
    let mut array = Array {
        entries,
        _strings: strings,
    };
    // An empty array needs an address of its own too.
    array.entries.reserve_exact(1);
    let address = array.entries.as_mut_ptr();
    BUFFERS.insert(address.addr(), Arc::new(array))?;
    Ok(address)
}

fn unknown() -> Error {
    Error::invalid("the buffer is unknown or freed")
}
