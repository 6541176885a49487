//! Admits the gateway's object requests: authenticates, authorizes and audits them.

use std::sync::Arc;

use strongroom_aws::s3::admission::{
    Admit, Admitted, Bucket as GatewayBucket, Caller as GatewayCaller, Details, Encryption,
    ObjectState, Versioning,
};
use strongroom_aws::s3::input::Acl;
use strongroom_aws::s3::{Code, Error, Operation, Request};
use strongroom_aws::text::s3 as text;
use strongroom_base::id::Region;
use strongroom_core::identity::Caller;
use strongroom_core::request::settled;
use strongroom_core::storage::buckets::Bucket;
use strongroom_core::storage::records::VersioningRecord;
use strongroom_core::threads::aside::aside;
use strongroom_core::unsealed::Core;
use strongroom_policy::ArnParts;
use strongroom_service_kms::uses::Caching;

use super::authentication::Authentication;
use super::buckets::DEFAULT_REGION;
use super::errors::s3_error;
use super::object_request::ObjectRequest;
use super::{decision, dependents, events, keys, object_encryption};

/// Maximum number of keys in one DeleteObjects request (S3 API).
pub(super) const DELETIONS_MAX: usize = 1000;
/// Larger batches are authorized off the worker thread, so that they do not delay other requests.
const INLINE_DELETIONS_MAX: usize = 64;

/// Admits an object or listing request. Checks the signature, the bucket, the policies and the KMS
/// keys in this order, and returns the first error.
pub(super) async fn admit(core: &Core, admission: &Admit<'_>) -> Result<Admitted, Error> {
    let parsed = Request::parse(&admission.head)?;
    check_details(&parsed, &admission.details)?;
    let name = parsed.address.bucket.as_deref();
    let bucket = find(core, name.ok_or(Code::MethodNotAllowed)?);
    let auth = Authentication::verify(core, &parsed, &region_of(bucket.as_ref().ok())?).await;
    let (bucket, admitted) = match (&bucket, auth) {
        (Err(_), Err(error)) => return Err(error),
        (Err(error), Ok(_)) => return Err(error.clone()),
        (Ok(bucket), Err(error)) => (bucket, Err(error)),
        (Ok(bucket), Ok(auth)) => (
            bucket,
            admit_authenticated(core, admission, &parsed, &auth, bucket).await,
        ),
    };
    admitted.map_err(|error| error.in_region(bucket.record.region.as_str()))
}

/// Looks up a bucket. Fails with NoSuchBucket.
pub(super) fn find(core: &Core, name: &str) -> Result<Arc<Bucket>, Error> {
    let found = core
        .records
        .bucket(name)
        .map_err(|failure| s3_error(&failure))?;
    found.ok_or_else(|| Error::from(Code::NoSuchBucket).with("BucketName", name))
}

/// Returns the bucket's Region. Without a bucket it returns a default, on which no decision
/// depends.
pub(super) fn region_of(bucket: Option<&Arc<Bucket>>) -> Result<Region, Error> {
    match bucket {
        Some(bucket) => Ok(bucket.record.region.clone()),
        None => DEFAULT_REGION
            .parse()
            .map_err(|_| Code::InternalError.into()),
    }
}

/// Converts a bucket record for the gateway.
pub(super) fn to_gateway_bucket(bucket: &Bucket) -> GatewayBucket {
    let record = &bucket.record;
    GatewayBucket {
        name: record.name.clone(),
        id: record.id.clone(),
        account: record.account.to_string(),
        region: record.region.to_string(),
        partition: record.region.partition().to_owned(),
        requires_binding: record.requires_binding == Some(true),
        versioning: match record.versioning {
            VersioningRecord::Never => Versioning::Never,
            VersioningRecord::Enabled => Versioning::Enabled,
            VersioningRecord::Suspended => Versioning::Suspended,
        },
    }
}

