//! Replaces the ciphertext of a current object. S3 offers only a new write for that, so the store
//! must refuse it if another gateway has written the key in the meantime.

use std::sync::Arc;

use http::{HeaderMap, Method};
use strongroom_aws::s3::{Code, Error};
use strongroom_base::hex;
use strongroom_crypto::digest::sha256;

use super::body::{buffer, full_body};
use super::cleanup::{Cleanup, STAGED_PREFIX};
use super::data::as_replaced;
use super::errors::is_unsupported;
use super::query::Kind;
use super::response::etag;
use super::scan::Scan;
use super::target::Target;
use super::writes::{self, Guard};
use super::{
    BUFFERED_BYTES_MAX, Inner, attributes, copying, key_names, lookup, uploads, versioning_state,
};
use crate::store::sections::Sections;
use crate::store::{
    Attributes, Condition, NULL_VERSION, NewObject, Rewrite, SealedStream, StoreError,
};

/// The size of the store's parts, which is unrelated to the parts that clients see.
const PART_BYTES: u64 = 64 << 20;
/// S3 User Guide, "Amazon S3 multipart upload limits".
const PARTS_MAX: u16 = 10_000;
/// An ETag that no object has.
const WRONG_ETAG: &str = "00000000000000000000000000000000";

const UNCONDITIONAL: &str = "The backing store ignores the conditions of writes, so a move could \
    undo a concurrent write. Stop the writers, and copy the object onto itself with the new key.";
const SUSPENDED: &str = "Versioning is suspended in the backing store, so a move could replace the \
    object's null version. Enable versioning, and repeat the command.";
const UPLOADING: &str = "An upload to this object key is unfinished, and a move could hide it. \
    Complete or abort the upload, and repeat the command.";

/// The requests for which the store evaluates `If-Match`.
#[derive(Clone, Copy)]
pub(super) struct Conditional {
    put: bool,
    completion: bool,
}

pub(super) async fn rewrite(
    inner: &Arc<Inner>,
    rewrite: Rewrite<'_>,
    stream: &mut dyn SealedStream,
) -> Result<(), StoreError> {
    let (bucket, stored) = (&rewrite.bucket.name, rewrite.stored);
    let length: u64 = rewrite.lengths.iter().sum();
    key_names::check_folder_write(inner, bucket, rewrite.key, Some(length)).await?;
    let is_buffered = length <= BUFFERED_BYTES_MAX;
    let probe = || probe(inner, &rewrite);
    let conditional = inner.conditional.get_or_try_init(probe).await?;
    if !(if is_buffered {
        conditional.put
    } else {
        conditional.completion
    }) {
        return Err(refusal(UNCONDITIONAL));
    }
    if stored.version != NULL_VERSION && !versioning_state::creates_versions(inner, bucket).await? {
        return Err(refusal(SUSPENDED));
    }
    let new_object = NewObject {
        bucket: rewrite.bucket,
        key: rewrite.key,
        version: unique_name(&rewrite),
        attributes: Attributes {
            checksum: stream.summary().checksum,
            envelope: rewrite.envelope.clone(),
            ..stored.attributes.clone()
        },
        size: stored.size,
        condition: Condition {
            is_absent: false,
            etag: Some(stored.etag.clone()),
        },
    };
    let written = match is_buffered {
        true => put(inner, &rewrite, &new_object, stream).await,
        false => upload(inner, &rewrite, &new_object, stream).await,
    };
    written.map_err(as_replaced)
}

async fn put(
    inner: &Arc<Inner>,
    rewrite: &Rewrite<'_>,
    new_object: &NewObject<'_>,
    stream: &mut dyn SealedStream,
) -> Result<(), StoreError> {
    let body = full_body(buffer(stream).await?);
    let headers = attributes::to_headers(&new_object.attributes, &new_object.condition)?;
    let _guard = lock_unchanged(inner, rewrite, new_object).await?;
    let target = Target::new(&rewrite.bucket.name, rewrite.key);
    let response = inner.client.send(Method::PUT, &target, headers, body);
    response.await?.document().await.map(drop)
}

