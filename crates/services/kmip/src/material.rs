//! The KMS calls that protect the material of objects. Each is authorized and audited with the
//! caller's permissions, kms:ViaService, and the object's ARN as its encryption context.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_aws::error::KmsException;
use strongroom_aws::json::Json;
use strongroom_aws::kmip::KmipException;
use strongroom_aws::kmip::PRINCIPAL;
use strongroom_aws::kms::{
    DecryptResponse, DescribeKeyResponse, EncryptResponse,
    GenerateDataKeyPairWithoutPlaintextResponse, GenerateDataKeyWithoutPlaintextResponse, KeySpec,
    KeyState, ReEncryptResponse,
};
use strongroom_aws::shape::Shape;
use strongroom_base::Secret;
use strongroom_base::id::uuid;
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::identity::Caller;
use strongroom_core::request::nested::{self, Nested};
use strongroom_core::request::{self, Run};
use strongroom_crypto::hash::Hash;
use strongroom_key_protocol::command::{AesMessage, PLAINTEXT_LENGTH_MAX};
use strongroom_key_protocol::wire::Field;
use strongroom_service_kms::data_key_use::{UseDataKey, UseDataKeyResponse};
use strongroom_service_kms::uses;
use zeroize::Zeroizing;

use crate::parts;
use crate::records::{ObjectRecord, Space};

const CONTEXT_KEY: &str = "aws:kmip:arn";
const INCOMPLETE_RESPONSE: Cause = Cause::Invariant("a KMS response lacks a member");

/// Gives a new object material of `bytes` random bytes.
pub(crate) async fn generate(
    call: &Call<'_>,
    object: &mut ObjectRecord,
    key: &str,
    bytes: u8,
) -> Result<(), Failure> {
    let members = vec![
        ("KeyId", text(key)),
        ("NumberOfBytes", Json::Number(bytes.to_string().into())),
    ];
    let response: GenerateDataKeyWithoutPlaintextResponse = call_kms(
        call,
        object,
        "GenerateDataKeyWithoutPlaintext",
        None,
        members,
    )
    .await?;
    object.key_arn = response.key_id.ok_or(INCOMPLETE_RESPONSE)?.into_string();
    object.ciphertext = response.ciphertext_blob.ok_or(INCOMPLETE_RESPONSE)?.0;
    Ok(())
}

/// Gives a new object the private key of a new pair, and returns the public key.
pub(crate) async fn generate_private(
    call: &Call<'_>,
    object: &mut ObjectRecord,
    key: &str,
    spec: &str,
) -> Result<Vec<u8>, Failure> {
    let members = vec![("KeyId", text(key)), ("KeyPairSpec", text(spec))];
    let operation = "GenerateDataKeyPairWithoutPlaintext";
    let response: GenerateDataKeyPairWithoutPlaintextResponse =
        call_kms(call, object, operation, None, members).await?;
    object.key_arn = response.key_id.ok_or(INCOMPLETE_RESPONSE)?.into_string();
    object.ciphertext = response
        .private_key_ciphertext_blob
        .ok_or(INCOMPLETE_RESPONSE)?
        .0;
    Ok(response.public_key.ok_or(INCOMPLETE_RESPONSE)?.0)
}

/// Gives a new object the client's `material`.
pub(crate) async fn import(
    call: &Call<'_>,
    object: &mut ObjectRecord,
    key: &str,
    material: &[u8],
) -> Result<(), Failure> {
    let (mut key, mut encrypted) = (key.to_owned(), Vec::new());
    for part in material.chunks(PLAINTEXT_LENGTH_MAX) {
        let plaintext = Zeroizing::new(STANDARD.encode(part));
        let members = vec![("KeyId", text(&key)), ("Plaintext", text(&plaintext))];
        let response: EncryptResponse = call_kms(call, object, "Encrypt", None, members).await?;
        // Later parts name the ARN, because an alias can move between two calls.
        key = response.key_id.ok_or(INCOMPLETE_RESPONSE)?.into_string();
        encrypted.push(response.ciphertext_blob.ok_or(INCOMPLETE_RESPONSE)?.0);
    }
    object.key_arn = key;
    object.ciphertext = parts::join(&encrypted);
    Ok(())
}

