//! The translation of a store's keys and revisions to etcd's.

use strongroom_store::Revision;

use crate::location::Location;

/// The keys of one store, all of which begin with `/PREFIX/`.
#[derive(Clone)]
pub(crate) struct Keys {
    prefix: Vec<u8>,
}

impl Keys {
    pub(crate) fn new(location: &Location) -> Self {
        let prefix = format!("/{}/", location.prefix).into_bytes();
        Self { prefix }
    }

    pub(crate) fn full(&self, key: &[u8]) -> Vec<u8> {
        [&self.prefix, key].concat()
    }

    /// Returns `None` for a key of another store.
    pub(crate) fn strip(&self, full: &[u8]) -> Option<Vec<u8>> {
        full.strip_prefix(self.prefix.as_slice()).map(Vec::from)
    }

    /// A key that no node writes.
    pub(crate) fn absent(&self) -> Vec<u8> {
        self.full(b"absent")
    }

    /// The start and the exclusive end of all keys.
    pub(crate) fn all(&self) -> (Vec<u8>, Vec<u8>) {
        let mut end = self.prefix.clone();
        end.pop();
        end.push(b'/' + 1);
        (self.prefix.clone(), end)
    }
}

/// A revision beyond etcd's range becomes one that does not exist.
pub(crate) fn to_wire(revision: Revision) -> i64 {
    i64::try_from(revision).unwrap_or(i64::MAX)
}

pub(crate) fn from_wire(number: i64) -> u64 {
    u64::try_from(number).unwrap_or(0)
}
