//! The parts that the engines of the key process and of the HSM share: a domain and its seal, a
//! cache of unwrapped keys, and spare RSA key pairs. Each engine enforces its own rules on the use
//! of keys.

pub mod cache;
pub mod domain;
pub mod rsa_pool;
pub mod seal;
