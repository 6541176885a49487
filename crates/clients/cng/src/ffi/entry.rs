//! Defines entry points, which catch panics and write the trace.

use std::ffi::c_void;
use std::panic::{AssertUnwindSafe, catch_unwind};

use windows_sys::Win32::Foundation::{NTE_INTERNAL_ERROR, S_OK};
use windows_sys::Win32::Security::Cryptography::BCryptBufferDesc;
use windows_sys::core::{HRESULT, PCWSTR};

use super::arguments::optional_string;
use crate::error::Result;
use crate::trace;

/// Dereferences an argument of an entry point: `from_c!(string(name))`.
macro_rules! from_c {
    ($($call:tt)*) => {
        // SAFETY: CNG requires pointers to be null, or valid for their sizes during the call.
        unsafe { $($call)* }
    };
}

macro_rules! entry_points {
    ($(fn $name:ident($($argument:ident: $type:ty),* $(,)?) $body:block)*) => {$(
        unsafe extern "system" fn $name($($argument: $type),*) -> windows_sys::core::HRESULT {
            let describe = || {
                let arguments: &[String] = &[$(format!(
                    "{}={}",
                    stringify!($argument).trim_start_matches('_'),
                    from_c!(super::entry::Traced::describe($argument)),
                )),*];
                format!("{}({})", stringify!($name), arguments.join(", "))
            };
            super::entry::run(describe, || $body)
        }
    )*};
}

/// Returns an entry of the function table that only refuses.
macro_rules! unsupported {
    ($name:ident($($type:ty),*)) => {{
        extern "system" fn $name($(_: $type),*) -> windows_sys::core::HRESULT {
            let error = Error::unsupported("use PKCS#11 for anything but signatures");
            super::entry::run(|| stringify!($name).to_owned(), || Err(error))
        }
        Some($name)
    }};
}

/// Runs the body of an entry point. The call is described first, because its output may overwrite
/// its input.
pub(super) fn run(describe: impl FnOnce() -> String, body: impl FnOnce() -> Result<()>) -> HRESULT {
    let traced = || {
        let call = trace::is_enabled().then(describe);
        let result = body();
        if let Some(call) = call {
            trace::record(&call, &result);
        }
        result.map_or_else(|error| error.status, |()| S_OK)
    };
    catch_unwind(AssertUnwindSafe(traced)).unwrap_or(NTE_INTERNAL_ERROR)
}

/// An argument in the trace. Only names are dereferenced.
pub(super) trait Traced {
    /// # Safety
    /// A name must be null or terminated.
    unsafe fn describe(self) -> String;
}

macro_rules! traced {
    ($describe:expr; $($type:ty),*) => {$(
        impl Traced for $type {
            unsafe fn describe(self) -> String {
                let describe: fn(Self) -> String = $describe;
                describe(self)
            }
        }
    )*};
}

traced!(|number| format!("{number:#x}"); u32, usize);
traced!(presence; *const u8, *const c_void, *const BCryptBufferDesc);

impl<T> Traced for *mut T {
    unsafe fn describe(self) -> String {
        presence(self)
    }
}

impl Traced for PCWSTR {
    unsafe fn describe(self) -> String {
        match from_c!(optional_string(self)) {
            Ok(Some(name)) => format!("{name:?}"),
            Ok(None) | Err(_) => presence(self),
        }
    }
}

fn presence<T>(pointer: *const T) -> String {
    if pointer.is_null() { "null" } else { "*" }.to_owned()
}
