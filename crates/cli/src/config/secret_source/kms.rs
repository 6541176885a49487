//! The unseal secret under a key of another KMS: AWS's, or a second Strongroom's. The ciphertext lies in the data folder and is
//! bound to its domain, so that it opens no other.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use strongroom_aws::kms::{DecryptResponse, EncryptResponse};
use strongroom_aws::shape::{self, Shape};
use strongroom_base::{Env, FileFault, Secret};
use strongroom_http_client::{Credentials, Endpoint, KmsClient, roots};
use strongroom_store::replace_file;

use super::credentials;
use crate::BoxError;
use crate::config::{documents, paths};
use crate::input::{self, fields};
use crate::table::printable;

/// What a file that cannot be opened is called: its name may be the secret itself.
const CREDENTIALS: &str = "the file named by [seal.kms] credentials_file";
/// The file of the ciphertext, in the data folder.
pub(crate) const FILE: &str = "unseal.encrypted";
const FILE_BYTES_MAX: u64 = 64 * 1024;
/// Its first line; the second is the ciphertext in base64.
const TITLE: &str = "strongroom-unseal-secret 1";
/// What the encryption context names the domain by.
pub(crate) const CONTEXT_KEY: &str = "strongroom:domain";

/// The table `[seal.kms]`.
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Kms {
    /// `https://host`, perhaps with a port.
    endpoint: String,
    region: String,
    /// The key: an id, an ARN or an alias.
    #[serde(deserialize_with = "fields::trimmed")]
    key: String,
    credentials_file: PathBuf,
    /// PEM certificates to be trusted instead of the system's.
    pub(super) ca: Option<PathBuf>,
}

/// What KMS made of the secret.
pub(crate) struct Encrypted {
    pub(crate) ciphertext: Vec<u8>,
    /// The ARN of the key.
    pub(crate) key: String,
}

impl Kms {
    /// Returns the files that it reads for the server in the folder `data`.
    pub(super) fn files(&self, data: &Path) -> Vec<PathBuf> {
        let files = [data.join(FILE), self.credentials_file.clone()];
        files.into_iter().chain(self.ca.clone()).collect()
    }

    /// Makes relative paths relative to `folder`.
    pub(super) fn place(&mut self, folder: &Path) -> Result<(), BoxError> {
        if let Some(ca) = &mut self.ca {
            paths::place_file(folder, "[seal.kms] ca", ca)?;
        }
        paths::place_file(
            folder,
            "[seal.kms] credentials_file",
            &mut self.credentials_file,
        )
    }

    /// Checks the endpoint and reads the files, without a call.
    pub(super) fn check_files(&self) -> Result<(), BoxError> {
        credentials::read(&self.credentials_file, CREDENTIALS)?;
        self.open().map(drop)
    }

    /// Encrypts the secret that unseals `domain`; with `credentials`, or those of the server without them.
    pub(crate) async fn encrypt(
        &self,
        credentials: Option<Credentials>,
        domain: &str,
        secret: &Secret<String>,
    ) -> Result<Encrypted, BoxError> {
        let credentials = match credentials {
            Some(credentials) => credentials,
            None => credentials::read(&self.credentials_file, CREDENTIALS)?,
        };
        let input = json!({
            "KeyId": self.key,
            "Plaintext": STANDARD.encode(secret.expose()),
            "EncryptionContext": { CONTEXT_KEY: domain },
        });
        let output: EncryptResponse = self.call(credentials, "Encrypt", &input).await?;
        let (Some(key), Some(blob)) = (output.key_id, output.ciphertext_blob) else {
            return Err("the response to Encrypt has no ciphertext".into());
        };
        Ok(Encrypted {
            ciphertext: blob.0,
            key: key.as_str().to_owned(),
        })
    }

