//! Recovers the last uses of access keys and roles from this node's audit log after an upgrade.
//!
//! Programs of stored version 1 do not store them, so every credential would look unused. Such a
//! program can run again until the upgrade is finalized, so each start until then reads the log.

use std::collections::HashMap;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use strongroom_audit::{IdentityKind, LogError, Record};
use strongroom_aws::error::QueryException;
use strongroom_base::UnixMillis;
use strongroom_base::id::Region;
use strongroom_store::StoreVersion;
use tokio::sync::{Mutex, OwnedMutexGuard};

use crate::audit::log::{content, segments};
use crate::failure::{Failure, refuse_with};
use crate::storage::records::Millis;
use crate::unsealed::Core;

/// How long a call waits for the recovery. Another node waits longer for its answer.
const WAIT_MAX: Duration = Duration::from_secs(3);
const UNREADABLE: &str = "cannot read part of the audit log; access keys and roles that were last \
                          used before the upgrade may look unused";

#[derive(Default)]
struct Recovery {
    /// Locked while the log is being read.
    lock: Arc<Mutex<()>>,
    /// When the reading began, in milliseconds. Every later use is noted as it happens.
    started: AtomicI64,
}

/// The time, service and Region of the last use of each credential in one segment.
type Uses = HashMap<String, (UnixMillis, String, Region)>;

/// Starts the recovery in the background, unless the upgrade is finalized.
pub(crate) async fn start(core: &Arc<Core>) {
    if core
        .records
        .version()
        .is_ok_and(|version| version != StoreVersion::V1)
    {
        return;
    }
    let guard = begin_use_recovery(core).await;
    let (folder, core) = (core.audit.folder().to_owned(), Arc::downgrade(core));
    strongroom_workers::spawn(async move {
        if let Err(error) = recover(core, folder).await {
            tracing::warn!(%error, "{UNREADABLE}");
        }
        drop(guard);
    });
}

/// Marks the uses up to now as incomplete, until the guard is dropped.
pub async fn begin_use_recovery(core: &Core) -> OwnedMutexGuard<()> {
    let recovery = core.extensions.get::<Recovery>();
    recovery
        .started
        .store(Millis::from(core.env.clock.now()).0, Ordering::SeqCst);
    Arc::clone(&recovery.lock).lock_owned().await
}

/// Waits briefly for the recovery to end, unless it cannot find a use later than `known`.
/// Errors: ServiceFailure, which clients retry.
pub(super) async fn wait(core: &Core, known: Option<Millis>) -> Result<(), Failure> {
    let recovery = core.extensions.get::<Recovery>();
    if known.is_some_and(|time| time.0 > recovery.started.load(Ordering::SeqCst)) {
        return Ok(());
    }
    let lock = Arc::clone(&recovery.lock);
    let guard = tokio::time::timeout(WAIT_MAX, lock.lock_owned()).await;
    guard.map(drop).map_err(|_| {
        let text = "The server is still reading the uses from before its upgrade. Try again later.";
        refuse_with(QueryException::ServiceFailure, text)
    })
}

async fn recover(core: Weak<Core>, folder: PathBuf) -> io::Result<()> {
    // Newest first, so that the first use found is the last one.
    for (_, path) in segments(&folder)?.into_iter().rev() {
        let reading = strongroom_workers::spawn_blocking(move || {
            let mut uses = Uses::new();
            if let Err(error) = read(&path, &mut uses) {
                tracing::warn!(%error, segment = %path.display(), "{UNREADABLE}");
            }
            uses
        });
        let uses = reading.await?;
        let Some(core) = core.upgrade() else {
            return Ok(());
        };
        for (id, (time, service, region)) in uses {
            core.signers.uses.note_call(&id, &service, &region, time);
        }
    }
    tracing::info!("read the last uses of access keys and roles from the audit log");
    Ok(())
}

fn read(segment: &Path, uses: &mut Uses) -> io::Result<()> {
    let frames = match content::frames(segment) {
        // It was pruned meanwhile.
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        opened => opened?,
    };
    for frame in frames {
        let frame = match frame {
            Ok(frame) if frame.is_record() => frame,
            Ok(_) => continue,
            Err(LogError::Torn { .. }) => break,
            Err(error) => return Err(io::Error::other(error)),
        };
        let record = Record::decode(&frame.payload).map_err(io::Error::other)?;
        if let Some(id) = credential_of(&record).map(str::to_owned)
            && uses.get(&id).is_none_or(|(time, ..)| *time <= record.time)
        {
            uses.insert(id, (record.time, record.service, record.region));
        }
    }
    Ok(())
}

/// Returns the ID of the role or long-term access key that made the call.
pub fn credential_of(record: &Record) -> Option<&str> {
    let identity = &record.identity;
    if identity.kind == IdentityKind::AssumedRole {
        return identity.principal_id.split(':').next();
    }
    let is_long_term = identity.session.is_none() && !identity.access_key_id.is_empty();
    is_long_term.then_some(identity.access_key_id.as_str())
}
