//! Checks a caller's current access to a KMS key where the gateway does not call KMS, as with a
//! cached bucket key, and makes the KMS calls of a move. KMS errors are relayed as S3 does.

use strongroom_aws::json::Json;
use strongroom_aws::s3::admission::KmsKey;
use strongroom_aws::s3::{Error, PRINCIPAL};
use strongroom_base::id::{Region, uuid};
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::identity::Caller;
use strongroom_core::operation::Input;
use strongroom_core::request::{self, Run, nested};
use strongroom_core::unsealed::Core;
use strongroom_service_kms::uses::Caching;
use strongroom_service_kms::{SERVICE as KMS, uses};

use super::errors::{kms_error, s3_error};
use super::object_request::ObjectRequest;

/// Stands for the plaintext or ciphertext, which no policy depends on.
const PLACEHOLDER: &str = "AA==";
/// The member of GenerateDataKey that selects the size of S3's data keys.
pub(super) const KEY_SPEC: (&str, &str) = ("KeySpec", "AES_256");

/// The caller on whose behalf S3 uses KMS.
pub(super) struct KmsCaller<'c> {
    pub core: &'c Core,
    pub caller: &'c Caller,
    pub region: &'c Region,
}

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
    let decided = uses::require_data_keys(&call, &input(key, KEY_SPEC)).await;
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

/// Checks that the caller may decrypt data keys of `from`, and generate them under `to`.
pub(super) async fn rehearse_move(
    caller: &KmsCaller<'_>,
    from: &KmsKey,
    to: &KmsKey,
) -> Result<(), Failure> {
    let (decrypt, _) = caller.prepare("Decrypt", "", Json::Null)?;
    uses::require_decryption(&decrypt, &input(from, ("CiphertextBlob", PLACEHOLDER))).await?;
    let (generate, _) = caller.prepare("GenerateDataKey", "", Json::Null)?;
    uses::require_data_keys(&generate, &input(to, KEY_SPEC)).await?;
    Ok(())
}

/// Calls KMS with `key` and one more member, and returns the response in JSON.
pub(super) async fn send(
    caller: &KmsCaller<'_>,
    operation: &str,
    key: &KmsKey,
    member: (&'static str, &str),
) -> Result<Vec<u8>, Failure> {
    let request_id = uuid(&*caller.core.env.random);
    let (call, run) = caller.prepare(operation, &request_id, input(key, member))?;
    request::answer(&call, run).await
}

impl<'c> KmsCaller<'c> {
    /// Builds the KMS call that S3 makes on the caller's behalf, and returns it with its handler.
    fn prepare(
        &self,
        operation: &str,
        request_id: &'c str,
        input: Json<'c>,
    ) -> Result<(Call<'c>, Run), Failure> {
        let row = self.core.catalog.find(&KMS, operation);
        let row = row.ok_or(Cause::Invariant("KMS lacks an operation"))?;
        let (caller, region) = (self.caller.clone(), self.region.clone());
        let (source, input) = (nested::source(PRINCIPAL), Input::Json(input));
        let call = Call::new(
            self.core, &row.op, caller, region, request_id, source, input,
        );
        Ok((call, row.run))
    }
}

/// Builds a call for the caller of `request`, which is only authorized.
fn call<'c>(
    request: &'c ObjectRequest<'c>,
    operation: &str,
    region: &'c Region,
) -> Result<Call<'c>, Error> {
    let caller = KmsCaller {
        core: request.core,
        caller: &request.caller,
        region,
    };
    let prepared = caller.prepare(operation, "", Json::Null);
    prepared
        .map(|(call, _)| call)
        .map_err(|failure| s3_error(&failure))
}

fn input<'k>(key: &'k KmsKey, (name, value): (&'static str, &'k str)) -> Json<'k> {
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
