//! Marker, MaxItems and IsTruncated, the same in every list of IAM. A marker says which item came last, so what is
//! added or removed meanwhile makes no other item be skipped or shown twice.

use std::ops::ControlFlow;

use strongroom_aws::error::QueryException;
use strongroom_aws::iam::{MarkerType, MaxItemsType, ResponseMarkerType};
use strongroom_aws::text::iam as text;
use strongroom_base::id::AccountId;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::page_tokens;
use strongroom_core::storage::records::{
    GroupRecord, InstanceProfileRecord, ManagedPolicyRecord, RoleRecord, UserRecord,
};
use strongroom_core::storage::records::{MfaDeviceRecord, Millis};
use strongroom_core::storage::repository::{EntityRecord, Repository};
use strongroom_core::storage::scan::{self, Listed};
use strongroom_store::Cursor;

use super::inputs::Lists;

/// IAM API, MaxItems: what is returned when nothing is asked for.
const ITEMS_DEFAULT: usize = 100;
/// How much of a key a marker holds, in bytes, besides its digest.
const KEY_START_MAX: usize = 200;
const DIGEST_LENGTH: usize = 16;
/// The ID that ties a marker to the short lists. Lists of records have [`InStore::MARK`].
const SHORT_LIST: u8 = 0;
/// The ID that ties a marker to the lists of several kinds.
pub(super) const MIXED_LIST: u8 = u8::MAX;

/// Part of a list, and where the rest begins if there is a rest.
pub(super) struct Page<T> {
    /// What it has.
    pub(super) items: Vec<T>,
    /// Where the list goes on, if it does.
    pub(super) marker: Option<ResponseMarkerType>,
}

impl<T> Page<T> {
    /// The page as the operation answers with it.
    pub(super) fn answer<I: Lists>(self, shown: impl FnOnce(Vec<T>) -> I::Items) -> I::Output {
        I::answer(shown(self.items), self.marker)
    }
}

/// A page of a list that is held whole, sorted by what `key` makes of its items. Errors: ValidationError for a marker
/// that is none.
pub(super) fn of_list<I: Lists, T>(
    asked: &I,
    items: Vec<T>,
    key: impl Fn(&T) -> String,
) -> Result<Page<T>, Failure> {
    let mut keyed: Vec<(String, T)> = items.into_iter().map(|item| (key(&item), item)).collect();
    keyed.sort_by(|(one, _), (other, _)| one.cmp(other));
    if let Some(marker) = asked.marker() {
        let place = place(SHORT_LIST, marker).ok_or_else(invalid_marker)?;
        let last = LastKey::read(&place).ok_or_else(invalid_marker)?;
        keyed.drain(..last.following(keyed.iter().map(|(key, _)| key)));
    }
    let last = page_tokens::truncate(&mut keyed, limit(asked.max_items()));
    Ok(Page {
        marker: last.map(|(key, _)| marker(SHORT_LIST, &LastKey::of(key).written())),
        items: keyed.into_iter().map(|(_, item)| item).collect(),
    })
}

/// The key of what was made at `time`, for a list in the order of age.
pub(super) fn oldest_first(Millis(time): Millis, id: &str) -> String {
    format!("{time:020} {id}")
}

/// The key of a page's last item, as far as there is room for it in a marker (IAM API, Marker: 320 characters).
struct LastKey {
    digest: [u8; DIGEST_LENGTH],
    start: Vec<u8>,
}

impl LastKey {
    fn of(key: &str) -> Self {
        let digest = page_tokens::digest(&[key.as_bytes()]);
        let start = key.bytes().take(KEY_START_MAX).collect();
        Self { digest, start }
    }

    fn read(place: &[u8]) -> Option<Self> {
        let (digest, start) = place.split_first_chunk()?;
        let (digest, start) = (*digest, start.to_vec());
        Some(Self { digest, start })
    }

    fn written(&self) -> Vec<u8> {
        [&self.digest[..], &self.start].concat()
    }

    /// How many of the sorted keys the rest of the list comes after.
    fn following<'k>(&self, mut keys: impl Iterator<Item = &'k String> + Clone) -> usize {
        let known = keys
            .clone()
            .position(|key| Self::of(key).digest == self.digest);
        if let Some(known) = known {
            return known + 1;
        }
        // It is gone: what comes after it comes after what is known of it.
        let count = keys.clone().count();
        let next = keys.position(|key| key.as_bytes() > self.start.as_slice());
        next.unwrap_or(count)
    }
}

/// Records of an account that are listed in the order of the store.
pub(super) trait InStore: Sized {
    /// The ID that ties a marker to their lists.
    const MARK: u8;

