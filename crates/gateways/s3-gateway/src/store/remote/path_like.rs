//! Support for stores that treat keys as file paths, as SeaweedFS does: their detection, the keys
//! and versioning operations that they cannot take, and listings in S3's order.

pub(super) mod deletion;
mod directory;
mod emptied;
pub(super) mod key_names;
mod locks;
mod uploads;
pub(super) mod versioning;
mod walk;

use std::sync::Arc;

use http::StatusCode;

pub(super) use self::directory::versions_directory;
pub(super) use self::emptied::EmptiedDirectories;
pub(super) use self::locks::{PathGuard, PathLocks};
pub(super) use self::uploads::Uploads;
pub(super) use self::walk::Walk;
use super::errors::from_response;
use super::query::{Kind, Row};
use super::target::Target;
use super::{BINDING_KEY, Inner};
use crate::store::{Entry, ListOptions, Page, PageMarker, StoreError};

/// Lists one page. The result is also correct for a store that is only assumed to be path-like.
pub(super) async fn list(
    inner: &Arc<Inner>,
    kind: Kind,
    options: &ListOptions,
    id_after: &str,
) -> Result<Page<Row>, StoreError> {
    if kind == Kind::Uploads {
        return uploads::page(inner, options, id_after).await;
    }
    let walk = Walk::new(inner, kind, options, id_after).await?;
    walk.page().await
}

/// Builds a page whose successor, if it has one, begins after the last entry.
fn page(entries: Vec<Entry<Row>>, has_more: bool) -> Page<Row> {
    let (next, next_id) = match entries.last().filter(|_| has_more) {
        Some(Entry::Item(row)) => (Some(PageMarker::Key(row.key.clone())), Some(row.id.clone())),
        Some(Entry::Prefix(prefix)) => (Some(PageMarker::Prefix(prefix.clone())), None),
        None => (None, None),
    };
    Page {
        entries,
        next,
        next_id: next_id.filter(|id| !id.is_empty()),
    }
}

/// Returns whether the store treats keys as file paths, as SeaweedFS does.
pub(super) async fn is_path_like(inner: &Inner, bucket: &str) -> Result<bool, StoreError> {
    if let Some(known) = inner.is_path_like.get() {
        return Ok(*known);
    }
    // The probe respells the binding's key, so it proves nothing if the binding cannot be read.
    // The result applies to all buckets, and only `true` is safe to assume.
    if !is_readable(inner, bucket, BINDING_KEY).await? {
        return Ok(true);
    }
    let probe = Target::new(bucket, &BINDING_KEY.replace('/', "//"));
    match inner.client.head(&probe).await?.0 {
        // Throttling or a change of credentials says nothing about the key.
        StatusCode::FORBIDDEN | StatusCode::TOO_MANY_REQUESTS => Ok(true),
        status if status.is_server_error() => Err(from_response(status, &[])),
        status => Ok(*inner.is_path_like.get_or_init(|| status.is_success())),
    }
}

async fn is_readable(inner: &Inner, bucket: &str, key: &str) -> Result<bool, StoreError> {
    let (status, _) = inner.client.head(&Target::new(bucket, key)).await?;
    if status.is_server_error() {
        return Err(from_response(status, &[]));
    }
    Ok(status.is_success())
}
