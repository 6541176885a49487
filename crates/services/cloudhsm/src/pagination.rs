//! Pagination and filters for the list operations.

use strongroom_aws::cloudhsm::{Filters, NextToken};
use strongroom_aws::error::Refusal;
use strongroom_aws::text::cloudhsm as text;
use strongroom_base::hex;
use strongroom_core::page_tokens;
use strongroom_core::storage::records::Millis;

use super::invalid;

/// AWS CloudHSM API, Filters.
const FILTERS_MAX: usize = 30;

/// One page of a list, and the token for the next page if there is one.
pub(super) struct Page<T> {
    pub(super) items: Vec<T>,
    pub(super) next: Option<NextToken>,
}

/// The sort order.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Order {
    Ascending,
    Descending,
}

/// A request for one page.
pub(super) struct Paging<'r> {
    /// Identifies the list, so that a token from another list is refused.
    pub(super) list: &'r str,
    pub(super) order: Order,
    pub(super) token: Option<&'r NextToken>,
    pub(super) limit: usize,
}

impl Paging<'_> {
    /// Sorts `items` by their unique `position` and returns the requested page. A token holds the
    /// position of the last item returned, so it stays valid when that item changes or is deleted.
    /// Errors: CloudHsmInvalidRequestException.
    pub(super) fn page<T>(
        &self,
        mut items: Vec<T>,
        position: impl Fn(&T) -> String,
    ) -> Result<Page<T>, Refusal> {
        if let Some(token) = self.token.map(NextToken::as_str) {
            let (_, after) = token.split_once(':').unwrap_or_default();
            if token != self.token_at(after) {
                return Err(invalid(text::INVALID_TOKEN));
            }
            items.retain(|item| match self.order {
                Order::Ascending => position(item).as_str() > after,
                Order::Descending => position(item).as_str() < after,
            });
        }
        items.sort_by_cached_key(&position);
        if self.order == Order::Descending {
            items.reverse();
        }
        let last = page_tokens::truncate(&mut items, self.limit);
        let next = last.map(|last| self.token_at(&position(last)).into());
        Ok(Page { items, next })
    }

    /// The checksum detects mistakes. It needs no key, because a token grants no access.
    fn token_at(&self, position: &str) -> String {
        let order = [u8::from(self.order == Order::Ascending)];
        let sum: [u8; 4] =
            page_tokens::digest(&[self.list.as_bytes(), &order, position.as_bytes()]);
        format!("{}:{position}", hex::encode(&sum))
    }
}

/// Returns the position of a cluster or backup in order of creation.
pub(super) fn by_creation(created: Millis, id: &str) -> String {
    format!("{:019}-{id}", created.0)
}

/// Refuses unsupported filters. Errors: CloudHsmInvalidRequestException.
pub(super) fn check(filters: Option<&Filters>, supported: &[&str]) -> Result<(), Refusal> {
    let Some(Filters(filters)) = filters else {
        return Ok(());
    };
    if filters.len() > FILTERS_MAX {
        return Err(invalid(text::TOO_MANY_FILTERS));
    }
    match filters
        .keys()
        .find(|name| !supported.contains(&name.as_str()))
    {
        Some(name) => Err(invalid(text::unknown_filter(name.as_str()))),
        None => Ok(()),
    }
}

/// Returns whether the filter `name` is absent, is empty, or has a value that `matches`.
pub(super) fn filter_matches(
    filters: Option<&Filters>,
    name: &str,
    matches: impl Fn(&str) -> bool,
) -> bool {
    let filters = filters.iter().flat_map(|Filters(filters)| filters);
    let mut named = filters.filter(|(filter, _)| filter.as_str() == name);
    named.all(|(_, values)| {
        values.0.is_empty() || values.0.iter().any(|value| matches(value.as_str()))
    })
}
