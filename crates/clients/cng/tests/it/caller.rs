//! Wraps common calls of the function table.

use std::ptr::{from_ref, null, null_mut};

use windows_sys::Win32::Foundation::*;
use windows_sys::Win32::Security::Cryptography::*;

pub(crate) type Result<T> = std::result::Result<T, i32>;

/// The flags, the hash (empty for null) and the length of the salt.
#[derive(Clone, Copy)]
pub(crate) struct Padding(pub(crate) u32, pub(crate) &'static str, pub(crate) u32);

pub(crate) const NONE: Padding = Padding(0, "", 0);
pub(crate) const DIGEST: &[u8] = b"a digest with a length of 32 ...";

macro_rules! call {
    ($name:ident($($argument:expr),* $(,)?)) => {
        crate::caller::outcome(unsafe { crate::caller::table().$name.unwrap()($($argument),*) })
    };
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Provider(pub(crate) usize);

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Key(pub(crate) usize, pub(crate) usize);

impl Provider {
    pub(crate) fn new() -> Result<Self> {
        let mut handle = 0;
        call!(OpenProvider(&mut handle, null(), 0)).map(|()| Self(handle))
    }

    pub(crate) fn open(self, name: &str) -> Result<Key> {
        let mut key = 0;
        call!(OpenKey(self.0, &mut key, wide(name).as_ptr(), 0, 0)).map(|()| Key(self.0, key))
    }

    /// Begins a key with the flags of a certification authority.
    pub(crate) fn begin(self, algorithm: &str, name: &str) -> Result<Key> {
        let (mut key, algorithm, name) = (0, wide(algorithm), wide(name));
        let (algorithm, name) = (algorithm.as_ptr(), name.as_ptr());
        let flags = NCRYPT_OVERWRITE_KEY_FLAG | NCRYPT_MACHINE_KEY_FLAG | NCRYPT_SILENT_FLAG;
        call!(CreatePersistedKey(
            self.0, &mut key, algorithm, name, 2, flags
        ))?;
        Ok(Key(self.0, key))
    }

    pub(crate) fn create(self, name: &str) -> Result<Key> {
        self.begin("ECDSA_P256", name)?.finalize()
    }

    pub(crate) fn list(self) -> Result<Vec<String>> {
        let (mut names, mut entry, mut state) = (Vec::new(), null_mut(), null_mut());
        loop {
            match call!(EnumKeys(self.0, null(), &mut entry, &mut state, 0)) {
                Err(NTE_NO_MORE_ITEMS) => return call!(FreeBuffer(state)).map(|()| names),
                other => other?,
            }
            names.push(narrow(unsafe { (*entry).pszName }));
            call!(FreeBuffer(entry.cast()))?;
        }
    }
}

impl Key {
    pub(crate) fn finalize(self) -> Result<Self> {
        call!(FinalizeKey(self.0, self.1, 0)).map(|()| self)
    }

    pub(crate) fn delete(self) -> Result<()> {
        call!(DeleteKey(self.0, self.1, 0))
    }

    pub(crate) fn get(self, property: &str) -> Result<Vec<u8>> {
        let (name, flags) = (wide(property), NCRYPT_PERSIST_ONLY_FLAG);
        output(|out, size, length| {
            call!(GetKeyProperty(
                self.0,
                self.1,
                name.as_ptr(),
                out,
                size,
                length,
                flags
            ))
        })
    }

    pub(crate) fn set(self, property: &str, value: &[u8]) -> Result<()> {
        let (name, flags) = (wide(property), NCRYPT_PERSIST_FLAG);
        call!(SetKeyProperty(
            self.0,
            self.1,
            name.as_ptr(),
            value.as_ptr(),
            size(value),
            flags
        ))
    }

    pub(crate) fn export(self, blob_type: &str) -> Result<Vec<u8>> {
        let name = wide(blob_type);
        output(|out, size, length| {
            call!(ExportKey(
                self.0,
                self.1,
                0,
                name.as_ptr(),
                null(),
                out,
                size,
                length,
                0
            ))
        })
    }

    pub(crate) fn sign(self, padding: Padding, digest: &[u8]) -> Result<Vec<u8>> {
        let (start, bytes) = (digest.as_ptr(), size(digest));
        padding.with(|info| {
            output(|out, size, length| {
                call!(SignHash(
                    self.0, self.1, info, start, bytes, out, size, length, padding.0
                ))
            })
        })
    }

    pub(crate) fn verify(self, padding: Padding, digest: &[u8], signature: &[u8]) -> Result<()> {
        let (start, bytes) = (digest.as_ptr(), size(digest));
        let (signature, length) = (signature.as_ptr(), size(signature));
        padding.with(|info| {
            call!(VerifySignature(
                self.0, self.1, info, start, bytes, signature, length, padding.0
            ))
        })
    }
}

impl Padding {
    /// The structure for PKCS #1 is a prefix of that for PSS.
    fn with<T>(self, call: impl FnOnce(*const std::ffi::c_void) -> T) -> T {
        let hash = wide(self.1);
        let info = BCRYPT_PSS_PADDING_INFO {
            pszAlgId: if self.1.is_empty() {
                null()
            } else {
                hash.as_ptr()
            },
            cbSalt: self.2,
        };
        call(from_ref(&info).cast())
    }
}

pub(crate) fn table() -> &'static NCRYPT_KEY_STORAGE_FUNCTION_TABLE {
    let mut table = null();
    assert_eq!(
        unsafe { strongroom_cng::GetKeyStorageInterface(null(), &mut table, 0) },
        0
    );
    unsafe { &*table }
}

pub(crate) fn outcome(status: i32) -> Result<()> {
    if status == 0 { Ok(()) } else { Err(status) }
}

pub(crate) fn wide(text: &str) -> Vec<u16> {
    text.encode_utf16().chain([0]).collect()
}

pub(crate) fn narrow(start: *const u16) -> String {
    let units = (0..).map(|index| unsafe { *start.add(index) });
    String::from_utf16(&units.take_while(|unit| *unit != 0).collect::<Vec<_>>()).unwrap()
}

pub(crate) fn numbers(numbers: &[u32]) -> Vec<u8> {
    numbers
        .iter()
        .flat_map(|number| number.to_le_bytes())
        .collect()
}

/// Reads a result, and checks a size query, a missing length and a short buffer on the way.
pub(crate) fn output(call: impl Fn(*mut u8, u32, *mut u32) -> Result<()>) -> Result<Vec<u8>> {
    let (mut size, mut length) = (0, 0);
    call(null_mut(), 0, &mut size)?;
    let mut buffer = vec![0xaa; size as usize + 1];
    assert_eq!(
        call(buffer.as_mut_ptr(), size, null_mut()),
        Err(NTE_INVALID_PARAMETER)
    );
    assert_eq!(
        call(buffer.as_mut_ptr(), size - 1, &mut length),
        Err(NTE_BUFFER_TOO_SMALL)
    );
    assert!(length == size && buffer.iter().all(|byte| *byte == 0xaa));
    call(buffer.as_mut_ptr(), size, &mut length)?;
    assert_eq!((length, buffer.pop()), (size, Some(0xaa)));
    Ok(buffer)
}

fn size(bytes: &[u8]) -> u32 {
    bytes.len().try_into().unwrap()
}
