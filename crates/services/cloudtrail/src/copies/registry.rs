//! The stored list of the logs of present and former nodes and standbys. It says how much of each log must
//! exist, so that a missing or short copy is noticed. Earlier versions never touch its table.

use std::io;
use std::path::Path;
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_audit::{Record as AuditRecord, Value};
use strongroom_base::{UnixMillis, hex};
use strongroom_core::audit::copies::COPIES_FOLDER;
use strongroom_core::audit::log::LogPosition;
use strongroom_core::audit::server_events::{encoded, of_server};
use strongroom_core::failure::Failure;
use strongroom_core::nodes::{NodeId, Nodes};
use strongroom_core::storage::records::{Millis, Record};
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_store::{Expect, Name, StoreError, Table, make_folder, read_file, replace_file};

use super::LogId;
use super::ending::Ending;
use super::files::{Extent, Tail};

/// The value of [`Log::first`] once the whole log has expired.
pub const EXPIRED: u64 = u64::MAX;
/// Stands for the name of a node in the entries of a single server.
pub const SINGLE_NAME: &str = "(single server)";
/// The most expired logs that are remembered, for nodes that have yet to remove their copies. The
/// store's limit on a value bounds the others.
const EXPIRED_MAX: usize = 64;
const ATTEMPTS_MAX: usize = 8;
/// Sealing waits for a commit, so the wait for a leader is short.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(3);
/// The list as a file beside the copies, for commands that have no store.
const FILE: &str = "logs";
const FILE_BYTES_MAX: u64 = 1 << 20;
/// The audit record of a hold is created within this time after the hold's own record.
const HOLD_EVENT_DELAY_MAX: Duration = Duration::from_secs(1);

/// All logs, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Registry {
    #[n(0)]
    pub logs: Vec<Log>,
    /// The last restore whose earlier logs were looked for in the backup target. From stored version 5.
    #[n(1)]
    pub continuity: Option<Continuity>,
    /// The position of syslog in the log that a restore has left behind. From stored version 5.
    #[n(2)]
    pub former_stream: Option<(LogId, LogPosition)>,
    /// The logs that the backup target has not been receiving. The journal tells a recovery of them.
    /// From stored version 5.
    #[n(3)]
    pub unarchived: Option<Vec<LogId>>,
}

/// The effect of all restores up to one on the history of events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Continuity {
    /// The time of that restore.
    #[n(0)]
    pub restore: Millis,
    /// The last restore after which the backup target lacked the earlier log.
    #[n(1)]
    pub lost_before: Option<Millis>,
}

/// The log of one node or standby. The fields from `standby` on need stored version 5.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Log {
    /// Random while the node has not named its log.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub id: LogId,
    /// The name of the node.
    #[n(1)]
    pub name: String,
    /// The shared history in which the node has the number `node`.
    #[cbor(n(2), with = "minicbor::bytes")]
    pub history: [u8; 16],
    #[n(3)]
    pub node: NodeId,
    #[n(4)]
    pub coverage: Coverage,
    /// The first segment that is not pruned.
    #[n(5)]
    pub first: u64,
    /// A position that the log has reached. It advances only when a copy falls behind.
    #[n(6)]
    pub end: LogPosition,
    /// When the node was found removed or replaced.
    #[n(7)]
    pub ended: Option<Millis>,
    /// The end of the copy from which all trails have their events.
    #[n(8)]
    pub delivered: Option<LogPosition>,
    /// The best copy when an operator accepted its gap.
    #[n(9)]
    pub accepted: Option<Extent>,
    /// If it was replaced after a revert, the end of the first frame that no copy may keep.
    #[n(10)]
    pub stray: Option<Tail>,
    /// The position after which its successor may have taken over edited records, or lost some.
    #[n(11)]
    pub doubtful_from: Option<LogPosition>,
    /// The ID of the standby that began it.
    #[cbor(n(12), with = "minicbor::bytes")]
    pub standby: Option<[u8; 16]>,
    /// When it was last copied to the backup target, if its server was lost after that.
    #[n(13)]
    pub copied_until: Option<Millis>,
    /// How far this site has sent it to syslog.
    #[n(14)]
    pub streamed: Option<LogPosition>,
    /// How far this site has shown it to the subscriptions of webhooks.
    #[n(15)]
    pub notified: Option<LogPosition>,
    /// The IDs that its standby had before its data folder was moved.
    #[n(16)]
    pub former_standbys: Option<Vec<[u8; 16]>>,
}

