//! The client certificate for mutual TLS (`cluster mtls`).

use std::fmt;
use std::path::Path;
use std::sync::Arc;

use rustls::client::ResolvesClientCert;
use rustls::crypto::aws_lc_rs::sign::any_supported_type;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use strongroom_base::FileFault;
use strongroom_crypto::certificate::Certificate;

use crate::files;

/// A certificate with its private key.
#[derive(Clone)]
pub struct Identity(Arc<CertifiedKey>);

impl Identity {
    /// Reads a certificate and its private key from two PEM files.
    ///
    /// # Errors
    /// [`FileFault`] if a file cannot be used or the key does not match the certificate.
    pub fn read(certificate: &Path, key: &Path) -> Result<Self, FileFault> {
        let certificates = files::certificates(certificate)?;
        let private = any_supported_type(&files::private_key(key)?);
        let private = private
            .map_err(|_| FileFault::new(key, "the type of the private key is not supported"))?;
        let leaf = certificates.first().map(|first| Certificate::read(first));
        let is_pair = leaf.is_some_and(|leaf| {
            let public = private.public_key();
            leaf.is_ok_and(|leaf| public.is_some_and(|key| key.as_ref() == leaf.key()))
        });
        if !is_pair {
            let reason = "the private key does not match the certificate";
            return Err(FileFault::new(key, reason));
        }
        Ok(Self(Arc::new(CertifiedKey::new(certificates, private))))
    }

    /// Returns a resolver that presents the certificate. The default one in rustls rejects X.509
    /// version 1.
    pub(crate) fn resolver(&self) -> Arc<dyn ResolvesClientCert> {
        Arc::new(SingleCertAndKey::from(Arc::clone(&self.0)))
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("Identity")
    }
}

impl PartialEq for Identity {
    fn eq(&self, other: &Self) -> bool {
        self.0.cert == other.0.cert
    }
}

impl Eq for Identity {}
