//! Reads and writes parameters and their histories.

use std::borrow::Cow;
use std::ops::RangeInclusive;
use std::sync::Arc;

use strongroom_core::failure::{Cause, Failure};
use strongroom_core::storage::records::{Millis, Stored};
use strongroom_core::storage::repository::{Changes, Repository};
use strongroom_core::threads::locks::LockClass;
use strongroom_store::{Expect, Name, ServiceTable, Table};

use crate::name::ParameterName;
use crate::records::{HistoryRecord, ParameterRecord, Version};

/// Parameters, by account, Region and name.
pub const PARAMETERS: Table = Table::Service(&ServiceTable {
    number: 210,
    name: "Parameters",
    holds: None,
});
/// Their earlier versions, further by the parameter's id and a page number.
pub(crate) const HISTORY: Table = Table::Service(&ServiceTable {
    number: 211,
    name: "ParameterHistory",
    holds: None,
});

/// Serializes the changes of a parameter. Lock several in the order of their names.
pub(crate) const LOCK: LockClass = LockClass("ssm:parameter");
/// The group under which caches and views learn of changes. A member is an encoded name.
pub(crate) const GROUP: &str = "ssm";
/// So many of the largest versions fit in a row, and one commit can delete ten full histories.
/// Stored names depend on it.
const VERSIONS_PER_PAGE: i64 = 10;
/// The most that an encoded version may take, which only values of multibyte characters reach.
pub(crate) const VERSION_BYTES_MAX: usize = 25 * 1024;
const MISSING_VERSION: Cause = Cause::Inconsistent("a version of a parameter is missing");

/// A parameter with the version of its row.
pub type Found = Arc<Stored<ParameterRecord>>;

/// Returns a parameter, usually from the cache.
pub fn parameter(records: &Repository, name: &ParameterName) -> Result<Option<Found>, Failure> {
    records.member(GROUP, &member(name)?, || records.read(&row(name)))
}

/// Returns when the oldest version that `parameter` keeps was put. It has no date of creation.
pub fn oldest_write(records: &Repository, parameter: &ParameterRecord) -> Result<Millis, Failure> {
    Ok(version(records, parameter, *parameter.numbers().start())?.written)
}

/// Returns the version `number`, which must exist.
pub(crate) fn version<'p>(
    records: &Repository,
    parameter: &'p ParameterRecord,
    number: i64,
) -> Result<Cow<'p, Version>, Failure> {
    if number == parameter.latest.number {
        return Ok(Cow::Borrowed(&parameter.latest));
    }
    let found = versions(records, parameter, number..=number)?.pop();
    Ok(Cow::Owned(found.ok_or(MISSING_VERSION)?))
}

/// Returns the versions `numbers`, which must exist. The request pipeline repeats a call that fails
/// here because of a concurrent commit.
pub(crate) fn versions(
    records: &Repository,
    parameter: &ParameterRecord,
    numbers: RangeInclusive<i64>,
) -> Result<Vec<Version>, Failure> {
    let mut found = Vec::new();
    for page in pages(&numbers) {
        let stored = records.read::<HistoryRecord>(&page_row(parameter, page))?;
        found.extend(stored.into_iter().flat_map(|stored| stored.record.versions));
    }
    found.retain(|version| version.number < parameter.latest.number);
    found.push(parameter.latest.clone());
    found.retain(|version| numbers.contains(&version.number));
    match found.iter().map(|version| version.number).eq(numbers) {
        true => Ok(found),
        false => Err(MISSING_VERSION.into()),
    }
}

/// Adds the creation of a parameter with its `earlier` versions to `changes`.
pub(crate) fn create(
    mut changes: Changes,
    new: &ParameterRecord,
    earlier: &[Version],
) -> Result<Changes, Failure> {
    for page in pages(&new.numbers()) {
        let versions = earlier
            .iter()
            .filter(|version| page_of(version.number) == page);
        let history = HistoryRecord {
            versions: versions.cloned().collect(),
        };
        if !history.versions.is_empty() {
            changes = changes.put(page_row(new, page), Expect::Absent, &history);
        }
    }
    put(changes.with_key_material(), Expect::Absent, new)
}

