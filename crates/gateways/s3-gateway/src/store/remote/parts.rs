//! The parts of a multipart upload in a remote store. The gateway keeps a folder for each upload:
//!
//! - `part-NUMBER`: a part below the store's minimum size, held until the tail is appended to it.
//! - `receipt-NUMBER.ETAG.CHECKSUM`: an empty object that marks a part as verified. Its name
//!   carries the sealed checksum, so that one listing returns those of a thousand parts.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::{HeaderMap, Method};
use strongroom_aws::time::parse_iso8601;
use strongroom_base::{UnixMillis, hex};
use strongroom_crypto::digest::sha256;

use super::body::{buffer, full_body};
use super::cleanup::{self, RECORD, UPLOADS_PREFIX};
use super::errors::failed;
use super::query::{Kind, Row};
use super::response::{etag, parse};
use super::scan::Scan;
use super::target::Target;
use super::{BUFFERED_BYTES_MAX, Inner, leftovers, path_like, writes};
use crate::object::content_bytes;
use crate::store::{SealedStream, StoreError, StoredPart, Upload};

/// S3 User Guide, "Amazon S3 multipart upload limits": the minimum of all parts but the last.
pub(super) const PART_BYTES_MIN: u64 = 5 << 20;

/// Returns the prefix of the gateway's own objects for an upload.
pub(super) fn folder(key: &str, id: &str) -> String {
    let digest = sha256(&[key.as_bytes(), b"\0", id.as_bytes()]);
    format!("{UPLOADS_PREFIX}{}/", hex::encode(&digest))
}

pub(super) fn own(upload: &Upload, name: &str) -> Target {
    Target::new(&upload.bucket, &(folder(&upload.key, &upload.id) + name))
}

pub(super) fn held(upload: &Upload, number: u16) -> Target {
    own(upload, &format!("part-{number:05}"))
}

/// Returns the target for the store's own multipart upload.
pub(super) fn target(upload: &Upload) -> Target {
    Target::new(&upload.bucket, &upload.key).with("uploadId", &upload.id)
}

/// Returns the name of a receipt without its checksum. The ETag is hashed because it may contain
/// any character.
fn receipt(number: u16, etag: &str) -> String {
    let digest = sha256(&[etag.as_bytes()]);
    receipt_prefix(number) + &URL_SAFE_NO_PAD.encode(digest)
}

fn receipt_prefix(number: u16) -> String {
    format!("receipt-{number:05}.")
}

/// Fails if the upload was completed or aborted, which SeaweedFS does not report itself.
pub(super) async fn require_active(inner: &Inner, upload: &Upload) -> Result<(), StoreError> {
    let record = inner.client.stat(&own(upload, RECORD)).await?;
    record.map(drop).ok_or(StoreError::NoSuchUpload)
}

pub(super) async fn put(
    inner: &Arc<Inner>,
    upload: &Upload,
    number: u16,
    size: u64,
    stream: &mut dyn SealedStream,
) -> Result<StoredPart, StoreError> {
    let length = writes::request_length(size)?;
    require_active(inner, upload).await?;
    let is_held = size < PART_BYTES_MIN;
    let part = match is_held {
        true => held(upload, number),
        false => target(upload).with("partNumber", number),
    };
    let replaced = replaced_receipts(inner, upload, number).await?;
    let (client, headers) = (&inner.client, HeaderMap::new());
    let response = match length <= BUFFERED_BYTES_MAX {
        true => {
            client
                .send(
                    Method::PUT,
                    &part,
                    headers,
                    full_body(buffer(stream).await?),
                )
                .await?
        }
        false => client.send_stream(&part, headers, length, stream).await?,
    };
    let etag = etag(&response.document().await?.0)?;
    let checksum = stream.summary().checksum;
    let name = format!(
        "{}.{}",
        receipt(number, &etag),
        URL_SAFE_NO_PAD.encode(&checksum)
    );
    client.put_document(&own(upload, &name), Vec::new()).await?;
    for target in replaced.into_iter().filter(|it| *it != own(upload, &name)) {
        cleanup::remove(Arc::clone(inner), target).await?;
    }
    if !is_held {
        // An earlier part with this number may have been short.
        cleanup::remove(Arc::clone(inner), held(upload, number)).await?;
    }
    let active = require_active(inner, upload).await;
    if let Err(StoreError::NoSuchUpload) = active {
        // The upload was completed or aborted while this part arrived.
        remove_folder(inner, upload).await;
    }
    active.map(|()| StoredPart {
        number,
        etag,
        modified: inner.now(),
        size,
        checksum,
    })
}

