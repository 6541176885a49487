//! `crypto`: signs in the HSM, and verifies locally with a public key from the HSM.

mod sign;
pub(super) mod verify;

use clap::ValueEnum;
use strongroom_crypto::hash;
use strongroom_key_protocol::mechanism::{self as ckm, Parameter};

use super::arguments::Data;
use super::filter::Condition;
use super::hashes::{Hash, Mgf};
use super::response::{CommandError, CommandResult};
use super::session::Session;

/// The maximum length of a message that is sent to the HSM unhashed.
const MESSAGE_BYTES_MAX: usize = 16_000;

#[derive(clap::Subcommand)]
pub(super) enum Command {
    /// Sign data with a private key
    #[command(subcommand)]
    Sign(Algorithm<sign::Signer>),
    /// Verify a signature with a public key
    #[command(subcommand)]
    Verify(Algorithm<verify::Verifier>),
}

/// A signature algorithm with its input. `A` holds the other arguments of the command.
#[derive(clap::Subcommand)]
pub(super) enum Algorithm<A: clap::Args> {
    /// ECDSA; the signature is the concatenation of r and s
    Ecdsa {
        #[command(flatten)]
        digest: DigestInput,
        #[command(flatten)]
        arguments: A,
    },
    /// RSASSA-PKCS1-v1_5
    RsaPkcs {
        #[command(flatten)]
        digest: DigestInput,
        #[command(flatten)]
        arguments: A,
    },
    /// RSASSA-PSS
    RsaPkcsPss {
        #[command(flatten)]
        digest: DigestInput,
        /// The mask generation function
        #[arg(long, value_enum)]
        mgf: Mgf,
        /// The length of the salt in bytes
        #[arg(long)]
        salt_length: u16,
        #[command(flatten)]
        arguments: A,
    },
    /// Ed25519, for messages of up to 16,000 bytes
    Ed25519 {
        #[command(flatten)]
        data: Data,
        #[command(flatten)]
        arguments: A,
    },
    /// Ed25519ph, which signs the SHA-512 digest of the message
    #[command(name = "ed25519ph")]
    Ed25519Ph {
        #[command(flatten)]
        data: Data,
        /// The type of the data
        #[arg(long, value_enum, default_value = "raw")]
        data_type: RawData,
        /// The hash function
        #[arg(long, value_enum, default_value = "sha512")]
        hash_function: Sha512,
        #[command(flatten)]
        arguments: A,
    },
    /// ML-DSA, for messages of up to 16,000 bytes
    MlDsa {
        #[command(flatten)]
        data: Data,
        /// The type of the data
        #[arg(long, value_enum)]
        data_type: MlDsaData,
        /// The hash function
        #[arg(long, value_enum)]
        hash_function: Shake256,
        #[command(flatten)]
        arguments: A,
    },
}

