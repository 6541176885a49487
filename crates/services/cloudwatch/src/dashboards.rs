//! PutDashboard, GetDashboard, ListDashboards and DeleteDashboards.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use strongroom_aws::cloudwatch::{
    DashboardEntries, DashboardEntry, DashboardName, DashboardValidationMessage,
    DashboardValidationMessages, DeleteDashboardsInput, DeleteDashboardsOutput, GetDashboardInput,
    GetDashboardOutput, LastModified, ListDashboardsInput, ListDashboardsOutput, PutDashboardInput,
    PutDashboardOutput, Size, text,
};
use strongroom_aws::error::{QueryException, Refusal};
use strongroom_aws::shape;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::repository::Changes;
use strongroom_core::storage::scan;
use strongroom_core::threads::aside::aside;
use strongroom_metric_math::dashboard;
use strongroom_store::{Cursor, Table};

use super::page_tokens::SortedPage;
use super::records::{DashboardBodyRecord, DashboardRecord};
use super::resources::{self, dashboard_arn, dashboard_name, dashboard_target};
use super::tables::{Quota, expect};
use super::tags;

pub(super) const DASHBOARDS_MAX: usize = 5000;
/// A body fills at most one record.
pub(super) const BODY_BYTES_MAX: usize = 250 * 1024;
/// CloudWatch API, PutDashboard.
const NAME_LENGTH_MAX: usize = 255;
/// CloudWatch API, DeleteDashboards.
const DELETIONS_MAX: usize = 100;
/// CloudWatch API, ListDashboards.
const PAGE_SIZE: usize = 1000;

const QUOTA: Quota = Quota {
    resources: "dashboards",
    max: DASHBOARDS_MAX,
};

/// CloudWatch API, PutDashboard.
pub(super) struct PutDashboard;

impl Operation for PutDashboard {
    type Input = PutDashboardInput;
    type Output = PutDashboardOutput;

    fn targets(input: &PutDashboardInput) -> Vec<Target<'_>> {
        let target = || dashboard_target(input.dashboard_name.as_str());
        match tags::listed(input.tags.as_ref()) {
            [] => vec![target()],
            _ => vec![target(), target()],
        }
    }

    fn condition_keys<'i>(input: &'i PutDashboardInput, _: usize, keys: &mut Keys<'i>) {
        tags::condition_keys(tags::listed(input.tags.as_ref()), keys);
    }

    fn check(input: &PutDashboardInput) -> Result<(), Refusal> {
        require_name(&input.dashboard_name)?;
        tags::check(tags::listed(input.tags.as_ref()))
    }

    async fn run(request: Authorized<'_, Self>) -> Result<PutDashboardOutput, Failure> {
        aside().await;
        let warnings = validate(request.input().dashboard_body.as_str())?;
        let (_guard, request) = resources::lock(request).await?;
        let (call, input) = (request.call(), request.input());
        // The audit record omits parameters above 100 KiB, and must still name the dashboard.
        call.note_resource(dashboard_arn(call, input.dashboard_name.as_str()));
        request.commit(put(call, input)?).await?;
        Ok(PutDashboardOutput {
            dashboard_validation_messages: Some(warnings),
        })
    }
}

/// CloudWatch API, GetDashboard.
pub(super) struct GetDashboard;

impl Operation for GetDashboard {
    type Input = GetDashboardInput;
    type Output = GetDashboardOutput;

    fn targets(input: &GetDashboardInput) -> Vec<Target<'_>> {
        vec![dashboard_target(input.dashboard_name.as_str())]
    }

    fn check(input: &GetDashboardInput) -> Result<(), Refusal> {
        require_name(&input.dashboard_name)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetDashboardOutput, Failure> {
        let (call, name) = (request.call(), request.input().dashboard_name.as_str());
        let body = dashboard_name(call, Table::DashboardBodies, name);
        let Some(stored) = call.core.records.read::<DashboardBodyRecord>(&body)? else {
            let text = format!("Dashboard {name} does not exist");
            return Err(refuse_with(QueryException::DashboardNotFound, text));
        };
        Ok(GetDashboardOutput {
            dashboard_arn: Some(dashboard_arn(call, name).into()),
            dashboard_body: Some(stored.record.body.into()),
            dashboard_name: Some(name.into()),
        })
    }
}

/// CloudWatch API, ListDashboards. Entries are sorted by name.
pub(super) struct ListDashboards;

impl Operation for ListDashboards {
    type Input = ListDashboardsInput;
    type Output = ListDashboardsOutput;

    fn targets(_: &ListDashboardsInput) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    fn check(input: &ListDashboardsInput) -> Result<(), Refusal> {
        let prefix = input.dashboard_name_prefix.as_ref();
        let prefix = prefix.map_or("", |prefix| prefix.as_str());
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".-_".contains(&byte);
        match prefix.len() <= NAME_LENGTH_MAX && prefix.bytes().all(is_allowed) {
            true => Ok(()),
            false => Err(invalid_value(format!(
                "DashboardNamePrefix can have at most {NAME_LENGTH_MAX} letters, digits, periods, hyphens or underscores."
            ))),
        }
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListDashboardsOutput, Failure> {
        let (call, input) = (request.call(), request.input());
        let prefix = input.dashboard_name_prefix.as_ref();
        let prefix = prefix.map_or("", |prefix| prefix.as_str());
        let asked = shape::encode(&ListDashboardsInput {
            next_token: None,
            ..input.clone()
        });
        let page = SortedPage::new(call, asked, input.next_token.as_ref(), PAGE_SIZE);
        let mut page = page.ok_or_else(|| invalid_value(text::INVALID_NEXT_TOKEN))?;
        let (records, scope) = (&call.core.records, resources::dashboard_scope(call));
        let read =
            |after: Option<&Cursor>, limit| records.list(Table::Dashboards, &scope, after, limit);
        let offer = |record: DashboardRecord| {
            if record.name.starts_with(prefix) {
                page.offer(record.name.clone(), entry(call, record));
            }
            ControlFlow::Continue(())
        };
        scan::each(None, read, offer).await?;
        let (entries, next_token) = page.finish();
        Ok(ListDashboardsOutput {
            dashboard_entries: Some(DashboardEntries(entries)),
            next_token,
        })
    }
}

/// CloudWatch API, DeleteDashboards. A name without a dashboard is not an error.
pub(super) struct DeleteDashboards;

impl Operation for DeleteDashboards {
    type Input = DeleteDashboardsInput;
    type Output = DeleteDashboardsOutput;

