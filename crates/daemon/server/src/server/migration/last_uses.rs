//! Recovers the last uses of access keys and roles from this node's audit log.
//!
//! Programs of stored version 1 do not store the last uses, so every credential would look unused.
//! Each node must recover its own uses, because only its own log has its calls. Another node may
//! complete the migration at any time, so the stored version does not show whether this node has
//! stored its uses. Instead, `PENDING_FILE` exists in the data folder until they are stored.

use std::collections::HashMap;
use std::io::{self, ErrorKind};
use std::path::Path;

use strongroom_audit::{LogError, Record};
use strongroom_base::UnixMillis;
use strongroom_base::id::Region;
use strongroom_core::audit::AUDIT_FOLDER;
use strongroom_core::audit::log::{content, segments};
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::unsealed::Core;
use strongroom_core::usage::credentials::credential_of;
use strongroom_core::usage::last_use;
use strongroom_core::usage::turns::Deadline;
use strongroom_store::{StoreVersion, remove_file, replace_file};

const PENDING_FILE: &str = "last-uses-pending";

/// The time, service and Region of the last use of each credential.
type Uses = HashMap<String, (UnixMillis, String, Region)>;

/// Reads the last uses from the audit log into memory, if the store may lack them. Call it before
/// `core` joins its cluster.
pub(in crate::server) async fn recover(core: &Core, data: &Path) -> Result<(), Failure> {
    if !is_pending(data) && !matches!(core.records.version(), Ok(StoreVersion::V1)) {
        return Ok(());
    }
    tracing::info!("reading the last uses of access keys and roles from the audit log");
    let log = core.audit.folder().to_owned();
    let reading = strongroom_workers::spawn_blocking(move || read_log(&log)).await;
    let uses = reading.unwrap_or_else(|error| Err(error.into()));
    let uses = uses.map_err(|error| Cause::File(AUDIT_FOLDER, error.kind()))?;
    if !uses.is_empty() && !is_pending(data) {
        replace_file(data, PENDING_FILE, &[]).map_err(unwritten)?;
    }
    for (id, (time, service, region)) in uses {
        core.signers.uses.note_call(&id, &service, &region, time);
    }
    Ok(())
}

/// Stores the uses that [`recover`] has noted.
pub(super) async fn store(core: &Core, data: &Path) -> Result<(), Failure> {
    if is_pending(data) {
        last_use::flush(core, &core.signers.uses, Deadline::default()).await?;
        remove_file(data, PENDING_FILE).map_err(unwritten)?;
    }
    Ok(())
}

fn is_pending(data: &Path) -> bool {
    data.join(PENDING_FILE).exists()
}

fn unwritten(error: io::Error) -> Cause {
    Cause::File(PENDING_FILE, error.kind())
}

fn read_log(folder: &Path) -> io::Result<Uses> {
    let mut uses = Uses::new();
    for (_, segment) in segments(folder)? {
        if let Err(error) = read_segment(&segment, &mut uses) {
            tracing::warn!(
                %error,
                segment = %segment.display(),
                "cannot read part of the audit log; access keys and roles that were last used \
                 before the upgrade may look unused"
            );
        }
    }
    Ok(uses)
}

fn read_segment(segment: &Path, uses: &mut Uses) -> io::Result<()> {
    let frames = match content::frames(segment) {
        // The segment was pruned after it was listed.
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
