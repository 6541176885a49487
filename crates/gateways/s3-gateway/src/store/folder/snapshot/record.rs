//! The index as a sequence of records. Unlike a copy of `index.db`, they stay the same for an
//! unchanged object, and hold no remains of deleted ones.

use minicbor::{Decode, Encode};
use rusqlite::types::{Assign, ValueRef};
use rusqlite::{Error, ToSql};

#[derive(Debug, PartialEq, Eq, Encode, Decode)]
pub(super) enum Record {
    /// Begins a table, with the names of its columns.
    #[n(0)]
    Table(#[n(0)] String, #[n(1)] Vec<String>),
    /// A row of the latest table.
    #[n(1)]
    Row(#[n(0)] Vec<Cell>),
}

#[derive(Debug, PartialEq, Eq, Encode, Decode)]
pub(super) enum Cell {
    #[n(0)]
    Null,
    #[n(1)]
    Integer(#[n(0)] i64),
    #[n(2)]
    Text(#[cbor(n(0), with = "minicbor::bytes")] Vec<u8>),
    #[n(3)]
    Blob(#[cbor(n(0), with = "minicbor::bytes")] Vec<u8>),
}

impl Cell {
    /// Returns `None` for a type that the index does not use.
    pub(super) fn of(value: ValueRef<'_>) -> Option<Self> {
        match value {
            ValueRef::Null => Some(Self::Null),
            ValueRef::Integer(number) => Some(Self::Integer(number)),
            ValueRef::Text(text) => Some(Self::Text(text.to_vec())),
            ValueRef::Blob(bytes) => Some(Self::Blob(bytes.to_vec())),
            ValueRef::Real(_) => None,
        }
    }
}

impl ToSql for Cell {
    fn to_sql(&self, parameter: Assign<'_>) -> Result<(), Error> {
        let value = match self {
            Self::Null => ValueRef::Null,
            Self::Integer(number) => ValueRef::Integer(*number),
            Self::Text(text) => ValueRef::Text(text),
            Self::Blob(bytes) => ValueRef::Blob(bytes),
        };
        value.to_sql(parameter)
    }
}

/// Returns the name of a table or column as an SQL identifier.
pub(super) fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}