/// Rejects a message that lacks inputs on which a policy may depend.
fn check_details(parsed: &Request, details: &Details) -> Result<(), Error> {
    match (parsed.route.operation, details) {
        (_, Details::Deletions { objects, .. }) if objects.len() > DELETIONS_MAX => {
            Err(Code::MalformedXml.into())
        }
        (
            Operation::DeleteObjects
            | Operation::PutObjectTagging
            | Operation::UpdateObjectEncryption,
            Details::None,
        ) => Err(Code::InvalidRequest.into()),
        (Operation::PostObject, _) if parsed.form.is_none() => Err(Code::InvalidRequest.into()),
        _ => Ok(()),
    }
}

async fn admit_authenticated(
    core: &Core,
    admission: &Admit<'_>,
    parsed: &Request,
    auth: &Authentication,
    bucket: &Bucket,
) -> Result<Admitted, Error> {
    auth.require_region(bucket)?;
    let caller = auth.caller.clone();
    let source_bucket = match &parsed.input.source {
        Some(source) => core
            .records
            .bucket(&source.bucket)
            .map_err(|failure| s3_error(&failure))?,
        None => None,
    };
    let request = ObjectRequest {
        core,
        admission,
        parsed,
        auth,
        caller: caller.unwrap_or_else(|| Caller::anonymous(bucket.record.account)),
        source: auth.source(&admission.head, parsed),
        bucket,
        arn: parsed.address.arn(bucket.record.region.partition()),
        source_bucket,
        kms_key: None,
    }
    .with_kms_key();
    if matches!(&admission.details, Details::Deletions { objects, .. } if objects.len() > INLINE_DELETIONS_MAX)
    {
        aside().await;
    }
    let admitted = authorize(&request).await;
    if let Err(error) = &admitted {
        events::record_refusal(&request, error).await?;
    }
    admitted
}

async fn authorize(request: &ObjectRequest<'_>) -> Result<Admitted, Error> {
    let ObjectRequest {
        core,
        parsed,
        caller,
        ..
    } = request;
    if let Some(form) = &parsed.form {
        form.check_policy(core.access_time().seconds())?;
    }
    check_buckets(request)?;
    check_anonymous(request)?;
    let allowed = settled(&core.records, || decision::decide(request)).await;
    let allowed = allowed.map_err(|failure| s3_error(&failure))?;
    if parsed.route.operation.starts_object() && parsed.input.acl == Acl::Other {
        return Err(Code::AccessControlListNotSupported.into());
    }
    let (encryption, caching) = choose_encryption(request).await?;
    let has_key_access =
        decrypts(parsed) && caching.and(check_keys(request).await?) == Caching::Allowed;
    let signer = request.auth.caller.as_ref();
    Ok(Admitted {
        caller: GatewayCaller {
            account: signer.map(|caller| caller.account.to_string()),
            arn: caller.arn.clone(),
            id: format!("{} {}", caller.user_id, caller.access_key_id),
        },
        bucket: to_gateway_bucket(request.bucket),
        source: request.source_bucket.as_deref().map(to_gateway_bucket),
        sealing: encryption,
        refused: allowed.refused,
        chunks: request.auth.chunks.clone(),
        session: forward_session(request),
        may_list: allowed.may_list,
        may_count_tags: allowed.may_count_tags,
        has_key_access,
        is_audited: events::begin(request)?,
    })
}

/// Refuses the operations that no policy can allow an anonymous caller.
fn check_anonymous(request: &ObjectRequest<'_>) -> Result<(), Error> {
    let message = match request.parsed.route.operation {
        _ if request.auth.caller.is_some() => return Ok(()),
        Operation::CreateMultipartUpload => text::ANONYMOUS_UPLOAD,
        Operation::CopyObject | Operation::UploadPartCopy => text::ANONYMOUS_COPY,
        _ => return Ok(()),
    };
    Err(Error::new(Code::AccessDenied, message))
}

/// Checks that the buckets exist and have the owners that the client expects.
fn check_buckets(request: &ObjectRequest<'_>) -> Result<(), Error> {
    let check_owner = |bucket: &Bucket, header| match request.parsed.header(header) {
        Some(owner) if !owner.is_empty() && owner != bucket.record.account.as_str() => {
            Err(Error::from(Code::AccessDenied))
        }
        _ => Ok(()),
    };
    check_owner(request.bucket, "x-amz-expected-bucket-owner")?;
    match (&request.parsed.input.source, &request.source_bucket) {
        (None, _) => Ok(()),
        (Some(_), Some(bucket)) => check_owner(bucket, "x-amz-source-expected-bucket-owner"),
        (Some(source), None) => {
            Err(Error::from(Code::NoSuchBucket).with("BucketName", &source.bucket))
        }
    }
}

