//! Reads key material for an import, recognizes its key spec, and wraps it.

use std::path::{Path, PathBuf};

use strongroom_base::{Env, Secret, pem, saved};
use strongroom_crypto::rsa_encryption::{OaepHash, RsaDecryptingKey, oaep_encrypt};
use strongroom_crypto::signature::{Curve, EcKeyPair, Ed25519KeyPair};
use strongroom_crypto::sm2::Sm2KeyPair;
use strongroom_crypto::{key_wrap, pkcs8, rsa};

use super::check_value::CheckValues;
use crate::{BoxError, files, input};

pub(super) const SYMMETRIC: &str = "SYMMETRIC_DEFAULT";
const FILE_BYTES_MAX: usize = 64 << 10;

#[derive(clap::Args)]
pub(super) struct MaterialFile {
    /// The file with an AES or HMAC key, or a private key in PEM or DER; - for standard input
    #[arg(required_unless_present = "components")]
    file: Option<PathBuf>,
    /// Decode the file from this encoding
    #[arg(long, value_enum)]
    encoding: Option<Encoding>,
    /// Unwrap the material in memory with this RSA private key, as after OpenBao's byok-export
    ///
    /// The format is CKM_RSA_AES_KEY_WRAP with SHA-256 and AES-256.
    #[arg(long, value_name = "FILE")]
    unwrap_with: Option<PathBuf>,
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum Encoding {
    Raw,
    Hex,
    Base64,
}

/// Raw bytes, or a private key in PKCS #8.
pub(super) struct Material {
    bytes: Secret<Vec<u8>>,
    /// The key spec, for a private key.
    pub(super) private_spec: Option<String>,
}

impl MaterialFile {
    pub(super) fn read(&self) -> Result<Material, BoxError> {
        let file = self.file.as_deref().ok_or("pass a file or --components")?;
        let mut bytes = files::read_secret(file, "the key material", FILE_BYTES_MAX)?;
        bytes = match self.encoding {
            Some(Encoding::Hex) => decode(bytes, strongroom_base::input::hex)?,
            Some(Encoding::Base64) => decode(bytes, input::base64)?,
            None if is_plain_text(bytes.expose()) => {
                return Err(
                    "the key material is text; pass --encoding hex or base64, or \
                     raw to use its bytes"
                        .into(),
                );
            }
            Some(Encoding::Raw) | None => bytes,
        };
        if let Some(file) = &self.unwrap_with {
            bytes = unwrap(file, bytes.expose())?;
        }
        let text = saved::decode(bytes.expose()).ok();
        let text = text.filter(|text| text.expose().contains("-----BEGIN"));
        let is_pem = text.is_some();
        if let Some(text) = text {
            let key = pem::private_key(text.expose())?;
            bytes = Secret::new(key.secret_der().to_vec());
        }
        if let Ok(pair) = pkcs8::read(bytes.expose()) {
            bytes = pair.private;
        }
        let private_spec = spec_of(bytes.expose());
        if is_pem && private_spec.is_none() {
            return Err("the private key is damaged, or KMS cannot import its type".into());
        }
        Ok(Material {
            bytes,
            private_spec,
        })
    }
}

impl Material {
    /// Takes raw bytes, or a private key in PKCS #8.
    pub(super) fn new(bytes: Secret<Vec<u8>>) -> Self {
        Self {
            private_spec: spec_of(bytes.expose()),
            bytes,
        }
    }

    /// Fails if ImportKeyMaterial would refuse it for `spec`, which it does without a reason.
    pub(super) fn check(&self, spec: &str) -> Result<(), BoxError> {
        let (least, most) = match (self.private_spec.as_deref(), spec) {
            (Some(own), _) if own == spec => return Ok(()),
            (Some(own), _) => {
                return Err(format!("the file has a key of the spec {own}, not {spec}").into());
            }
            (None, SYMMETRIC) => (32, 32),
            (None, "HMAC_224") => (28, 64),
            (None, "HMAC_256") => (32, 64),
            (None, "HMAC_384") => (48, 128),
            (None, "HMAC_512") => (64, 128),
            (None, _) => {
                return Err(format!("the file has no private key of the spec {spec}").into());
            }
        };
        let length = self.bytes.expose().len();
        if (least..=most).contains(&length) {
            return Ok(());
        }
        let needed = if least == most {
            least.to_string()
        } else {
            format!("{least} to {most}")
        };
        Err(format!(
            "the key material has {length} bytes, but {spec} needs {needed}\n  \
             check the file and --encoding; for an HMAC key, pass --spec"
        )
        .into())
    }

