//! Paging for all KMS list operations: Limit, Marker, Truncated and NextMarker.

use strongroom_aws::error::KmsException;
use strongroom_aws::kms::{LimitType, MarkerType};
use strongroom_core::failure::{Failure, refuse};
use strongroom_core::page_tokens;
use strongroom_store::Cursor;

/// Returns the requested page size, or `default` if the request has none, capped at `max`. The KMS
/// API allows a page to have fewer items than requested.
pub(super) fn limit(asked: Option<LimitType>, default: usize, max: usize) -> usize {
    asked
        .and_then(|LimitType(limit)| usize::try_from(limit).ok())
        .unwrap_or(default)
        .min(max)
}

/// Encodes a position as a marker that is valid only for the list with the ID `list`.
pub(super) fn marker(list: u8, place: &[u8]) -> MarkerType {
    page_tokens::issue_bytes(&[list], place).into()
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
        page_tokens::issue(&self.scope(), name).into()
    }

    fn last_name(&self, marker: &MarkerType) -> Result<String, Failure> {
        page_tokens::position(&self.scope(), marker.as_str())
            .ok_or_else(|| refuse(KmsException::InvalidMarker))
    }

    /// Returns everything that a marker is tied to.
    fn scope(&self) -> String {
        format!("{} {}", self.kind, self.owner)
    }
}

/// Decodes a marker into a cursor of the store. Errors: InvalidMarkerException.
pub(super) fn cursor(list: u8, marker: Option<&MarkerType>) -> Result<Option<Cursor>, Failure> {
    let Some(marker) = marker else {
        return Ok(None);
    };
    let place = page_tokens::position_bytes(&[list], marker.as_str())
        .ok_or_else(|| refuse(KmsException::InvalidMarker))?;
    Ok(Some(Cursor::from_bytes(&place)))
}