/// Whether copies follow a log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum Coverage {
    /// The node has never named its log.
    #[default]
    #[n(0)]
    Unnamed,
    #[n(1)]
    Copied,
    /// The node was rolled back to an older version, or copying is off.
    #[n(2)]
    Uncopied,
    /// A copy has records that the log lacks.
    #[n(3)]
    Diverged,
}

impl Log {
    /// Returns whose log it is, for messages.
    pub fn owner(&self) -> String {
        if self.name == SINGLE_NAME {
            return "earlier run of this server".to_owned();
        }
        if self.is_of_standby() {
            return format!("standby {}", self.name);
        }
        let state = match (&self.stray, self.ended) {
            (Some(_), _) => "reverted ",
            (None, Some(_)) => "former ",
            (None, None) => "",
        };
        format!("{state}node {}", self.name)
    }

    /// Returns whether a standby began it, and has not become a node since.
    pub fn is_of_standby(&self) -> bool {
        self.standby.is_some() && self.history == [0; 16]
    }

    /// Returns whether no node of this site will continue it, so that only its copies have its records.
    pub fn is_detached(&self) -> bool {
        self.ended.is_some() || self.is_of_standby()
    }

    /// Returns whether the backup target says where it ends, so that it needs no sign-off.
    fn is_archived(&self) -> bool {
        self.copied_until.is_some() || self.is_of_standby() && self.ended.is_none()
    }

    /// Returns the number of its node, unless that belongs to another cluster than `nodes`.
    pub fn node_in(&self, nodes: &Nodes) -> Option<NodeId> {
        (self.history == nodes.history()).then_some(self.node)
    }

    /// Returns whether no present node writes it.
    pub fn is_unattended(&self, core: &Core) -> bool {
        let is_present = core.nodes().is_some_and(|nodes| {
            self.node_in(nodes)
                .is_some_and(|node| nodes.present().contains(&node))
        });
        self.id != core.audit.id() && self.first != EXPIRED && (self.ended.is_some() || !is_present)
    }

    /// Returns whether its node may be delivering it.
    pub(crate) fn has_running_node(&self, core: &Core) -> bool {
        self.ended.is_none()
            && core.nodes().is_some_and(|nodes| {
                self.node_in(nodes)
                    .is_some_and(|node| nodes.lease_holders().contains(&node))
            })
    }

