//! `key generate-symmetric` and `key generate-asymmetric-pair`.

use clap::ValueEnum;
use clap::builder::PossibleValuesParser;
use serde::Serialize;
use strongroom_key_protocol::application as api;
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes, class};
use strongroom_key_protocol::mechanism::{self as ckm, Parameter};

use super::ids;
use super::sharing::{self, PrivateKeySharing, Sharing};
use crate::attributes::CURVES;
use crate::key_info::{Key, OneKey};
use crate::response::{CommandError, CommandResult, Response};
use crate::session::Session;
use crate::template::{self, Setting};

/// The only supported RSA public exponent.
const PUBLIC_EXPONENT: u64 = 65_537;
/// PKCS#11 3.0 §6.3.3: a PrintableString with the name of the curve.
const EDWARDS25519: &[u8] = b"\x13\x0cedwards25519";

#[derive(clap::Subcommand)]
pub(crate) enum Symmetric {
    /// Generate an AES key
    Aes(Secret),
    /// Generate a generic secret, for HMAC or key derivation
    GenericSecret(Secret),
}

#[derive(clap::Args)]
pub(crate) struct Secret {
    /// A label for the key
    #[arg(long)]
    label: String,
    /// The key length: 16, 24 or 32 for AES, and 1 to 800 for a generic secret
    #[arg(long)]
    key_length_bytes: u64,
    /// Create a session key, which is deleted when the session ends
    #[arg(long)]
    session: bool,
    /// Attributes of the key, such as encrypt=true decrypt=true
    #[arg(long, num_args = 1.., value_name = "NAME=VALUE")]
    attributes: Vec<Setting>,
    #[command(flatten)]
    sharing: Sharing,
}

#[derive(clap::Subcommand)]
pub(crate) enum Pair {
    /// Generate an RSA key pair
    Rsa {
        #[command(flatten)]
        pair: PairArguments,
        /// The length of the modulus: 2048 to 4096, in steps of 256
        #[arg(long)]
        modulus_size_bits: u64,
        /// The public exponent: 65537
        #[arg(long)]
        public_exponent: u64,
    },
    /// Generate an elliptic curve key pair
    Ec {
        #[command(flatten)]
        pair: PairArguments,
        /// The curve
        #[arg(long, value_parser = PossibleValuesParser::new(CURVES.iter().map(|(name, _)| *name)))]
        curve: String,
    },
    /// Generate a post-quantum ML-DSA key pair
    MlDsa {
        #[command(flatten)]
        pair: PairArguments,
        /// The parameter set
        #[arg(long, value_enum)]
        mldsa_algorithm: MlDsa,
    },
}

/// The arguments that all key pair types share.
#[derive(clap::Args)]
pub(crate) struct PairArguments {
    /// A label for the public key
    #[arg(long)]
    public_label: String,
    /// A label for the private key
    #[arg(long)]
    private_label: String,
    /// Create session keys, which are deleted when the session ends
    #[arg(long)]
    session: bool,
    /// Attributes of the public key, such as verify=true
    #[arg(long, num_args = 1.., value_name = "NAME=VALUE")]
    public_attributes: Vec<Setting>,
    /// Attributes of the private key, such as sign=true
    #[arg(long, num_args = 1.., value_name = "NAME=VALUE")]
    private_attributes: Vec<Setting>,
    #[command(flatten)]
    sharing: PrivateKeySharing,
}

/// The parameter sets of ML-DSA.
#[derive(Clone, Copy, ValueEnum)]
pub(crate) enum MlDsa {
    #[value(name = "ML-DSA-44")]
    MlDsa44,
    #[value(name = "ML-DSA-65")]
    MlDsa65,
    #[value(name = "ML-DSA-87")]
    MlDsa87,
}

impl MlDsa {
    /// Returns the `CKP_ML_DSA_*` value.
    fn parameter_set(self) -> u64 {
        match self {
            Self::MlDsa44 => 1,
            Self::MlDsa65 => 2,
            Self::MlDsa87 => 3,
        }
    }
}