    /// Decrypts the secret that unseals `domain`, as the server does.
    pub(crate) async fn decrypt(
        &self,
        ciphertext: &[u8],
        domain: &str,
    ) -> Result<Secret<String>, BoxError> {
        let credentials = credentials::read(&self.credentials_file, CREDENTIALS)?;
        let input = json!({
            "KeyId": self.key,
            "CiphertextBlob": STANDARD.encode(ciphertext),
            "EncryptionContext": { CONTEXT_KEY: domain },
        });
        let output: DecryptResponse = self.call(credentials, "Decrypt", &input).await?;
        let secret = output.plaintext.map(|plaintext| plaintext.0);
        let text = secret.and_then(|secret| String::from_utf8(secret.expose().clone()).ok());
        Ok(Secret::new(
            text.ok_or("the decrypted secret is not valid UTF-8")?,
        ))
    }

    /// The heap of this program wipes what it frees, so that no copy of input and answer is left.
    async fn call<S: Shape>(
        &self,
        credentials: Credentials,
        operation: &str,
        input: &Value,
    ) -> Result<S, BoxError> {
        let region = strongroom_base::input::region(&self.region);
        let region = region.map_err(
            |_| "[seal.kms] region is not a valid Region; expected a name such as us-east-1",
        )?;
        let endpoint = self.open()?;
        let host = endpoint.uri().host().unwrap_or_default().to_owned();
        let clock = Env::system().clock;
        let mut client = KmsClient::new(endpoint, region, Arc::new(credentials), clock);
        let output = client.call(operation, input.to_string().as_bytes()).await;
        let output = output.map_err(|error| {
            let error = format!("{operation} failed at the KMS {host}: {error}");
            printable(&error)
        })?;
        let read = shape::decode(&output);
        Ok(read
            .map_err(|_| format!("the response to {operation} is not a valid KMS API response"))?)
    }

    fn open(&self) -> Result<Endpoint, BoxError> {
        let uri = input::url(&self.endpoint);
        let uri = uri.map_err(|reason| format!("[seal.kms] endpoint: {reason}"))?;
        let trusted = self.ca.as_deref().map(roots).transpose()?;
        let endpoint = Endpoint::new(uri, trusted);
        let endpoint = endpoint.map_err(|error| format!("[seal.kms] endpoint: {error}"))?;
        let is_clear = endpoint.uri().scheme_str() == Some("http");
        if is_clear && !is_here(endpoint.uri().host().unwrap_or_default()) {
            return Err(
                "[seal.kms] endpoint must be https, because http would expose the secret on the \
                 network"
                    .into(),
            );
        }
        Ok(endpoint)
    }
}

/// Whether `host` is this machine.
pub(crate) fn is_here(host: &str) -> bool {
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    host.eq_ignore_ascii_case("localhost") || address.is_ok_and(|address| address.is_loopback())
}

/// Puts the ciphertext into the data folder `data`; returns the name of its file. A server may run there.
pub(crate) fn store(data: &Path, ciphertext: &[u8]) -> Result<PathBuf, BoxError> {
    let path = data.join(FILE);
    let stored = replace_file(data, FILE, written(ciphertext).as_bytes());
    stored.map_err(|error| FileFault::unreadable(&path, &error))?;
    Ok(path)
}

/// Returns whether the data folder `data` has a ciphertext.
pub(crate) fn is_stored(data: &Path) -> bool {
    data.join(FILE).exists()
}

/// The ciphertext in the data folder `data`.
pub(crate) fn load(data: &Path) -> Result<Vec<u8>, BoxError> {
    let path = data.join(FILE);
    let text = documents::read_text(&path, FILE_BYTES_MAX);
    let next = "create it with `strongroom encrypt-secret`";
    let text = text.map_err(|fault| format!("{fault}; {next}"))?;
    let reason = "unrecognized file format; create it again with `strongroom encrypt-secret`";
    Ok(read(&text).ok_or_else(|| FileFault::new(&path, reason))?)
}

fn written(ciphertext: &[u8]) -> String {
    format!("{TITLE}\n{}\n", STANDARD.encode(ciphertext))
}

fn read(text: &str) -> Option<Vec<u8>> {
    let (title, ciphertext) = text.split_once('\n')?;
    let ciphertext = (title.trim_end() == TITLE).then(|| ciphertext.trim())?;
    STANDARD.decode(ciphertext).ok()
}

#[cfg(test)]
mod tests;
