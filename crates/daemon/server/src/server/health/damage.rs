//! Remembers known damage across restarts. A start reads neither every record nor every segment of
//! the audit log, so it would not find the damage again. The file `damage.json` is not trusted as
//! proof of damage: it only lists the records and segments to check again.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::{self, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use serde::{Deserialize, Serialize};
use strongroom_base::hex;
use strongroom_core::unsealed::Core;
use strongroom_crypto::digest::sha256;
use strongroom_health::{Condition, Finding};
use strongroom_store::{read_file, replace_file};

use crate::server::Server;

const FILE: &str = "damage.json";
const FILE_BYTES_MAX: u64 = 4 << 20;

/// The content of the file.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "version")]
pub(in crate::server) enum KnownDamage {
    #[serde(rename = "1")]
    V1 {
        /// The stored keys of records, in hexadecimal.
        rows: Vec<String>,
        segments: BTreeSet<Segment>,
    },
}

/// A damaged segment of the audit log, until it is replaced or removed.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(in crate::server) struct Segment {
    name: String,
    /// The file's ctime, in seconds and nanoseconds. While it is unchanged, the file is not read
    /// again.
    changed: (i64, i64),
    /// The SHA-256 of its content, unless that cannot be read. It identifies a copy of the damaged
    /// file, which has another ctime.
    digest: Option<String>,
}

impl KnownDamage {
    /// Reads `damage.json` in the data `folder`. A missing or unreadable file lists no damage.
    pub(in crate::server) fn read(folder: &Path) -> Self {
        let read = || -> io::Result<Option<Self>> {
            let bytes = read_file(&folder.join(FILE), FILE_BYTES_MAX)?;
            Ok(bytes
                .map(|bytes| serde_json::from_slice(&bytes))
                .transpose()?)
        };
        let found = read().unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read {FILE}; known damage is reported only once it is found again");
            None
        });
        found.unwrap_or(Self::V1 {
            rows: Vec::new(),
            segments: BTreeSet::new(),
        })
    }

    /// Makes the records of `core` check the damaged rows again.
    pub(in crate::server) fn recall(&self, core: &Core) {
        let (Self::V1 { rows, .. }, tables) = (self, core.catalog.store_tables());
        for key in rows.iter().filter_map(|row| hex::decode(row)) {
            let table = tables
                .iter()
                .find(|table| key.first() == Some(&table.number()));
            if let Some(table) = table {
                core.records.suspect_damage(*table, &key);
            }
        }
    }

    /// Adds the damage that `server` has found, drops the entries that were repaired, and saves the
    /// file. It blocks on file I/O.
    pub(super) fn update(&mut self, server: &Server) {
        let mut current = self.clone();
        let Self::V1 { rows, segments } = &mut current;
        if let Some(core) = server.core() {
            *rows = Vec::from_iter(
                core.records
                    .damaged_keys()
                    .iter()
                    .map(|key| hex::encode(key)),
            );
        }
        *segments = self.segments(server);
        if current == *self {
            return;
        }
        // After a failure, such as a full disk, the next round tries again.
        let saved = serde_json::to_vec(&current).map_err(io::Error::from);
        match saved.and_then(|bytes| replace_file(server.folder.path(), FILE, &bytes)) {
            Ok(()) => *self = current,
            Err(error) => tracing::debug!(%error, "cannot write {FILE}"),
        }
    }

    /// Returns the conditions of the audit log's segments.
    pub(super) fn findings(&self, server: &Server) -> Vec<Finding> {
        let finding = |segment: Segment| {
            let path = server.audit.folder().join(segment.name);
            Condition::AuditDamaged.found(
                format!("{} is damaged, so some of its records cannot be read", path.display()),
                "check the disk, and run `strongroom audit verify`; keep a copy of the file, then \
                 restore it from a backup, or run `strongroom audit prune --before TIME --accept-fault`",
            )
        };
        self.segments(server).into_iter().map(finding).collect()
    }

    /// Returns the segments that were damaged at this start or an earlier one, and are unchanged.
    fn segments(&self, server: &Server) -> BTreeSet<Segment> {
        let Self::V1 { segments, .. } = self;
        let folder = server.audit.folder();
        let mut found = BTreeSet::new();
        for segment in segments {
            let path = folder.join(&segment.name);
            if let Ok(now) = path.metadata()
                && (changed(&now) == segment.changed || digest(&path) == segment.digest)
            {
                found.insert(Segment {
                    changed: changed(&now),
                    ..segment.clone()
                });
            }
        }
        for (path, then) in server.audit.damaged_segments().iter() {
            if let Some(name) = path.file_name().and_then(OsStr::to_str)
                && found.iter().all(|known: &Segment| known.name != name)
                && path
                    .metadata()
                    .is_ok_and(|now| changed(&now) == changed(then))
            {
                found.insert(Segment {
                    name: name.to_owned(),
                    changed: changed(then),
                    digest: digest(path),
                });
            }
        }
        found
    }
}

fn changed(file: &Metadata) -> (i64, i64) {
    (file.ctime(), file.ctime_nsec())
}

fn digest(path: &Path) -> Option<String> {
    let content = fs::read(path).ok()?;
    Some(hex::encode(&sha256(&[&content])))
}
