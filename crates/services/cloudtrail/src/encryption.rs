//! The KMS key of a trail. CloudTrail uses it only through authorized, audited KMS calls as its own
//! service principal (CloudTrail User Guide, "Configure AWS KMS key policies for CloudTrail").

use std::net::Ipv4Addr;

use strongroom_aws::cloudtrail::Text;
use strongroom_aws::error::{CloudTrailException, Exception, KmsException, Refusal};
use strongroom_aws::json::Json;
use strongroom_aws::kms::GenerateDataKeyResponse;
use strongroom_aws::shape;
use strongroom_aws::text::cloudtrail as text;
use strongroom_base::id::{Region, uuid};
use strongroom_core::access::resolve::{Naming, Reference};
use strongroom_core::call::{Call, Source, Via};
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::identity::Caller;
use strongroom_core::operation::Input;
use strongroom_core::request;
use strongroom_core::unsealed::Core;
use strongroom_envelope::{Context, DataKey};
use zeroize::Zeroizing;

use crate::name::TrailName;
use crate::records::TrailRecord;

/// CloudTrail's service principal.
pub(crate) const PRINCIPAL: &str = "cloudtrail.amazonaws.com";
/// The encryption context key that holds the trail's ARN.
pub(crate) const TRAIL_ARN: &str = "aws:cloudtrail:arn";

/// The result of GenerateDataKey.
pub(crate) struct GeneratedKey {
    /// The ARN of the KMS key.
    pub key_arn: String,
    /// The data key.
    pub plaintext: DataKey,
    /// The data key, encrypted under the KMS key.
    pub ciphertext: Vec<u8>,
}

/// Applies the KmsKeyId of a request to `trail`, after checking that CloudTrail can use the key.
/// An empty string removes the key.
pub(super) async fn set_key(
    core: &Core,
    trail: &mut TrailRecord,
    key_id: Option<&Text>,
) -> Result<(), Failure> {
    trail.kms_key = match key_id.map(Text::as_str) {
        None => return Ok(()),
        Some("") => None,
        Some(key_id) => Some(usable_key_arn(core, trail, key_id).await?),
    };
    Ok(())
}

/// Returns the encryption context for the object `object_key` in the trail's bucket.
pub(crate) fn context(trail: &TrailRecord, object_key: &str) -> Context {
    let (partition, bucket) = (trail.home.partition(), &trail.bucket);
    let object_arn = format!("arn:{partition}:s3:::{bucket}/{object_key}");
    Context::from([
        (TRAIL_ARN.to_owned(), TrailName::of(trail).arn()),
        ("aws:s3:arn".to_owned(), object_arn),
    ])
}

/// Calls GenerateDataKey on behalf of `trail`. Errors: those of KMS.
pub(crate) async fn generate_data_key(
    core: &Core,
    trail: &TrailRecord,
    key_id: &str,
    context: &Context,
) -> Result<GeneratedKey, Failure> {
    let row = core
        .catalog
        .find(&strongroom_service_kms::SERVICE, "GenerateDataKey")
        .ok_or(Cause::Invariant("KMS has no GenerateDataKey"))?;
    let pairs = context
        .iter()
        .map(|(key, value)| (key.as_str().into(), Json::String(value.as_str().into())));
    let input = Input::Json(Json::Object(vec![
        ("KeyId".into(), Json::String(key_id.into())),
        ("KeySpec".into(), Json::String("AES_256".into())),
        ("EncryptionContext".into(), Json::Object(pairs.collect())),
    ]));
    let caller = Caller::service(PRINCIPAL, trail.account);
    let (region, source) = (key_region(trail, key_id), source(trail));
    let request_id = uuid(&*core.env.random);
    let call = Call::new(core, &row.op, caller, region, &request_id, source, input);
    let body = Zeroizing::new(request::answer(&call, row.run).await?);
    Ok(parse_response(&body).ok_or(Cause::Encoding("the data key of a trail"))?)
}

fn parse_response(body: &[u8]) -> Option<GeneratedKey> {
    let response: GenerateDataKeyResponse = shape::decode(body).ok()?;
    Some(GeneratedKey {
        key_arn: response.key_id?.as_str().to_owned(),
        plaintext: DataKey::from_slice(response.plaintext?.0.expose())?,
        ciphertext: response.ciphertext_blob?.0,
    })
}

async fn usable_key_arn(core: &Core, trail: &TrailRecord, key_id: &str) -> Result<String, Failure> {
    let caller = Caller::service(PRINCIPAL, trail.account);
    let region = key_region(trail, key_id);
    let reference =
        Reference::parse(key_id, Naming::KeyOrAlias, &caller, &region).map_err(|_| {
            refuse_with(
                CloudTrailException::InvalidKmsKeyId,
                text::INVALID_KMS_KEY_ID,
            )
        })?;
    let context = context(trail, &trail.folder());
    let refusal = match generate_data_key(core, trail, key_id, &context).await {
        Ok(generated) => return Ok(generated.key_arn),
        Err(Failure::Refused(refusal)) => refusal,
        Err(failure) => return Err(failure),
    };
    // The error must not reveal whether another account's key exists.
    let is_own = reference.account() == trail.account;
    let exception = match refusal.exception {
        Exception::Kms(KmsException::Throttling) => CloudTrailException::Throttling,
        Exception::Kms(KmsException::NotFound) if is_own => CloudTrailException::KmsKeyNotFound,
        Exception::Kms(KmsException::NotFound | KmsException::AccessDenied) => {
            let exception = CloudTrailException::InsufficientEncryptionPolicy;
            return Err(refuse_with(
                exception,
                text::insufficient_key_policy(key_id),
            ));
        }
        _ => CloudTrailException::Kms,
    };
    Err(Refusal::new(exception, refusal.message.unwrap_or_default()).into())
}

/// A key belongs in the bucket's Region, which may differ from the trail's.
fn key_region(trail: &TrailRecord, key_id: &str) -> Region {
    let named = key_id
        .strip_prefix("arn:")
        .and_then(|arn| arn.split(':').nth(2)?.parse().ok());
    named.unwrap_or_else(|| trail.home.clone())
}

fn source(trail: &TrailRecord) -> Source {
    Source {
        address: Ipv4Addr::LOCALHOST.into(),
        user_agent: PRINCIPAL.to_owned(),
        is_secure: true,
        tls: None,
        via: Some(Via {
            principal: PRINCIPAL.to_owned(),
            source_arn: Some(TrailName::of(trail).arn()),
            source_account: Some(trail.account.to_string()),
        }),
        condition_keys: Vec::new(),
    }
}