/// Returns the session with which the gateway calls KMS on behalf of the caller.
fn forward_session(request: &ObjectRequest<'_>) -> Option<String> {
    let signer = request.auth.caller.as_ref()?;
    object_encryption::require_sigv4(request.auth).ok()?;
    let buckets = std::iter::once(request.bucket).chain(request.source_bucket.as_deref());
    let mut regions: Vec<_> = buckets.map(|bucket| bucket.record.region.clone()).collect();
    regions.dedup();
    Some(
        request
            .core
            .forwards
            .begin(&request.core.env, signer, regions),
    )
}

/// Chooses the encryption of a new object, and checks the caller's access to a bucket key.
async fn choose_encryption(
    request: &ObjectRequest<'_>,
) -> Result<(Option<Encryption>, Caching), Error> {
    let mut caching = Caching::Allowed;
    if !request.parsed.route.operation.starts_object() {
        return Ok((None, caching));
    }
    let encryption = object_encryption::choose(request)?;
    if let Encryption::Kms {
        key,
        key_arn,
        is_bucket_key: true,
    } = &encryption
    {
        caching = keys::require_data_keys(request, key).await?;
        // That check resolved the alias itself, and must have seen the same key.
        if key_arn
            .as_ref()
            .is_some_and(|arn| *arn != request.resolve_key(&key.id))
        {
            return Err(Error::alias_changed());
        }
        // With a cached bucket key, the gateway makes no KMS call that would reveal this use.
        if let Some(arn) = key_arn {
            let used = dependents::used_key(&request.bucket.record, arn.clone());
            used.remember(request.core).await;
        }
    }
    Ok((Some(encryption), caching))
}

/// Returns whether the operation is certain to need the key of an existing object or upload. If
/// another one turns out to need it, the gateway calls KMS.
fn decrypts(parsed: &Request) -> bool {
    match parsed.route.operation {
        Operation::HeadObject => parsed.input.wants_checksum,
        Operation::GetObjectAttributes
        | Operation::ListParts
        | Operation::GetObjectTagging
        | Operation::PutObjectTagging
        | Operation::DeleteObjectTagging
        | Operation::GetObjectAcl
        | Operation::PutObjectAcl => false,
        _ => true,
    }
}

/// Checks the KMS permissions for which the gateway may not call KMS itself.
async fn check_keys(request: &ObjectRequest<'_>) -> Result<Caching, Error> {
    let mut caching = Caching::Allowed;
    if let Some(found) = &request.admission.object {
        let bucket = request.source_bucket.as_deref().unwrap_or(request.bucket);
        caching = check_bucket_key(request, bucket, found).await?;
    }
    match &request.admission.details {
        Details::Upload { state, .. } => {
            Ok(caching.and(check_bucket_key(request, request.bucket, state).await?))
        }
        Details::KeyChange { from, to } if request.admission.object.is_some() => {
            let arn = ArnParts::parse(&to.id).ok();
            let arn = arn.filter(|arn| arn.resource.starts_with("key/"));
            let arn = arn.ok_or(Code::MalformedXml)?;
            object_encryption::require_sigv4(request.auth)?;
            // S3 API, UpdateObjectEncryption: a key of another account requires AWS Organizations.
            if arn.account != request.bucket.record.account.as_str() {
                let message = "The KMS key must belong to the account that owns the bucket.";
                return Err(Error::new(Code::InvalidRequest, message));
            }
            keys::require_key_change(request, from.as_ref(), to).await?;
            Ok(caching)
        }
        _ => Ok(caching),
    }
}

async fn check_bucket_key(
    request: &ObjectRequest<'_>,
    bucket: &Bucket,
    found: &ObjectState,
) -> Result<Caching, Error> {
    let Some(key) = &found.bucket_key else {
        return Ok(Caching::Allowed);
    };
    object_encryption::require_sigv4(request.auth)?;
    keys::require_decryption(request, &bucket.record.region, key).await
}
