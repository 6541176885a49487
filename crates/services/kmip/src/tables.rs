//! The tables of KMIP. The name of each row begins with an account, a space and a Region.

use strongroom_store::{ServiceTable, Table};

pub(crate) const ALL: &[Table] = &[OBJECTS, NAMES, DELETIONS, SPACES];

/// Objects, by id.
pub(crate) const OBJECTS: Table = Table::Service(&ServiceTable {
    number: 190,
    name: "KmipObjects",
    holds: Some("KMIP objects"),
});

/// The ids of objects, by name.
pub(crate) const NAMES: Table = Table::Service(&ServiceTable {
    number: 191,
    name: "KmipNames",
    holds: None,
});

/// The deletion times of destroyed objects, by id.
pub(crate) const DELETIONS: Table = Table::Service(&ServiceTable {
    number: 192,
    name: "KmipDeletions",
    holds: None,
});

/// The KMS key of each space.
pub(crate) const SPACES: Table = Table::Service(&ServiceTable {
    number: 193,
    name: "KmipSpaces",
    holds: None,
});
