//! Reads and writes objects, with the rows for their names and deletions.

use strongroom_aws::kmip::KmipException::InvalidField;
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::{Changes, Repository};
use strongroom_core::threads::locks::LockClass;
use strongroom_store::{Expect, Name, Table};

use crate::records::{ObjectDeletionRecord, ObjectNameRecord, ObjectRecord, Space, SpaceRecord};
use crate::tables;

/// Serializes the changes of an object, by id.
pub(crate) const OBJECT_LOCK: LockClass = LockClass("kmip:object");
/// Shared by the calls that add objects to a space, and exclusive for a change of its key.
pub(crate) const SPACE_LOCK: LockClass = LockClass("kmip:space");
/// The group under which views learn of changes. A member is an encoded space and id.
pub(crate) const INDEX_GROUP: &str = "kmip";

/// Returns the leading components of the rows of a space.
pub(crate) fn components(space: &Space) -> [&[u8]; 3] {
    [space.account.as_str(), &space.name, space.region.as_str()].map(str::as_bytes)
}

fn row(table: Table, space: &Space, last: &str) -> Name {
    let [account, space, region] = components(space);
    Name::new(table, &[account, space, region, last.as_bytes()])
}

pub(crate) fn space_row(space: &Space) -> Name {
    Name::new(tables::SPACES, &components(space))
}

/// Returns the key of a space, if an administrator has set one.
pub(crate) fn space_key(records: &Repository, space: &Space) -> Result<Option<String>, Failure> {
    let stored = records.read::<SpaceRecord>(&space_row(space))?;
    Ok(stored.map(|stored| stored.record.key_arn))
}

/// Returns an object, even if it is destroyed.
pub(crate) fn object(
    records: &Repository,
    space: &Space,
    id: &str,
) -> Result<Option<Stored<ObjectRecord>>, Failure> {
    records.read(&row(tables::OBJECTS, space, id))
}

/// Returns the id of the object that has `name`.
pub(crate) fn named(
    records: &Repository,
    space: &Space,
    name: &str,
) -> Result<Option<String>, Failure> {
    let stored = records.read::<ObjectNameRecord>(&row(tables::NAMES, space, name))?;
    Ok(stored.map(|stored| stored.record.id))
}

/// Returns the changes that replace `old` with `new`. Fails if another object has one of its names.
pub(crate) fn put(
    records: &Repository,
    old: Option<&Stored<ObjectRecord>>,
    new: &ObjectRecord,
) -> Result<Changes, Failure> {
    add_put(Changes::default(), records, old, new)
}

/// Adds the changes of [`put`] to `changes`.
pub(crate) fn add_put(
    changes: Changes,
    records: &Repository,
    old: Option<&Stored<ObjectRecord>>,
    new: &ObjectRecord,
) -> Result<Changes, Failure> {
    let (space, id) = (&new.space, &new.id);
    let expect = old.map_or(Expect::Absent, |old| Expect::At(old.version));
    let mut changes = touching(changes, new)?.put(row(tables::OBJECTS, space, id), expect, new);
    let old_names = old
        .map(|old| reserved_names(&old.record))
        .unwrap_or_default();
    let new_names = reserved_names(new);
    for name in old_names.iter().filter(|name| !new_names.contains(name)) {
        // The row of a name is never rewritten.
        changes = changes.delete(row(tables::NAMES, space, name), 1);
    }
    for name in new_names.iter().filter(|name| !old_names.contains(name)) {
        if named(records, space, name)?.is_some() {
            let message = format!("Another object has the name {name:?}. Choose another name.");
            return Err(refuse_with(InvalidField, message));
        }
        let record = ObjectNameRecord { id: id.clone() };
        changes = changes.put(row(tables::NAMES, space, name), Expect::Absent, &record);
    }
    if old.and_then(|old| old.record.deletion) == new.deletion {
        return Ok(changes);
    }
    let timer = new.deletion.map(|due| ObjectDeletionRecord {
        space: space.clone(),
        id: id.clone(),
        due,
    });
    set_timer(records, changes, new, timer)
}

/// Returns the changes that delete a destroyed object.
pub(crate) fn delete(
    records: &Repository,
    object: &Stored<ObjectRecord>,
) -> Result<Changes, Failure> {
    let name = row(tables::OBJECTS, &object.record.space, &object.record.id);
    let changes = touching(Changes::default(), &object.record)?.delete(name, object.version);
    set_timer(records, changes, &object.record, None)
}

fn set_timer(
    records: &Repository,
    changes: Changes,
    object: &ObjectRecord,
    timer: Option<ObjectDeletionRecord>,
) -> Result<Changes, Failure> {
    let name = row(tables::DELETIONS, &object.space, &object.id);
    let (expect, _) = records.read_replaceable::<ObjectDeletionRecord>(&name)?;
    Ok(match (timer, expect) {
        (Some(timer), _) => changes.put(name, expect, &timer),
        (None, Expect::At(version)) => changes.delete(name, version),
        (None, Expect::Absent) => changes,
    })
}

/// A destroyed object releases its names.
fn reserved_names(object: &ObjectRecord) -> Vec<&str> {
    object
        .names()
        .filter(|_| object.deletion.is_none())
        .collect()
}

fn touching(changes: Changes, object: &ObjectRecord) -> Result<Changes, Failure> {
    let member = minicbor::to_vec((&object.space, &object.id))
        .map_err(|_| Cause::Encoding("the name of a KMIP object"))?;
    Ok(changes.indexing(INDEX_GROUP, &member))
}
