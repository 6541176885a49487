//! Checks a caller's current access to a KMS key where the gateway does not call KMS, as with a
//! cached bucket key. KMS errors are relayed as S3 does.

use std::net::Ipv4Addr;

use strongroom_aws::json::Json;
use strongroom_aws::s3::admission::KmsKey;
use strongroom_aws::s3::{Error, PRINCIPAL};
use strongroom_base::id::Region;
use strongroom_core::call::{Call, Source, Via};
use strongroom_core::failure::Failure;
use strongroom_core::operation::Input;
use strongroom_service_kms::uses::Caching;
use strongroom_service_kms::{SERVICE as KMS, uses};

use super::errors::{kms_error, s3_error};
use super::object_request::ObjectRequest;

/// Stands for the plaintext or ciphertext, which no policy depends on.
const PLACEHOLDER: &str = "AA==";

/// Checks that the caller may decrypt with `key`.
pub(super) async fn require_decryption(
    request: &ObjectRequest<'_>,
    region: &Region,
    key: &KmsKey,
) -> Result<Caching, Error> {
    let call = call(request, "Decrypt", region)?;
    let decided =
        uses::require_decryption(&call, &input(key, ("CiphertextBlob", PLACEHOLDER))).await;
    decided.map_err(|failure| kms_error(&failure))
}

/// Checks that the caller may generate data keys under `key`.
pub(super) async fn require_data_keys(
    request: &ObjectRequest<'_>,
    key: &KmsKey,
) -> Result<Caching, Error> {
    let call = call(request, "GenerateDataKey", &request.bucket.record.region)?;
    let decided = uses::require_data_keys(&call, &input(key, ("KeySpec", "AES_256"))).await;
    decided.map_err(|failure| kms_error(&failure))
}

/// Checks `kms:Encrypt` and `kms:ReEncrypt*` (S3 API, UpdateObjectEncryption, "Permissions").
pub(super) async fn require_key_change(
    request: &ObjectRequest<'_>,
    from: Option<&KmsKey>,
    to: &KmsKey,
) -> Result<(), Error> {
    let region = &request.bucket.record.region;
    let encrypt = call(request, "Encrypt", region)?;
    let decided = uses::require_encryption(&encrypt, &input(to, ("Plaintext", PLACEHOLDER))).await;
    decided.map_err(|failure| kms_error(&failure))?;
    // An SSE-S3 object has no KMS key, so both permissions apply to the new one.
    let from = from.unwrap_or(to);
    let input = Json::Object(vec![
        ("CiphertextBlob".into(), text(PLACEHOLDER)),
        ("SourceKeyId".into(), text(&from.id)),
        ("SourceEncryptionContext".into(), context(from)),
        ("DestinationKeyId".into(), text(&to.id)),
        ("DestinationEncryptionContext".into(), context(to)),
    ]);
    let re_encrypt = call(request, "ReEncrypt", region)?;
    let decided = uses::require_re_encryption(&re_encrypt, &input).await;
    decided.map_err(|failure| kms_error(&failure))
}

/// Builds the KMS call that S3 would make on the caller's behalf.
fn call<'c>(
    request: &'c ObjectRequest<'c>,
    operation: &str,
    region: &Region,
) -> Result<Call<'c>, Error> {
    let row = request
        .kms
        .catalog
        .find(&KMS, operation)
        .ok_or_else(|| s3_error(&Failure::Conflict))?;
    let source = Source {
        address: Ipv4Addr::LOCALHOST.into(),
        user_agent: PRINCIPAL.to_owned(),
        is_secure: true,
        tls: None,
        condition_keys: Vec::new(),
        via: Some(Via {
            principal: PRINCIPAL.to_owned(),
            source_arn: None,
            source_account: None,
        }),
    };
    let (caller, region) = (request.caller.clone(), region.clone());
    Ok(Call::new(
        request.kms,
        &row.op,
        caller,
        region,
        "",
        source,
        Input::Json(Json::Null),
    ))
}

fn input<'k>(key: &'k KmsKey, (name, value): (&'static str, &'static str)) -> Json<'k> {
    Json::Object(vec![
        ("KeyId".into(), text(&key.id)),
        ("EncryptionContext".into(), context(key)),
        (name.into(), text(value)),
    ])
}

fn context(key: &KmsKey) -> Json<'_> {
    let pairs = key.context.iter();
    Json::Object(
        pairs
            .map(|(key, value)| (key.as_str().into(), text(value)))
            .collect(),
    )
}

fn text(text: &str) -> Json<'_> {
    Json::String(text.into())
}
