//! Envelope encryption of private keys under `aws/acm`. Each use of that key is an audited KMS call
//! through Certificate Manager, with the certificate's ARN as its encryption context.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_aws::json::Json;
use strongroom_aws::kms::{DecryptResponse, GenerateDataKeyResponse, PlaintextType};
use strongroom_aws::shape::Shape;
use strongroom_base::Secret;
use strongroom_core::call::{Call, Source};
use strongroom_core::failure::{Cause, Failure, Unreadable};
use strongroom_core::request::nested::{self, Nested};
use strongroom_crypto::aead;

use super::records::SealedKeyRecord;
use crate::acm_pca::permissions::PRINCIPAL;

const KEY: &str = "alias/aws/acm";
/// ACM User Guide, "Security for certificate private keys".
const CONTEXT_KEY: &str = "aws:acm:arn";
/// A data key encrypts exactly one private key, so the nonce never repeats under a key.
const NONCE: [u8; aead::NONCE_BYTES] = [0; aead::NONCE_BYTES];
const ASSOCIATED_DATA: &[u8] = b"strongroom certificate key v1";
const INCOMPLETE_RESPONSE: Cause = Cause::Invariant("a KMS response lacks a member");

/// Encrypts the private key of the certificate `arn`.
pub(super) async fn seal(
    call: &Call<'_>,
    arn: &str,
    key: &Secret<Vec<u8>>,
) -> Result<SealedKeyRecord, Failure> {
    let response: GenerateDataKeyResponse =
        call_kms(call, "GenerateDataKey", arn, ("KeySpec", "AES_256")).await?;
    let (data_key, mut ciphertext) = (data_key(response.plaintext)?, Vec::new());
    aead::seal(
        data_key.expose(),
        &NONCE,
        ASSOCIATED_DATA,
        key.expose(),
        &mut ciphertext,
    );
    Ok(SealedKeyRecord {
        data_key: response.ciphertext_blob.ok_or(INCOMPLETE_RESPONSE)?.0,
        ciphertext,
    })
}

/// Decrypts the private key of the certificate `arn`.
pub(super) async fn open(
    call: &Call<'_>,
    arn: &str,
    key: &SealedKeyRecord,
) -> Result<Secret<Vec<u8>>, Failure> {
    let blob = STANDARD.encode(&key.data_key);
    let response: DecryptResponse =
        call_kms(call, "Decrypt", arn, ("CiphertextBlob", blob.as_str())).await?;
    let data_key = data_key(response.plaintext)?;
    aead::open(data_key.expose(), &NONCE, ASSOCIATED_DATA, &key.ciphertext)
        .map_err(|_| Unreadable.into())
}

/// Returns the source of a call that Certificate Manager makes.
pub(super) fn source() -> Source {
    nested::source(PRINCIPAL)
}

/// Calls KMS for the caller of `call`, with one member besides the key and the context.
async fn call_kms<Response: Shape>(
    call: &Call<'_>,
    operation: &str,
    arn: &str,
    (name, value): (&str, &str),
) -> Result<Response, Failure> {
    let context = Json::Object(vec![(CONTEXT_KEY.into(), Json::String(arn.into()))]);
    let input = Json::Object(vec![
        ("KeyId".into(), Json::String(KEY.into())),
        ("EncryptionContext".into(), context),
        (name.into(), Json::String(value.into())),
    ]);
    Nested::kms(PRINCIPAL, operation, input).send(call).await
}

fn data_key(plaintext: Option<PlaintextType>) -> Result<Secret<[u8; aead::KEY_BYTES]>, Cause> {
    let key = plaintext.and_then(|it| Secret::<[u8; aead::KEY_BYTES]>::from_slice(it.0.expose()));
    key.ok_or(INCOMPLETE_RESPONSE)
}
