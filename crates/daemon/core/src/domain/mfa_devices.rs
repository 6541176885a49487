//! Rewraps the seeds of MFA devices when the domain key changes.

use std::sync::Arc;

use strongroom_key_protocol::command::Rewrap;
use strongroom_store::{Expect, Table};

use super::{DomainError, PAGE, Rotation, epoch_of, run_concurrently};
use crate::failure::Failure;
use crate::storage::records::{MfaDeviceRecord, Stored};
use crate::storage::repository::Changes;
use crate::unsealed::Core;

/// Rewraps every seed that is not under the domain key of `rotation.epoch`.
pub(super) async fn rewrap(core: &Arc<Core>, rotation: &mut Rotation) -> Result<(), DomainError> {
    let epoch = rotation.epoch;
    let mut after = None;
    loop {
        let page =
            rotation.read_page::<MfaDeviceRecord>(core, Table::MfaDevices, after.as_ref())?;
        let devices = page.records.into_iter();
        let old = devices.filter(|stored| epoch_of(&stored.record.token) != epoch);
        let work = old.map(|stored| rewrap_one(Arc::clone(core), stored));
        rotation.count(run_concurrently(work).await)?;
        match page.next {
            Some(cursor) => after = Some(cursor),
            None => return Ok(()),
        }
    }
}

async fn rewrap_one(core: Arc<Core>, stored: Stored<MfaDeviceRecord>) -> Result<(), Failure> {
    let mut record = stored.record;
    let command = Rewrap {
        token: &record.token,
    };
    record.token = core.key_process.call(&command).await?.token;
    let changes = Changes::default().put_mfa_device(Expect::At(stored.version), &record);
    core.records.commit(changes).await
}

/// Returns the number of seeds that are wrapped under the domain key of `epoch`.
pub(super) async fn count(core: &Core, epoch: u32) -> Result<u64, DomainError> {
    let (mut count, mut after) = (0, None);
    loop {
        let page = core.records.list_all_mfa_devices(after.as_ref(), PAGE)?;
        let devices = page.records.iter();
        let of_epoch = devices.filter(|stored| epoch_of(&stored.record.token) == epoch);
        count += of_epoch.count() as u64;
        match page.next {
            Some(cursor) => after = Some(cursor),
            None => return Ok(count),
        }
        // Let requests run between pages.
        tokio::task::yield_now().await;
    }
}
