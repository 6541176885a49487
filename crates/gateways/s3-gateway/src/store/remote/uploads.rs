//! Multipart uploads in a remote store. A record beside the objects keeps the envelope, which the
//! store does not return before the upload is complete.

use std::sync::Arc;

use bytes::Bytes;
use http::{HeaderMap, Method};
use strongroom_aws::s3::admission::Bucket;
use strongroom_aws::s3::{Code, Error};

use super::body::{empty_body, full_body};
use super::cleanup::{Cleanup, RECORD, read_record};
use super::errors::failed;
use super::parts::{self, PART_BYTES_MIN, folder, own, target};
use super::query::{Kind, Row};
use super::response::etag;
use super::target::Target;
use super::{Inner, buckets, copying, key_names, listing, writes};
use crate::object::stored_bytes;
use crate::store::{Completion, ListOptions, Page, StoreError, StoredPart, Upload, WriteResult};

/// S3 User Guide, "Amazon S3 multipart upload limits".
const NUMBER_MAX: u16 = 10_000;

pub(super) async fn create(
    inner: &Arc<Inner>,
    bucket: &Bucket,
    mut upload: Upload,
) -> Result<Upload, StoreError> {
    key_names::check_reserved_name(inner, bucket, &upload.key).await?;
    key_names::check_folder_write(inner, &bucket.name, &upload.key, None).await?;
    let _guard = buckets::enter(inner, bucket).await?;
    key_names::check_write(inner, &bucket.name, &upload.key).await?;
    writes::require_tagging(inner, bucket, &upload.attributes).await?;
    let object = Target::new(&bucket.name, &upload.key);
    upload.id = copying::initiate(inner, &object, &upload.attributes).await?;
    upload.initiated = inner.now().0;
    upload.has_receipts = Some(true);
    let abort = Cleanup::for_upload(inner, &target(&upload));
    let mut record = Vec::new();
    minicbor::encode(&upload, &mut record).map_err(|error| failed(&error))?;
    inner
        .client
        .put_document(&own(&upload, RECORD), record)
        .await?;
    abort.dismiss();
    Ok(upload)
}

/// Looks up an upload. It stays cached after completion, for clients that retry that request.
pub(super) async fn find(
    inner: &Inner,
    bucket: &str,
    key: &str,
    id: &str,
) -> Result<Upload, StoreError> {
    let folder = folder(key, id);
    let name = format!("{bucket}/{folder}");
    let upload = match inner.uploads.get(&name) {
        Some(upload) => upload,
        None => read_record(inner, bucket, &folder).await?,
    };
    if (&*upload.bucket, &*upload.key, &*upload.id) != (bucket, key, id) {
        return Err(StoreError::NoSuchUpload);
    }
    inner.uploads.insert(name, upload.clone());
    Ok(upload)
}

/// Lists the uploads that have a record: the store's own list names the gateway as initiator.
pub(super) async fn list(
    inner: &Arc<Inner>,
    options: ListOptions,
    upload_after: String,
) -> Result<Page<Upload>, StoreError> {
    let convert = |row: Row| {
        let (inner, bucket) = (Arc::clone(inner), options.bucket.clone());
        async move {
            match find(&inner, &bucket, &row.key, &row.id).await {
                Err(StoreError::NoSuchUpload) => Ok(None),
                found => found.map(Some),
            }
        }
    };
    listing::page(inner, Kind::Uploads, &options, upload_after, convert).await
}

pub(super) async fn complete(
    inner: &Arc<Inner>,
    upload: &Upload,
    completion: Completion<'_>,
) -> Result<WriteResult, StoreError> {
    key_names::check_folder_write(inner, &upload.bucket, &upload.key, None).await?;
    let guard = writes::prepare(inner, &completion.new_object).await?;
    parts::require_active(inner, upload).await?;
    let (last, before) = completion
        .parts
        .split_last()
        .ok_or(StoreError::NoSuchPart)?;
    let (sent, number, tail) = if last.size < PART_BYTES_MIN {
        let held = read_held(inner, upload, last).await?;
        (before, last.number, [held, completion.tail].concat().into())
    } else {
        (
            completion.parts,
            free_number(inner, upload, last.number).await?,
            completion.tail,
        )
    };
    let part = target(upload).with("partNumber", number);
    let response = inner
        .client
        .send(Method::PUT, &part, HeaderMap::new(), full_body(tail));
    let (headers, _) = response.await?.document().await?;
    let mut all: Vec<_> = sent
        .iter()
        .map(|part| (part.number, part.etag.clone()))
        .collect();
    all.push((number, etag(&headers)?));
    let written = copying::assemble(
        inner,
        &target(upload),
        &all,
        &completion.new_object.condition,
    )
    .await?;
    let written = copying::make_current(inner, &completion.new_object, written).await;
    parts::remove_folder(inner, upload).await;
    drop(guard);
    written
}

/// Returns a part number for the tail. It replaces no part, because the completion may still fail.
async fn free_number(inner: &Arc<Inner>, upload: &Upload, last: u16) -> Result<u16, StoreError> {
    let later = parts::list(inner, upload, last, usize::from(NUMBER_MAX)).await?;
    let is_free = |number: &u16| {
        later
            .binary_search_by_key(number, |part| part.number)
            .is_err()
    };
    (last.saturating_add(1)..=NUMBER_MAX)
        .find(is_free)
        .ok_or_else(|| {
            let text =
                "The gateway needs one more part in the backing store. Use numbers up to 9999.";
            StoreError::Client(Error::new(Code::InvalidArgument, text))
        })
}

/// Reads a held part, unless it was uploaded again meanwhile.
async fn read_held(inner: &Inner, upload: &Upload, part: &StoredPart) -> Result<Bytes, StoreError> {
    let held = parts::held(upload, part.number);
    let response = match inner
        .client
        .send(Method::GET, &held, HeaderMap::new(), empty_body())
        .await
    {
        Err(StoreError::NoSuchObject) => return Err(StoreError::NoSuchPart),
        response => response?,
    };
    if etag(&response.headers)? != part.etag {
        return Err(StoreError::NoSuchPart);
    }
    let bytes = response.bytes().await?;
    match u64::try_from(bytes.len()) == Ok(stored_bytes(part.size)) {
        true => Ok(bytes),
        false => Err(failed(&"a part has the wrong length")),
    }
}

pub(super) async fn abort(inner: &Arc<Inner>, upload: &Upload) -> Result<(), StoreError> {
    // Excludes a concurrent completion.
    let _guard = inner
        .locks
        .exclusive(&Target::new(&upload.bucket, &upload.key).path())
        .await;
    parts::require_active(inner, upload).await?;
    let aborted = inner.client.call(Method::DELETE, &target(upload)).await;
    if let Ok(_) | Err(StoreError::NoSuchUpload) = aborted {
        parts::remove_folder(inner, upload).await;
    }
    aborted.map(drop)
}
