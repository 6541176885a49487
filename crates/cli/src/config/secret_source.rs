//! Where the unseal secret comes from when nobody types it, as `[seal]` of the configuration says it. The service never reads it:
//! that does a process of its own.

pub(crate) mod credentials;
pub(crate) mod errand;
pub(crate) mod hardware;
pub(crate) mod kms;
pub(crate) mod slot_key;

use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use strongroom_base::{FileFault, Secret};

use crate::config::paths;
use crate::input::fields;
use crate::{BoxError, unseal_secret};
use hardware::{Hardware, Token, Tpm};
use kms::Kms;

/// The file beside the configuration in which `setup` stores the passphrase.
pub(crate) const UNSEAL_FILE: &str = "unseal";
/// The mode of a file that its owner can read, and nobody can do anything else with.
const OWNER_READS: u32 = 0o400;
const ONE_SOURCE: &str = "[seal] must set exactly one of credential, file and kms; with \
    [seal.tpm] or [seal.pkcs11], it may set none";

/// The table `[seal]`: at most one of the first three, and any hardware.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Configured {
    /// The name of a credential that systemd gives the service.
    #[serde(default, deserialize_with = "fields::optional")]
    credential: Option<String>,
    /// A file that only its owner can read.
    file: Option<PathBuf>,
    /// Another KMS, under a key of which the secret is encrypted.
    kms: Option<Kms>,
    tpm: Option<Tpm>,
    pkcs11: Option<Token>,
}

/// Everything that `[seal]` names. Hardware is tried first.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Sources {
    pub(crate) hardware: Hardware,
    /// Where a passphrase or shares come from.
    pub(crate) secret: Option<Source>,
    /// The route to another KMS.
    pub(crate) proxy: Option<crate::config::forward_proxy::Configured>,
}

impl Sources {
    /// Describes the source that is tried first, if there is any.
    pub(crate) fn first(&self) -> Option<&'static str> {
        let secret = || self.secret.as_ref().map(Source::told);
        self.hardware.first().or_else(secret)
    }

    /// Reads the files of the source. Only the service itself gets a systemd credential.
    pub(crate) fn check_files(&self) -> Result<(), BoxError> {
        match &self.secret {
            Some(Source::File(path)) => Ok(read_file(path).map(drop)?),
            Some(Source::Kms(kms)) => kms.check_files(),
            Some(Source::Credential(_)) | None => Ok(()),
        }
    }
}

/// Where the secret comes from.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Source {
    Credential(String),
    File(PathBuf),
    Kms(Kms),
}

impl Configured {
    /// Makes relative paths relative to `folder`.
    pub(crate) fn place(&mut self, folder: &Path) -> Result<(), BoxError> {
        if let Some(file) = &mut self.file {
            paths::place_file(folder, "[seal] file", file)?;
        }
        if let Some(tpm) = &mut self.tpm {
            paths::place_file(folder, "[seal.tpm] device", &mut tpm.device)?;
        }
        if let Some(token) = &mut self.pkcs11 {
            paths::place_file(folder, "[seal.pkcs11] socket", &mut token.socket)?;
        }
        self.kms.as_mut().map_or(Ok(()), |kms| kms.place(folder))
    }

    /// Returns the file of the certificates that are trusted for another KMS.
    pub(crate) fn kms_ca(&self) -> Option<&PathBuf> {
        self.kms.as_ref()?.ca.as_ref()
    }

    /// Those that are configured.
    pub(crate) fn sources(&self) -> Result<Sources, BoxError> {
        let hardware = Hardware {
            tpm: self.tpm.clone(),
            token: self.pkcs11.clone(),
        };
        let secret = match (&self.credential, &self.file, &self.kms) {
            (Some(name), None, None) => Some(Source::Credential(name.clone())),
            (None, Some(path), None) => Some(Source::File(path.clone())),
            (None, None, Some(kms)) => Some(Source::Kms(kms.clone())),
            (None, None, None) if hardware.first().is_some() => None,
            _ => return Err(ONE_SOURCE.into()),
        };
        Ok(Sources {
            hardware,
            secret,
            proxy: None,
        })
    }
}

impl Source {
    /// What a person may be told of it: not a name, for which somebody may have taken the secret itself.
    pub(crate) fn told(&self) -> &'static str {
        match self {
            Self::Credential(_) => "a systemd credential",
            Self::File(_) => "a file",
            Self::Kms(_) => "another KMS",
        }
    }

    /// Returns the files that decide which secret it gives.
    fn files(&self, data: &Path) -> Vec<PathBuf> {
        match self {
            Self::Credential(name) => Vec::from_iter(credential_path(name)),
            Self::File(path) => vec![path.clone()],
            Self::Kms(kms) => kms.files(data),
        }
    }

    /// The secret that unseals `domain`, whose data are in the folder `data`.
    async fn read(&self, data: &Path, domain: &str) -> Result<Secret<String>, BoxError> {
        match self {
            Self::Credential(name) => read_credential(name),
            Self::File(path) => Ok(read_file(path)?),
            Self::Kms(kms) => kms.decrypt(&kms::load(data)?, domain).await,
        }
    }
}

/// systemd.exec(5), "CREDENTIALS": each is a file in a folder that only the service can enter.
fn credential_path(name: &str) -> Option<PathBuf> {
    let folder = std::env::var_os("CREDENTIALS_DIRECTORY")?;
    Some(Path::new(&folder).join(name))
}

fn read_credential(name: &str) -> Result<Secret<String>, BoxError> {
    let path = credential_path(name).ok_or(
        "systemd provided no credentials; add LoadCredentialEncrypted= or LoadCredential= to the \
         service unit",
    )?;
    let file = File::open(&path).map_err(|error| {
        FileFault::unopened("the file named by [seal] credential", &path, &error)
    })?;
    Ok(unseal_secret::read(file, &path)?)
}

fn read_file(path: &Path) -> Result<Secret<String>, FileFault> {
    let file = File::open(path)
        .map_err(|error| FileFault::unopened("the file named by [seal] file", path, &error))?;
    let metadata = file.metadata();
    let metadata = metadata.map_err(|error| FileFault::unreadable(path, &error))?;
    if !metadata.is_file() || metadata.mode() & 0o7777 != OWNER_READS {
        let reason = "its mode must be 0400, so that only its owner can read it";
        return Err(FileFault::new(path, reason));
    }
    unseal_secret::read(file, path)
}
