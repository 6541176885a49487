//! The deletions and rotations of secrets that wait while a restored server is on hold.

use strongroom_base::UnixMillis;
use strongroom_core::failure::Failure;
use strongroom_core::held_work::{HeldWork, Kind};
use strongroom_core::storage::secrets::SecretName;
use strongroom_core::threads::aside::aside;
use strongroom_core::unsealed::Core;

use crate::change::{lock_for_timer, save_for_timer};
use crate::deleted_versions::needs_rescue;
use crate::draft::Draft;
use crate::queries;
use crate::records::SecretTimerRecord;
use crate::repository::SecretRecords;
use crate::views::timers::SecretTimers;

pub(crate) async fn review(core: &Core, work: &mut HeldWork) -> Result<(), Failure> {
    let timers = core.records.view::<SecretTimers>(&()).await?;
    let mut names = timers.due(UnixMillis(i64::MAX), usize::MAX);
    names.extend(timers.due_steps(UnixMillis(i64::MAX), usize::MAX));
    drop(timers);
    let mut damaged = queries::with_damaged_timers(&core.records).await?;
    damaged.retain(|name| !names.contains(name));
    names.extend(damaged);
    for name in names {
        let result = review_secret(core, work, &name).await;
        work.skip_damage(&name.arn("??????"), result)?;
        aside().await;
    }
    Ok(())
}

async fn review_secret(core: &Core, work: &mut HeldWork, name: &SecretName) -> Result<(), Failure> {
    let _guard = lock_for_timer(core, name).await;
    let Some(secret) = core.records.secret(name)? else {
        return Ok(());
    };
    if needs_rescue(&secret.record) {
        return Ok(());
    }
    let Some(mut deletion) = secret.record.deletion else {
        let due = SecretTimerRecord::of(&secret.record).map(|timer| UnixMillis::from(timer.due));
        if secret.record.rotation.is_some() && due.is_some_and(|due| due <= work.horizon()) {
            work.add(Kind::Rotation, secret.arn.clone(), due);
        }
        return Ok(());
    };
    let Some(date) = work.add_deletion(secret.arn.clone(), deletion.due) else {
        return Ok(());
    };
    deletion.due = date;
    let mut draft = Draft::of(&secret);
    draft.record.deletion = Some(deletion);
    save_for_timer(core, draft).await
}
