//! The C boundary, and the only module of this crate with `unsafe` code. It converts pointers and
//! lengths to Rust types and calls the safe implementations in `functions`.

// Declared first, because the other modules use its macros.
#[macro_use]
mod declare;

pub(crate) mod arguments;
pub(crate) mod fork;
pub(crate) mod functions;
mod iv_buffer;
mod lists;
pub(crate) mod message_functions;
pub(crate) mod parameters;
