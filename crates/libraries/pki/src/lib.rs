//! X.509 certificates, signing requests and revocation lists (RFC 5280, RFC 2986), and the signed
//! messages of ACME (RFC 8555).
//!
//! The crate performs no I/O, reads no clock and holds no private key: it returns an [`Unsigned`]
//! structure, whose digest the caller has signed. `x509-cert` and `der` do all encoding. Times are
//! in seconds since the Unix epoch.

pub mod acme;
mod bundle;
mod certificate;
mod chain;
pub mod crl;
mod csr;
mod details;
mod error;
mod extensions;
mod issuer;
pub mod jwk;
mod names;
mod path;
mod pem;
mod public_key;
mod signature;
mod summary;
mod template;
pub mod validity;

pub use bundle::import_bundle;
pub use certificate::{CERTIFICATE_BYTES_MAX, CertificateRequest, Serial};
pub use chain::CHAIN_CERTIFICATES_MAX;
pub use csr::Csr;
pub use details::Details;
pub use error::Error;
pub use issuer::{Issuer, Revocable};
pub use public_key::KeyType;
pub use signature::{SignatureAlgorithm, Unsigned};
pub use summary::Summary;
pub use template::Template;
