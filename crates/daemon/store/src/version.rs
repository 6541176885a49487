//! The stored version, which keeps older programs away from records that they would misread.
//!
//! The version is stored as [`Marker`] rows, whose keys are in plaintext. The transaction that
//! writes a marker also changes the numbers that every release checks: the SQLite schema version,
//! and the format of the head row in a shared store. Backups take their format from the schema
//! version. See `docs/design/versions.md`.

use std::fmt;

use crate::sealed::{Name, Table};

/// A set of stored formats and node messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum StoreVersion {
    /// Strongroom 0.3.0 and earlier.
    #[default]
    V1 = 1,
    /// Strongroom 0.4.0 and 0.5.0.
    V2 = 2,
    /// Strongroom 0.6.0.
    V3 = 3,
    /// Strongroom 0.7.0.
    V4 = 4,
    /// Later releases.
    V5 = 5,
}

/// A row that requires a stored version. Programs that do not support that version refuse the
/// store. The row is never removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Marker {
    /// The upgrade to this version was finalized.
    Finalized(StoreVersion),
    /// The server was restored. A program of version 1 would ignore that the server is on hold, and
    /// that it has begun a new backup history.
    Restored,
}

impl StoreVersion {
    /// The newest version that this program supports.
    pub const NEWEST: Self = Self::V5;

    /// The oldest stored version with which a server answers calls. The server first migrates an
    /// older store to this version.
    pub const OLDEST_SERVED: Self = Self::V4;

    /// Returns the version with this number, if this program supports it.
    pub fn from_number(number: impl TryInto<u8>) -> Option<Self> {
        match number.try_into().ok()? {
            1 => Some(Self::V1),
            2 => Some(Self::V2),
            3 => Some(Self::V3),
            4 => Some(Self::V4),
            5 => Some(Self::V5),
            _ => None,
        }
    }

    /// Returns its number.
    pub const fn number(self) -> u8 {
        self as u8
    }

    /// Returns the highest version among the markers for which `is_set` returns `true`.
    pub(crate) fn of_markers<E>(is_set: impl Fn(Marker) -> Result<bool, E>) -> Result<Self, E> {
        let mut highest = Self::V1;
        for marker in Marker::ALL {
            if is_set(marker)? {
                highest = highest.max(marker.version());
            }
        }
        Ok(highest)
    }
}

impl fmt::Display for StoreVersion {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.number().fmt(out)
    }
}

impl Marker {
    pub(crate) const ALL: [Self; 5] = [
        Self::Finalized(StoreVersion::V2),
        Self::Restored,
        Self::Finalized(StoreVersion::V3),
        Self::Finalized(StoreVersion::V4),
        Self::Finalized(StoreVersion::V5),
    ];

    /// Returns the version that a program needs to open a store with this marker.
    pub fn version(self) -> StoreVersion {
        match self {
            Self::Finalized(version) => version,
            Self::Restored => StoreVersion::V2,
        }
    }

    /// Returns the name of its row.
    pub(crate) fn name(self) -> Name {
        let [_table, rest @ ..] = self.key();
        Name::new(Table::Version, &[&rest])
    }

    /// Returns the stored key: table ‖ version ‖ reason.
    pub(crate) fn key(self) -> [u8; 3] {
        let reason = match self {
            Self::Finalized(_) => 0,
            Self::Restored => 1,
        };
        [Table::Version.number(), self.version().number(), reason]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markers_have_fixed_keys() {
        assert_eq!(
            Marker::ALL.map(Marker::key),
            [[63, 2, 0], [63, 2, 1], [63, 3, 0], [63, 4, 0], [63, 5, 0]]
        );
    }

    #[test]
    fn every_later_version_has_a_marker() {
        for number in 2..=StoreVersion::NEWEST.number() {
            let version = StoreVersion::from_number(number).unwrap();
            assert!(Marker::ALL.contains(&Marker::Finalized(version)));
        }
    }
}
