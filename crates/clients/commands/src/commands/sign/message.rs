//! Turns a file of any size into the Message of Sign and Verify, so that the signature is the
//! standard one over the whole file.

use std::io::{self, Read};

use strongroom_crypto::der::subject_public_key;
use strongroom_crypto::hash::{Hash, Hasher};
use strongroom_crypto::signature::MlDsaHasher;
use strongroom_crypto::sm2::{Sm2Hasher, Sm2PublicKey};

use crate::BoxError;

/// KMS API, Sign: the longest Message.
const RAW_BYTES_MAX: usize = 4096;
const PIECE_BYTES: u64 = 256 << 10;
pub(super) const ED25519: &str = "ED25519_SHA_512";
pub(super) const ED25519_PH: &str = "ED25519_PH_SHA_512";
/// What OpenSSL verifies without options. The other key specs have one algorithm.
const PREFERRED: [&str; 2] = ["RSASSA_PKCS1_V1_5_SHA_256", ED25519];
const INVALID_KEY: &str = "the server returned an invalid public key";

pub(super) struct Message {
    pub(super) algorithm: String,
    /// The MessageType.
    pub(super) kind: &'static str,
    pub(super) bytes: Vec<u8>,
}

impl Message {
    /// Reads all of `input` for the public key `spki`, which has the algorithms `offered`.
    pub(super) fn read(
        spki: &[u8],
        offered: &[&str],
        requested: Option<&str>,
        input: &mut impl Read,
    ) -> Result<Self, BoxError> {
        let mut algorithm = choose(offered, requested)?;
        let mut start = Vec::new();
        input
            .take(RAW_BYTES_MAX as u64 + 1)
            .read_to_end(&mut start)?;
        if algorithm == ED25519 && !(1..=RAW_BYTES_MAX).contains(&start.len()) {
            if requested.is_some() {
                return Err(format!(
                    "{ED25519} takes 1 to {RAW_BYTES_MAX} bytes; use {ED25519_PH}"
                )
                .into());
            }
            algorithm = ED25519_PH;
        }
        let input = start.as_slice().chain(input);
        let (kind, bytes) = match algorithm {
            ED25519 => ("RAW", start),
            // With DIGEST, KMS would hash the digest again.
            ED25519_PH => ("PRE_HASH", digest(Hash::Sha512, input)?),
            "ML_DSA_SHAKE_256" => {
                let mut hasher =
                    MlDsaHasher::new(subject_public_key(spki).map_err(|_| INVALID_KEY)?);
                for_each_piece(input, |piece| hasher.update(piece))?;
                ("EXTERNAL_MU", hasher.finish().to_vec())
            }
            "SM2DSA" => {
                let mut hasher =
                    Sm2Hasher::new(&Sm2PublicKey::from_spki(spki).map_err(|_| INVALID_KEY)?);
                for_each_piece(input, |piece| hasher.update(piece))?;
                ("DIGEST", hasher.finish().to_vec())
            }
            _ if algorithm.ends_with("_SHA_256") => ("DIGEST", digest(Hash::Sha256, input)?),
            _ if algorithm.ends_with("_SHA_384") => ("DIGEST", digest(Hash::Sha384, input)?),
            _ if algorithm.ends_with("_SHA_512") => ("DIGEST", digest(Hash::Sha512, input)?),
            _ => return Err("this command does not know the key's algorithm; upgrade it".into()),
        };
        Ok(Self {
            algorithm: algorithm.to_owned(),
            kind,
            bytes,
        })
    }
}

fn choose<'a>(offered: &[&'a str], requested: Option<&'a str>) -> Result<&'a str, BoxError> {
    let first = offered
        .first()
        .ok_or("the key cannot sign; it needs the usage SIGN_VERIFY")?;
    match requested {
        Some(name) if offered.contains(&name) => Ok(name),
        Some(_) => Err(format!("--algorithm must be one of {}", offered.join(", ")).into()),
        None => Ok(PREFERRED
            .into_iter()
            .find(|name| offered.contains(name))
            .unwrap_or(first)),
    }
}

fn digest(hash: Hash, input: impl Read) -> io::Result<Vec<u8>> {
    let mut hasher = Hasher::new(hash);
    for_each_piece(input, |piece| hasher.update(piece))?;
    Ok(hasher.finish())
}

fn for_each_piece(mut input: impl Read, mut consume: impl FnMut(&[u8])) -> io::Result<()> {
    let mut piece = Vec::new();
    while input.by_ref().take(PIECE_BYTES).read_to_end(&mut piece)? > 0 {
        consume(&piece);
        piece.clear();
    }
    Ok(())
}