/// Decrypts the material.
pub(crate) async fn export(
    call: &Call<'_>,
    object: &ObjectRecord,
) -> Result<Secret<Vec<u8>>, Failure> {
    // A plaintext is shorter than its ciphertext, so the buffer never grows and leaves no copy.
    let mut material = Secret::new(Vec::with_capacity(object.ciphertext.len()));
    for part in parts::split(&object.ciphertext)? {
        let response: DecryptResponse =
            call_kms(call, object, "Decrypt", None, ciphertext(object, part)).await?;
        let plaintext = response.plaintext.ok_or(INCOMPLETE_RESPONSE)?.0;
        material.expose_mut().extend_from_slice(plaintext.expose());
    }
    Ok(material)
}

/// Has the key process apply the material to `message`. Returns `None` if that does not decrypt.
pub(crate) async fn apply(
    call: &Call<'_>,
    object: &ObjectRecord,
    message: &AesMessage<'_>,
) -> Result<Option<Secret<Vec<u8>>>, Failure> {
    if parts::has_several(&object.ciphertext) {
        return Err(wrong_length());
    }
    let mut encoded = Zeroizing::new(Vec::new());
    message.write(&mut encoded);
    let encoded = Zeroizing::new(STANDARD.encode(&*encoded));
    let mut members = ciphertext(object, &object.ciphertext);
    members.push(("Message", Json::String(encoded.as_str().into())));
    let run: Run = request::json::<UseDataKey>;
    let response: UseDataKeyResponse =
        call_kms(call, object, "Decrypt", Some(run), members).await?;
    if response.has_other_length.0 {
        return Err(wrong_length());
    }
    Ok(response.output.map(|output| output.0))
}

/// Returns the error for a registered key that AES cannot use.
pub(crate) fn wrong_length() -> Failure {
    let message = "The key must have 128, 192 or 256 bits, and agree with its stated length.";
    refuse_with(KmipException::CryptographicFailure, message)
}

/// Returns the SHA-256 digest of the material. The key process computes that of a single part.
pub(crate) async fn digest(call: &Call<'_>, object: &ObjectRecord) -> Result<Vec<u8>, Failure> {
    if parts::has_several(&object.ciphertext) {
        return Ok(Hash::Sha256.digest(export(call, object).await?.expose()));
    }
    let members = ciphertext(object, &object.ciphertext);
    let run: Run = request::json::<UseDataKey>;
    let response: UseDataKeyResponse =
        call_kms(call, object, "Decrypt", Some(run), members).await?;
    let digest = response.output.ok_or(INCOMPLETE_RESPONSE)?;
    Ok(digest.0.expose().clone())
}

/// Encrypts the material under another key, which is named by its ARN.
pub(crate) async fn re_encrypt(
    call: &Call<'_>,
    object: &mut ObjectRecord,
    key: &str,
) -> Result<(), Failure> {
    let mut encrypted = Vec::new();
    for part in parts::split(&object.ciphertext)? {
        let blob = STANDARD.encode(part);
        let members = re_encryption(object, &blob, key);
        let response: ReEncryptResponse = send(call, "ReEncrypt", None, members).await?;
        encrypted.push(response.ciphertext_blob.ok_or(INCOMPLETE_RESPONSE)?.0);
    }
    object.key_arn = key.to_owned();
    object.ciphertext = parts::join(&encrypted);
    Ok(())
}

/// Checks that [`re_encrypt`] is allowed, without using either key.
pub(crate) async fn require_re_encryption(
    call: &Call<'_>,
    object: &ObjectRecord,
    key: &str,
) -> Result<(), Failure> {
    let request = kms_request("ReEncrypt", re_encryption(object, "AA==", key));
    let input = request.input.clone();
    let (inner, _) = request.prepare(call, call.request_id)?;
    let result = uses::require_re_encryption(&inner, &input).await;
    result.map_err(relay)
}

fn re_encryption<'r>(
    object: &'r ObjectRecord,
    blob: &'r str,
    key: &'r str,
) -> Vec<(&'static str, Json<'r>)> {
    vec![
        ("CiphertextBlob", text(blob)),
        ("SourceKeyId", text(&object.key_arn)),
        ("SourceEncryptionContext", context(object.arn())),
        ("DestinationKeyId", text(key)),
        ("DestinationEncryptionContext", context(object.arn())),
    ]
}

