//! ListSecrets. A page costs as much as the secrets that it passes over in the catalog, and a
//! selective prefix filter starts from its matches instead.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

use strongroom_aws::secretsmanager::{
    self as wire, ListSecretsRequest, ListSecretsResponse, NextTokenType, SecretListType,
    SortByType, SortOrderType,
};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::page_tokens;
use strongroom_core::storage::repository::Repository;
use strongroom_core::storage::secrets::{Place, SecretName};
use strongroom_core::threads::aside::aside;

use super::filters::Filter;
use super::repository::SecretRecords;
use super::rules::invalid_next_token;
use super::secret::Secret;
use super::views::catalog::{Catalog, Entry, Field, Position};
use super::{accesses, description};

const PAGE_SIZE: i32 = 100;
/// A filter with more matches than this is applied while walking the order.
const CANDIDATES_MAX: usize = 2_048;
/// The number of entries that are taken from the catalog at a time.
const ENTRIES_AT_ONCE: usize = 256;
/// The number of bytes that filters examine before other work gets its turn.
const BYTES_AT_ONCE: usize = 64 * 1024;

/// Secrets Manager API, ListSecrets.
pub(super) struct ListSecrets;

impl Operation for ListSecrets {
    type Input = ListSecretsRequest;
    type Output = ListSecretsResponse;

    fn targets(_: &ListSecretsRequest) -> Vec<Target<'_>> {
        vec![Target::AccountUnnamed]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListSecretsResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let query = Query {
            filters: input.filters.as_ref().map_or(&[], |filters| &filters.0),
            includes_deleted: input.include_planned_deletion.is_some_and(|flag| flag.0),
            order: (
                input.sort_by.unwrap_or(SortByType::CreatedDate),
                input.sort_order.unwrap_or(SortOrderType::Asc),
            ),
        };
        let limit = input.max_results.map_or(PAGE_SIZE, |limit| limit.0);
        let (secrets, next_token) = query.page(call, input.next_token.as_ref(), limit).await?;
        let entries = secrets
            .iter()
            .map(|secret| description::entry(call.core, secret));
        Ok(ListSecretsResponse {
            secret_list: Some(SecretListType(entries.collect())),
            next_token,
        })
    }
}

/// Returns the first `limit` names after `after` that begin with `prefix`. It checks no permission.
pub async fn names_with_prefix(
    records: &Repository,
    place: &Place,
    (prefix, after): (&str, &str),
    includes_deleted: bool,
    limit: usize,
) -> Result<Vec<String>, Failure> {
    let catalog = records.view::<Catalog>(place).await?;
    let entries = catalog
        .with_prefix(Field::Name, prefix)
        .filter(|entry| &*entry.name > after && (includes_deleted || !entry.is_deleted));
    let names = entries.take(limit).map(|entry| entry.name.to_string());
    Ok(names.collect())
}

/// Selects and orders the caller's secrets in the Region called.
#[derive(Debug)]
pub(super) struct Query<'q> {
    pub filters: &'q [wire::Filter],
    pub includes_deleted: bool,
    pub order: (SortByType, SortOrderType),
}

impl Query<'_> {
    /// Returns one page, and the token for the next if there is one.
    pub(super) async fn page(
        &self,
        call: &Call<'_>,
        token: Option<&NextTokenType>,
        limit: i32,
    ) -> Result<(Vec<Arc<Secret>>, Option<NextTokenType>), Failure> {
        let filters: Vec<_> = self
            .filters
            .iter()
            .map(Filter::parse)
            .collect::<Result<_, _>>()?;
        let (records, place) = (
            &call.core.records,
            (call.caller.account, call.region.clone()),
        );
        let list = format!("{} {} {self:?}", place.0, place.1);
        let after = token.map(|token| position(&list, token).ok_or_else(invalid_next_token));
        let (after, limit) = (after.transpose()?, usize::try_from(limit).unwrap_or(1));
        if after.is_none() && self.order.0 == SortByType::LastAccessedDate {
            accesses::settle(call.core, &place).await;
        }
        let mut found = self
            .find(records, &place, &filters, after, limit + 1)
            .await?;
        let last = page_tokens::truncate(&mut found, limit);
        let next = last.map(|(time, name)| page_tokens::issue(&list, &format!("{time} {name}")));
        let mut secrets = Vec::new();
        for (_, name) in &found {
            secrets.extend(records.secret(&SecretName::at(&place, name))?);
        }
        Ok((secrets, next.map(Into::into)))
    }

    /// Returns the first `limit` secrets that pass. The catalog is not locked while filters run.
    async fn find(
        &self,
        records: &Repository,
        place: &Place,
        filters: &[Filter],
        mut after: Option<Position>,
        limit: usize,
    ) -> Result<Vec<Position>, Failure> {
        let weight: usize = filters.iter().map(Filter::weight).sum();
        let (mut found, mut work) = (Vec::new(), 0);
        aside().await;
        let mut narrowed = self.narrow(
            &*records.view::<Catalog>(place).await?,
            filters,
            after.as_ref(),
        );
        loop {
            let is_narrowed = narrowed.is_some();
            let batch = match narrowed.take() {
                Some(candidates) => candidates,
                None => {
                    let catalog = records.view::<Catalog>(place).await?;
                    catalog
                        .walk(self.order, after.as_ref())
                        .take(ENTRIES_AT_ONCE)
                        .cloned()
                        .collect()
                }
            };
            for entry in &batch {
                if self.passes(filters, entry) {
                    found.push(entry.position(self.order.0));
                }
                if found.len() == limit {
                    return Ok(found);
                }
                work += weight * entry.size();
                if work > BYTES_AT_ONCE {
                    work = 0;
                    aside().await;
                }
            }
            if is_narrowed || batch.len() < ENTRIES_AT_ONCE {
                return Ok(found);
            }
            after = batch.last().map(|last| last.position(self.order.0));
            aside().await;
        }
    }

    /// Returns the candidates after `after`, in order, if one of `filters` has few.
    fn narrow(
        &self,
        catalog: &Catalog,
        filters: &[Filter],
        after: Option<&Position>,
    ) -> Option<Vec<Arc<Entry>>> {
        let candidates = filters
            .iter()
            .find_map(|filter| filter.candidates(catalog, CANDIDATES_MAX))?;
        let positioned = candidates
            .into_iter()
            .map(|entry| (entry.position(self.order.0), entry));
        let sorted: BTreeMap<_, _> = positioned.collect();
        let after = after.map_or(Unbounded, Excluded);
        let entry = |(_, entry): (&Position, &Arc<Entry>)| Arc::clone(entry);
        Some(match self.order.1 {
            SortOrderType::Asc => sorted.range((after, Unbounded)).map(entry).collect(),
            SortOrderType::Desc => sorted.range((Unbounded, after)).rev().map(entry).collect(),
        })
    }

    fn passes(&self, filters: &[Filter], entry: &Entry) -> bool {
        (self.includes_deleted || !entry.is_deleted) && filters.iter().all(|one| one.passes(entry))
    }
}

fn position(list: &str, token: &NextTokenType) -> Option<Position> {
    let text = page_tokens::position(list, token.as_str())?;
    let (time, name) = text.split_once(' ')?;
    Some((time.parse().ok()?, name.into()))
}
