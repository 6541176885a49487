//! The C boundary, and the only module of this crate with `unsafe` code. It converts pointers and
//! lengths to Rust types and calls the safe implementations in `functions`.

// Declared first, because the other modules use its macros.
#[macro_use]
mod macros;

mod arguments;
pub(crate) mod exports;
#[cfg(unix)]
mod fork;
mod instance;
mod interfaces;
mod iv_buffer;
mod jni;
mod parameters;
#[cfg(windows)]
mod windows;
