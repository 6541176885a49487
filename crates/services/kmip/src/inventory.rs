//! The objects of an account, for reports on who can read them.

use strongroom_core::access::needs::KeyNeed;
use strongroom_core::failure::Failure;
use strongroom_core::storage::repository::Repository;
use strongroom_core::storage::scan::{Listed, RECORDS_AT_ONCE};
use strongroom_core::storage::secrets::Place;
use strongroom_store::Cursor;

use crate::records::ObjectRecord;
use crate::tables;

/// An object, which may be destroyed but restorable.
pub struct Object {
    /// The name of its space.
    pub space: String,
    /// Its ARN.
    pub arn: String,
    /// The KMS key that encrypts its material.
    pub key_arn: String,
}

impl Object {
    /// Returns the call of KMS that a read or a use of its material makes.
    pub fn key_need(&self) -> KeyNeed {
        let context = vec![("aws:kmip:arn", self.arn.clone())];
        KeyNeed::new("kms:Decrypt", [vec![self.key_arn.clone()]], context)
    }
}

/// Reads a page of the objects of one space or all. Also returns the number of damaged records.
pub fn objects(
    records: &Repository,
    (account, region): &Place,
    space: Option<&str>,
    after: Option<&Cursor>,
) -> Result<(Listed<Object>, usize), Failure> {
    let mut leading = vec![account.as_str().as_bytes()];
    leading.extend(space.map(str::as_bytes));
    let page =
        records.list_readable::<ObjectRecord>(tables::OBJECTS, &leading, after, RECORDS_AT_ONCE)?;
    let objects = page
        .records
        .into_iter()
        .map(|stored| stored.record)
        .filter(|object| object.space.region == *region)
        .map(|object| Object {
            arn: object.arn(),
            space: object.space.name,
            key_arn: object.key_arn,
        });
    Ok((
        Listed {
            records: objects.collect(),
            next: page.next,
        },
        page.skipped,
    ))
}
