//! Reads files of PEM public keys.

use std::path::Path;

use strongroom_base::{FileFault, pem};
use strongroom_http_client::read_pem;

use crate::BoxError;

/// Returns the public keys in the file at `path`, as DER SubjectPublicKeyInfo. It must have one.
pub fn in_file(path: &Path) -> Result<Vec<Vec<u8>>, BoxError> {
    let text = read_pem(path)?;
    let keys = pem::contents(text.expose(), pem::Kind::PublicKey)
        .map_err(|error| FileFault::new(path, error.reason()))?;
    if keys.is_empty() {
        let reason = "not a PEM public key";
        return Err(FileFault::new(path, reason).into());
    }
    Ok(keys)
}
