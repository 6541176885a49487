//! Hosts a cluster whose HSMs run on several nodes.
//!
//! The leader stores each cluster's transactions in one order. Every node feeds its own HSMs from
//! its copy of the store, and passes its lease on to them. A client gets its reply once each HSM has
//! the transaction or has lost its lease. No HSM depends on which node leads.

mod feed;
mod journal;
mod ordering;
mod progress;
mod replica;
mod upkeep;

use std::sync::Arc;

use strongroom_core::unsealed::Core;

use super::process::Task;
use crate::{crypto_user, health};

pub(super) use replica::Replica;
pub(super) use upkeep::{announce_start, forward_backup_requests};

/// Handles the messages of other nodes, and returns the task that maintains the clusters while this
/// node leads. Does nothing on a single machine.
pub(super) fn start(core: &Arc<Core>) -> Option<Task> {
    let nodes = core.nodes()?;
    health::serve(core);
    crypto_user::serve(core);
    ordering::serve(core, nodes);
    progress::serve(core, nodes);
    upkeep::serve(core);
    let maintaining = upkeep::run(Arc::downgrade(core), Arc::clone(nodes));
    Some(Task::spawn(maintaining))
}
