//! Pagination tokens, each valid only for the request that it continues.

use std::collections::BTreeMap;

use minicbor::{Decode, Encode};
use strongroom_aws::cloudwatch::NextToken;
use strongroom_core::call::Call;
use strongroom_core::page_tokens;

/// The token that stands for a place in the answer to `asked`, which is everything of the request but the token.
pub(super) fn token(call: &Call<'_>, asked: &[u8], place: &[u8]) -> NextToken {
    page_tokens::issue_bytes(&scope(call, asked), place).into()
}

/// The place that `token` stands for, unless it is none of `asked`.
pub(super) fn place(call: &Call<'_>, asked: &[u8], token: &NextToken) -> Option<Vec<u8>> {
    page_tokens::position_bytes(&scope(call, asked), token.as_str())
}

/// Returns everything that a token is tied to.
fn scope(call: &Call<'_>, asked: &[u8]) -> Vec<u8> {
    let list = format!("{} {} {} ", call.caller.account, call.region, call.op.name);
    [list.as_bytes(), asked].concat()
}

/// A page of a list that is sorted by `K`, collected from items in any order.
pub(super) struct SortedPage<'c, K, T> {
    call: &'c Call<'c>,
    request: Vec<u8>,
    after: Option<K>,
    limit: usize,
    /// At most one more than `limit`.
    items: BTreeMap<K, T>,
}

impl<'c, K: Ord + Encode<()> + for<'b> Decode<'b, ()>, T> SortedPage<'c, K, T> {
    /// Starts the page after `next_token`. `request` is the encoded request without its token.
    /// Returns `None` if the token belongs to another request.
    pub(super) fn new(
        call: &'c Call<'c>,
        request: Vec<u8>,
        next_token: Option<&NextToken>,
        limit: usize,
    ) -> Option<Self> {
        let after = match next_token {
            Some(token) => Some(minicbor::decode(&place(call, &request, token)?).ok()?),
            None => None,
        };
        Some(Self {
            call,
            request,
            after,
            limit,
            items: BTreeMap::new(),
        })
    }

    /// Keeps `item` if it belongs on this page.
    pub(super) fn offer(&mut self, key: K, item: T) {
        if self.after.as_ref().is_none_or(|after| key > *after) {
            self.items.insert(key, item);
        }
        if self.items.len() > self.limit + 1 {
            self.items.pop_last();
        }
    }

    /// Returns the items, and the token of the next page if there is one.
    pub(super) fn finish(mut self) -> (Vec<T>, Option<NextToken>) {
        let has_more = self.items.len() > self.limit && self.items.pop_last().is_some();
        let last = self.items.keys().next_back().filter(|_| has_more);
        let place = last.and_then(|last| minicbor::to_vec(last).ok());
        let next = place.map(|place| token(self.call, &self.request, &place));
        (self.items.into_values().collect(), next)
    }
}
