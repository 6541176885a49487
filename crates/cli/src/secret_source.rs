//! Where the unseal secret comes from when nobody types it, as `[seal]` of the configuration says it. The service never reads it:
//! that does a process of its own.

pub(crate) mod credentials;
pub(crate) mod errand;
pub(crate) mod kms;

use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use strongroom_base::{FileFault, Secret};

use crate::input::fields;
use crate::{Failed, config_paths, unseal_secret};
use kms::Kms;

/// The mode of a file that its owner can read, and nobody can do anything else with.
const OWNER_READS: u32 = 0o400;

/// The table `[seal]`: one of the three.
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
    pub(crate) fn place(&mut self, folder: &Path) -> Result<(), Failed> {
        if let Some(file) = &mut self.file {
            config_paths::place_file(folder, "[seal] file", file)?;
        }
        self.kms.as_mut().map_or(Ok(()), |kms| kms.place(folder))
    }

    /// The one that is configured.
    pub(crate) fn source(&self) -> Result<Source, Failed> {
        match (&self.credential, &self.file, &self.kms) {
            (Some(name), None, None) => Ok(Source::Credential(name.clone())),
            (None, Some(path), None) => Ok(Source::File(path.clone())),
            (None, None, Some(kms)) => Ok(Source::Kms(kms.clone())),
            _ => Err("[seal] must set exactly one of credential, file and kms".into()),
        }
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

    /// The secret that unseals `domain`, whose data are in the folder `data`.
    async fn read(&self, data: &Path, domain: &str) -> Result<Secret<String>, Failed> {
        match self {
            Self::Credential(name) => read_credential(name),
            Self::File(path) => Ok(read_file(path)?),
            Self::Kms(kms) => kms.decrypt(&kms::load(data)?, domain).await,
        }
    }
}

/// systemd.exec(5), "CREDENTIALS": each is a file in a folder that only the service can enter.
fn read_credential(name: &str) -> Result<Secret<String>, Failed> {
    #[expect(
        clippy::disallowed_methods,
        reason = "systemd tells in no other way where its credentials are"
    )]
    let folder = std::env::var("CREDENTIALS_DIRECTORY");
    let folder = folder.map_err(|_| {
        "systemd provided no credentials; add LoadCredentialEncrypted= or LoadCredential= to the \
         service unit"
    })?;
    let path = Path::new(&folder).join(name);
    let file = File::open(&path)
        .map_err(|error| FileFault::unopened("the file named by [seal] credential", &error))?;
    Ok(unseal_secret::read(file, &path)?)
}

fn read_file(path: &Path) -> Result<Secret<String>, FileFault> {
    let file = File::open(path)
        .map_err(|error| FileFault::unopened("the file named by [seal] file", &error))?;
    let metadata = file.metadata();
    let metadata = metadata.map_err(|error| FileFault::unreadable(path, &error))?;
    if !metadata.is_file() || metadata.mode() & 0o7777 != OWNER_READS {
        let reason = "its mode must be 0400, so that only its owner can read it";
        return Err(FileFault::new(path, reason));
    }
    unseal_secret::read(file, path)
}
