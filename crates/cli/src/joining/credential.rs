//! The join credential: a random text that all nodes share. Both ends of a connection derive the
//! same TLS key from it, so it never crosses the network.

use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use strongroom_base::{FileFault, Secret, hex};
use strongroom_core::nodes::LinkKey;
use strongroom_crypto::digest::sha256;
use strongroom_crypto::hmac::HmacSha256;

use crate::{BoxError, unseal_secret};

/// Anyone who connects learns the public key, and can test guesses against it.
const CHARACTERS_MIN: usize = 32;
const OTHERS_READ: u32 = 0o004;
const KEY_PURPOSE: &[u8] = b"strongroom join key v1";
const ID_BYTES: usize = 16;
/// What a file that cannot be opened is called: its name may be the credential itself.
const FILE: &str = "the file named by [cluster.join] credential_file";

#[derive(Clone)]
pub(crate) struct Credential {
    pub(super) key: LinkKey,
}

impl Credential {
    pub(crate) fn read(path: &Path) -> Result<Self, BoxError> {
        let file = File::open(path).map_err(|error| FileFault::unopened(FILE, path, &error))?;
        let metadata = file.metadata();
        let metadata = metadata.map_err(|error| FileFault::unreadable(path, &error))?;
        if metadata.mode() & OTHERS_READ != 0 {
            let reason = "every user can read this join credential; run `chmod o-r` on the file";
            return Err(FileFault::new(path, reason).into());
        }
        let text = unseal_secret::read(file, path)?;
        let text = strongroom_base::input::trim(text.expose());
        if text.len() < CHARACTERS_MIN || !text.bytes().all(|byte| byte.is_ascii_graphic()) {
            let reason = "a join credential is one word of at least 32 random ASCII characters; \
                create one with `openssl rand -hex 32`";
            return Err(FileFault::new(path, reason).into());
        }
        let mut seed = Secret::<[u8; 32]>::zeroed();
        HmacSha256::new(text.as_bytes()).derive(&[KEY_PURPOSE], seed.expose_mut());
        let key = LinkKey::from_seed(&seed)?;
        Ok(Self { key })
    }

    /// Returns what identifies the credential in the list of nodes and in the audit log.
    pub(crate) fn id(&self) -> String {
        hex::encode(&sha256(&[&self.key.public])[..ID_BYTES])
    }
}