/// Returns the receipts that a new part must remove, because SeaweedFS keeps listing replaced parts.
/// They are read before the part is sent, so that concurrent uploads cannot remove each other's.
async fn replaced_receipts(
    inner: &Arc<Inner>,
    upload: &Upload,
    number: u16,
) -> Result<Vec<Target>, StoreError> {
    let mut receipts = Vec::new();
    if path_like::is_path_like(inner, &upload.bucket).await? {
        let prefix = folder(&upload.key, &upload.id) + &receipt_prefix(number);
        let mut scan = Scan::new(inner, Kind::Objects, &upload.bucket, &prefix).await?;
        while let Some(rows) = scan.next_rows().await? {
            receipts.extend(rows.iter().map(|row| Target::new(&upload.bucket, &row.key)));
        }
    }
    Ok(receipts)
}

/// Removes the folder of a finished upload. The record goes first, so that late parts notice.
pub(super) async fn remove_folder(inner: &Arc<Inner>, upload: &Upload) {
    let record = cleanup::remove(Arc::clone(inner), own(upload, RECORD));
    let rest = leftovers::remove_all(
        Arc::clone(inner),
        upload.bucket.clone(),
        folder(&upload.key, &upload.id),
    );
    let both = async move {
        record.await?;
        rest.await
    };
    cleanup::Cleanup::new(both).run().await;
}

pub(super) async fn list(
    inner: &Arc<Inner>,
    upload: &Upload,
    after: u16,
    max: usize,
) -> Result<Vec<StoredPart>, StoreError> {
    require_active(inner, upload).await?;
    let mut rows = in_store(inner, upload, after).await?;
    let (folder, mut receipts) = (folder(&upload.key, &upload.id), HashMap::new());
    let mut scan = Scan::new(inner, Kind::Objects, &upload.bucket, &folder).await?;
    while let Some(listed) = scan.next_rows().await? {
        for row in listed {
            let name = row.key.strip_prefix(&folder).unwrap_or_default();
            if let Some((receipt, checksum)) = name.rsplit_once('.') {
                let checksum = URL_SAFE_NO_PAD.decode(checksum);
                let checksum =
                    checksum.map_err(|_| StoreError::Corrupt("the receipt of a part"))?;
                receipts.insert(receipt.to_owned(), checksum);
            } else if let Some(Ok(number)) = name.strip_prefix("part-").map(str::parse) {
                rows.push((number, row));
            }
        }
    }
    let mut parts = BTreeMap::new();
    for (number, row) in rows {
        let checksum = receipts.remove(&receipt(number, &row.etag));
        if number > after && (checksum.is_some() || upload.has_receipts != Some(true)) {
            let part = StoredPart {
                number,
                etag: row.etag,
                modified: row.modified.unwrap_or(UnixMillis(0)),
                size: content_bytes(row.size).unwrap_or_default(),
                checksum: checksum.unwrap_or_default(),
            };
            parts.insert(number, part);
        }
    }
    Ok(parts.into_values().take(max).collect())
}

/// Calls ListParts for all parts after the number `after`.
async fn in_store(
    inner: &Inner,
    upload: &Upload,
    mut after: u16,
) -> Result<Vec<(u16, Row)>, StoreError> {
    let mut parts = Vec::new();
    loop {
        let list = target(upload).with("part-number-marker", after);
        let document = inner.client.call(Method::GET, &list).await?;
        let (mut number, mut row, mut is_truncated) = (0, Row::default(), false);
        parse(&document, "ListPartsResult", |path, text| match path {
            "IsTruncated" => is_truncated = text == "true",
            "Part/PartNumber" => number = text.parse().unwrap_or_default(),
            "Part/ETag" => row.etag = text.trim_matches('"').to_owned(),
            "Part/Size" => row.size = text.parse().unwrap_or_default(),
            "Part/LastModified" => row.modified = parse_iso8601(&text),
            "Part" => parts.push((number, std::mem::take(&mut row))),
            _ => {}
        })?;
        if !is_truncated {
            return Ok(parts);
        }
        if number <= after {
            return Err(failed(&"a truncated listing does not advance"));
        }
        after = number;
    }
}
