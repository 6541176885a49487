//! Reads files of PEM public keys.

use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_base::FileFault;
use strongroom_client::read_pem;

use crate::Failed;

const BEGIN: &str = "-----BEGIN PUBLIC KEY-----";
const END: &str = "-----END PUBLIC KEY-----";

/// The public keys in the file at `path`, as DER SubjectPublicKeyInfo; one at least.
pub fn in_file(path: &Path) -> Result<Vec<Vec<u8>>, Failed> {
    let found = parse(&read(path)?);
    found.ok_or_else(|| not_a_key(path))
}

/// Returns the error for a file without a public key.
pub fn not_a_key(path: &Path) -> Failed {
    format!("{}: not a PEM public key", path.display()).into()
}

/// Reads a PEM file as text.
pub fn read(path: &Path) -> Result<String, Failed> {
    let pem = read_pem(path)?;
    let text = std::str::from_utf8(pem.expose());
    let text = text.map_err(|_| FileFault::new(path, "the file is not valid UTF-8"))?;
    Ok(text.to_owned())
}

/// The public keys in `text` (RFC 7468 §13), of which there is one at least.
pub fn parse(text: &str) -> Option<Vec<Vec<u8>>> {
    let mut keys = Vec::new();
    let mut lines = text.lines().map(str::trim);
    while let Some(line) = lines.next() {
        if line != BEGIN {
            continue;
        }
        let mut base64 = String::new();
        loop {
            match lines.next()? {
                END => break,
                line => base64.push_str(line),
            }
        }
        keys.push(STANDARD.decode(base64).ok()?);
    }
    (!keys.is_empty()).then_some(keys)
}

#[cfg(test)]
mod tests;
