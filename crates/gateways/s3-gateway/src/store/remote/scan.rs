//! Reads everything below a prefix, for the gateway's own checks and cleanups.

use std::sync::Arc;

use super::path_like::{self, Uploads, Walk};
use super::query::{Kind, Query, Row};
use super::{Inner, OWN_PREFIX};
use crate::store::{ListOptions, PAGE_ENTRIES_MAX, StoreError};

/// A listing without a delimiter. The gateway's own objects may be omitted unless the prefix is
/// below [`OWN_PREFIX`].
pub(super) enum Scan<'s> {
    Direct(&'s Inner, Query<'s>),
    Directories(Walk),
    Uploads(&'s Inner, Uploads),
}

impl<'s> Scan<'s> {
    pub(super) async fn new(
        inner: &'s Arc<Inner>,
        kind: Kind,
        bucket: &'s str,
        prefix: &'s str,
    ) -> Result<Self, StoreError> {
        if !path_like::is_path_like(inner, bucket).await? {
            return Ok(Self::Direct(inner, Query::new(kind, bucket, prefix)));
        }
        if kind == Kind::Uploads {
            return Ok(Self::Uploads(inner, Uploads::new(bucket, prefix)));
        }
        let options = ListOptions {
            bucket: bucket.to_owned(),
            prefix: prefix.to_owned(),
            max: PAGE_ENTRIES_MAX,
            ..ListOptions::default()
        };
        Walk::new(inner, kind, &options, "")
            .await
            .map(Self::Directories)
    }

    /// Returns the next rows, or `None` at the end.
    pub(super) async fn next_rows(&mut self) -> Result<Option<Vec<Row>>, StoreError> {
        match self {
            Self::Direct(_, query) if !query.has_more() => Ok(None),
            Self::Direct(inner, query) => Ok(Some(query.next_page(inner).await?.rows)),
            Self::Directories(walk) => walk.next_rows().await,
            Self::Uploads(inner, uploads) => uploads.next_rows(inner).await,
        }
    }
}

/// Returns whether any key with this prefix is not the gateway's own.
pub(super) async fn has_client_keys(
    inner: &Arc<Inner>,
    kind: Kind,
    bucket: &str,
    prefix: &str,
) -> Result<bool, StoreError> {
    let mut scan = Scan::new(inner, kind, bucket, prefix).await?;
    while let Some(rows) = scan.next_rows().await? {
        if rows.iter().any(|row| !row.key.starts_with(OWN_PREFIX)) {
            return Ok(true);
        }
    }
    Ok(false)
}
