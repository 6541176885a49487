//! Signature algorithms, and the signed envelope that certificates, requests and CRLs share.

use der::asn1::{Any, AnyRef, BitStringRef, ObjectIdentifier};
use der::oid::db::{rfc5912, rfc8410};
use der::{Decode, Encode, Sequence};
use strongroom_aws::acm_pca::SigningAlgorithm;
use strongroom_crypto::hash;
use strongroom_crypto::signature::{self, Hash, Input, RsaPadding, Scheme};
use x509_cert::{AlgorithmIdentifier, SubjectPublicKeyInfo};

use crate::error::Error;
use crate::public_key::KeyType;

const HASHES: [Hash; 3] = [Hash::Sha256, Hash::Sha384, Hash::Sha512];

/// An algorithm with which a CA signs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SignatureAlgorithm {
    /// ECDSA.
    Ecdsa(Hash),
    /// RSASSA-PKCS1-v1_5.
    Pkcs1(Hash),
    /// RSASSA-PSS with MGF1 of the same hash, and a salt as long as the digest.
    Pss(Hash),
}

/// A certificate, request or CRL that awaits its signature.
pub struct Unsigned {
    content: Vec<u8>,
    algorithm: SignatureAlgorithm,
}

/// RFC 5280 §4.1.1. The content stays undecoded, so that it is verified exactly as it was sent.
#[derive(Sequence)]
pub(crate) struct Signed<'s> {
    pub content: AnyRef<'s>,
    algorithm: AlgorithmIdentifier,
    signature: BitStringRef<'s>,
}

/// The reason why a signature is not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SignatureError {
    UnsupportedAlgorithm,
    Invalid,
}

/// RFC 4055 §3.1: RSASSA-PSS-params, without the defaults that select SHA-1.
#[derive(Sequence)]
struct PssParameters {
    #[asn1(context_specific = "0")]
    hash: AlgorithmIdentifier,
    #[asn1(context_specific = "1")]
    mask_generation: AlgorithmIdentifier,
    #[asn1(context_specific = "2")]
    salt_length: u8,
}

impl SignatureAlgorithm {
    /// Returns the algorithm that the API names.
    ///
    /// # Errors
    /// [`Error::Argument`] if it is unsupported, or does not suit a key of type `key`.
    pub fn new(name: SigningAlgorithm, key: KeyType) -> Result<Self, Error> {
        use KeyType::{Ec, Rsa};
        use SigningAlgorithm as Name;
        Ok(match (name, key) {
            (Name::Sha256WithEcdsa, Ec(_)) => Self::Ecdsa(Hash::Sha256),
            (Name::Sha384WithEcdsa, Ec(_)) => Self::Ecdsa(Hash::Sha384),
            (Name::Sha512WithEcdsa, Ec(_)) => Self::Ecdsa(Hash::Sha512),
            (Name::Sha256WithRsa, Rsa(_)) => Self::Pkcs1(Hash::Sha256),
            (Name::Sha384WithRsa, Rsa(_)) => Self::Pkcs1(Hash::Sha384),
            (Name::Sha512WithRsa, Rsa(_)) => Self::Pkcs1(Hash::Sha512),
            (Name::Sha256WithRsaPss, Rsa(_)) => Self::Pss(Hash::Sha256),
            (Name::Sha384WithRsaPss, Rsa(_)) => Self::Pss(Hash::Sha384),
            (Name::Sha512WithRsaPss, Rsa(_)) => Self::Pss(Hash::Sha512),
            _ => {
                let family = if let Rsa(_) = key { "RSA" } else { "ECDSA" };
                return Err(Error::argument(format!(
                    "The signing algorithm {} does not suit the CA's key. Use one such as \
                     SHA256WITH{family}.",
                    name.as_str()
                )));
            }
        })
    }

    pub(crate) fn identifier(self) -> der::Result<AlgorithmIdentifier> {
        let parameters = match self {
            Self::Ecdsa(_) => None,
            Self::Pkcs1(_) => Some(Any::null()),
            Self::Pss(hash) => Some(pss_parameters(hash)?),
        };
        let oid = self.oid();
        Ok(AlgorithmIdentifier { oid, parameters })
    }

    fn oid(self) -> ObjectIdentifier {
        match self {
            Self::Ecdsa(Hash::Sha256) => rfc5912::ECDSA_WITH_SHA_256,
            Self::Ecdsa(Hash::Sha384) => rfc5912::ECDSA_WITH_SHA_384,
            Self::Ecdsa(Hash::Sha512) => rfc5912::ECDSA_WITH_SHA_512,
            Self::Pkcs1(Hash::Sha256) => rfc5912::SHA_256_WITH_RSA_ENCRYPTION,
            Self::Pkcs1(Hash::Sha384) => rfc5912::SHA_384_WITH_RSA_ENCRYPTION,
            Self::Pkcs1(Hash::Sha512) => rfc5912::SHA_512_WITH_RSA_ENCRYPTION,
            Self::Pss(_) => rfc5912::ID_RSASSA_PSS,
        }
    }
}

