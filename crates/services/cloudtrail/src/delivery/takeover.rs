//! Delivers the logs of standbys, and of stopped and former nodes, from their copies. The node with the best copy
//! continues at the stored positions and plans, so each event is still delivered once.

use std::sync::{Arc, Weak};
use std::time::Duration;

use strongroom_core::audit::copies::copy_folder;
use strongroom_core::failure::Failure;
use strongroom_core::unsealed::Core;
use tokio::time::Instant;

use super::progress::DeliveryContext;
use super::rounds::{self, Delivered};
use super::sink::Sink;
use super::{Delivery, Pause};
use crate::copies::mirror;
use crate::copies::registry::{Log, Registry, is_writable};
use crate::copies::sources::{self, Source};

const TICK: Duration = Duration::from_secs(2);

/// Runs until `core` is closed.
pub(super) async fn run(core: Weak<Core>, delivery: Arc<Delivery>) {
    let Some(sink) = delivery.sink.as_deref() else {
        return;
    };
    let (mut pause, mut standbys_due) = (Pause::default(), Instant::now());
    while core.strong_count() > 0 {
        let mut has_failed = false;
        let mut sources = undelivered(&core).await;
        // The log of a standby keeps growing, so it is delivered at the usual interval.
        sources.retain(|source| !is_growing(&source.log) || standbys_due <= Instant::now());
        for source in sources {
            has_failed |= match deliver(&core, &delivery, sink, &source).await {
                Ok(Delivered::All) if is_growing(&source.log) => {
                    standbys_due = Instant::now() + delivery.interval;
                    false
                }
                Ok(Delivered::All | Delivered::NotYet | Delivered::Partly)
                | Err(Failure::Conflict) => false,
                Ok(Delivered::Unreadable | Delivered::Failed) => true,
                Err(failure) => {
                    let node = source.log.name;
                    tracing::warn!(%failure, node, "cannot deliver another node's log; retrying");
                    true
                }
            };
        }
        match has_failed {
            true => tokio::time::sleep(pause.after_failure().min(delivery.interval)).await,
            false => pause.reset(),
        }
        tokio::time::sleep(TICK).await;
    }
}

fn is_growing(log: &Log) -> bool {
    log.is_of_standby() && log.ended.is_none()
}

/// Returns the logs that this server must deliver.
pub(super) async fn undelivered(core: &Weak<Core>) -> Vec<Source> {
    let Some(core) = core.upgrade().filter(|core| is_writable(core)) else {
        return Vec::new();
    };
    // The upkeep of the copies reports a list that cannot be read.
    let mut logs = Registry::read(&core).unwrap_or_default().unattended(&core);
    logs.retain(|log| {
        !log.has_running_node(&core) && (log.ended.is_none() || log.delivered < Some(log.end))
    });
    // Until then, this server's copy may end in the branch of a reverted node.
    if logs.iter().any(|log| log.stray.is_some()) && mirror::update(&core).await.is_err() {
        logs.retain(|log| log.stray.is_none());
    }
    let mut sources = sources::locate(&core, logs).await;
    sources.retain(|source| {
        // Delivery would permanently skip the segments that a rejected copy lacks.
        let extent = source.extent.filter(|extent| !source.log.rejects(*extent));
        source.holder.is_none() && extent.map(|extent| extent.end) > source.log.delivered
    });
    sources
}

pub(super) async fn deliver(
    weak: &Weak<Core>,
    delivery: &Delivery,
    sink: &dyn Sink,
    source: &Source,
) -> Result<Delivered, Failure> {
    let Some(core) = weak.upgrade() else {
        return Ok(Delivered::NotYet);
    };
    let trails = rounds::readable_trails(&core)?;
    // A damaged trail does not hold up the others, but the log stays undelivered.
    let mut failure = rounds::trails(&core).err();
    let context = DeliveryContext {
        log: &copy_folder(core.audit.folder(), &source.log.id),
        copy: Some(source),
        digest_interval: delivery.digest_interval,
        sink_access_key: sink.access_key_id(),
    };
    drop(core);
    let mut worst = Delivered::All;
    for name in trails.keys() {
        match rounds::deliver(weak, &context, sink, name).await {
            // An operator has accepted the damage.
            Ok(Delivered::Unreadable) if source.extent.is_some_and(|extent| extent.is_damaged) => {}
            Ok(delivered) => worst = worst.max(delivered),
            Err(error) => failure = Some(error),
        }
    }
    if let Some(failure) = failure {
        return Err(failure);
    }
    let note = |log: &mut Log| {
        if log.ended == source.log.ended {
            log.delivered = source.extent.map(|extent| extent.end);
        }
    };
    match (weak.upgrade(), worst) {
        (Some(core), Delivered::All) => {
            Registry::update_log(&core, source.log.id, None, &note).await?
        }
        (Some(core), Delivered::Unreadable) => sources::note_damage(&core, source.log.id).await,
        _ => {}
    }
    Ok(worst)
}