/// Returns the changes that store the first page of `earlier` before the parameter `new` exists, and
/// the remaining versions.
pub(crate) fn prepare<'v>(
    records: &Repository,
    new: &ParameterRecord,
    earlier: &'v [Version],
) -> Result<(Changes, &'v [Version]), Failure> {
    let page = page_of(earlier.first().ok_or(MISSING_VERSION)?.number);
    let (first, rest) =
        earlier.split_at(earlier.partition_point(|version| page_of(version.number) == page));
    let changes = edit_page(
        records,
        Changes::default().with_key_material(),
        page_row(new, page),
        |versions| *versions = first.to_vec(),
    )?;
    Ok((changes, rest))
}

/// Returns the changes that replace `old` with `new`, which has the same version or the next.
pub(crate) fn update(
    records: &Repository,
    old: &Stored<ParameterRecord>,
    new: &ParameterRecord,
) -> Result<Changes, Failure> {
    let mut changes = put(Changes::default(), Expect::At(old.version), new)?;
    let (previous, oldest) = (&old.record.latest, *old.record.numbers().start());
    if previous.number == new.latest.number {
        return Ok(changes);
    }
    if !new.numbers().contains(&oldest) {
        changes = edit_page(
            records,
            changes,
            page_row(new, page_of(oldest)),
            |versions| versions.retain(|version| version.number != oldest),
        )?;
    }
    let newest_page = page_row(new, page_of(previous.number));
    edit_page(
        records,
        changes.with_key_material(),
        newest_page,
        |versions| versions.push(previous.clone()),
    )
}

/// Returns the changes that replace `old` with `new`, and its versions with those in `rewritten`,
/// which must share a page.
pub(crate) fn rewrite(
    records: &Repository,
    old: &Stored<ParameterRecord>,
    new: &ParameterRecord,
    rewritten: &[Version],
) -> Result<Changes, Failure> {
    let page = page_of(rewritten.first().ok_or(MISSING_VERSION)?.number);
    let changes = put(Changes::default(), Expect::At(old.version), new)?.with_key_material();
    edit_page(records, changes, page_row(new, page), |versions| {
        for version in versions {
            if let Some(new) = rewritten.iter().find(|new| new.number == version.number) {
                version.clone_from(new);
            }
        }
    })
}

/// Adds the deletion of a parameter and all its versions to `changes`.
pub(crate) fn delete(
    records: &Repository,
    mut changes: Changes,
    old: &Stored<ParameterRecord>,
) -> Result<Changes, Failure> {
    for page in pages(&old.record.numbers()) {
        changes = edit_page(records, changes, page_row(&old.record, page), Vec::clear)?;
    }
    let name = &old.record.name;
    Ok(changes
        .delete(row(name), old.version)
        .indexing(GROUP, &member(name)?))
}

fn put(changes: Changes, expect: Expect, new: &ParameterRecord) -> Result<Changes, Failure> {
    Ok(changes
        .put(row(&new.name), expect, new)
        .indexing(GROUP, &member(&new.name)?))
}

/// An empty page has no row.
fn edit_page(
    records: &Repository,
    changes: Changes,
    name: Name,
    edit: impl FnOnce(&mut Vec<Version>),
) -> Result<Changes, Failure> {
    let (expect, mut page) = match records.read(&name)? {
        Some(Stored { version, record }) => (Expect::At(version), record),
        None => (Expect::Absent, HistoryRecord::default()),
    };
    edit(&mut page.versions);
    Ok(match expect {
        _ if !page.versions.is_empty() => changes.put(name, expect, &page),
        Expect::At(version) => changes.delete(name, version),
        Expect::Absent => changes,
    })
}

pub(crate) fn page_of(number: i64) -> i64 {
    number / VERSIONS_PER_PAGE
}

fn pages(numbers: &RangeInclusive<i64>) -> RangeInclusive<i64> {
    page_of(*numbers.start())..=page_of(*numbers.end())
}

fn components(name: &ParameterName) -> [&[u8]; 3] {
    [name.account.as_str(), name.region.as_str(), &name.path].map(str::as_bytes)
}

pub(crate) fn row(name: &ParameterName) -> Name {
    Name::new(PARAMETERS, &components(name))
}

fn page_row(parameter: &ParameterRecord, page: i64) -> Name {
    let [account, region, path] = components(&parameter.name);
    Name::new(
        HISTORY,
        &[account, region, path, &parameter.id, &page.to_be_bytes()],
    )
}

fn member(name: &ParameterName) -> Result<Vec<u8>, Cause> {
    minicbor::to_vec(name).map_err(|_| Cause::Encoding("the name of a parameter"))
}