/// The input of an algorithm that signs a digest.
#[derive(clap::Args)]
pub(super) struct DigestInput {
    /// The hash function
    #[arg(long, value_enum)]
    hash_function: Hash,
    #[command(flatten)]
    data: Data,
    /// The type of the data
    #[arg(long, value_enum, default_value = "raw")]
    data_type: DataType,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum DataType {
    /// The message
    Raw,
    /// The digest of the message
    Digest,
}

#[derive(Clone, Copy, ValueEnum)]
pub(super) enum RawData {
    /// The message
    Raw,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum MlDsaData {
    /// The message
    Raw,
    /// The 64-byte value mu, computed from the message and the public key (FIPS 204 §6.2)
    ExternalMu,
}

#[derive(Clone, Copy, ValueEnum)]
pub(super) enum Sha512 {
    Sha512,
}

#[derive(Clone, Copy, ValueEnum)]
pub(super) enum Shake256 {
    Shake256,
}

/// Selects the key.
#[derive(clap::Args)]
pub(super) struct KeyFilter {
    /// Select the key by key-reference=0x…, or by one or more attr.NAME=VALUE
    #[arg(long, num_args = 1.., required = true, value_name = "FILTER")]
    key_filter: Vec<Condition>,
}

/// A signature mechanism with its parameters and input.
pub(super) struct SignatureRequest {
    pub(super) mechanism: u32,
    pub(super) parameter: Parameter<'static>,
    /// The digest if the mechanism includes a hash function, and the message otherwise.
    pub(super) input: Vec<u8>,
}

impl Command {
    pub(super) fn run(&self, session: &mut Session) -> CommandResult {
        match self {
            Self::Sign(algorithm) => {
                let (request, signer) = algorithm.read()?;
                signer.run(session, &request)
            }
            Self::Verify(algorithm) => {
                let (request, verifier) = algorithm.read()?;
                verifier.run(session, &request)
            }
        }
    }
}

impl<A: clap::Args> Algorithm<A> {
    fn read(&self) -> Result<(SignatureRequest, &A), CommandError> {
        let (mechanism, parameter, input, arguments) = match self {
            Self::Ecdsa { digest, arguments } => {
                let mechanism = ecdsa(digest.hash_function);
                (mechanism, Parameter::None, digest.read()?, arguments)
            }
            Self::RsaPkcs { digest, arguments } => {
                let mechanism = rsa_pkcs(digest.hash_function);
                (mechanism, Parameter::None, digest.read()?, arguments)
            }
            Self::RsaPkcsPss {
                digest,
                mgf,
                salt_length,
                arguments,
            } => {
                let parameter = Parameter::Pss {
                    hash: digest.hash_function.into(),
                    mask: Hash::from(*mgf).into(),
                    salt: *salt_length,
                };
                let mechanism = rsa_pss(digest.hash_function);
                (mechanism, parameter, digest.read()?, arguments)
            }
            Self::Ed25519 { data, arguments } => {
                (ckm::EDDSA, Parameter::None, message(data)?, arguments)
            }
            Self::Ed25519Ph {
                data, arguments, ..
            } => {
                let parameter = Parameter::Signature {
                    is_prehashed: true,
                    context: &[],
                };
                (ckm::EDDSA, parameter, message(data)?, arguments)
            }
            Self::MlDsa {
                data,
                data_type,
                arguments,
                ..
            } => {
                let parameter = Parameter::Signature {
                    is_prehashed: *data_type == MlDsaData::ExternalMu,
                    context: &[],
                };
                (ckm::ML_DSA, parameter, message(data)?, arguments)
            }
        };
        let request = SignatureRequest {
            mechanism,
            parameter,
            input,
        };
        Ok((request, arguments))
    }
}

fn message(data: &Data) -> Result<Vec<u8>, CommandError> {
    let message = data.read()?;
    match message.len() {
        0..=MESSAGE_BYTES_MAX => Ok(message),
        _ => Err(CommandError::new(format!(
            "The message must be at most {MESSAGE_BYTES_MAX} bytes long"
        ))),
    }
}

impl DigestInput {
    /// Returns the digest to sign.
    fn read(&self) -> Result<Vec<u8>, CommandError> {
        let (hash, data) = (hash::Hash::from(self.hash_function), self.data.read()?);
        match self.data_type {
            DataType::Raw => Ok(hash.digest(&data)),
            DataType::Digest if data.len() == hash.bytes() => Ok(data),
            DataType::Digest => Err(CommandError::new(format!(
                "The digest must be {} bytes long",
                hash.bytes()
            ))),
        }
    }
}

pub(super) fn ecdsa(hash: Hash) -> u32 {
    match hash {
        Hash::Sha1 => ckm::ECDSA_SHA1,
        Hash::Sha224 => ckm::ECDSA_SHA224,
        Hash::Sha256 => ckm::ECDSA_SHA256,
        Hash::Sha384 => ckm::ECDSA_SHA384,
        Hash::Sha512 => ckm::ECDSA_SHA512,
    }
}

pub(super) fn rsa_pkcs(hash: Hash) -> u32 {
    match hash {
        Hash::Sha1 => ckm::SHA1_RSA_PKCS,
        Hash::Sha224 => ckm::SHA224_RSA_PKCS,
        Hash::Sha256 => ckm::SHA256_RSA_PKCS,
        Hash::Sha384 => ckm::SHA384_RSA_PKCS,
        Hash::Sha512 => ckm::SHA512_RSA_PKCS,
    }
}

pub(super) fn rsa_pss(hash: Hash) -> u32 {
    match hash {
        Hash::Sha1 => ckm::SHA1_RSA_PKCS_PSS,
        Hash::Sha224 => ckm::SHA224_RSA_PKCS_PSS,
        Hash::Sha256 => ckm::SHA256_RSA_PKCS_PSS,
        Hash::Sha384 => ckm::SHA384_RSA_PKCS_PSS,
        Hash::Sha512 => ckm::SHA512_RSA_PKCS_PSS,
    }
}
