//! Verifies a signature with a public key from a file, without a server.

use std::io::Read;
use std::path::Path;

use strongroom_base::{FileFault, pem, saved};
use strongroom_crypto::signature::{self, Hash, Input, RsaPadding, Scheme};
use strongroom_crypto::sm2::Sm2PublicKey;

use super::message::{ED25519, ED25519_PH, Message};
use crate::{BoxError, files, input};

const FILE_BYTES_MAX: usize = 64 << 10;

pub(super) struct PublicKey {
    spki: Vec<u8>,
    /// By their names in KMS. SM2 has no scheme.
    algorithms: Vec<(String, Option<Scheme>)>,
}

impl PublicKey {
    /// Reads PEM, DER, or the base64 that the AWS CLI prints.
    pub(super) fn read(path: &Path) -> Result<Self, BoxError> {
        let bytes = files::read_secret(path, "--public-key", FILE_BYTES_MAX)?;
        let spki = match saved::decode(bytes.expose()) {
            Ok(text) => decode(text.expose()).map_err(|reason| FileFault::new(path, reason))?,
            Err(_) => bytes.expose().clone(),
        };
        let algorithms = match signature::usual_scheme(&spki) {
            Some(usual) => related(usual)
                .into_iter()
                .map(|scheme| (name(scheme), Some(scheme)))
                .collect(),
            None if Sm2PublicKey::from_spki(&spki).is_ok() => vec![("SM2DSA".to_owned(), None)],
            None => {
                let reason =
                    "expected a public key for signatures, as from `strongroom key public`";
                return Err(FileFault::new(path, reason).into());
            }
        };
        Ok(Self { spki, algorithms })
    }

    pub(super) fn message(
        &self,
        requested: Option<&str>,
        input: &mut impl Read,
    ) -> Result<Message, BoxError> {
        let offered: Vec<_> = self
            .algorithms
            .iter()
            .map(|(name, _)| name.as_str())
            .collect();
        Message::read(&self.spki, &offered, requested, input)
    }

    pub(super) fn accepts(&self, message: &Message, signature: &[u8]) -> bool {
        let (spki, bytes) = (&self.spki, message.bytes.as_slice());
        let Some((_, scheme)) = self
            .algorithms
            .iter()
            .find(|(name, _)| *name == message.algorithm)
        else {
            return false;
        };
        match *scheme {
            Some(Scheme::Ed25519) => {
                signature::verify(Scheme::Ed25519, spki, Input::Message(bytes), signature).is_ok()
            }
            Some(Scheme::Ed25519Ph) => bytes.try_into().is_ok_and(|digest| {
                signature::verify_ed25519_digest(spki, digest, signature).is_ok()
            }),
            Some(scheme) => {
                signature::verify(scheme, spki, Input::Digest(bytes), signature).is_ok()
            }
            None => match (Sm2PublicKey::from_spki(spki), bytes.try_into()) {
                (Ok(key), Ok(digest)) => key.verify_digest(digest, signature).is_ok(),
                _ => false,
            },
        }
    }
}

/// Decodes one key in PEM or base64. The result is empty if `text` is neither.
fn decode(text: &str) -> Result<Vec<u8>, &'static str> {
    let keys = pem::contents(text, pem::Kind::PublicKey).map_err(pem::Error::reason)?;
    match keys.as_slice() {
        [] => Ok(input::standard_base64(text).unwrap_or_default()),
        [only] => Ok(only.clone()),
        _ => Err("it has several keys; keep one"),
    }
}

/// Returns all schemes that KMS offers for a key.
fn related(usual: Scheme) -> Vec<Scheme> {
    match usual {
        Scheme::Rsa(..) => [RsaPadding::Pkcs1, RsaPadding::Pss]
            .map(|padding| {
                [Hash::Sha256, Hash::Sha384, Hash::Sha512].map(|hash| Scheme::Rsa(padding, hash))
            })
            .concat(),
        Scheme::Ed25519 => vec![usual, Scheme::Ed25519Ph],
        _ => vec![usual],
    }
}

fn name(scheme: Scheme) -> String {
    let with_hash = |start, hash: Hash| format!("{start}_SHA_{}", 8 * hash.bytes());
    match scheme {
        Scheme::Rsa(RsaPadding::Pkcs1, hash) => with_hash("RSASSA_PKCS1_V1_5", hash),
        Scheme::Rsa(RsaPadding::Pss, hash) => with_hash("RSASSA_PSS", hash),
        Scheme::Ecdsa(_, hash) => with_hash("ECDSA", hash),
        Scheme::Ed25519 => ED25519.to_owned(),
        Scheme::Ed25519Ph => ED25519_PH.to_owned(),
        Scheme::MlDsa(_) => "ML_DSA_SHAKE_256".to_owned(),
    }
}
