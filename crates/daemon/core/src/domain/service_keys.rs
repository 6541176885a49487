//! Rewraps the keys that services own when the domain key changes. Each service has one key, so all
//! keys fit in one page.

use std::sync::Arc;

use strongroom_key_protocol::command::Rewrap;
use strongroom_store::{Expect, Table};

use super::{DomainError, PAGE, Rotation, epoch_of, run_concurrently};
use crate::failure::Failure;
use crate::storage::records::{ServiceKeyRecord, Stored};
use crate::storage::repository::Changes;
use crate::unsealed::Core;

/// Rewraps every key that is not under the domain key of `rotation.epoch`.
pub(super) async fn rewrap(core: &Arc<Core>, rotation: &mut Rotation) -> Result<(), DomainError> {
    let epoch = rotation.epoch;
    let page = rotation.read_page::<ServiceKeyRecord>(core, Table::ServiceKeys, None)?;
    let keys = page.records.into_iter();
    let old = keys.filter(|stored| epoch_of(&stored.record.token) != epoch);
    let work = old.map(|stored| rewrap_one(Arc::clone(core), stored));
    rotation.count(run_concurrently(work).await)
}

async fn rewrap_one(core: Arc<Core>, stored: Stored<ServiceKeyRecord>) -> Result<(), Failure> {
    let mut record = stored.record;
    let command = Rewrap {
        token: &record.token,
    };
    record.token = core.key_process.call(&command).await?.token;
    let changes = Changes::default().put_service_key(Expect::At(stored.version), &record);
    core.records.commit(changes).await
}

/// Returns the number of keys that are wrapped under the domain key of `epoch`.
pub(super) fn count(core: &Core, epoch: u32) -> Result<u64, DomainError> {
    let keys = core.records.list_service_keys(None, PAGE)?.records;
    let of_epoch = keys
        .iter()
        .filter(|stored| epoch_of(&stored.record.token) == epoch);
    Ok(of_epoch.count() as u64)
}
