//! Deletes destroyed objects when they can no longer be restored.

use std::ops::ControlFlow;

use strongroom_audit::{Record, Resource};
use strongroom_aws::kmip::SIGNING_NAME;
use strongroom_core::audit::server_events;
use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::held_work::HeldWork;
use strongroom_core::storage::records::{Millis, Stored};
use strongroom_core::storage::scan;
use strongroom_core::threads::aside::aside;
use strongroom_core::unsealed::Core;
use strongroom_store::Cursor;

use crate::queries::{self, OBJECT_LOCK};
use crate::records::{ObjectDeletionRecord, ObjectRecord};
use crate::tables;

/// The most objects that one round deletes, so that it does not delay other jobs.
const DELETIONS_MAX: usize = 256;

pub(crate) async fn delete_due(core: &Core) -> Result<(), Failure> {
    let Some(_lead) = core.lead() else {
        return Ok(());
    };
    let limit = DELETIONS_MAX + core.records.damaged_count(tables::OBJECTS);
    for timer in timers(core, core.deletion_time().into(), limit).await? {
        skip_damage(delete(core, &timer).await)?;
    }
    Ok(())
}

async fn delete(core: &Core, timer: &ObjectDeletionRecord) -> Result<(), Failure> {
    let _guard = core.locks.write(OBJECT_LOCK, &timer.id).await;
    let Some((object, due)) = destroyed(core, timer)? else {
        return Ok(());
    };
    if let Some(later) = core.extended_deadline(due) {
        return postpone(core, &object, later).await;
    }
    if !core.is_window_over(due) {
        return Ok(());
    }
    let (arn, space) = (object.record.arn(), &timer.space);
    let event = Record {
        resources: vec![Resource::new(&arn)],
        ..server_events::event(
            &core.env,
            SIGNING_NAME,
            "DeleteObject",
            &space.account,
            space.region.clone(),
        )
    };
    let changes = queries::delete(&core.records, &object)?
        .put_outbox(&event.event_id, &server_events::encoded(&event)?);
    core.records.commit(changes).await?;
    tracing::info!(object = arn, "destroyed KMIP object deleted");
    Ok(())
}

/// Reports the deletions that wait on a restored server, and postpones those that are due.
pub(crate) async fn review(core: &Core, work: &mut HeldWork) -> Result<(), Failure> {
    for timer in timers(core, Millis(i64::MAX), usize::MAX).await? {
        let result = review_object(core, work, &timer).await;
        work.skip_damage(&timer.space.arn(&timer.id), result)?;
        aside().await;
    }
    Ok(())
}

async fn review_object(
    core: &Core,
    work: &mut HeldWork,
    timer: &ObjectDeletionRecord,
) -> Result<(), Failure> {
    let _guard = core.locks.write(OBJECT_LOCK, &timer.id).await;
    if let Some((object, due)) = destroyed(core, timer)?
        && let Some(later) = work.add_deletion(object.record.arn(), due)
    {
        postpone(core, &object, later).await?;
    }
    Ok(())
}

async fn postpone(core: &Core, old: &Stored<ObjectRecord>, due: Millis) -> Result<(), Failure> {
    let object = ObjectRecord {
        deletion: Some(due),
        ..old.record.clone()
    };
    core.records
        .commit(queries::put(&core.records, Some(old), &object)?)
        .await
}

/// Returns the object of `timer` and its deletion date, unless it was restored meanwhile.
fn destroyed(
    core: &Core,
    timer: &ObjectDeletionRecord,
) -> Result<Option<(Stored<ObjectRecord>, Millis)>, Failure> {
    let object = queries::object(&core.records, &timer.space, &timer.id)?;
    Ok(object.and_then(|object| object.record.deletion.map(|due| (object, due))))
}

/// Returns up to `limit` timers that are due at `time`.
async fn timers(
    core: &Core,
    time: Millis,
    limit: usize,
) -> Result<Vec<ObjectDeletionRecord>, Failure> {
    let read = |after: Option<&Cursor>, limit| {
        let page = core
            .records
            .list_readable(tables::DELETIONS, &[], after, limit)?;
        Ok(page.without_versions())
    };
    let mut due = Vec::new();
    scan::each(None, read, |timer: ObjectDeletionRecord| {
        if timer.due <= time {
            due.push(timer);
        }
        match due.len() < limit {
            true => ControlFlow::Continue(()),
            false => ControlFlow::Break(()),
        }
    })
    .await?;
    Ok(due)
}
