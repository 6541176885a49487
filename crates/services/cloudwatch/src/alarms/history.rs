//! DescribeAlarmHistory, and the retention of history items.

use std::ops::ControlFlow;
use std::time::Duration;

use strongroom_aws::cloudwatch::{
    AlarmHistoryItem, AlarmHistoryItems, AlarmType, DescribeAlarmHistoryInput,
    DescribeAlarmHistoryOutput, HistoryItemType, ScanBy, Timestamp,
};
use strongroom_aws::error::Refusal;
use strongroom_aws::shape;
use strongroom_base::UnixMillis;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::Changes;
use strongroom_core::storage::scan;
use strongroom_core::unsealed::Core;
use strongroom_store::{Cursor, Table};

use super::descriptions::{includes_metric_alarms, invalid_token, page_size};
use crate::page_tokens::SortedPage;
use crate::queries::validation_error;
use crate::records::{AlarmHistoryRecord, HistoryKind};
use crate::resources::{alarm_target, all_alarms_target};
use crate::tables;

/// CloudWatch User Guide: "CloudWatch preserves alarm history for 30 days."
const RETENTION: Duration = Duration::from_secs(30 * 24 * 3600);

/// CloudWatch API, DescribeAlarmHistory. The newest item comes first by default.
pub(crate) struct DescribeAlarmHistory;

impl Operation for DescribeAlarmHistory {
    type Input = DescribeAlarmHistoryInput;
    type Output = DescribeAlarmHistoryOutput;

    fn targets(input: &DescribeAlarmHistoryInput) -> Vec<Target<'_>> {
        match &input.alarm_name {
            Some(name) => vec![alarm_target(name.as_str())],
            None => vec![all_alarms_target()],
        }
    }

    fn check(input: &DescribeAlarmHistoryInput) -> Result<(), Refusal> {
        match input.start_date.zip(input.end_date) {
            Some((start, end)) if start > end => {
                Err(validation_error("StartDate must not be after EndDate."))
            }
            _ => Ok(()),
        }
    }

    async fn run(request: Authorized<'_, Self>) -> Result<DescribeAlarmHistoryOutput, Failure> {
        let (call, input) = (request.call(), request.input());
        let asked = shape::encode(&DescribeAlarmHistoryInput {
            next_token: None,
            ..input.clone()
        });
        let limit = page_size(input.max_records);
        let page = SortedPage::new(call, asked, input.next_token.as_ref(), limit);
        let mut page = page.ok_or_else(invalid_token)?;
        let scope = [call.caller.account.as_str().as_bytes()];
        let (records, now) = (&call.core.records, call.core.env.clock.now());
        let read =
            |after: Option<&Cursor>, limit| records.list(Table::AlarmHistory, &scope, after, limit);
        let offer = |item: AlarmHistoryRecord| {
            if item.alarm.region == call.region
                && is_selected(input, &item)
                && !is_expired(&item, now)
            {
                page.offer(sort_key(input.scan_by, &item), item);
            }
            ControlFlow::Continue(())
        };
        scan::each(None, read, offer).await?;
        let (items, next_token) = page.finish();
        Ok(DescribeAlarmHistoryOutput {
            alarm_history_items: Some(AlarmHistoryItems(items.into_iter().map(describe).collect())),
            next_token,
        })
    }
}

/// Deletes those of `items` that have expired.
pub(crate) async fn expire(
    core: &Core,
    mut items: Vec<Stored<AlarmHistoryRecord>>,
) -> Result<(), Failure> {
    // A wall clock that jumps ahead must not erase the history, and domain time does not follow it.
    let now = core.deletion_time().min(core.env.clock.now());
    items.retain(|item| is_expired(&item.record, now));
    if items.is_empty() {
        return Ok(());
    }
    let changes = items.iter().fold(Changes::default(), |changes, item| {
        changes.delete(tables::history_item(&item.record), item.version)
    });
    core.records.commit(changes).await
}

fn is_expired(item: &AlarmHistoryRecord, now: UnixMillis) -> bool {
    UnixMillis::from(item.time).plus(RETENTION) < now
}

fn sort_key(order: Option<ScanBy>, item: &AlarmHistoryRecord) -> u64 {
    match order {
        Some(ScanBy::TimestampAscending) => item.sequence,
        Some(ScanBy::TimestampDescending) | None => !item.sequence,
    }
}

/// Metric alarms have no contributors, so a filter on one selects nothing.
fn is_selected(filter: &DescribeAlarmHistoryInput, item: &AlarmHistoryRecord) -> bool {
    let time = Timestamp(item.time.into());
    includes_metric_alarms(filter.alarm_types.as_ref())
        && (filter.alarm_name.as_ref()).is_none_or(|name| name.as_str() == item.alarm.name)
        && filter.alarm_contributor_id.is_none()
        && (filter.history_item_type).is_none_or(|wanted| wanted == item_type(item.kind))
        && filter.start_date.is_none_or(|start| start <= time)
        && filter.end_date.is_none_or(|end| time <= end)
}

fn item_type(kind: HistoryKind) -> HistoryItemType {
    match kind {
        HistoryKind::ConfigurationUpdate => HistoryItemType::ConfigurationUpdate,
        HistoryKind::StateUpdate => HistoryItemType::StateUpdate,
        HistoryKind::Action => HistoryItemType::Action,
    }
}

fn describe(item: AlarmHistoryRecord) -> AlarmHistoryItem {
    AlarmHistoryItem {
        alarm_name: Some(item.alarm.name.into()),
        alarm_type: Some(AlarmType::MetricAlarm),
        timestamp: Some(Timestamp(item.time.into())),
        history_item_type: Some(item_type(item.kind)),
        history_summary: Some(item.summary.into()),
        history_data: Some(item.data.into()),
        ..AlarmHistoryItem::default()
    }
}
