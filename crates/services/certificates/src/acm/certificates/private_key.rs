//! Generates, reads and exports private keys. Every buffer that holds one is wiped, that of the PEM
//! parser by the allocator. The slow steps run on a thread that serves no connection.

use std::sync::LazyLock;

use strongroom_aws::acm::KeyAlgorithm;
use strongroom_aws::pem;
use strongroom_base::pem::{Error as PemError, private_keys};
use strongroom_base::{Env, Secret, saved};
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::threads::queue::{Queue, Resource};
use strongroom_core::threads::scope;
use strongroom_crypto::pkcs8::{self, KeyPair, Unusable};
use strongroom_crypto::signature::{Curve, EcKeyPair, RsaKeyPair, RsaKeySize};

use crate::acm::invalid;

const ENCRYPTED: &str =
    "The private key is encrypted. Decrypt it first, for example with `openssl pkey`.";
const EXPECTED: &str = "PrivateKey must be exactly one RSA or EC private key in PEM or DER";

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
    pkcs8::read(decode(input)?.expose()).map_err(|error| match error {
        Unusable::Encrypted => invalid(ENCRYPTED).into(),
        Unusable::Malformed => not_one_key(),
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

/// Returns the content of the block that has a private key, or `input` if it is binary. Other blocks,
/// such as EC PARAMETERS, are skipped.
fn decode(input: &[u8]) -> Result<Secret<Vec<u8>>, Failure> {
    let Ok(text) = saved::decode(input) else {
        return Ok(Secret::new(input.to_vec()));
    };
    match private_keys(text.expose()) {
        Ok(keys) => match keys.as_slice() {
            [key] => Ok(Secret::new(key.der.expose().clone())),
            _ => Err(not_one_key()),
        },
        Err(PemError::NoPrivateKey) => Err(not_one_key()),
        Err(PemError::EncryptedKey) => Err(invalid(ENCRYPTED).into()),
        Err(error) => Err(invalid(format!("{EXPECTED}, but {error}.")).into()),
    }
}

fn not_one_key() -> Failure {
    invalid(format!(
        "{EXPECTED}. With the AWS CLI, pass the file as fileb://PATH."
    ))
    .into()
}