/// Returns the ARN of `key`, if it can protect objects.
pub(crate) async fn resolve(call: &Call<'_>, key: &str) -> Result<String, Failure> {
    let response: DescribeKeyResponse =
        send(call, "DescribeKey", None, vec![("KeyId", text(key))]).await?;
    let metadata = response.key_metadata.ok_or(INCOMPLETE_RESPONSE)?;
    if metadata.key_spec != Some(KeySpec::SymmetricDefault)
        || metadata.key_state != Some(KeyState::Enabled)
    {
        let message = "A space needs an enabled key with the spec SYMMETRIC_DEFAULT.";
        return Err(refuse_with(KmipException::InvalidField, message));
    }
    Ok(metadata.arn.ok_or(INCOMPLETE_RESPONSE)?.into_string())
}

/// Returns why KMS would refuse `operation` to `client`. The dry run is not the client's doing, so
/// only `call` has an audit record.
pub(crate) async fn obstacle(
    call: &Call<'_>,
    client: &Caller,
    space: &Space,
    key: &str,
    operation: &str,
) -> Result<Option<String>, Failure> {
    let id = uuid(&*call.core.env.random);
    let members = vec![
        ("KeyId", text(key)),
        ("EncryptionContext", context(space.arn(&id))),
        ("DryRun", Json::Bool(true)),
        match operation {
            "Decrypt" => (
                "DryRunModifiers",
                Json::Array(vec![text("IGNORE_CIPHERTEXT")]),
            ),
            "Encrypt" => ("Plaintext", text("AA==")),
            _ => ("KeySpec", text("AES_256")),
        },
    ];
    let (mut inner, run) = kms_request(operation, members).prepare(call, &id)?;
    inner.caller = client.clone();
    match run(&inner).await {
        Err(Failure::Refused(refusal))
            if refusal.exception == KmsException::DryRunOperation.into() =>
        {
            Ok(None)
        }
        Err(Failure::Refused(refusal)) => Ok(Some(
            refusal
                .message
                .unwrap_or_else(|| refusal.exception.name().to_owned()),
        )),
        Err(failure) => Err(failure),
        Ok(_) => Err(Cause::Invariant("a dry run has a result").into()),
    }
}

fn text(text: &str) -> Json<'_> {
    Json::String(text.into())
}

fn context(arn: String) -> Json<'static> {
    Json::Object(vec![(CONTEXT_KEY.into(), Json::String(arn.into()))])
}

fn ciphertext<'o>(object: &'o ObjectRecord, part: &[u8]) -> Vec<(&'static str, Json<'o>)> {
    let blob = STANDARD.encode(part);
    vec![
        ("KeyId", Json::String(object.key_arn.as_str().into())),
        ("CiphertextBlob", Json::String(blob.into())),
    ]
}

/// Calls `operation`, with `handler` in place of its usual one if that is given.
async fn call_kms<Response: Shape>(
    call: &Call<'_>,
    object: &ObjectRecord,
    operation: &str,
    handler: Option<Run>,
    mut members: Vec<(&'static str, Json<'_>)>,
) -> Result<Response, Failure> {
    members.push(("EncryptionContext", context(object.arn())));
    send(call, operation, handler, members).await
}

async fn send<Response: Shape>(
    call: &Call<'_>,
    operation: &str,
    handler: Option<Run>,
    members: Vec<(&'static str, Json<'_>)>,
) -> Result<Response, Failure> {
    let request_id = uuid(&*call.core.env.random);
    let (inner, run) = kms_request(operation, members).prepare(call, &request_id)?;
    nested::answer(call, &inner, handler.unwrap_or(run))
        .await
        .map_err(relay)
}

fn kms_request<'n>(operation: &'n str, members: Vec<(&'static str, Json<'n>)>) -> Nested<'n> {
    let members = members
        .into_iter()
        .map(|(name, value)| (name.into(), value));
    Nested::kms(PRINCIPAL, operation, Json::Object(members.collect()))
}

/// A missing KMS key must not become Item Not Found, on which clients create a new key.
fn relay(failure: Failure) -> Failure {
    let refusal = failure.refusal();
    let exception = refusal.exception;
    if exception.status() >= 500
        || exception == KmsException::AccessDenied.into()
        || exception == KmsException::Throttling.into()
    {
        return failure;
    }
    let cause = refusal.message.as_deref().unwrap_or(exception.name());
    refuse_with(
        KmipException::PermissionDenied,
        format!("The KMS key cannot be used: {cause}"),
    )
}
