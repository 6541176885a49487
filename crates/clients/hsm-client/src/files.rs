//! Reads configuration files in the encodings that editors save. Errors never include a file's
//! content.

use std::fs::File;
use std::path::Path;

use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use serde::de::DeserializeOwned;
use strongroom_base::{FileFault, Secret, pem, saved};

/// The maximum file size. A configuration of 64 clusters needs a tenth of it.
const BYTES_MAX: u64 = 256 << 10;

/// Reads the text file at `path`.
pub(crate) fn text(path: &Path) -> Result<Secret<String>, FileFault> {
    let text = File::open(path).and_then(|file| saved::read_text(file, BYTES_MAX));
    text.map_err(|error| FileFault::unreadable(path, &error))
}

/// Parses `text`, the TOML content of the file at `path`.
pub(crate) fn toml<T: DeserializeOwned>(path: &Path, text: &str) -> Result<T, FileFault> {
    let document = toml::Deserializer::parse(text).map_err(|error| {
        let before = error.span().and_then(|span| text.get(..span.start));
        let index = before.unwrap_or_default().matches('\n').count();
        let line = text.lines().nth(index).unwrap_or_default();
        FileFault::toml_syntax(path, line, error.message()).at_line(index.saturating_add(1))
    })?;
    T::deserialize(document).map_err(|error| {
        let fault = FileFault::unexpected_structure(path, error.message());
        let whole = 0..text.len();
        let before = error.span().filter(|span| *span != whole);
        let before = before.and_then(|span| text.get(..span.start));
        match before {
            Some(before) => fault.at_line(before.matches('\n').count().saturating_add(1)),
            None => fault,
        }
    })
}

/// Reads the certificates in a PEM file, which must have at least one.
pub(crate) fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, FileFault> {
    let text = read_pem(path)?;
    pem::certificates(text.expose()).map_err(|error| FileFault::new(path, error.reason()))
}

/// Reads the private key in a PEM file.
pub(crate) fn private_key(path: &Path) -> Result<PrivateKeyDer<'static>, FileFault> {
    let text = read_pem(path)?;
    pem::private_key(text.expose()).map_err(|error| FileFault::new(path, error.reason()))
}

fn read_pem(path: &Path) -> Result<Secret<String>, FileFault> {
    let file = File::open(path).map_err(|error| FileFault::unreadable(path, &error))?;
    pem::read(file, path, BYTES_MAX)
}