    /// Those after a place.
    fn list(
        records: &Repository,
        account: &AccountId,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<Self>, Failure>;

    /// Its place in that list.
    fn place(&self, records: &Repository) -> Result<Cursor, Failure>;

    /// Whether `cursor` is a place in that list.
    fn is_place(records: &Repository, account: &AccountId, cursor: &Cursor) -> bool;
}

macro_rules! entities_in_store {
    ($($record:ident),*) => {
        $(impl InStore for $record {
            const MARK: u8 = Self::KIND as u8 + 1;

            fn list(
                records: &Repository,
                account: &AccountId,
                after: Option<&Cursor>,
                limit: usize,
            ) -> Result<Listed<Self>, Failure> {
                records.list_entities::<Self>(account, after, limit)
            }

            fn place(&self, records: &Repository) -> Result<Cursor, Failure> {
                records.place_of_entity(self)
            }

            fn is_place(records: &Repository, account: &AccountId, cursor: &Cursor) -> bool {
                records.is_cursor_of_entities(Self::KIND, account, cursor)
            }
        })*
    };
}

entities_in_store!(
    GroupRecord,
    InstanceProfileRecord,
    ManagedPolicyRecord,
    RoleRecord,
    UserRecord
);

impl InStore for MfaDeviceRecord {
    const MARK: u8 = 64;

    fn list(
        records: &Repository,
        account: &AccountId,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<Self>, Failure> {
        records.list_mfa_devices(account, after, limit)
    }

    fn place(&self, records: &Repository) -> Result<Cursor, Failure> {
        records.place_of_mfa_device(self)
    }

    fn is_place(records: &Repository, account: &AccountId, cursor: &Cursor) -> bool {
        records.is_cursor_of_mfa_devices(account, cursor)
    }
}

/// A page of the records of the caller's account that `is_wanted` wants, in an order that means nothing. Errors:
/// ValidationError for a marker that is none.
pub(super) async fn of_records<I: Lists, R: InStore>(
    call: &Call<'_>,
    asked: &I,
    is_wanted: impl Fn(&R) -> bool,
) -> Result<Page<R>, Failure> {
    let records = &call.core.records;
    let after = asked.marker().map(|marker| cursor::<R>(call, marker));
    let limit = limit(asked.max_items());
    let mut items = Vec::new();
    let take = |record: R| {
        if is_wanted(&record) {
            items.push(record);
        }
        match items.len() > limit {
            true => ControlFlow::Break(()),
            false => ControlFlow::Continue(()),
        }
    };
    each(call, after.transpose()?, take).await?;
    let last = page_tokens::truncate(&mut items, limit);
    let place = last.map(|record| record.place(records));
    let place = place.transpose()?;
    Ok(Page {
        marker: place.map(|place| marker(R::MARK, place.as_bytes())),
        items,
    })
}

/// How many records of a kind the caller's account has, `max` at most.
pub(super) async fn count<R: EntityRecord>(call: &Call<'_>, max: usize) -> Result<usize, Failure> {
    let (records, account) = (&call.core.records, &call.caller.account);
    Ok(records.count_entities::<R>(account).await?.min(max))
}

/// Shows `take` the records of the caller's account after the cursor, until it breaks off.
pub(super) async fn each<R: InStore>(
    call: &Call<'_>,
    after: Option<Cursor>,
    take: impl FnMut(R) -> ControlFlow<()>,
) -> Result<(), Failure> {
    let (records, account) = (&call.core.records, &call.caller.account);
    let read = |after: Option<&Cursor>, limit| R::list(records, account, after, limit);
    scan::each(after, read, take).await
}

/// How many items a page may have.
pub(super) fn limit(asked: Option<MaxItemsType>) -> usize {
    asked
        .and_then(|MaxItemsType(max)| usize::try_from(max).ok())
        .unwrap_or(ITEMS_DEFAULT)
}

/// The marker of a place in a kind of list.
pub(super) fn marker(kind: u8, place: &[u8]) -> ResponseMarkerType {
    page_tokens::issue_bytes(&[kind], place).into()
}

/// The place that a marker of this kind of list stands for; `None` of any other marker.
pub(super) fn place(kind: u8, marker: &MarkerType) -> Option<Vec<u8>> {
    page_tokens::position_bytes(&[kind], marker.as_str())
}

fn cursor<R: InStore>(call: &Call<'_>, marker: &MarkerType) -> Result<Cursor, Failure> {
    let (records, account) = (&call.core.records, &call.caller.account);
    let place = place(R::MARK, marker).ok_or_else(invalid_marker)?;
    let cursor = Cursor::from_bytes(&place);
    match R::is_place(records, account, &cursor) {
        true => Ok(cursor),
        false => Err(invalid_marker()),
    }
}

/// ValidationError for a marker that no list gave.
pub(super) fn invalid_marker() -> Failure {
    refuse_with(QueryException::Validation, text::INVALID_MARKER)
}
