//! Limit, Marker, Truncated and NextMarker, the same in every list.

use strongroom_aws::error::KmsException;
use strongroom_aws::kms::{LimitType, MarkerType};
use strongroom_core::failure::{Failure, refuse};
use strongroom_core::page_tokens;
use strongroom_store::Cursor;

/// The page size: what was asked for, at most `max`; `default` when nothing was. KMS may return
/// fewer items than asked for.
pub(super) fn limit(asked: Option<LimitType>, default: usize, max: usize) -> usize {
    asked
        .and_then(|LimitType(limit)| usize::try_from(limit).ok())
        .unwrap_or(default)
        .min(max)
}

/// The marker that stands for a place in a list, tied to the list's kind.
pub(super) fn marker(list: u8, place: &[u8]) -> MarkerType {
    page_tokens::encode(&[list], place).into()
}

/// The place that `marker` stands for. Errors: InvalidMarkerException.
pub(super) fn place(list: u8, marker: &MarkerType) -> Result<Vec<u8>, Failure> {
    page_tokens::decode(&[list], marker.as_str()).ok_or_else(|| refuse(KmsException::InvalidMarker))
}

/// A short list that is held whole: its kind, and what it is a list of.
pub(super) struct List<'l> {
    pub(super) kind: u8,
    pub(super) owner: &'l str,
}

impl List<'_> {
    /// A page of `items`, sorted by their names, after the one that the marker names: what is added or
    /// removed meanwhile makes no other item be skipped or shown twice.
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

    /// Ties a marker to its list; no secret, so a few bytes are enough.
    fn prefix(&self) -> Vec<u8> {
        let owner: [u8; 8] = page_tokens::digest(&[self.owner.as_bytes()]);
        [&[self.kind][..], &owner].concat()
    }
}

/// A page of a list in the store.
pub(super) fn cursor(list: u8, marker: Option<&MarkerType>) -> Result<Option<Cursor>, Failure> {
    marker
        .map(|marker| place(list, marker).map(|place| Cursor::from_bytes(&place)))
        .transpose()
}
