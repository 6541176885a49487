//! The supported algorithms and hashes, by their names in CNG.

use strongroom_crypto::hash;
use strongroom_crypto::signature::Curve;
use strongroom_key_protocol::mechanism as ckm;
use windows_sys::Win32::Security::Cryptography::{
    BCRYPT_ECDSA_PUBLIC_P256_MAGIC, BCRYPT_ECDSA_PUBLIC_P384_MAGIC, BCRYPT_ECDSA_PUBLIC_P521_MAGIC,
    BCRYPT_RSAPUBLIC_MAGIC, NCRYPT_ALLOW_DECRYPT_FLAG, NCRYPT_ALLOW_KEY_AGREEMENT_FLAG,
    NCRYPT_ALLOW_SIGNING_FLAG,
};

use crate::error::{Error, Result};

pub(crate) static ALGORITHMS: [Algorithm; 4] = [
    Algorithm {
        name: "RSA",
        group: "RSA",
        curve: None,
        blob_type: "RSAPUBLICBLOB",
        blob_magic: BCRYPT_RSAPUBLIC_MAGIC,
        bits_min: 2048,
        bits_max: 4096,
        bits_step: 256,
        usages: NCRYPT_ALLOW_SIGNING_FLAG | NCRYPT_ALLOW_DECRYPT_FLAG,
    },
    Algorithm::ecdsa(
        "ECDSA_P256",
        Curve::P256,
        256,
        BCRYPT_ECDSA_PUBLIC_P256_MAGIC,
    ),
    Algorithm::ecdsa(
        "ECDSA_P384",
        Curve::P384,
        384,
        BCRYPT_ECDSA_PUBLIC_P384_MAGIC,
    ),
    Algorithm::ecdsa(
        "ECDSA_P521",
        Curve::P521,
        521,
        BCRYPT_ECDSA_PUBLIC_P521_MAGIC,
    ),
];

#[derive(PartialEq)]
pub(crate) struct Algorithm {
    pub(crate) name: &'static str,
    pub(crate) group: &'static str,
    /// `None` for RSA.
    pub(crate) curve: Option<Curve>,
    pub(crate) blob_type: &'static str,
    pub(crate) blob_magic: u32,
    /// Also the default.
    pub(crate) bits_min: u32,
    pub(crate) bits_max: u32,
    pub(crate) bits_step: u32,
    /// The usages that such a key can have in the HSM.
    pub(crate) usages: u32,
}

impl Algorithm {
    const fn ecdsa(name: &'static str, curve: Curve, bits: u32, blob_magic: u32) -> Self {
        Self {
            name,
            group: "ECDSA",
            curve: Some(curve),
            blob_type: "ECCPUBLICBLOB",
            blob_magic,
            bits_min: bits,
            bits_max: bits,
            bits_step: 0,
            usages: NCRYPT_ALLOW_SIGNING_FLAG | NCRYPT_ALLOW_KEY_AGREEMENT_FLAG,
        }
    }

    pub(crate) fn named(name: &str) -> Result<&'static Self> {
        ALGORITHMS
            .iter()
            .find(|algorithm| algorithm.name.eq_ignore_ascii_case(name))
            .ok_or(Error::unsupported(
                "use RSA, ECDSA_P256, ECDSA_P384 or ECDSA_P521",
            ))
    }

    pub(crate) fn can_generate(&self, bits: u32) -> bool {
        (self.bits_min..=self.bits_max).contains(&bits)
            && (bits - self.bits_min).is_multiple_of(self.bits_step)
    }

    pub(crate) fn signature_bytes(&self, bits: u32) -> u32 {
        match self.curve {
            None => bits.div_ceil(8),
            Some(_) => 2 * bits.div_ceil(8),
        }
    }
}

/// A hash, as the HSM and the local verification identify it.
#[derive(Clone, Copy)]
pub(crate) struct Hash {
    pub(crate) remote: ckm::Hash,
    pub(crate) local: hash::Hash,
}

impl Hash {
    pub(crate) fn named(name: &str) -> Result<Self> {
        let (remote, local) = match name.to_ascii_uppercase().as_str() {
            "SHA1" => (ckm::Hash::Sha1, hash::Hash::Sha1),
            "SHA256" => (ckm::Hash::Sha256, hash::Hash::Sha256),
            "SHA384" => (ckm::Hash::Sha384, hash::Hash::Sha384),
            "SHA512" => (ckm::Hash::Sha512, hash::Hash::Sha512),
            _ => {
                let cause = format!("use SHA1, SHA256, SHA384 or SHA512 instead of {name:?}");
                return Err(Error::unsupported(cause));
            }
        };
        Ok(Self { remote, local })
    }
}

/// A signature scheme.
#[derive(Clone, Copy)]
pub(crate) enum Scheme {
    Ecdsa(Curve),
    /// Without a hash, the input is padded as it is.
    Pkcs1(Option<Hash>),
    Pss {
        hash: Hash,
        salt: u16,
    },
}

impl Scheme {
    /// Returns the mechanism that signs a digest, and its parameter.
    pub(crate) fn mechanism(self) -> Result<(u32, ckm::Parameter<'static>)> {
        let (family, hash, parameter) = match self {
            Self::Ecdsa(_) => return Ok((ckm::ECDSA, ckm::Parameter::None)),
            Self::Pkcs1(None) => return Ok((ckm::RSA_PKCS, ckm::Parameter::None)),
            Self::Pkcs1(Some(hash)) => (ckm::Family::RsaPkcs, hash.remote, ckm::Parameter::None),
            Self::Pss { hash, salt } => {
                let (hash, mask) = (hash.remote, hash.remote);
                (
                    ckm::Family::RsaPss,
                    hash,
                    ckm::Parameter::Pss { hash, mask, salt },
                )
            }
        };
        ckm::TABLE
            .iter()
            .find(|mechanism| mechanism.family == family && mechanism.hash == Some(hash))
            .map(|mechanism| (mechanism.number, parameter))
            .ok_or(Error::unsupported("the HSM has no such mechanism"))
    }

    pub(crate) fn check_digest(self, digest: &[u8]) -> Result<()> {
        /// The modulus of the largest key.
        const UNHASHED_BYTES_MAX: usize = 512;
        let fits = match self {
            Self::Ecdsa(_) => (1..=ckm::Hash::Sha512.bytes()).contains(&digest.len()),
            Self::Pkcs1(None) => (1..=UNHASHED_BYTES_MAX).contains(&digest.len()),
            Self::Pkcs1(Some(hash)) | Self::Pss { hash, .. } => digest.len() == hash.remote.bytes(),
        };
        fits.then_some(())
            .ok_or(Error::invalid("the digest has the wrong length"))
    }
}
