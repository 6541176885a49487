//! Paging for all KMS list operations: Limit, Marker, Truncated and NextMarker.

use strongroom_aws::error::KmsException;
use strongroom_aws::kms::{LimitType, MarkerType};
use strongroom_core::failure::{Failure, refuse};
use strongroom_core::page_tokens;
use strongroom_store::Cursor;

/// Returns the requested page size, or else `default`, capped at `max`. KMS may return fewer items
/// than requested.
pub(super) fn limit(asked: Option<LimitType>, default: usize, max: usize) -> usize {
    asked
        .and_then(|LimitType(limit)| usize::try_from(limit).ok())
        .unwrap_or(default)
        .min(max)
}

/// Encodes a position as a marker that is valid only for the list with the ID `list`.
pub(super) fn marker(list: u8, place: &[u8]) -> MarkerType {
    page_tokens::encode(&[list], place).into()
}

/// Decodes the position in `marker`. Errors: InvalidMarkerException.
pub(super) fn place(list: u8, marker: &MarkerType) -> Result<Vec<u8>, Failure> {
    page_tokens::decode(&[list], marker.as_str()).ok_or_else(|| refuse(KmsException::InvalidMarker))
}

/// A short list that is paged in memory, identified by its list ID and the resource that owns it.
pub(super) struct List<'l> {
    pub(super) kind: u8,
    pub(super) owner: &'l str,
}

impl List<'_> {
    /// Returns the page that follows the item named by the marker `after`. `items` must be sorted
    /// by name. Concurrent additions and removals never cause another item to be skipped or
    /// repeated.
    pub(super) fn page<T: Clone>(
        &self,
        items: &[T],
        name: impl Fn(&T) -> &str,
        after: Option<&MarkerType>,
        limit: usize,
    ) -> Result<(Vec<T>, Option<MarkerType>), Failure> {
        let after = after.map(|marker| self.last_name(marker)).transpose()?;
        let follows = |item: &&T| after.as_deref().is_none_or(|after| name(item) > after);
        let rest = items.iter().filter(follows);
        let mut page: Vec<T> = rest.take(limit + 1).cloned().collect();
        let last = page_tokens::truncate(&mut page, limit);
        let next = last.map(|item| self.marker_after(name(item)));
        Ok((page, next))
    }

    fn marker_after(&self, name: &str) -> MarkerType {
        page_tokens::encode(&self.prefix(), name.as_bytes()).into()
    }

    fn last_name(&self, marker: &MarkerType) -> Result<String, Failure> {
        page_tokens::decode(&self.prefix(), marker.as_str())
            .and_then(|name| String::from_utf8(name).ok())
            .ok_or_else(|| refuse(KmsException::InvalidMarker))
    }

    /// Returns the prefix that ties a marker to this list. It protects no secret, so a short digest
    /// is enough.
    fn prefix(&self) -> Vec<u8> {
        let owner: [u8; 8] = page_tokens::digest(&[self.owner.as_bytes()]);
        [&[self.kind][..], &owner].concat()
    }
}

/// Decodes a marker into a cursor of the store. Errors: InvalidMarkerException.
pub(super) fn cursor(list: u8, marker: Option<&MarkerType>) -> Result<Option<Cursor>, Failure> {
    marker
        .map(|marker| place(list, marker).map(|place| Cursor::from_bytes(&place)))
        .transpose()
}
