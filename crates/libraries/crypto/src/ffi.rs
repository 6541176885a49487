//! What the back end offers only in C, one file a subject. The only folder of this crate with `unsafe`
//! in it; its interface to the crate is safe, but for the allocator's.

pub(crate) mod allocator;
pub(crate) mod cipher;
pub(crate) mod digest;
pub(crate) mod eddsa;
pub(crate) mod ml_kem;
pub(crate) mod pkey;
pub(crate) mod sha256;