/// The arguments of `key generate`, a command from older tutorials.
#[derive(clap::Args)]
pub(crate) struct Generate {
    /// The key type and length
    #[arg(long, value_enum, ignore_case = true)]
    algorithm: Aes,
    /// A label for the key; defaults to the name of the algorithm
    #[arg(long)]
    label: Option<String>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Aes {
    #[value(name = "AES_256")]
    Aes256,
    #[value(name = "AES_192")]
    Aes192,
    #[value(name = "AES_128")]
    Aes128,
}

impl Generate {
    /// Generates a key that can encrypt and decrypt, as the next steps of those tutorials require.
    pub(super) fn run(&self, session: &mut Session) -> CommandResult {
        let (key_length_bytes, default_label) = match self.algorithm {
            Aes::Aes256 => (32, "AES_256"),
            Aes::Aes192 => (24, "AES_192"),
            Aes::Aes128 => (16, "AES_128"),
        };
        let secret = Secret {
            label: self
                .label
                .clone()
                .unwrap_or_else(|| default_label.to_owned()),
            key_length_bytes,
            session: false,
            attributes: ["encrypt", "decrypt"].map(Setting::enabled).into(),
            sharing: Sharing::default(),
        };
        secret.generate(session, ckm::AES_KEY_GEN)
    }
}

#[derive(Serialize)]
struct KeyPair {
    public_key: Key,
    private_key: Key,
}

impl Symmetric {
    pub(super) fn run(&self, session: &mut Session) -> CommandResult {
        match self {
            Self::Aes(secret) => secret.generate(session, ckm::AES_KEY_GEN),
            Self::GenericSecret(secret) => secret.generate(session, ckm::GENERIC_SECRET_KEY_GEN),
        }
    }
}

impl Secret {
    fn generate(&self, session: &mut Session, mechanism: u32) -> CommandResult {
        let (label, settings) = (&self.label, &self.attributes);
        let mut template = template::new_key(class::SECRET_KEY, label, self.session, settings)?;
        template.set_number(cka::VALUE_LEN, self.key_length_bytes);
        self.sharing.add_to(&mut template)?;
        let connection = session.crypto_user()?;
        sharing::check(connection, &template)?;
        let created = connection.call(&api::GenerateKey {
            mechanism,
            parameter: Parameter::None,
            template: Attributes::from_encoded(&template.encode()),
        })?;
        Response::success(&OneKey {
            key: Key::detailed(connection, &created)?,
        })
    }
}

impl Pair {
    pub(super) fn run(&self, session: &mut Session) -> CommandResult {
        match self {
            Self::Rsa {
                pair,
                modulus_size_bits,
                public_exponent,
            } => {
                if *public_exponent != PUBLIC_EXPONENT {
                    return Err(CommandError::new(format!(
                        "The public exponent must be {PUBLIC_EXPONENT}"
                    )));
                }
                pair.generate(session, ckm::RSA_PKCS_KEY_PAIR_GEN, |public| {
                    public.set_number(cka::MODULUS_BITS, *modulus_size_bits);
                    public.set(cka::PUBLIC_EXPONENT, [1, 0, 1]);
                })
            }
            Self::Ec { pair, curve } => {
                let found = CURVES.iter().find(|(name, _)| name == curve);
                let (mechanism, parameters) = match found.and_then(|(_, curve)| *curve) {
                    Some(curve) => (ckm::EC_KEY_PAIR_GEN, curve.parameters()),
                    None => (ckm::EC_EDWARDS_KEY_PAIR_GEN, EDWARDS25519),
                };
                pair.generate(session, mechanism, |public| {
                    public.set(cka::EC_PARAMS, parameters);
                })
            }
            Self::MlDsa {
                pair,
                mldsa_algorithm,
            } => pair.generate(session, ckm::ML_DSA_KEY_PAIR_GEN, |public| {
                public.set_number(cka::PARAMETER_SET, mldsa_algorithm.parameter_set());
            }),
        }
    }
}

impl PairArguments {
    /// Generates a key pair. `set_parameters` adds the size or curve to the public key's template.
    fn generate(
        &self,
        session: &mut Session,
        mechanism: u32,
        set_parameters: impl FnOnce(&mut AttributeSet),
    ) -> CommandResult {
        let template =
            |class, label, settings| template::new_key(class, label, self.session, settings);
        let mut public = template(
            class::PUBLIC_KEY,
            &self.public_label,
            &self.public_attributes,
        )?;
        set_parameters(&mut public);
        let mut private = template(
            class::PRIVATE_KEY,
            &self.private_label,
            &self.private_attributes,
        )?;
        ids::assign(&mut public, &mut private);
        self.sharing.add_to(&mut private)?;
        let connection = session.crypto_user()?;
        sharing::check(connection, &private)?;
        let created = connection.call(&api::GenerateKeyPair {
            mechanism,
            parameter: Parameter::None,
            public: Attributes::from_encoded(&public.encode()),
            private: Attributes::from_encoded(&private.encode()),
        })?;
        Response::success(&KeyPair {
            public_key: Key::detailed(connection, &created.public)?,
            private_key: Key::detailed(connection, &created.private)?,
        })
    }
}
