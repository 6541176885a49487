//! The KMS calls that protect the material of objects. Each is authorized and audited with the
//! client's permissions, kms:ViaService, and the object's ARN as its encryption context.

use std::net::Ipv4Addr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_aws::error::{KmipException, KmsException};
use strongroom_aws::json::Json;
use strongroom_aws::kmip::{KEY_TAG, PRINCIPAL};
use strongroom_aws::kms::{
    DecryptResponse, EncryptResponse, GenerateDataKeyWithoutPlaintextResponse,
};
use strongroom_aws::shape::{self, Shape};
use strongroom_base::Secret;
use strongroom_base::id::uuid;
use strongroom_core::call::{Call, Source, Via};
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::operation::Input;
use strongroom_core::request::{self, Run};
use strongroom_hsm_api::command::AesMessage;
use strongroom_hsm_api::wire::Field;
use strongroom_service_kms::data_key_use::{UseDataKey, UseDataKeyResponse};
use zeroize::Zeroizing;

use crate::records::ObjectRecord;

const DEFAULT_KEY: &str = "alias/aws/kmip";
const CONTEXT_KEY: &str = "aws:kmip:arn";
const INCOMPLETE_RESPONSE: Cause = Cause::Invariant("a KMS response lacks a member");

/// Gives a new object material of `bytes` random bytes.
pub(crate) async fn generate(
    call: &Call<'_>,
    object: &mut ObjectRecord,
    bytes: i64,
) -> Result<(), Failure> {
    let members = vec![
        key_for_new_objects(call),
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

/// Gives a new object the client's `material`.
pub(crate) async fn import(
    call: &Call<'_>,
    object: &mut ObjectRecord,
    material: &[u8],
) -> Result<(), Failure> {
    let plaintext = Zeroizing::new(STANDARD.encode(material));
    let members = vec![
        key_for_new_objects(call),
        ("Plaintext", Json::String(plaintext.as_str().into())),
    ];
    let response: EncryptResponse = call_kms(call, object, "Encrypt", None, members).await?;
    object.key_arn = response.key_id.ok_or(INCOMPLETE_RESPONSE)?.into_string();
    object.ciphertext = response.ciphertext_blob.ok_or(INCOMPLETE_RESPONSE)?.0;
    Ok(())
}

/// Decrypts the material.
pub(crate) async fn export(
    call: &Call<'_>,
    object: &ObjectRecord,
) -> Result<Secret<Vec<u8>>, Failure> {
    let response: DecryptResponse =
        call_kms(call, object, "Decrypt", None, ciphertext(object)).await?;
    Ok(response.plaintext.ok_or(INCOMPLETE_RESPONSE)?.0)
}

/// Has the key process apply the material to `message`. Returns `None` if that does not decrypt.
pub(crate) async fn apply(
    call: &Call<'_>,
    object: &ObjectRecord,
    message: &AesMessage<'_>,
) -> Result<Option<Secret<Vec<u8>>>, Failure> {
    let mut encoded = Zeroizing::new(Vec::new());
    message.write(&mut encoded);
    let encoded = Zeroizing::new(STANDARD.encode(&*encoded));
    let mut members = ciphertext(object);
    members.push(("Message", Json::String(encoded.as_str().into())));
    let run: Run = request::json::<UseDataKey>;
    let response: UseDataKeyResponse =
        call_kms(call, object, "Decrypt", Some(run), members).await?;
    Ok(response.output.map(|output| output.0))
}

fn key_for_new_objects<'c>(call: &'c Call<'_>) -> (&'static str, Json<'c>) {
    let key = call.caller.tag(KEY_TAG).unwrap_or(DEFAULT_KEY);
    ("KeyId", Json::String(key.into()))
}

fn ciphertext(object: &ObjectRecord) -> Vec<(&'static str, Json<'_>)> {
    let blob = STANDARD.encode(&object.ciphertext);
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
    let kms = call.kms;
    let row = kms
        .catalog
        .find(&strongroom_service_kms::SERVICE, operation)
        .ok_or(Cause::Invariant("a KMS operation is missing"))?;
    let context = vec![(CONTEXT_KEY.into(), Json::String(object.arn().into()))];
    members.push(("EncryptionContext", Json::Object(context)));
    let members = members
        .into_iter()
        .map(|(name, value)| (name.into(), value))
        .collect();
    let input = Input::Json(Json::Object(members));
    let (caller, region) = (call.caller.clone(), call.region.clone());
    let request_id = uuid(&*kms.env.random);
    let inner = Call::new(kms, &row.op, caller, region, &request_id, source(), input);
    let result = request::answer(&inner, handler.unwrap_or(row.run)).await;
    call.adopt_denial(&inner);
    let body = Zeroizing::new(result.map_err(relay)?);
    shape::decode(&body).map_err(|_| Cause::Encoding("a KMS response").into())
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

fn source() -> Source {
    Source {
        address: Ipv4Addr::LOCALHOST.into(),
        user_agent: PRINCIPAL.to_owned(),
        is_secure: true,
        tls: None,
        via: Some(Via {
            principal: PRINCIPAL.to_owned(),
            source_arn: None,
            source_account: None,
        }),
        condition_keys: Vec::new(),
    }
}
