//! The public key of a custodian: an X25519 or post-quantum recipient of age.
//!
//! The age crate reads SSH keys only together with the crate `rsa`, which has an unfixed advisory.

#![expect(
    deprecated,
    reason = "X25519 recipients are the only kind that age before 1.3 creates"
)]

use std::fs::File;
use std::io::{self, ErrorKind};

use age::{pq, x25519};
use strongroom_admin::custodians::RECIPIENT_BYTES_MAX;
use strongroom_base::{hex, input, saved};
use strongroom_crypto::digest::sha256;
use strongroom_crypto::exchange::seal_to;

/// Far more than a post-quantum recipient with comments.
const FILE_BYTES_MAX: u64 = 64 * 1024;
/// How much of a long recipient its label shows.
const LABEL_PREFIX_BYTES: usize = 24;

pub(super) struct Recipient {
    key: Key,
    /// The recipient in its only canonical spelling, or its beginning and the SHA-256 digest of that.
    pub(super) label: String,
}

enum Key {
    X25519(x25519::Recipient),
    PostQuantum(Box<pq::Recipient>),
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(
        "it is neither an age recipient nor a readable file ({0}); give what `age-keygen -y KEY` \
         prints, or a file with that line"
    )]
    Unreadable(io::Error),
    #[error(
        "it is a private key, which only its custodian may have; ask them to create a new one, and \
         to send only what `age-keygen -y KEY` prints"
    )]
    Private,
    #[error("its file must contain exactly one recipient; give each custodian their own option")]
    NotOne,
    #[error(
        "SSH keys, PGP keys and the recipients of age plugins are not supported; ask the custodian \
         to run `age-keygen -o KEY`, and to send what `age-keygen -y KEY` prints"
    )]
    Unsupported,
    #[error("it is not a valid age recipient; copy the whole line that `age-keygen -y KEY` prints")]
    Invalid,
}

impl Recipient {
    /// Reads a recipient, or the file that `value` names.
    pub(super) fn read(value: &str) -> Result<Self, Error> {
        let text = input::trim(value).to_ascii_lowercase();
        let bare = without_caption(&text);
        let is_word = bare.bytes().all(|byte| byte.is_ascii_alphanumeric());
        if (bare.starts_with("age1") && is_word) || is_private(&text) {
            return Self::parse(&text);
        }
        match File::open(value).and_then(|file| saved::read_text(file, FILE_BYTES_MAX)) {
            Ok(mut content) => {
                content.expose_mut().make_ascii_lowercase();
                Self::parse(content.expose())
            }
            Err(error) if error.kind() == ErrorKind::InvalidData => Err(Error::Invalid),
            Err(_) if is_foreign(&text) => Err(Error::Unsupported),
            Err(error) => Err(Error::Unreadable(error)),
        }
    }

    /// Returns an armored age file.
    pub(super) fn encrypt(&self, plaintext: &[u8]) -> Result<String, age::EncryptError> {
        match &self.key {
            Key::X25519(key) => age::encrypt_and_armor(key, plaintext),
            Key::PostQuantum(key) => age::encrypt_and_armor(&**key, plaintext),
        }
    }

    /// Parses one recipient in lower case, with any comments around it.
    fn parse(text: &str) -> Result<Self, Error> {
        if is_private(text) {
            return Err(Error::Private);
        }
        let lines = text.lines().map(without_caption);
        let lines = Vec::from_iter(lines.filter(|line| !line.is_empty() && !line.starts_with('#')));
        if lines.iter().copied().any(is_foreign) {
            return Err(Error::Unsupported);
        }
        // Mail wraps long lines. The rest of a recipient has no `1`, so it cannot look like a start.
        if lines.is_empty() || lines.iter().skip(1).any(|line| line.starts_with("age1")) {
            return Err(Error::NotOne);
        }
        let joined = lines.concat();
        let line = joined.as_str();
        // BIP 173: the last `1` ends the prefix, which names the type.
        let key = match line.rsplit_once('1') {
            Some(("age", _)) if is_sound(line) => line.parse().map(Key::X25519),
            Some(("age1pq", _)) => line.parse().map(|key| Key::PostQuantum(Box::new(key))),
            Some((prefix, _)) if is_plugin(prefix) => return Err(Error::Unsupported),
            _ => return Err(Error::Invalid),
        };
        let label = match line.get(..LABEL_PREFIX_BYTES) {
            Some(start) if line.len() > RECIPIENT_BYTES_MAX => {
                let digest = hex::encode(&sha256(&[line.as_bytes()]));
                format!("{start}...sha256:{digest}")
            }
            _ => line.to_owned(),
        };
        Ok(Self {
            key: key.map_err(|_| Error::Invalid)?,
            label,
        })
    }
}

/// Trims a line in lower case, and removes the words that `age-keygen -o` prints before a recipient.
fn without_caption(line: &str) -> &str {
    let line = input::trim(line);
    line.strip_prefix("public key:").map_or(line, input::trim)
}

fn is_private(text: &str) -> bool {
    let marks = ["age-secret-key-", "age-plugin-", "private key"];
    let mut lines = text.lines().filter(|line| !line.starts_with('#'));
    lines.any(|line| marks.iter().any(|mark| line.contains(mark)))
}

fn is_foreign(line: &str) -> bool {
    let prefixes = ["ssh-", "sk-", "ecdsa-", "-----begin"];
    line.contains(' ') && prefixes.iter().any(|prefix| line.starts_with(prefix))
}

fn is_plugin(prefix: &str) -> bool {
    prefix.starts_with("age1")
}

/// Returns whether a private key can have this X25519 recipient. The age crate panics on a point of
/// small order. RFC 7748 §5 ignores the highest bit, which would give a key a second spelling.
fn is_sound(line: &str) -> bool {
    let decoded = bech32::decode(line).ok();
    let point = decoded.and_then(|(_, bytes)| <[u8; 32]>::try_from(bytes).ok());
    point.is_some_and(|point @ [.., last]| last < 0x80 && seal_to(&point, b"", b"").is_ok())
}