/// Writes in parts, which has no size limit, and shows nothing before all of them are verified.
async fn upload(
    inner: &Arc<Inner>,
    rewrite: &Rewrite<'_>,
    new_object: &NewObject<'_>,
    stream: &mut dyn SealedStream,
) -> Result<(), StoreError> {
    let target = Target::new(&rewrite.bucket.name, rewrite.key);
    let id = copying::initiate(inner, &target, &new_object.attributes).await?;
    let upload = target.with("uploadId", id);
    let abort = Cleanup::for_upload(inner, &upload);
    let length: u64 = rewrite.lengths.iter().sum();
    let part_bytes = length.div_ceil(PARTS_MAX.into()).max(PART_BYTES);
    let (mut sections, mut parts) = (Sections::new(stream), Vec::new());
    for (number, index) in (1..=PARTS_MAX).zip(0..length.div_ceil(part_bytes)) {
        let bytes = part_bytes.min(length - index * part_bytes);
        let (part, body) = (upload.with("partNumber", number), sections.take(bytes));
        let response = inner
            .client
            .send_stream(&part, HeaderMap::new(), bytes, body);
        parts.push((number, etag(&response.await?.document().await?.0)?));
    }
    sections.finish().await?;
    let _guard = lock_unchanged(inner, rewrite, new_object).await?;
    let written = copying::assemble(inner, &upload, &parts, &new_object.condition).await?;
    abort.dismiss();
    copying::make_current(inner, new_object, written)
        .await
        .map(drop)
}

/// Locks the key. Fails if the object has another envelope or other tags, which keep its ETag.
async fn lock_unchanged(
    inner: &Arc<Inner>,
    rewrite: &Rewrite<'_>,
    new_object: &NewObject<'_>,
) -> Result<Guard, StoreError> {
    let guard = writes::prepare(inner, new_object).await?;
    let target = Target::new(&rewrite.bucket.name, rewrite.key);
    require_no_upload(inner, &rewrite.bucket.name, rewrite.key).await?;
    let mut current = Attributes::default();
    lookup::read_tags(inner, &target, &mut current).await?;
    lookup::require_unchanged(inner, &target, rewrite.stored).await?;
    // Stores return tags in any order.
    let known = &rewrite.stored.attributes.tags;
    let has_same_tags = !current.has_unknown_tags
        && current.tags.len() == known.len()
        && current.tags.iter().all(|tag| known.contains(tag));
    has_same_tags.then_some(guard).ok_or(StoreError::Replaced)
}

/// S3 User Guide, "Concurrent multipart upload operations": a write takes precedence over an upload
/// that began before it, even if the upload is completed later.
async fn require_no_upload(inner: &Arc<Inner>, bucket: &str, key: &str) -> Result<(), StoreError> {
    let mut scan = Scan::new(inner, Kind::Uploads, bucket, key).await?;
    while let Some(rows) = scan.next_rows().await? {
        for row in rows.iter().filter(|row| row.key == key) {
            match uploads::find(inner, bucket, key, &row.id).await {
                // The gateway's own uploads, such as that of this move, have no record.
                Err(StoreError::NoSuchUpload) => {}
                found => return found.and(Err(refusal(UPLOADING))),
            }
        }
    }
    Ok(())
}

/// Tries to overwrite a temporary object under a condition that does not hold.
async fn probe(inner: &Arc<Inner>, rewrite: &Rewrite<'_>) -> Result<Conditional, StoreError> {
    let name = format!("{STAGED_PREFIX}{}", unique_name(rewrite));
    let target = Target::new(&rewrite.bucket.name, &name);
    let cleanup = Cleanup::for_object(inner, &target);
    let condition = Condition {
        is_absent: false,
        etag: Some(WRONG_ETAG.to_owned()),
    };
    let send = async |target: &Target, headers| {
        let response = inner
            .client
            .send(Method::PUT, target, headers, full_body("probe"));
        etag(&response.await?.document().await?.0)
    };
    send(&target, HeaderMap::new()).await?;
    let put = is_refused(send(&target, attributes::conditions(&condition)?).await)?;
    let id = copying::initiate(inner, &target, &Attributes::default()).await?;
    let upload = target.with("uploadId", id);
    let abort = Cleanup::for_upload(inner, &upload);
    let part = send(&upload.with("partNumber", 1), HeaderMap::new()).await?;
    let completion = is_refused(copying::assemble(inner, &upload, &[(1, part)], &condition).await)?;
    abort.run().await;
    cleanup.run().await;
    Ok(Conditional { put, completion })
}

fn is_refused<T>(write: Result<T, StoreError>) -> Result<bool, StoreError> {
    match write {
        Err(StoreError::PreconditionFailed) => Ok(true),
        Err(error) if !is_unsupported(&error) => Err(error),
        Ok(_) | Err(_) => Ok(false),
    }
}

/// Returns a name for temporary objects. Every envelope has a random ID.
fn unique_name(rewrite: &Rewrite<'_>) -> String {
    hex::encode(&sha256(&[&rewrite.envelope]))
}

fn refusal(text: &str) -> StoreError {
    StoreError::Client(Error::new(Code::InvalidRequest, text))
}
