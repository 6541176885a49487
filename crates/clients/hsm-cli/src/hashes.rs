//! Hash and mask generation functions as command-line values.

use clap::ValueEnum;
use strongroom_crypto::hash;
use strongroom_key_protocol::mechanism;

/// A hash function.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Hash {
    Sha1,
    Sha224,
    Sha256,
    Sha384,
    Sha512,
}

/// A mask generation function (RFC 8017 §B.2.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Mgf {
    #[value(name = "mgf1-sha1")]
    Sha1,
    #[value(name = "mgf1-sha224")]
    Sha224,
    #[value(name = "mgf1-sha256")]
    Sha256,
    #[value(name = "mgf1-sha384")]
    Sha384,
    #[value(name = "mgf1-sha512")]
    Sha512,
}

impl From<Mgf> for Hash {
    fn from(mask: Mgf) -> Self {
        match mask {
            Mgf::Sha1 => Self::Sha1,
            Mgf::Sha224 => Self::Sha224,
            Mgf::Sha256 => Self::Sha256,
            Mgf::Sha384 => Self::Sha384,
            Mgf::Sha512 => Self::Sha512,
        }
    }
}

impl From<Hash> for mechanism::Hash {
    fn from(hash: Hash) -> Self {
        match hash {
            Hash::Sha1 => Self::Sha1,
            Hash::Sha224 => Self::Sha224,
            Hash::Sha256 => Self::Sha256,
            Hash::Sha384 => Self::Sha384,
            Hash::Sha512 => Self::Sha512,
        }
    }
}

impl From<Hash> for hash::Hash {
    fn from(hash: Hash) -> Self {
        match hash {
            Hash::Sha1 => Self::Sha1,
            Hash::Sha224 => Self::Sha224,
            Hash::Sha256 => Self::Sha256,
            Hash::Sha384 => Self::Sha384,
            Hash::Sha512 => Self::Sha512,
        }
    }
}
