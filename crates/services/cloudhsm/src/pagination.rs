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
/// The most bytes of a position that a token holds. AWS CloudHSM API, NextToken: 256 characters.
const POSITION_BYTES_MAX: usize = 168;

/// One page of a list, and the token for the next page if there is one.
pub(super) struct Page<T> {
    pub(super) items: Vec<T>,
    pub(super) next: Option<NextToken>,
}

/// The sort order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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
        let list = format!("{} {:?}", self.list, self.order);
        let position = |item: &T| abbreviate(position(item));
        if let Some(token) = self.token {
            let after = page_tokens::position(&list, token.as_str())
                .ok_or_else(|| invalid(text::INVALID_TOKEN))?;
            items.retain(|item| match self.order {
                Order::Ascending => position(item) > after,
                Order::Descending => position(item) < after,
            });
        }
        items.sort_by_cached_key(position);
        if self.order == Order::Descending {
            items.reverse();
        }
        let last = page_tokens::truncate(&mut items, self.limit);
        let next = last.map(|last| page_tokens::issue(&list, &position(last)).into());
        Ok(Page { items, next })
    }
}

/// Replaces the end of a long position with a digest, so that it fits in a token and stays unique.
/// Only tag keys outside ASCII are that long.
fn abbreviate(mut position: String) -> String {
    if position.len() > POSITION_BYTES_MAX {
        let digest: [u8; 8] = page_tokens::digest(&[position.as_bytes()]);
        position.truncate(position.floor_char_boundary(POSITION_BYTES_MAX));
        position.push_str(&hex::encode(&digest));
    }
    position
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

#[cfg(test)]
mod tests {
    use super::{NextToken, Order, Paging};

    #[test]
    fn tokens_of_the_longest_tag_keys_fit_and_skip_nothing() {
        let keys = ["a", "b", "c"].map(|end| "鍵".repeat(127) + end);
        let mut seen: Vec<String> = Vec::new();
        let mut token: Option<NextToken> = None;
        for _ in &keys {
            let paging = Paging {
                list: "tags",
                order: Order::Ascending,
                token: token.as_ref(),
                limit: 1,
            };
            let page = paging.page(keys.to_vec(), String::clone).unwrap();
            seen.extend(page.items);
            token = page.next;
            assert!(token.iter().all(|token| token.as_str().len() <= 256));
        }
        assert!(token.is_none());
        seen.sort();
        assert_eq!(seen, keys);
    }
}