impl Unsigned {
    pub(crate) fn new(content: &impl Encode, algorithm: SignatureAlgorithm) -> der::Result<Self> {
        let content = content.to_der()?;
        Ok(Self { content, algorithm })
    }

    /// Returns the algorithm to sign with.
    pub fn algorithm(&self) -> SignatureAlgorithm {
        self.algorithm
    }

    /// Returns the size of the content.
    pub(crate) fn bytes(&self) -> usize {
        self.content.len()
    }

    /// Returns the digest to sign.
    pub fn digest(&self) -> Vec<u8> {
        use SignatureAlgorithm::{Ecdsa, Pkcs1, Pss};
        let (Ecdsa(hash) | Pkcs1(hash) | Pss(hash)) = self.algorithm;
        digest(hash, &self.content)
    }

    /// Returns the signed structure in DER.
    ///
    /// # Errors
    /// If it is too long for DER.
    pub fn with_signature(&self, signature: &[u8]) -> Result<Vec<u8>, Error> {
        let signed = Signed {
            content: AnyRef::from_der(&self.content)?,
            algorithm: self.algorithm.identifier()?,
            signature: BitStringRef::from_bytes(signature)?,
        };
        Ok(signed.to_der()?)
    }
}

impl Signed<'_> {
    pub(crate) fn verify(&self, key: &SubjectPublicKeyInfo) -> Result<(), SignatureError> {
        let scheme = KeyType::of(key).and_then(|key| self.scheme(key));
        let scheme = scheme.ok_or(SignatureError::UnsupportedAlgorithm)?;
        let verify = || {
            let (key, content) = (key.to_der().ok()?, self.content.to_der().ok()?);
            let signature = self.signature.as_bytes()?;
            signature::verify(scheme, &key, Input::Message(&content), signature).ok()
        };
        verify().ok_or(SignatureError::Invalid)
    }

    fn scheme(&self, key: KeyType) -> Option<Scheme> {
        let oid = self.algorithm.oid;
        HASHES.into_iter().find_map(|hash| match key {
            KeyType::Ed25519 => (oid == rfc8410::ID_ED_25519).then_some(Scheme::Ed25519),
            KeyType::Ec(curve) => {
                (oid == SignatureAlgorithm::Ecdsa(hash).oid()).then_some(Scheme::Ecdsa(curve, hash))
            }
            KeyType::Rsa(_) if oid == SignatureAlgorithm::Pkcs1(hash).oid() => {
                Some(Scheme::Rsa(RsaPadding::Pkcs1, hash))
            }
            KeyType::Rsa(_) => self
                .is_pss(hash)
                .then_some(Scheme::Rsa(RsaPadding::Pss, hash)),
        })
    }

    /// Verification fails later unless the mask generation function uses the same hash.
    fn is_pss(&self, hash: Hash) -> bool {
        let parameters = self.algorithm.parameters.as_ref();
        let parameters = parameters.and_then(|any| any.decode_as::<PssParameters>().ok());
        self.algorithm.oid == rfc5912::ID_RSASSA_PSS
            && parameters.is_some_and(|parameters| {
                parameters.hash.oid == hash_oid(hash)
                    && usize::from(parameters.salt_length) == hash.bytes()
            })
    }
}

pub(crate) fn digest(hash: Hash, message: &[u8]) -> Vec<u8> {
    let hash = match hash {
        Hash::Sha256 => hash::Hash::Sha256,
        Hash::Sha384 => hash::Hash::Sha384,
        Hash::Sha512 => hash::Hash::Sha512,
    };
    hash.digest(message)
}

fn hash_oid(hash: Hash) -> ObjectIdentifier {
    match hash {
        Hash::Sha256 => rfc5912::ID_SHA_256,
        Hash::Sha384 => rfc5912::ID_SHA_384,
        Hash::Sha512 => rfc5912::ID_SHA_512,
    }
}

fn pss_parameters(hash: Hash) -> der::Result<Any> {
    let identifier = AlgorithmIdentifier {
        oid: hash_oid(hash),
        parameters: Some(Any::null()),
    };
    Any::encode_from(&PssParameters {
        mask_generation: AlgorithmIdentifier {
            oid: rfc5912::ID_MGF_1,
            parameters: Some(Any::encode_from(&identifier)?),
        },
        hash: identifier,
        salt_length: u8::try_from(hash.bytes()).unwrap_or(u8::MAX),
    })
}