    /// Returns its check values, if it is an AES key as material for `spec`.
    pub(super) fn check_values(&self, spec: &str) -> Option<CheckValues> {
        let values = (spec == SYMMETRIC).then(|| CheckValues::of(self.bytes.expose()));
        values?.ok()
    }

    pub(super) fn wrapping_algorithm(&self) -> &'static str {
        match self.is_rsa() {
            true => "RSA_AES_KEY_WRAP_SHA_256",
            false => "RSAES_OAEP_SHA_256",
        }
    }

    /// Returns the EncryptedKeyMaterial for a wrapping key from GetParametersForImport.
    pub(super) fn wrap(&self, public_key: &[u8]) -> Option<Vec<u8>> {
        let encrypt = |plaintext: &[u8]| oaep_encrypt(public_key, OaepHash::Sha256, plaintext).ok();
        if !self.is_rsa() {
            return encrypt(self.bytes.expose());
        }
        let key: Secret<[u8; 32]> = Secret::new(Env::system().random_bytes());
        Some(
            [
                encrypt(key.expose())?,
                key_wrap::wrap(key.expose(), self.bytes.expose()).ok()?,
            ]
            .concat(),
        )
    }

    fn is_rsa(&self) -> bool {
        self.private_spec
            .as_ref()
            .is_some_and(|spec| spec.starts_with("RSA_"))
    }
}

fn decode(
    bytes: Secret<Vec<u8>>,
    decoder: fn(&str) -> Option<Vec<u8>>,
) -> Result<Secret<Vec<u8>>, BoxError> {
    let text = saved::decode(bytes.expose()).ok();
    let decoded = text.and_then(|text| decoder(text.expose()));
    Ok(Secret::new(
        decoded.ok_or("the key material does not have this --encoding")?,
    ))
}

fn is_plain_text(bytes: &[u8]) -> bool {
    saved::read_text(bytes, FILE_BYTES_MAX as u64).is_ok_and(|text| {
        let is_printable = |byte: u8| byte.is_ascii_graphic() || byte.is_ascii_whitespace();
        text.expose().bytes().all(is_printable) && !text.expose().contains("-----BEGIN")
    })
}

fn unwrap(key_file: &Path, wrapped: &[u8]) -> Result<Secret<Vec<u8>>, BoxError> {
    let key = strongroom_http_client::private_key(key_file, "--unwrap-with")?;
    let key = pkcs8::read(key.secret_der())
        .ok()
        .and_then(|pair| RsaDecryptingKey::from_pkcs8(pair.private.expose()).ok())
        .ok_or("--unwrap-with needs an RSA key of 2048, 3072 or 4096 bits")?;
    key.unwrap_aes_wrapped(OaepHash::Sha256, wrapped)
        .map_err(|_| "cannot unwrap the key material; check --unwrap-with and --encoding".into())
}

fn spec_of(pkcs8: &[u8]) -> Option<String> {
    if let Ok(key) = rsa::PrivateKey::from_pkcs8(pkcs8) {
        return Some(format!("RSA_{}", key.bits()));
    }
    let spec = match EcKeyPair::from_pkcs8(pkcs8).map(|pair| pair.curve()) {
        Ok(Curve::P256) => "ECC_NIST_P256",
        Ok(Curve::P384) => "ECC_NIST_P384",
        Ok(Curve::P521) => "ECC_NIST_P521",
        Ok(Curve::Secp256k1) => "ECC_SECG_P256K1",
        _ if Ed25519KeyPair::from_pkcs8(pkcs8).is_ok() => "ECC_NIST_EDWARDS25519",
        _ if Sm2KeyPair::from_pkcs8(pkcs8).is_ok() => "SM2",
        _ => return None,
    };
    Some(spec.to_owned())
}
