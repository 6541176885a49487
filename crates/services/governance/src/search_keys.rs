//! SearchKeys: the keys of an account in a Region, counted, filtered and sorted.
//!
//! INVARIANT: the response depends only on what the caller could read through the KMS API. That
//! includes its counts, its order and its marker. See docs/design/key-inventory.md.

mod budget;
mod filter;
mod index;
mod order;
mod row;
mod selection;
mod summary;
mod visible;

use strongroom_aws::strongroom::{
    InventoryCount, InventoryKeyList, SearchKeysRequest, SearchKeysResponse,
};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::page_tokens;
use strongroom_core::threads::aside::aside;
use strongroom_core::usage::quotas;

use filter::Filter;
pub(super) use index::Aliases;
use order::Order;
pub(super) use row::{alias_names, entry, first_alias};
use selection::Query;

const PAGE_SIZE_DEFAULT: usize = 100;
/// A page ends early once its descriptions, tags and aliases have this size.
const PAGE_TEXT_BYTES_MAX: usize = 256 * 1024;

pub(super) struct SearchKeys;

impl Operation for SearchKeys {
    type Input = SearchKeysRequest;
    type Output = SearchKeysResponse;

    fn targets(_: &SearchKeysRequest) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<SearchKeysResponse, Failure> {
        search(request.call(), request.input()).await
    }
}

async fn search(call: &Call<'_>, input: &SearchKeysRequest) -> Result<SearchKeysResponse, Failure> {
    let place = (call.caller.account, call.region.clone());
    let now = call.core.env.clock.now();
    let mut list = format!("{} {} keys", call.caller.account, call.region);
    let mut filters = Vec::new();
    for filter in input.filters.iter().flat_map(|filters| &filters.0) {
        let (name, value) = (filter.name.as_str(), filter.value.as_str());
        filters.push(Filter::parse(name, value, now, &place)?);
        list.extend(["\0", name, "=", value]);
    }
    let order = Order::parse(input, list)?;
    let limit = input.limit.and_then(|limit| usize::try_from(limit.0).ok());
    let limit = limit.unwrap_or(PAGE_SIZE_DEFAULT);
    let query = Query {
        filters,
        after: input
            .marker
            .as_ref()
            .map(|marker| order.position_in(marker))
            .transpose()?,
        order,
        limit: limit + 1,
    };
    let (mut positions, counts) = selection::select(call, &place, &query).await?;
    let mut last = page_tokens::truncate(&mut positions, limit).cloned();
    let (mut keys, mut bytes) = (Vec::new(), 0);
    for position in &positions {
        aside().await;
        // The key may have been deleted since it was selected.
        if let Some(key) = call
            .core
            .records
            .key(&index::key_name(&place, &position.id))?
        {
            let row = entry(call, &call.core.as_of_now(key)).await?;
            bytes += row::text_bytes(&row);
            keys.push(row);
        }
        if bytes >= PAGE_TEXT_BYTES_MAX && Some(position) != positions.last() {
            last = Some(position.clone());
            break;
        }
    }
    let quota = counts.and(quotas::keys(call.core.quotas().as_deref()));
    Ok(SearchKeysResponse {
        quota: quota.map(|quota| InventoryCount(quota.try_into().unwrap_or(i32::MAX))),
        keys: InventoryKeyList(keys),
        next_marker: last.map(|position| query.order.marker(&position)),
        total: counts.map(|counts| InventoryCount(counts.total)),
        matched: counts.map(|counts| InventoryCount(counts.matched)),
        undetermined: counts.map(|counts| InventoryCount(counts.undetermined)),
    })
}

#[cfg(test)]
mod tests;
