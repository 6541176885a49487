//! The private key with which a person approves requests. It is a PKCS #8 file that only its owner
//! can read, under a passphrase unless they decline one.

use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use strongroom_approval::{KEY_BITS, PublicKey};
use strongroom_aws::pem;
use strongroom_base::durable::{Draft, folder_of};
use strongroom_base::pem::{Error as PemError, private_keys, read as read_pem};
use strongroom_base::{Env, FileFault, Secret};
use strongroom_crypto::pkcs8;
use strongroom_crypto::rsa::PrivateKey;

use crate::{BoxError, files, output, platform, terminal};

const FILE_NAME: &str = "approver.key";
const PUBLIC_EXTENSION: &str = "pub";
const ENCRYPTED: &str = "ENCRYPTED PRIVATE KEY";
const FILE_BYTES_MAX: u64 = 64 << 10;
const PASSPHRASE_LENGTH_MIN: usize = 8;
const UNSUITABLE: &str = "an approver's key must be an RSA key of 2,048 bits";
const UNDECRYPTED: &str =
    "the passphrase is wrong, or the key is not PKCS #8 with PBKDF2, SHA-256 and AES-256";

/// The options that select the key.
#[derive(clap::Args)]
#[group(skip)]
pub struct KeyFile {
    /// Your private key; defaults to approver.key in ~/.config/strongroom
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,
    /// Read the key's passphrase from this file instead of asking for it
    #[arg(long, value_name = "FILE")]
    passphrase_file: Option<PathBuf>,
}

/// The options of a command that can create the key.
#[derive(clap::Args)]
#[group(skip)]
pub struct NewKeyFile {
    #[command(flatten)]
    pub file: KeyFile,
    /// Store a new key without a passphrase
    #[arg(long, conflicts_with = "passphrase_file")]
    no_passphrase: bool,
}

/// An approver's key pair.
pub struct ApproverKey {
    pub private: PrivateKey,
    pub public: PublicKey,
}

impl ApproverKey {
    fn new(private: PrivateKey) -> Option<Self> {
        let public = PublicKey::from_spki(&private.public_spki()).ok()?;
        Some(Self { private, public })
    }

    fn public_pem(&self) -> String {
        pem::encode("PUBLIC KEY", self.public.spki())
    }
}

impl KeyFile {
    /// Returns the path of the private key.
    pub fn path(&self) -> Result<PathBuf, BoxError> {
        match &self.key {
            Some(path) => Ok(path.clone()),
            None => Ok(platform::configuration_folder()?.join(FILE_NAME)),
        }
    }

    /// Returns the path of the public key that [`NewKeyFile::create`] writes.
    pub fn public_path(&self) -> Result<PathBuf, BoxError> {
        Ok(self.path()?.with_added_extension(PUBLIC_EXTENSION))
    }

    /// Returns [`Self::public_path`] if that file has the public half of `key`. A key that was
    /// created elsewhere has no such file, and a former key can have left its own.
    pub fn public_file_of(&self, key: &ApproverKey) -> Option<PathBuf> {
        let path = self.public_path().ok()?;
        let text = read_pem(File::open(&path).ok()?, &path, FILE_BYTES_MAX).ok()?;
        let is_same = text.expose().lines().eq(key.public_pem().lines());
        is_same.then_some(path)
    }

    /// Reads the key, and asks for its passphrase if it has one.
    pub fn load(&self) -> Result<ApproverKey, BoxError> {
        let path = self.path()?;
        let file = File::open(&path).map_err(|error| -> BoxError {
            match error.kind() {
                io::ErrorKind::NotFound => format!(
                    "there is no approver's key at {}\n  name yours with --key, or create one \
                     with `strongroom approver new-key` and have it registered",
                    path.display()
                )
                .into(),
                _ => FileFault::unreadable(&path, &error).into(),
            }
        })?;
        let text = read_pem(file, &path, FILE_BYTES_MAX)?;
        let der = match private_keys(text.expose()) {
            Ok(blocks) => blocks.into_iter().next().map(|block| block.der),
            Err(PemError::EncryptedKey) => Some(self.decrypt(&path, text.expose())?),
            Err(error) => return Err(FileFault::new(&path, error.reason()).into()),
        };
        let key = der
            .and_then(|der| pkcs8::read_rsa(der.expose()).ok())
            .and_then(ApproverKey::new);
        Ok(key.ok_or_else(|| FileFault::new(&path, UNSUITABLE))?)
    }

