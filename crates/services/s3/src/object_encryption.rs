//! Chooses the encryption of a new object from the request's headers, or else from the bucket's
//! default.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_aws::s3::admission::{Encryption, Head, KmsKey};
use strongroom_aws::s3::{Code, Error, Request};
use strongroom_aws::text::s3 as text;
use strongroom_core::storage::buckets::Bucket;
use strongroom_core::storage::managed_keys;
use strongroom_core::storage::records::EncryptionKeys;
use strongroom_policy::ArnParts;

use super::authentication::{Authentication, SignatureVersion};
use super::object_request::ObjectRequest;

pub(super) const ALGORITHM: &str = "x-amz-server-side-encryption";
const KMS_KEY: &str = "x-amz-server-side-encryption-aws-kms-key-id";
const CONTEXT: &str = "x-amz-server-side-encryption-context";
const BUCKET_KEY: &str = "x-amz-server-side-encryption-bucket-key-enabled";
/// Any of these headers selects SSE-C.
const CUSTOMER: &[&str] = &[
    "x-amz-server-side-encryption-customer-algorithm",
    "x-amz-server-side-encryption-customer-key",
    "x-amz-server-side-encryption-customer-key-md5",
];
/// The AWS managed key, used if no other key is named.
pub(super) const AWS_KEY: &str = "alias/aws/s3";
/// The encryption context key that S3 adds.
pub(super) const ARN: &str = "aws:s3:arn";

/// Chooses the encryption of the request's new object. Fails with InvalidArgument,
/// InvalidEncryptionAlgorithmError or NotImplemented, and with AccessDenied if the bucket blocks
/// SSE-C.
pub(super) fn choose(object: &ObjectRequest<'_>) -> Result<Encryption, Error> {
    let ObjectRequest {
        parsed: request,
        auth,
        bucket,
        ..
    } = object;
    let (head, arn) = (&*object.admission.head, object.arn.as_str());
    let algorithm = request.header(ALGORITHM);
    if CUSTOMER.iter().any(|name| request.header(name).is_some()) {
        return customer(request, head, bucket, algorithm);
    }
    let rule = &bucket.record.encryption;
    match algorithm {
        None | Some("AES256") if request.header(KMS_KEY).is_some() => {
            return Err(invalid(text::KMS_HEADER_REQUIRED));
        }
        None | Some("AES256" | "aws:kms") => {}
        Some("aws:kms:dsse") => {
            return Err(Error::new(Code::NotImplemented, text::DSSE_NOT_IMPLEMENTED));
        }
        Some(other) => {
            return Err(invalid(text::UNKNOWN_ENCRYPTION)
                .with("ArgumentName", ALGORITHM)
                .with("ArgumentValue", other));
        }
    }
    let is_bucket_key = match request.header(BUCKET_KEY) {
        Some(sent) => sent.to_ascii_lowercase().parse::<bool>().map_err(|_| {
            Error::invalid_argument("The value must be true or false.", BUCKET_KEY, sent)
        })?,
        None => rule.uses_bucket_key,
    };
    let Some(key) = effective_key(request, bucket) else {
        return match request.header(CONTEXT) {
            Some(_) => Err(invalid(text::KMS_HEADER_REQUIRED)),
            None => Ok(Encryption::Owned),
        };
    };
    require_sigv4(auth)?;
    if !head.is_confidential() {
        return Err(invalid(text::KMS_NEEDS_TLS));
    }
    let mut context = context(request)?;
    let bucket_arn = bucket.arn();
    let context_arn = if is_bucket_key {
        bucket_arn.as_str()
    } else {
        arn
    };
    context.insert(ARN.to_owned(), context_arn.to_owned());
    Ok(Encryption::Kms {
        key: KmsKey {
            id: key.to_owned(),
            context,
        },
        key_arn: pinned_key(object, key),
        is_bucket_key,
    })
}

/// Returns the name of the KMS key for a new object, if it gets one.
pub(super) fn effective_key<'r>(request: &'r Request, bucket: &'r Bucket) -> Option<&'r str> {
    let rule = &bucket.record.encryption;
    match request.header(ALGORITHM) {
        _ if CUSTOMER.iter().any(|name| request.header(name).is_some()) => None,
        // Without a key ID this is the AWS managed key, not the bucket's default.
        Some("aws:kms") => Some(request.header(KMS_KEY).unwrap_or(AWS_KEY)),
        None if rule.keys == EncryptionKeys::Kms => {
            Some(rule.kms_key.as_deref().unwrap_or(AWS_KEY))
        }
        _ => None,
    }
}

/// Returns the key that the object must be encrypted under: the one that policies saw.
fn pinned_key(request: &ObjectRequest<'_>, name: &str) -> Option<String> {
    let resource = ArnParts::parse(name).map_or(name, |arn| arn.resource);
    if resource.starts_with(managed_keys::PREFIX) {
        return None;
    }
    request.kms_key.clone()
}

/// SSE-KMS requires Signature Version 4: no other caller has an identity that a key policy could
/// authorize.
pub(super) fn require_sigv4(auth: &Authentication) -> Result<(), Error> {
    match auth.signed {
        SignatureVersion::Version4 => Ok(()),
        SignatureVersion::Unsigned | SignatureVersion::Version2 => {
            Err(invalid(text::KMS_NEEDS_VERSION_4)
                .with("ArgumentName", "Authorization")
                .with("ArgumentValue", "null"))
        }
    }
}

fn customer(
    request: &Request,
    head: &Head,
    bucket: &Bucket,
    algorithm: Option<&str>,
) -> Result<Encryption, Error> {
    if algorithm
        .or(request.header(KMS_KEY))
        .or(request.header(CONTEXT))
        .is_some()
    {
        return Err(invalid(text::CUSTOMER_KEYS_ALONE));
    }
    if !head.is_confidential() {
        return Err(invalid(text::CUSTOMER_KEYS_NEED_TLS));
    }
    let [algorithm, ..] = CUSTOMER else {
        return Err(Code::InternalError.into());
    };
    if request.header(algorithm) != Some("AES256") {
        return Err(Code::InvalidEncryptionAlgorithmError.into());
    }
    match bucket.record.encryption.blocks_customer_keys {
        true => Err(Code::AccessDenied.into()),
        false => Ok(Encryption::Customer),
    }
}

fn invalid(text: &str) -> Error {
    Error::new(Code::InvalidArgument, text)
}

/// Parses the client's encryption context, which is a base64-encoded JSON object of strings.
fn context(request: &Request) -> Result<BTreeMap<String, String>, Error> {
    let Some(sent) = request.header(CONTEXT) else {
        return Ok(BTreeMap::new());
    };
    let parsed = STANDARD.decode(sent).ok();
    let parsed =
        parsed.and_then(|json| serde_json::from_slice::<BTreeMap<String, String>>(&json).ok());
    let parsed = parsed.filter(|context| !context.contains_key(ARN));
    parsed.ok_or_else(|| invalid(text::CONTEXT_NOT_READABLE))
}
