//! Lets etcd decide which process acts as this node, since a cloned machine has the same keys. That
//! process is the node's *owner*, and a row in etcd names it.
//!
//! A new process *challenges* the owner by setting a flag in that row. A running owner must clear
//! the flag before it can renew its lease through etcd. So once a challenge has stood for a whole
//! lease, the former owner holds no lease from etcd.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::atomic::Ordering;

use strongroom_base::{Env, Instant};
use strongroom_crypto::digest::sha256;
use strongroom_store::replica::Fault;
use strongroom_store::replica::owners::{self, Instance, Owner};
use strongroom_store::{Revision, SharedError};
use tokio::time::timeout;

use super::Nodes;
use super::duplicates::DUPLICATE;
use super::leases::CONFIRM_TIMEOUT;
use super::peers::lease_with_margin;
use super::status::Problem;
use crate::threads::sharded::locked;

const WAITING: &str = "checking that no other process runs as this node; wait for one lease";
const NO_ANSWER: &str = "etcd has not recorded that this process runs; check its members";

/// This process's last known state of the owner's row.
#[derive(Clone, Copy)]
pub(super) enum Ownership {
    Unknown,
    /// No other process can become the owner before `until`.
    Held {
        revision: Revision,
        until: Instant,
    },
    /// The challenge of `revision` was written no later than `since`.
    Challenging {
        owner: Instance,
        revision: Revision,
        since: Instant,
    },
}

/// Why this process is not the owner.
enum Obstacle {
    Waiting,
    Duplicate,
    Store(SharedError),
}

/// Returns the ID of this process. Processes that lock the same data folder under the same running
/// kernel cannot overlap, so they get the same ID. A restarted process is therefore still the
/// owner, and need not wait for a lease to expire.
pub(super) fn instance(env: &Env, boot_id: Option<&[u8]>, folder: &Path) -> io::Result<Instance> {
    let Some(boot_id) = boot_id else {
        return Ok(env.random_bytes());
    };
    let folder = folder.metadata()?;
    let digest = sha256(&[
        boot_id,
        &folder.dev().to_be_bytes(),
        &folder.ino().to_be_bytes(),
    ]);
    Ok(digest.first_chunk().copied().unwrap_or_default())
}

impl Nodes {
    /// Returns whether no other process can hold a lease from etcd as this node.
    pub(super) fn is_owner(&self) -> bool {
        matches!(*locked(&self.ownership), Ownership::Held { until, .. } if self.now() < until)
    }

    /// Returns whether this process was the owner when etcd last answered.
    pub(super) fn was_owner(&self) -> bool {
        matches!(*locked(&self.ownership), Ownership::Held { .. }) && !self.is_duplicate()
    }

    /// Fails unless this process may renew its lease. `row` is the owner's row, as found by a read
    /// that was sent at the time `sent`.
    pub(super) async fn check_ownership(
        &self,
        row: Option<(Owner, Revision)>,
        sent: Instant,
    ) -> Result<(), Problem> {
        match self.claim(row, sent).await {
            Ok(()) => Ok(()),
            // A full etcd cannot record the owner, but it also accepts no change that this process
            // could miss. So this node may serve reads without being the owner, once it has looked
            // for another process that runs as this node.
            Err(Obstacle::Store(SharedError::Full(_))) if self.has_sought_original() => Ok(()),
            Err(Obstacle::Waiting | Obstacle::Store(SharedError::Full(_))) => {
                Err(Problem::transient(WAITING))
            }
            Err(Obstacle::Duplicate) => {
                self.become_duplicate();
                Err(Problem::lasting(DUPLICATE))
            }
            Err(Obstacle::Store(error)) => {
                self.set_store_silent(true);
                Err(Fault::Shared(error).into())
            }
        }
    }

    /// Takes or keeps the ownership.
    async fn claim(&self, row: Option<(Owner, Revision)>, sent: Instant) -> Result<(), Obstacle> {
        let roster = self.roster();
        let own = roster.member(self.id());
        // A node that is not a member needs no ownership, because it can neither serve nor lead.
        let Some(own) = own.filter(|own| own.has_joined() && own.key == self.keys.own.public)
        else {
            return Ok(());
        };
        let itself = Owner {
            instance: self.link.instance,
            is_challenged: false,
        };
        let revision = match row {
            Some((owner, revision)) if owner == itself => revision,
            _ if self.is_leaving.load(Ordering::SeqCst) => return Ok(()),
            None => self.write_owner(0, itself).await?,
            Some((owner, revision)) if owner.instance == itself.instance => {
                self.note_duplicate(self.id());
                self.write_owner(revision, itself).await?
            }
            Some((owner, revision)) => {
                self.replica.resign();
                let since = self.challenge(owner, revision).await?;
                if sent.since(since) < lease_with_margin(own) {
                    return Err(Obstacle::Waiting);
                }
                self.write_owner(revision, itself).await?
            }
        };
        let until = Instant(sent.0 + own.lease().min(self.options.lease));
        *locked(&self.ownership) = Ownership::Held { revision, until };
        Ok(())
    }

    /// Deletes the owner's row once this node has left, so that its next process can become the
    /// owner at once, on any machine.
    pub(super) async fn release_ownership(&self) {
        let ownership = *locked(&self.ownership);
        if let Ownership::Held { revision, .. } = ownership
            && !self.lease_holders().contains(&self.id())
        {
            // If this fails, the next process only has to wait for one lease.
            let _released = owners::write(&*self.options.shared, self.id(), revision, None).await;
        }
    }

    /// Challenges the owner `found`, whose row has the revision `found_at`.
    ///
    /// Returns the time since which the challenge has been unanswered. Fails if that owner has
    /// cleared an earlier challenge, which proves that it is running.
    async fn challenge(&self, found: Owner, found_at: Revision) -> Result<Instant, Obstacle> {
        let known = *locked(&self.ownership);
        match known {
            Ownership::Challenging {
                revision, since, ..
            } if found.is_challenged && revision == found_at => return Ok(since),
            Ownership::Challenging {
                owner, revision, ..
            } if owner == found.instance && revision < found_at => {
                return Err(Obstacle::Duplicate);
            }
            _ => *locked(&self.ownership) = Ownership::Unknown,
        }
        let challenged = Owner {
            is_challenged: true,
            ..found
        };
        let revision = match found.is_challenged {
            true => found_at,
            false => self.write_owner(found_at, challenged).await?,
        };
        let (owner, since) = (found.instance, self.now());
        *locked(&self.ownership) = Ownership::Challenging {
            owner,
            revision,
            since,
        };
        Ok(since)
    }

    async fn write_owner(&self, revision: Revision, owner: Owner) -> Result<Revision, Obstacle> {
        let writing = owners::write(&*self.options.shared, self.id(), revision, Some(owner));
        let written = timeout(self.scaled(CONFIRM_TIMEOUT), writing).await;
        let written =
            written.unwrap_or_else(|_| Err(SharedError::Unavailable(NO_ANSWER.to_owned())));
        written.map_err(Obstacle::Store)?.ok_or(Obstacle::Waiting)
    }
}