    fn decrypt(&self, path: &Path, text: &str) -> Result<Secret<Vec<u8>>, BoxError> {
        let Ok((ENCRYPTED, encrypted)) = pem_rfc7468::decode_vec(text.trim().as_bytes()) else {
            let reason = "convert the encrypted key to PKCS #8 with `openssl pkcs8 -topk8`";
            return Err(FileFault::new(path, reason).into());
        };
        let prompt = format!("Passphrase of {}", path.display());
        let passphrase = terminal::secret(&prompt, self.passphrase_file.as_deref())?;
        let der = pkcs8::decrypt(&encrypted, passphrase.expose().as_bytes());
        Ok(der.map_err(|_| FileFault::new(path, UNDECRYPTED))?)
    }
}

impl NewKeyFile {
    /// Reads the key, or creates it if there is none.
    pub fn load_or_create(&self) -> Result<ApproverKey, BoxError> {
        match self.file.path()?.symlink_metadata() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => self.create(),
            _ => self.file.load(),
        }
    }

    /// Creates the key and its public file. Neither replaces an existing file.
    pub fn create(&self) -> Result<ApproverKey, BoxError> {
        let (path, public_path) = (self.file.path()?, self.file.public_path()?);
        for path in [&path, &public_path] {
            if path.symlink_metadata().is_ok() {
                return Err(format!(
                    "{} already exists, and is never overwritten\n  name another key with --key",
                    path.display()
                )
                .into());
            }
        }
        let passphrase = self.choose_passphrase()?;
        let key = PrivateKey::generate(KEY_BITS).ok();
        let key = key.and_then(ApproverKey::new).ok_or(UNSUITABLE)?;
        let der = key.private.to_pkcs8();
        let text = Secret::new(match passphrase {
            None => pem::encode("PRIVATE KEY", der.expose()),
            Some(passphrase) => {
                let env = Env::system();
                let (salt, iv) = (env.random_bytes(), env.random_bytes());
                let passphrase = passphrase.expose().as_bytes();
                let encrypted = pkcs8::encrypt(der.expose(), passphrase, &salt, &iv);
                pem::encode(ENCRYPTED, &encrypted)
            }
        });
        if self.file.key.is_none() {
            platform::create_private_folder(folder_of(&path))
                .map_err(|error| files::not_created(folder_of(&path), &error))?;
        }
        write_new(&path, files::private_draft(&path), text.expose())?;
        let public = key.public_pem();
        write_new(&public_path, Draft::beside(&public_path, 0o644), &public)?;
        output::note(&format!(
            "Created your approver's key {}. Keep a copy in a safe place, and give it to nobody.",
            path.display()
        ));
        Ok(key)
    }

    fn choose_passphrase(&self) -> Result<Option<Secret<String>>, BoxError> {
        if self.no_passphrase {
            return Ok(None);
        }
        let file = terminal::unless_terminal(self.file.passphrase_file.as_deref());
        let passphrase = terminal::secret("Passphrase for the new approver's key", file)?;
        if passphrase.expose().chars().count() < PASSPHRASE_LENGTH_MIN {
            return Err(format!(
                "the passphrase needs at least {PASSPHRASE_LENGTH_MIN} characters; no key was created"
            )
            .into());
        }
        if file.is_none()
            && terminal::secret("Repeat the passphrase", None)?.expose() != passphrase.expose()
        {
            return Err("the passphrases differ; no key was created".into());
        }
        Ok(Some(passphrase))
    }
}

fn write_new(path: &Path, draft: io::Result<Draft>, text: &str) -> Result<(), BoxError> {
    let written = draft.and_then(|mut draft| {
        draft.write_all(text.as_bytes())?;
        draft.create()
    });
    Ok(written.map_err(|error| files::not_created(path, &error))?)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn the_public_file_is_named_only_if_it_has_this_key() {
        let folder = tempfile::tempdir().unwrap();
        let options = NewKeyFile {
            file: KeyFile {
                key: Some(folder.path().join("alice.key")),
                passphrase_file: None,
            },
            no_passphrase: true,
        };
        let key = options.create().unwrap();
        let path = folder.path().join("alice.key.pub");
        assert_eq!(options.file.public_file_of(&key).as_ref(), Some(&path));
        fs::write(&path, pem::encode("PUBLIC KEY", b"a former key")).unwrap();
        assert_eq!(options.file.public_file_of(&key), None);
        fs::remove_file(&path).unwrap();
        assert_eq!(options.file.public_file_of(&key), None);
    }
}
