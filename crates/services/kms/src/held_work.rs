//! The deletions, rotations and expiries of keys that wait while a restored server is on hold.

use strongroom_base::UnixMillis;
use strongroom_core::failure::{Cause, Failure, skip_damage};
use strongroom_core::held_work::{HeldWork, Kind};
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::{TimerKind, TimerRecord};
use strongroom_core::storage::repository::Changes;
use strongroom_core::threads::aside::aside;
use strongroom_core::unsealed::Core;
use strongroom_store::Table;

use crate::queries::KeyStoreQueries;

/// Adds the waiting deletions, rotations and expiries to `work`. It reads the stored timers,
/// because their index in memory may be incomplete.
pub(crate) async fn review(core: &Core, work: &mut HeldWork) -> Result<(), Failure> {
    let mut after = None;
    while let Some(timer) = core
        .records
        .read_next::<TimerRecord>(Table::Timers, &[], &mut after)?
    {
        let Some(timer) = skip_damage(timer)? else {
            continue;
        };
        // A key's timer is only its next event, so the key's record is reviewed too. That is
        // skipped only for a rotation that is not yet due: a key that rotates is enabled, and so
        // has no deletion date.
        if timer.kind != TimerKind::Rotation || UnixMillis::from(timer.due) <= work.horizon() {
            let name = KeyName {
                account: timer.account,
                region: timer.region,
                id: timer.key,
            };
            let result = review_key(core, work, &name).await;
            work.skip_damage(&name.arn(), result)?;
        }
        aside().await;
    }
    for name in core.records.keys_with_damaged_timers().await? {
        let result = review_key(core, work, &name).await;
        work.skip_damage(&name.arn(), result)?;
    }
    for store in core.records.all_key_stores()? {
        for discarded in core.records.discarded_hsm_keys(&store.full_name())? {
            let material = format!(
                "the material of key {} in {}",
                discarded.record.key, store.id
            );
            work.add(Kind::UnfinishedDeletion, material, None);
        }
    }
    Ok(())
}

async fn review_key(core: &Core, work: &mut HeldWork, name: &KeyName) -> Result<(), Failure> {
    let key = core.records.key(name)?;
    let key = key.ok_or(Cause::Inconsistent("a timer has no key"))?;
    let mut record = key.record.clone();
    let deletion = record.deletion.take();
    if let Some((due, kind)) = record.next_due()
        && UnixMillis::from(due) <= work.horizon()
    {
        let kind = if kind == TimerKind::Expiry {
            Kind::Expiry
        } else {
            Kind::Rotation
        };
        work.add(kind, name.arn(), Some(due.into()));
    }
    let Some(date) = deletion.and_then(|date| work.add_deletion(name.arn(), date)) else {
        return Ok(());
    };
    record.deletion = Some(date);
    let changes = core.records.change_key(Changes::default(), &key, &record)?;
    core.records.commit(changes).await
}
