//! Files of certificates and private keys, and whose certificates are trusted.

use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::Arc;

use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};
use strongroom_base::{FileFault, Secret, pem};
use tokio_rustls::TlsConnector;

mod fault;
mod trusted;

pub use fault::TlsFault;
pub use trusted::Trusted;

/// Names a file of certificates to trust in place of the system's, and a folder of more.
const FILE_VARIABLE: &str = "SSL_CERT_FILE";
const FOLDER_VARIABLE: &str = "SSL_CERT_DIR";
/// The longest PEM file: bundles of a system have a quarter of it.
const PEM_BYTES_MAX: u64 = 1024 * 1024;

/// The certificates in the PEM file at `path`, to be trusted instead of the system's.
///
/// # Errors
/// A file that cannot be used.
pub fn roots(path: &Path) -> Result<Trusted, FileFault> {
    add_roots(Trusted::default(), path)
}

/// Returns the certificates in the PEM file at `path`, and those that are trusted without it.
///
/// # Errors
/// This file or `SSL_CERT_FILE` cannot be used.
pub fn roots_with_system(path: &Path) -> io::Result<Trusted> {
    let system = named_roots()?.unwrap_or_else(Trusted::system);
    add_roots(system, path).map_err(io::Error::other)
}

fn add_roots(mut trusted: Trusted, path: &Path) -> Result<Trusted, FileFault> {
    for certificate in certificates(path)? {
        trusted
            .add(certificate)
            .map_err(|_| FileFault::new(path, "the file contains an invalid certificate"))?;
    }
    Ok(trusted)
}

/// The certificates in the PEM file at `path`, of which there is one at least.
///
/// # Errors
/// A file that cannot be used.
pub fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, FileFault> {
    let text = read_pem(path)?;
    pem::certificates(text.expose()).map_err(|error| FileFault::new(path, error.reason()))
}

/// The private key in the PEM file at `path`, which `setting` names.
///
/// # Errors
/// A file that cannot be used.
pub fn private_key(
    path: &Path,
    setting: &'static str,
) -> Result<PrivateKeyDer<'static>, FileFault> {
    let file = File::open(path).map_err(|error| FileFault::unopened(setting, path, &error))?;
    let text = pem::read(file, path, PEM_BYTES_MAX)?;
    pem::private_key(text.expose()).map_err(|error| FileFault::new(path, error.reason()))
}

/// Reads the text of the PEM file at `path`.
///
/// # Errors
/// The file cannot be read, is longer than a megabyte, or is not text.
pub fn read_pem(path: &Path) -> Result<Secret<String>, FileFault> {
    let file = File::open(path).map_err(|error| FileFault::unreadable(path, &error))?;
    pem::read(file, path, PEM_BYTES_MAX)
}

/// Makes TLS connections to whom `roots` vouch for, or the system's without them.
///
/// # Errors
/// If there are no certificates to trust.
pub fn connector(trusted: Option<Trusted>) -> io::Result<TlsConnector> {
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?;
    let trusted = match trusted {
        None => named_roots()?,
        trusted => trusted,
    };
    let config = match trusted {
        None => config.with_root_certificates(system_roots()?),
        Some(trusted) => config
            .dangerous()
            .with_custom_certificate_verifier(trusted.verifier(provider)?),
    };
    let config = config.with_no_client_auth();
    Ok(TlsConnector::from(Arc::new(config)))
}

/// Those of the file that the environment names, and of the folder if it names one, too.
fn named_roots() -> io::Result<Option<Trusted>> {
    let file = std::env::var_os(FILE_VARIABLE).filter(|file| !file.is_empty());
    let Some(file) = file else {
        return Ok(None);
    };
    let mut trusted = bundle(Path::new(&file)).map_err(io::Error::other)?;
    if std::env::var_os(FOLDER_VARIABLE).is_some() {
        for certificate in rustls_native_certs::load_native_certs().certs {
            // Those of systems have some that cannot be read.
            let _unreadable = trusted.add(certificate);
        }
    }
    Ok(Some(trusted))
}

/// The certificates of a bundle. Those of systems have some that cannot be read; they are passed over.
fn bundle(path: &Path) -> Result<Trusted, FileFault> {
    let mut trusted = Trusted::default();
    let mut is_empty = true;
    for certificate in certificates(path)? {
        is_empty &= trusted.add(certificate).is_err();
    }
    match is_empty {
        true => Err(FileFault::new(
            path,
            "the file contains no valid certificate",
        )),
        false => Ok(trusted),
    }
}

fn system_roots() -> io::Result<RootCertStore> {
    let mut roots = RootCertStore::empty();
    let found = rustls_native_certs::load_native_certs();
    roots.add_parsable_certificates(found.certs);
    if roots.is_empty() {
        return Err(invalid(
            "the system has no trusted CA certificates; specify a CA file as ca",
        ));
    }
    Ok(roots)
}

pub(crate) fn invalid(reason: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, reason)
}

#[cfg(test)]
mod tests;
