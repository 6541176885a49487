//! Generates, reads and exports private keys. Every buffer that holds one is wiped, and the slow
//! steps run on a thread that serves no connection.

use std::sync::LazyLock;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_aws::acm::KeyAlgorithm;
use strongroom_aws::pem;
use strongroom_base::{Env, Secret, saved};
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::threads::queue::{Queue, Resource};
use strongroom_core::threads::scope;
use strongroom_crypto::pkcs8::{self, KeyPair, Unusable};
use strongroom_crypto::signature::{Curve, EcKeyPair, RsaKeyPair, RsaKeySize};

use crate::acm::invalid;

/// Generates a key pair.
pub(super) async fn generate(algorithm: KeyAlgorithm) -> Result<KeyPair, Failure> {
    let size = match algorithm {
        KeyAlgorithm::Rsa1024 => return Err(Cause::Invariant("RSA_1024 was accepted").into()),
        KeyAlgorithm::Rsa2048 => RsaKeySize::Rsa2048,
        KeyAlgorithm::Rsa3072 => RsaKeySize::Rsa3072,
        KeyAlgorithm::Rsa4096 => RsaKeySize::Rsa4096,
        KeyAlgorithm::EcPrime256v1 => return Ok(ec(Curve::P256)),
        KeyAlgorithm::EcSecp384r1 => return Ok(ec(Curve::P384)),
        KeyAlgorithm::EcSecp521r1 => return Ok(ec(Curve::P521)),
    };
    in_turn("generating a key pair", move || rsa(size)).await
}

/// Reads the only private key in `input`, which is PEM or DER. Errors: ValidationException.
pub(super) fn read(input: &[u8]) -> Result<KeyPair, Failure> {
    let pair = decode(input).and_then(|der| pkcs8::read(der.expose()));
    pair.map_err(|error| {
        let message = match error {
            Unusable::Encrypted => {
                "The private key is encrypted. Decrypt it first, for example with `openssl pkey`."
            }
            Unusable::Malformed => {
                "PrivateKey must be exactly one RSA or EC private key in PEM or DER. With the AWS \
                 CLI, pass the file as fileb://PATH."
            }
        };
        invalid(message).into()
    })
}

/// Returns `key` under `passphrase`, in PEM.
pub(super) async fn export(
    env: &Env,
    key: Secret<Vec<u8>>,
    passphrase: &Secret<Vec<u8>>,
) -> Result<String, Failure> {
    let (salt, iv) = (env.random_bytes::<16>(), env.random_bytes::<16>());
    let passphrase = Secret::new(passphrase.expose().clone());
    let encrypt = move || pkcs8::encrypt(key.expose(), passphrase.expose(), &salt, &iv);
    let der = in_turn("encrypting a private key", encrypt).await?;
    Ok(pem::encode("ENCRYPTED PRIVATE KEY", &der))
}

/// Runs `work` on a thread in the account's turn, so that a burst of calls leaves processors and
/// threads to the other services.
async fn in_turn<T: Send + 'static>(
    task: &'static str,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Failure> {
    static TURNS: LazyLock<Queue> = LazyLock::new(|| Queue::new(Resource::CertificateKeys));
    let done = TURNS.run_blocking(scope::party(), work).await?;
    done.map_err(|_| Cause::Task(task).into())
}

fn rsa(size: RsaKeySize) -> KeyPair {
    let pair = RsaKeyPair::generate(size);
    KeyPair {
        private: pair.to_pkcs8(),
        public: pair.public_spki(),
    }
}

fn ec(curve: Curve) -> KeyPair {
    let pair = EcKeyPair::generate(curve);
    KeyPair {
        private: pair.to_pkcs8(),
        public: pair.public_spki(),
    }
}

/// Returns the content of the block that has a private key, or `input` if it has no blocks. Other
/// blocks, such as EC PARAMETERS, are skipped.
fn decode(input: &[u8]) -> Result<Secret<Vec<u8>>, Unusable> {
    let Ok(mut text) = saved::decode(input) else {
        return Ok(Secret::new(input.to_vec()));
    };
    text.expose_mut()
        .retain(|letter| !letter.is_ascii_whitespace());
    let blocks = text.expose().split("-----BEGIN").skip(1);
    let blocks = blocks.filter_map(|block| block.split_once("-----"));
    let mut keys = blocks.filter(|(label, _)| label.ends_with("PRIVATEKEY"));
    let (Some((_, rest)), None) = (keys.next(), keys.next()) else {
        return Err(Unusable::Malformed);
    };
    // RFC 1421 §4.6.1.1: the header of OpenSSL's traditional encryption.
    if rest.starts_with("Proc-Type:4,ENCRYPTED") {
        return Err(Unusable::Encrypted);
    }
    let (body, _) = rest.split_once("-----END").ok_or(Unusable::Malformed)?;
    let mut der = Secret::new(Vec::with_capacity(input.len()));
    STANDARD
        .decode_vec(body, der.expose_mut())
        .map_err(|_| Unusable::Malformed)?;
    Ok(der)
}
