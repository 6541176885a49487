//! The TLS files of a KMIP client. They are written before the server learns of the certificate,
//! and removed if it refuses.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rcgen::{ExtendedKeyUsagePurpose, IsCa, KeyPair, PKCS_RSA_SHA256};
use strongroom_aws::time::iso8601;
use strongroom_base::{Env, Secret, UnixMillis, access};
use strongroom_crypto::certificate::Certificate;
use strongroom_http_client::certificates;
use strongroom_store::make_folder;

use crate::BoxError;
use crate::local_ca::{DAY_SECONDS, parameters, pem};

#[derive(clap::Args)]
pub(super) struct FileOptions {
    /// The folder for client.pem, client.key and ca.pem; no file is overwritten
    #[arg(long, value_name = "DIR")]
    output: PathBuf,
    /// The CA of the gateway's certificate, a PEM file, which is copied to ca.pem
    #[arg(long, value_name = "FILE")]
    server_ca: PathBuf,
    /// The validity of the new certificate
    #[arg(long, default_value_t = 730, value_parser = clap::value_parser!(u64).range(1..=7300))]
    days: u64,
    /// Use this PEM certificate, for a product that creates its own key
    #[arg(long, value_name = "FILE", conflicts_with = "days")]
    certificate: Option<PathBuf>,
}

/// Files that are removed on drop, unless they are kept.
pub(super) struct ClientFiles {
    /// The client's certificate, in PEM.
    pub(super) certificate: String,
    expires: UnixMillis,
    written: Vec<PathBuf>,
}

impl ClientFiles {
    pub(super) fn write(env: &Env, options: &FileOptions, name: &str) -> Result<Self, BoxError> {
        let ca = pem(&certificates(&options.server_ca)?);
        let (der, key) = match &options.certificate {
            Some(file) => (
                certificates(file)?
                    .first()
                    .map(|der| der.to_vec())
                    .unwrap_or_default(),
                None,
            ),
            None => generate(env, name, options.days).map(|(der, key)| (der, Some(key)))?,
        };
        let parsed = Certificate::read(&der)
            .map_err(|_| "--certificate: the first certificate is malformed")?;
        let expires = parsed.expires();
        if expires < env.clock.now() {
            return Err(format!(
                "--certificate expired at {}; create a new one",
                iso8601(expires)
            )
            .into());
        }
        let certificate = pem(&[der.as_slice().into()]);
        let mut files = Self {
            certificate: certificate.clone(),
            expires,
            written: Vec::new(),
        };
        let folder = &options.output;
        make_folder(folder).map_err(|error| explain(folder, &error))?;
        let key = key.as_ref().map(|key| ("client.key", key.expose(), 0o600));
        for (name, text, mode) in [("client.pem", &certificate, 0o644), ("ca.pem", &ca, 0o644)]
            .into_iter()
            .chain(key)
        {
            let path = folder.join(name);
            files
                .create(&path, text, mode)
                .map_err(|error| explain(&path, &error))?;
        }
        File::open(folder)?.sync_all()?;
        Ok(files)
    }

    /// Keeps the files, and returns their description.
    pub(super) fn keep(mut self) -> String {
        let paths: Vec<_> = self
            .written
            .drain(..)
            .map(|path| path.display().to_string())
            .collect();
        format!(
            "Wrote {}.\nThe certificate expires at {}.\n",
            paths.join(", "),
            iso8601(self.expires)
        )
    }

    fn create(&mut self, path: &Path, text: &str, mode: u32) -> io::Result<()> {
        let mut file = File::options()
            .write(true)
            .create_new(true)
            .mode(mode)
            .open(path)?;
        self.written.push(path.to_owned());
        file.write_all(text.as_bytes())?;
        file.sync_all()
    }
}

impl Drop for ClientFiles {
    fn drop(&mut self) {
        for path in &self.written {
            // The next attempt reports a file that remains.
            let _ = fs::remove_file(path);
        }
    }
}

/// Returns a self-signed certificate in DER, and its key in PEM. RSA suits the oldest clients too.
fn generate(env: &Env, name: &str, days: u64) -> Result<(Vec<u8>, Secret<String>), BoxError> {
    let key = KeyPair::generate_for(&PKCS_RSA_SHA256)?;
    let mut certificate = parameters(env, name, &[], Duration::from_secs(days * DAY_SECONDS))?;
    certificate.is_ca = IsCa::ExplicitNoCa;
    certificate.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    let der = certificate.self_signed(&key)?.der().to_vec();
    Ok((der, Secret::new(key.serialize_pem())))
}

fn explain(path: &Path, error: &io::Error) -> String {
    let name = path.display();
    match error.kind() {
        ErrorKind::AlreadyExists => format!("{name} already exists; pass a new folder to --output"),
        ErrorKind::NotFound => format!("the folder above {name} does not exist; create it"),
        _ => format!("{name}: {}", access::explain(path, error)),
    }
}
