//! Finds and removes the gateway's own objects that finished uploads and crashes leave behind.

use std::sync::Arc;

use http::Method;

use super::cleanup::{STAGED_PREFIX, UPLOADS_PREFIX, read_record, remove};
use super::query::Kind;
use super::scan::Scan;
use super::target::Target;
use super::{Inner, OWN_PREFIX, concurrently};
use crate::store::StoreError;

/// No request lasts this long, so an older temporary object is abandoned.
const ABANDONED_AFTER_SECONDS: i64 = 6 * 60 * 60;

/// Removes all objects below one of the gateway's own prefixes.
pub(super) async fn remove_all(
    inner: Arc<Inner>,
    bucket: String,
    prefix: String,
) -> Result<(), StoreError> {
    let mut scan = Scan::new(&inner, Kind::Objects, &bucket, &prefix).await?;
    while let Some(rows) = scan.next_rows().await? {
        let mut tasks = Vec::new();
        for row in rows {
            if row.key.starts_with(&prefix) {
                tasks.push(remove(Arc::clone(&inner), Target::new(&bucket, &row.key)));
            }
        }
        concurrently(tasks).await?;
    }
    Ok(())
}

/// Removes the leftovers of killed gateways, and of uploads that the store has expired.
pub(super) async fn sweep(inner: Arc<Inner>, bucket: String) -> Result<(), StoreError> {
    let cutoff = inner
        .now()
        .seconds()
        .saturating_sub(ABANDONED_AFTER_SECONDS);
    let mut scan = Scan::new(&inner, Kind::Objects, &bucket, OWN_PREFIX).await?;
    let mut checked = String::new();
    while let Some(rows) = scan.next_rows().await? {
        for row in rows {
            if row.modified.is_none_or(|time| time.seconds() > cutoff) {
                continue;
            }
            let folder = row.key.trim_end_matches(|it| it != '/');
            if folder.starts_with(STAGED_PREFIX) {
                remove(Arc::clone(&inner), Target::new(&bucket, &row.key)).await?;
            } else if folder > UPLOADS_PREFIX
                && folder.starts_with(UPLOADS_PREFIX)
                && folder != checked
            {
                checked = folder.to_owned();
                if !is_active(&inner, &bucket, folder).await? {
                    remove_all(Arc::clone(&inner), bucket.clone(), checked.clone()).await?;
                }
            }
        }
    }
    Ok(())
}

async fn is_active(inner: &Inner, bucket: &str, folder: &str) -> Result<bool, StoreError> {
    let listed = async {
        let upload = read_record(inner, bucket, folder).await?;
        let target = Target::new(bucket, &upload.key).with("uploadId", &upload.id);
        inner
            .client
            .call(Method::GET, &target.with("max-parts", 1))
            .await
    };
    match listed.await {
        Err(StoreError::NoSuchUpload) => Ok(false),
        listed => listed.map(|_| true),
    }
}