    fn targets(input: &DeleteDashboardsInput) -> Vec<Target<'_>> {
        let names = input.dashboard_names.0.iter();
        names.map(|name| dashboard_target(name.as_str())).collect()
    }

    fn check(input: &DeleteDashboardsInput) -> Result<(), Refusal> {
        let names = &input.dashboard_names.0;
        if !(1..=DELETIONS_MAX).contains(&names.len()) {
            let text = format!("DashboardNames must have 1 to {DELETIONS_MAX} names.");
            return Err(invalid_value(text));
        }
        names.iter().try_for_each(require_name)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<DeleteDashboardsOutput, Failure> {
        aside().await;
        let (_guard, request) = resources::lock(request).await?;
        let (call, records) = (request.call(), &request.core().records);
        let names: BTreeSet<&DashboardName> = request.input().dashboard_names.0.iter().collect();
        let (mut changes, mut difference) = (Changes::default(), 0);
        for name in names {
            let entry = dashboard_name(call, Table::Dashboards, name.as_str());
            if let Some(stored) = records.read::<DashboardRecord>(&entry)? {
                changes = changes.delete(entry, stored.version);
                difference -= 1;
            }
            let body = dashboard_name(call, Table::DashboardBodies, name.as_str());
            if let Some(stored) = records.read::<DashboardBodyRecord>(&body)? {
                changes = changes.delete(body, stored.version);
            }
        }
        let changes = QUOTA.add(records, changes, call.caller.account, difference)?;
        request.commit(changes).await?;
        Ok(DeleteDashboardsOutput {})
    }
}

fn put(call: &Call<'_>, input: &PutDashboardInput) -> Result<Changes, Failure> {
    let records = &call.core.records;
    let (name, body) = (input.dashboard_name.as_str(), input.dashboard_body.as_str());
    let entry_name = dashboard_name(call, Table::Dashboards, name);
    let body_name = dashboard_name(call, Table::DashboardBodies, name);
    let old_entry = records.read::<DashboardRecord>(&entry_name)?;
    let old_body = records.read::<DashboardBodyRecord>(&body_name)?;
    let mut entry = DashboardRecord {
        name: name.to_owned(),
        modified: call.core.env.clock.now().into(),
        body_bytes: body.len(),
        tags: (old_entry.as_ref()).map_or_else(Vec::new, |old| old.record.tags.clone()),
    };
    tags::merge(&mut entry.tags, tags::listed(input.tags.as_ref()))?;
    let body = DashboardBodyRecord { body: body.into() };
    let changes = Changes::default()
        .put(entry_name, expect(old_entry.as_ref()), &entry)
        .put(body_name, expect(old_body.as_ref()), &body);
    match old_entry {
        Some(_) => Ok(changes),
        None => QUOTA.add(records, changes, call.caller.account, 1),
    }
}

/// Returns the warnings of a valid body. Errors: InvalidParameterInput.
fn validate(body: &str) -> Result<DashboardValidationMessages, Refusal> {
    let refuse = |text: String| Refusal::new(QueryException::DashboardInvalidInput, text);
    if body.len() > BODY_BYTES_MAX {
        return Err(refuse(format!(
            "The dashboard body is longer than {BODY_BYTES_MAX} bytes. Split the dashboard."
        )));
    }
    let report = dashboard::validate(body);
    if !report.errors.is_empty() {
        let errors = report.errors.iter().map(|error| match error.path.as_str() {
            "" => error.text.clone(),
            path => format!("{path}: {}", error.text),
        });
        let (count, errors) = (report.errors.len(), errors.collect::<Vec<_>>().join("; "));
        return Err(refuse(format!(
            "The dashboard body is invalid, there are {count} validation errors: {errors}."
        )));
    }
    let warnings = report.warnings.into_iter();
    let warnings = warnings.map(|warning| DashboardValidationMessage {
        data_path: Some(warning.path.into()),
        message: Some(warning.text.into()),
    });
    Ok(DashboardValidationMessages(warnings.collect()))
}

fn entry(call: &Call<'_>, record: DashboardRecord) -> DashboardEntry {
    DashboardEntry {
        dashboard_arn: Some(dashboard_arn(call, &record.name).into()),
        dashboard_name: Some(record.name.into()),
        last_modified: Some(LastModified(record.modified.into())),
        size: i32::try_from(record.body_bytes).ok().map(Size),
    }
}

fn require_name(name: &DashboardName) -> Result<(), Refusal> {
    let name = name.as_str();
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    match (1..=NAME_LENGTH_MAX).contains(&name.len()) && name.bytes().all(is_allowed) {
        true => Ok(()),
        false => Err(invalid_value(format!(
            "A dashboard name must have 1 to {NAME_LENGTH_MAX} letters, digits, hyphens or underscores."
        ))),
    }
}

fn invalid_value(text: impl Into<String>) -> Refusal {
    Refusal::new(QueryException::InvalidParameterValue, text)
}
