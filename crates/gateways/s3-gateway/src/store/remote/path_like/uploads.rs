//! Lists the multipart uploads of a path-like store. SeaweedFS sorts them by ID alone, ignores the
//! delimiter, and treats the key marker as a filter, so each page reads all uploads of its prefix.

use std::collections::BTreeMap;

use crate::store::remote::Inner;
use crate::store::remote::errors::failed;
use crate::store::remote::query::{self, Kind, Row};
use crate::store::remote::target::Target;
use crate::store::{Entry, ListOptions, PAGE_ENTRIES_MAX, Page, PageMarker, StoreError};

/// A listing of all uploads with a prefix, in the store's order.
pub(in crate::store::remote) struct Uploads {
    target: Target,
    /// The store's own markers for the next request; `None` after the last one.
    marker: Option<(String, String)>,
}

impl Uploads {
    pub(in crate::store::remote) fn new(bucket: &str, prefix: &str) -> Self {
        Self {
            target: Target::new(bucket, "")
                .with("uploads", "")
                .with("max-uploads", PAGE_ENTRIES_MAX)
                .with("prefix", prefix),
            marker: Some(Default::default()),
        }
    }

    /// Returns the next rows, or `None` at the end.
    pub(in crate::store::remote) async fn next_rows(
        &mut self,
        inner: &Inner,
    ) -> Result<Option<Vec<Row>>, StoreError> {
        let Some(marker) = self.marker.take() else {
            return Ok(None);
        };
        let target = [("key-marker", &marker.0), ("upload-id-marker", &marker.1)]
            .into_iter()
            .filter(|(_, value)| !value.is_empty())
            .fold(self.target.clone(), |target, (name, value)| {
                target.with(name, value)
            });
        let (rows, next) = query::fetch(inner, Kind::Uploads, &target).await?;
        if next.as_ref().is_some_and(|next| *next <= marker) {
            return Err(failed(&"a truncated listing does not advance"));
        }
        self.marker = next;
        Ok(Some(rows.rows))
    }
}

/// Lists one page, sorted by key and upload ID.
pub(super) async fn page(
    inner: &Inner,
    options: &ListOptions,
    upload_after: &str,
) -> Result<Page<Row>, StoreError> {
    let follows_marker = |row: &Row| match &options.after {
        PageMarker::Start => true,
        PageMarker::Key(key) if row.key == *key => {
            !upload_after.is_empty() && row.id.as_str() > upload_after
        }
        PageMarker::Key(key) => row.key > *key,
        PageMarker::Prefix(prefix) => row.key > *prefix && !row.key.starts_with(prefix),
    };
    let max = options.max.min(PAGE_ENTRIES_MAX);
    let (mut first, mut has_more) = (BTreeMap::new(), false);
    let mut uploads = Uploads::new(&options.bucket, &options.prefix);
    while let Some(rows) = uploads.next_rows(inner).await? {
        for row in rows {
            if !row.key.starts_with(&options.prefix) || !follows_marker(&row) {
                continue;
            }
            match options.common_prefix(&row.key).map(str::to_owned) {
                Some(prefix) => first.insert((prefix.clone(), None), Entry::Prefix(prefix)),
                None => first.insert((row.key.clone(), Some(row.id.clone())), Entry::Item(row)),
            };
            if first.len() > max {
                first.pop_last();
                has_more = true;
            }
        }
    }
    Ok(super::page(first.into_values().collect(), has_more))
}