    /// Returns why records may be missing from a copy with this `extent`.
    pub fn shortfall(&self, extent: Option<Extent>) -> Option<&'static str> {
        Some(match (self.coverage, extent) {
            (Coverage::Unnamed | Coverage::Uncopied, _) => {
                "the node ran an older version, or with copy_audit_log off"
            }
            (Coverage::Diverged, _) => "the log does not continue one of its copies",
            (_, None) => "there is no copy",
            (_, Some(extent)) if extent.end < self.end => "the copy lacks the newest records",
            (_, Some(extent)) if extent.first > self.first => "the copy lacks segments",
            (_, Some(extent)) if extent.is_damaged => "the copy is damaged",
            (_, Some(extent))
                if self.ended.is_some() && !extent.ending.is_signed_off && !self.is_archived() =>
            {
                "the node did not sign off, so its last calls may be missing"
            }
            _ if self.doubtful_from.is_some() => {
                "records that its successor took over may have been edited or lost"
            }
            _ => return None,
        })
    }

    /// Returns whether a copy with this `extent` may lack events up to `time`, and no operator has
    /// accepted that. The node must be absent or gone.
    pub fn may_hide_events(&self, extent: Option<Extent>, time: Millis) -> bool {
        let is_complete = extent.is_some_and(|extent| {
            let Ending {
                is_signed_off,
                time: last,
            } = extent.ending;
            self.coverage == Coverage::Copied
                && self.doubtful_from.is_none()
                && !self.rejects(extent)
                && (Some(time) < last
                    || ((is_signed_off || self.is_archived()) && extent.end >= self.end))
        });
        !is_complete && !self.accepts(extent)
    }

    /// Returns when the log ended, if a copy with this `extent` is known to lack records. Accepting
    /// that does not make the history continuous. A mere lack of the sign-off proves no loss.
    pub fn lost_before(&self, extent: Option<Extent>) -> Option<Millis> {
        let is_whole = extent.is_some_and(|extent| {
            extent.end >= self.end && extent.first <= self.first && !extent.is_damaged
        });
        self.ended.filter(|_| !is_whole)
    }

    /// Returns whether an operator has accepted a copy that was no better than `extent`.
    pub fn accepts(&self, extent: Option<Extent>) -> bool {
        let extent = extent.unwrap_or(Extent::NONE);
        self.accepted.is_some_and(|accepted| {
            extent.end >= accepted.end
                && extent.first <= accepted.first.max(self.first)
                && (accepted.is_damaged || !extent.is_damaged)
        })
    }

    /// Returns whether a copy with this `extent` has a flaw that its growth cannot mend, and that no
    /// operator has accepted.
    pub(crate) fn rejects(&self, extent: Extent) -> bool {
        (extent.first > self.first || extent.is_damaged) && !self.accepts(Some(extent))
    }

    /// Returns the audit record of an `operation` on this log.
    pub fn event(
        &self,
        core: &Core,
        operation: &str,
        reason: &str,
    ) -> Result<AuditRecord, Failure> {
        let first = match self.first {
            EXPIRED => "none".to_owned(),
            first => first.to_string(),
        };
        let details = Value::texts([
            ("node", self.name.as_str()),
            ("logId", &hex::encode(&self.id)),
            ("firstKeptSegment", &first),
            ("reason", reason),
        ]);
        Ok(AuditRecord {
            details: Some(details),
            ..of_server(&core.env, operation)?
        })
    }
}

impl Registry {
    /// Reads it from the store. It is empty on a server that was never a node or reverted.
    pub fn read(core: &Core) -> Result<Self, Failure> {
        let stored = core.records.read::<Self>(&name())?;
        Ok(stored.map(|stored| stored.record).unwrap_or_default())
    }

    /// Reads the logs of other nodes that a server has listed in the folder `log` of its own.
    pub fn read_file(log: &Path) -> io::Result<Self> {
        let path = log.join(COPIES_FOLDER).join(FILE);
        let Some(bytes) = read_file(&path, FILE_BYTES_MAX)? else {
            return Ok(Self::default());
        };
        Self::from_bytes(&bytes).map_err(|_| {
            let path = path.display();
            io::Error::other(format!("{path} is damaged; an unsealed server rewrites it"))
        })
    }

    /// Writes the file for [`Registry::read_file`], unless it is up to date.
    pub(super) fn write_file(&self, log: &Path) -> io::Result<()> {
        if Self::read_file(log).is_ok_and(|written| written == *self) {
            return Ok(());
        }
        let folder = log.join(COPIES_FOLDER);
        make_folder(&folder)?;
        replace_file(&folder, FILE, &self.to_bytes())
    }

    /// Returns the time before which events were lost, given that of a `restore`. The logs in the
    /// backup target can make up for it.
    pub fn lost_before(&self, restore: Option<UnixMillis>) -> Option<UnixMillis> {
        let restore = restore?;
        match self.continuity {
            Some(known)
                if restore <= UnixMillis::from(known.restore).plus(HOLD_EVENT_DELAY_MAX) =>
            {
                known.lost_before.map(|time| restore.min(time.into()))
            }
            _ => Some(restore),
        }
    }

