//! Reads the envelopes of all versions of a bucket. Listings omit metadata, so each takes a request.

use std::sync::Arc;

use super::errors::failed;
use super::path_like::is_path_like;
use super::path_like::versioning::may_have_versions;
use super::query::{Kind, Row};
use super::response::version_id;
use super::scan::Scan;
use super::target::Target;
use super::{Inner, OWN_PREFIX, attributes, buckets, concurrently};
use crate::store::{StoreError, Tally};

/// The result of reading the envelope of a listed object or version.
enum Found {
    Envelope(Vec<u8>),
    /// It is gone, or no gateway wrote it.
    Nothing,
    Unreadable,
}

pub(super) async fn count(
    inner: &Arc<Inner>,
    bucket: &str,
    tally: &mut Tally,
) -> Result<(), StoreError> {
    buckets::require_whole(inner, bucket).await?;
    let has_versions = may_have_versions(inner, bucket).await?;
    if has_versions && is_path_like(inner, bucket).await? {
        return Err(failed(
            &"it treats keys as paths, so its list of versions can be incomplete",
        ));
    }
    let kind = match has_versions {
        true => Kind::Versions,
        false => Kind::Objects,
    };
    let mut scan = Scan::new(inner, kind, bucket, "").await?;
    while let Some(rows) = scan.next_rows().await? {
        let mut tasks = Vec::new();
        for row in rows {
            if !row.is_marker && !row.key.starts_with(OWN_PREFIX) {
                tasks.push(read(
                    Arc::clone(inner),
                    bucket.to_owned(),
                    row,
                    has_versions,
                ));
            }
        }
        for found in concurrently(tasks).await? {
            match found {
                Found::Envelope(envelope) => tally.add_version(&envelope),
                Found::Nothing => {}
                Found::Unreadable => tally.add_unreadable(),
            }
        }
    }
    // A write may then have hidden an object as an earlier version.
    if !has_versions && may_have_versions(inner, bucket).await? {
        return Err(failed(&"versioning was enabled during the count"));
    }
    Ok(())
}

async fn read(
    inner: Arc<Inner>,
    bucket: String,
    row: Row,
    has_versions: bool,
) -> Result<Found, StoreError> {
    let version = has_versions.then_some(row.id.as_str());
    let target = Target::new(&bucket, &row.key).with_version(version);
    Ok(match inner.client.stat(&target).await? {
        // If the version has just been deleted, the next count no longer lists it.
        None if has_versions => Found::Unreadable,
        None => Found::Nothing,
        // The store ignored the version ID.
        Some(headers) if has_versions && version_id(&headers) != row.id => Found::Unreadable,
        Some(headers) if !headers.contains_key(attributes::ENVELOPE) => Found::Nothing,
        Some(headers) => match attributes::from_headers(&headers) {
            Ok(attributes) => Found::Envelope(attributes.envelope),
            Err(_) => Found::Unreadable,
        },
    })
}
