//! Backups of a data folder, the journal between them, the standby that follows it, and the comparison
//! before a takeover. Everything is copied as sealed as it is stored.
//!
//! A server uses this crate through [`Backups`], and is used through [`Host`].

pub mod audit_archive;
pub mod contents;
mod detached;
mod disk;
mod history;
mod identity;
pub mod journal;
mod link;
mod local_store;
mod making;
mod omitted_log;
mod origin;
mod reading;
pub mod schedule;
mod service;
pub mod serving;
pub mod takeover;
mod writer;

pub use disk::is_shared as shares_disk;
pub use local_store::LOCAL_FOLDER;
pub use making::{Backup, Beside, LogChoice, NotMade, read_domain};
pub use omitted_log::OmittedLog;
pub use origin::Origin;
pub use reading::{NotRead, fill, read, restore, unpack};
pub use service::{Backups, Host, Site};
pub use writer::Writer;

use strongroom_base::{UnixMillis, hex};
use strongroom_core::audit::AUDIT_FOLDER;
use strongroom_core::audit::keys::PUBLIC_KEYS_FOLDER;
use strongroom_core::domain::SEAL_FILE;
use strongroom_core::unsealed::deletion_grace;
use strongroom_key_protocol::anchor::{Position, Statement};
use strongroom_key_protocol::wire::decode;
use strongroom_service_cloudhsm::hsm_hosting::roster;
use strongroom_store::{Head, Kind};

/// The key that seals a development server, in its data folder and in its backups.
pub const DEV_KEY_FILE: &str = "dev.key";

/// Marks the data folder of a standby. It holds the writer ID with which that ends the journal.
pub const STANDBY_FILE: &str = "standby";

/// What a backup is of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summary {
    /// When it was made.
    pub made: UnixMillis,
    /// The version that made it.
    pub program: String,
    /// Whose it is.
    pub domain: [u8; 16],
    /// How far its store is.
    pub position: Position,
    /// How many sealed records that has.
    pub records: u64,
    /// The audit log, if the backup omits it.
    pub omitted_log: Option<OmittedLog>,
    /// Whether a fault kept the local store, with its CloudWatch samples, from being copied or restored.
    pub lacks_local_store: bool,
    /// The kind of its data folder.
    pub kind: Kind,
}

impl Summary {
    /// What `head` says, if its store was ever used.
    fn of(head: &Head) -> Option<Self> {
        let Statement {
            domain, position, ..
        } = decode(&head.store.statement).ok()?;
        Some(Self {
            made: head.made,
            program: head.program.clone(),
            domain,
            position,
            records: head.store.rows,
            omitted_log: None,
            lacks_local_store: false,
            kind: Kind::Server,
        })
    }
}

/// What a file of a backup is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// The sealed root key and ring.
    Seal,
    /// The list of HSMs that are unsealed with the server, or a piece of the local store.
    HsmRoster,
    /// The note that a full store postpones deletions.
    DeletionGrace,
    /// The key that seals a development server.
    DevKey,
    /// The note that stands for an omitted audit log.
    OmittedLog,
    /// A public key of the audit log.
    PublicKey,
    /// The segment of the audit log with this number.
    Segment(u64),
}

impl Part {
    /// What the file `name` is; none when no backup has it. Only these names lead anywhere in a data folder.
    pub fn of(name: &str) -> Option<Self> {
        if name == SEAL_FILE {
            return Some(Self::Seal);
        }
        if name == roster::FILE {
            return Some(Self::HsmRoster);
        }
        if name == deletion_grace::FILE {
            return Some(Self::DeletionGrace);
        }
        if name == DEV_KEY_FILE {
            return Some(Self::DevKey);
        }
        if name == omitted_log::FILE {
            return Some(Self::OmittedLog);
        }
        let name = name.strip_prefix(AUDIT_FOLDER)?.strip_prefix('/')?;
        let key = name.strip_prefix(PUBLIC_KEYS_FOLDER);
        if let Some(key) = key.and_then(|key| key.strip_prefix('/')) {
            return is_public_key(key).then_some(Self::PublicKey);
        }
        let number = name.strip_suffix(".log")?.parse().ok()?;
        (name == segment_name(number)).then_some(Self::Segment(number))
    }
}

fn segment_name(number: u64) -> String {
    format!("{number:012}.log")
}

/// Whether a file beside the log has this name: the id of a key in lower-case hexadecimal.
fn is_public_key(name: &str) -> bool {
    let id = name.strip_suffix(".pem");
    id.is_some_and(|id| hex::decode_lower::<16>(id).is_some())
}

/// Whose `hsm.seal` it is (docs/reference/formats.md).
fn domain_of(seal: &[u8]) -> Option<[u8; 16]> {
    const BEFORE: usize = b"SRSEAL".len() + 2;
    seal.get(BEFORE..)?.first_chunk().copied()
}

#[cfg(test)]
mod tests;