    /// Returns the effect of `restore`, unless that is still unknown. `archived` is its effect according
    /// to the logs in the backup target. Their absence counts only if the target `is_usable`.
    pub fn continuity_after(
        &self,
        restore: Millis,
        archived: Option<Continuity>,
        is_usable: bool,
    ) -> Option<Continuity> {
        let lost = Continuity {
            restore,
            lost_before: Some(restore),
        };
        match archived {
            Some(_) if self.unarchived.is_some() => Some(lost),
            Some(continuity) => Some(continuity),
            // It is stored, so that a later restore does not forget it.
            None => is_usable.then_some(lost),
        }
    }

    /// Returns whether the backup target has not been receiving the log `id`.
    pub fn is_unarchived(&self, id: LogId) -> bool {
        self.unarchived.iter().flatten().any(|other| *other == id)
    }

    /// Changes the result of [`Self::is_unarchived`].
    pub fn set_unarchived(&mut self, id: LogId, is_unarchived: bool) {
        let mut logs = self.unarchived.take().unwrap_or_default();
        logs.retain(|other| *other != id);
        logs.extend(is_unarchived.then_some(id));
        self.unarchived = Some(logs).filter(|logs| !logs.is_empty());
    }

    /// Returns the log `id`.
    pub fn get(&self, id: LogId) -> Option<&Log> {
        self.logs.iter().find(|log| log.id == id)
    }

    /// Returns the logs that no present node writes.
    pub fn unattended(mut self, core: &Core) -> Vec<Log> {
        self.logs.retain(|log| log.is_unattended(core));
        self.logs
    }

    /// Applies `change` to the log `id`, and commits `event` with it if that changes anything.
    pub async fn update_log(
        core: &Core,
        id: LogId,
        event: Option<AuditRecord>,
        change: &(dyn Fn(&mut Log) + Sync),
    ) -> Result<(), Failure> {
        let change = |registry: &mut Self| {
            registry
                .logs
                .iter_mut()
                .filter(|log| log.id == id)
                .for_each(change);
        };
        Self::update(core, event, &change).await
    }

    /// Applies `change`, and commits `event` with it if that changes anything.
    pub async fn update(
        core: &Core,
        event: Option<AuditRecord>,
        change: &(dyn Fn(&mut Self) + Sync),
    ) -> Result<(), Failure> {
        for _ in 0..ATTEMPTS_MAX {
            let (expect, old) = match core.records.read::<Self>(&name())? {
                Some(stored) => (Expect::At(stored.version), stored.record),
                None => (Expect::Absent, Self::default()),
            };
            let mut new = old.clone();
            change(&mut new);
            if new == old {
                return Ok(());
            }
            let expired = new.logs.iter().filter(|log| log.first == EXPIRED).count();
            let mut surplus = EXPIRED_MAX..expired;
            new.logs
                .retain(|log| log.first != EXPIRED || surplus.next().is_none());
            let mut changes = Changes::default().using_reserve().put(name(), expect, &new);
            if let Some(event) = &event {
                changes = changes.put_outbox(&event.event_id, &encoded(event)?);
            }
            let commit = core.records.commit_from_any_node(changes);
            match tokio::time::timeout(COMMIT_TIMEOUT, commit).await {
                Ok(Err(Failure::Conflict)) => {}
                Ok(result) => return result,
                Err(_) => return Err(StoreError::Uncertain.into()),
            }
        }
        Err(Failure::Conflict)
    }
}

/// Returns the time before which restores have lost events of this server.
pub fn lost_in_restores(core: &Core) -> Option<UnixMillis> {
    // The upkeep reports a list that cannot be read.
    Registry::read(core)
        .unwrap_or_default()
        .lost_before(core.restore_time())
}

/// Returns whether this server can expect to change the list now.
pub fn is_writable(core: &Core) -> bool {
    core.is_current() && core.nodes().is_none_or(|nodes| !nodes.is_without_store())
}

fn name() -> Name {
    Name::new(Table::AuditLogs, &[])
}
