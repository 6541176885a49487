//! Deletes destroyed objects when they can no longer be restored.

use std::ops::ControlFlow;

use strongroom_audit::{Record, Resource};
use strongroom_aws::kmip::SIGNING_NAME;
use strongroom_core::audit::server_events;
use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::held_work::HeldWork;
use strongroom_core::kms::Kms;
use strongroom_core::storage::records::{Millis, Stored};
use strongroom_core::storage::scan;
use strongroom_core::threads::aside::aside;
use strongroom_store::Cursor;

use crate::queries::{self, OBJECT_LOCK};
use crate::records::{ObjectDeletionRecord, ObjectRecord};
use crate::tables;

/// The most objects that one round deletes, so that it does not delay other jobs.
const DELETIONS_MAX: usize = 256;

pub(crate) async fn delete_due(kms: &Kms) -> Result<(), Failure> {
    let Some(_lead) = kms.lead() else {
        return Ok(());
    };
    let limit = DELETIONS_MAX + kms.records.damaged_count(tables::OBJECTS);
    for timer in timers(kms, kms.deletion_time().into(), limit).await? {
        skip_damage(delete(kms, &timer).await)?;
    }
    Ok(())
}

async fn delete(kms: &Kms, timer: &ObjectDeletionRecord) -> Result<(), Failure> {
    let _guard = kms.locks.write(OBJECT_LOCK, &timer.id).await;
    let Some((object, due)) = destroyed(kms, timer)? else {
        return Ok(());
    };
    if let Some(later) = kms.extended_deadline(due) {
        return postpone(kms, &object, later).await;
    }
    if !kms.is_window_over(due) {
        return Ok(());
    }
    let (arn, space) = (object.record.arn(), &timer.space);
    let event = Record {
        resources: vec![Resource::new(&arn)],
        ..server_events::event(
            &kms.env,
            SIGNING_NAME,
            "DeleteObject",
            &space.account,
            space.region.clone(),
        )
    };
    let changes = queries::delete(&kms.records, &object)?
        .put_outbox(&event.event_id, &server_events::encoded(&event)?);
    kms.records.commit(changes).await?;
    tracing::info!(object = arn, "destroyed KMIP object deleted");
    Ok(())
}

/// Reports the deletions that wait on a restored server, and postpones those that are due.
pub(crate) async fn review(kms: &Kms, work: &mut HeldWork) -> Result<(), Failure> {
    for timer in timers(kms, Millis(i64::MAX), usize::MAX).await? {
        let result = review_object(kms, work, &timer).await;
        work.skip_damage(&timer.space.arn(&timer.id), result)?;
        aside().await;
    }
    Ok(())
}

async fn review_object(
    kms: &Kms,
    work: &mut HeldWork,
    timer: &ObjectDeletionRecord,
) -> Result<(), Failure> {
    let _guard = kms.locks.write(OBJECT_LOCK, &timer.id).await;
    if let Some((object, due)) = destroyed(kms, timer)?
        && let Some(later) = work.add_deletion(object.record.arn(), due)
    {
        postpone(kms, &object, later).await?;
    }
    Ok(())
}

async fn postpone(kms: &Kms, old: &Stored<ObjectRecord>, due: Millis) -> Result<(), Failure> {
    let object = ObjectRecord {
        deletion: Some(due),
        ..old.record.clone()
    };
    kms.records
        .commit(queries::put(&kms.records, Some(old), &object)?)
        .await
}

/// Returns the object of `timer` and its deletion date, unless it was restored meanwhile.
fn destroyed(
    kms: &Kms,
    timer: &ObjectDeletionRecord,
) -> Result<Option<(Stored<ObjectRecord>, Millis)>, Failure> {
    let object = queries::object(&kms.records, &timer.space, &timer.id)?;
    Ok(object.and_then(|object| object.record.deletion.map(|due| (object, due))))
}

/// Returns up to `limit` timers that are due at `time`.
async fn timers(
    kms: &Kms,
    time: Millis,
    limit: usize,
) -> Result<Vec<ObjectDeletionRecord>, Failure> {
    let read = |after: Option<&Cursor>, limit| {
        let page = kms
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
