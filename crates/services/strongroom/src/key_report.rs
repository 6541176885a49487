//! GetKeyReport: the keys of a Region, who can use them, the account's credentials, and findings.
//!
//! The server renders the report, and a client only concatenates its pages. The marker holds all
//! state, so any node can serve the next page. The report reveals nothing that the caller could not
//! read with other operations.

mod access;
mod actions;
mod credentials;
mod csv;
mod directory;
mod evaluation;
mod exposure;
mod findings;
mod grants;
mod html;
mod json;
mod key_policy;
mod keys;
mod life_cycle;
mod model;
mod page;
mod subject;

use serde::{Deserialize, Serialize};
use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::{GetKeyReportRequest, GetKeyReportResponse, ReportCount};
use strongroom_base::hex;
use strongroom_core::access::authorize::{Authorized, Operation, Target, Thing};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::page_tokens;
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::{KeyRecord, UserRecord};
use strongroom_core::storage::repository::Readable;
use strongroom_core::storage::scan::RECORDS_AT_ONCE;
use strongroom_core::threads::aside::aside;
use strongroom_store::{Cursor, Table};

use super::permissions::may;
use keys::KeyReader;
use model::{Scope, Summary};
use page::Page;

pub(super) struct GetKeyReport;

/// The content of a marker.
#[derive(Serialize, Deserialize)]
struct Position {
    section: Section,
    /// The cursor within the section, in hexadecimal.
    after: Option<String>,
    summary: Summary,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
enum Section {
    Keys,
    Credentials,
}

impl Operation for GetKeyReport {
    type Input = GetKeyReportRequest;
    type Output = GetKeyReportResponse;

    fn targets(_: &GetKeyReportRequest) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetKeyReportResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let (scope, list) = (Scope::new(call, input), list_name(call, input));
        let (section, after, summary) = match &input.marker {
            Some(marker) => parse_marker(&list, marker.as_str()).ok_or_else(|| {
                let text = "Marker must be the NextMarker of a report with the same options.";
                refuse_with(KmsException::InvalidMarker, text)
            })?,
            None => (Section::Keys, None, Summary::default()),
        };
        let mut page = Page::new(request.env(), input, &scope, summary);
        let mut keys_total = None;
        if input.marker.is_none() && input.format.is_some() {
            keys_total = Some(count_keys(call).await?);
            page.begin();
        }
        let next = match section {
            Section::Keys => match add_keys(call, &mut page, after).await? {
                None => Some((Section::Credentials, None)),
                after => Some((Section::Keys, after)),
            },
            Section::Credentials => {
                let after = add_credentials(call, &mut page, after).await?;
                after.map(|after| (Section::Credentials, Some(after)))
            }
        };
        if next.is_none() {
            page.end();
        }
        let (content, findings, summary) = page.into_parts();
        let count = |count| ReportCount(i32::try_from(count).unwrap_or(i32::MAX));
        Ok(GetKeyReportResponse {
            content,
            findings,
            keys_done: count(summary.keys),
            keys_total: keys_total.map(count),
            summary: next.is_none().then(|| summary.to_string().into()),
            next_marker: next.map(|(section, after)| {
                let after = after.map(|after| hex::encode(after.as_bytes()));
                let position = Position {
                    section,
                    after,
                    summary,
                };
                page_tokens::issue(&list, &json::text(&position)).into()
            }),
        })
    }
}

/// Returns everything that a marker is tied to.
fn list_name(call: &Call<'_>, input: &GetKeyReportRequest) -> String {
    let format = input.format.map(|format| format.as_str());
    let days = [input.unused_days, input.rotation_days].map(|days| days.map(|days| days.0));
    json::text(&(
        call.caller.account.as_str(),
        call.region.as_str(),
        format,
        days,
    ))
}

fn parse_marker(list: &str, marker: &str) -> Option<(Section, Option<Cursor>, Summary)> {
    let position: Position = serde_json::from_str(&page_tokens::position(list, marker)?).ok()?;
    let after = match position.after {
        Some(after) => Some(Cursor::from_bytes(&hex::decode(&after)?)),
        None => None,
    };
    Some((position.section, after, position.summary))
}

fn list_keys(
    call: &Call<'_>,
    after: Option<&Cursor>,
    limit: usize,
) -> Result<Readable<KeyRecord>, Failure> {
    let leading = [call.caller.account.as_str(), call.region.as_str()].map(str::as_bytes);
    call.kms
        .records
        .list_readable(Table::Keys, &leading, after, limit)
}

async fn count_keys(call: &Call<'_>) -> Result<usize, Failure> {
    let (mut count, mut after) = (0, None);
    loop {
        aside().await;
        let listed = list_keys(call, after.as_ref(), RECORDS_AT_ONCE)?;
        count += listed.records.len();
        after = listed.next;
        if after.is_none() {
            return Ok(count);
        }
    }
}

/// Fills `page` with keys, and returns the cursor of the remaining ones.
async fn add_keys(
    call: &Call<'_>,
    page: &mut Page<'_>,
    mut after: Option<Cursor>,
) -> Result<Option<Cursor>, Failure> {
    let mut reader = KeyReader::new(call, page.scope).await?;
    page.start_timer();
    loop {
        aside().await;
        // One key can fill a page, so each needs its own cursor.
        let listed = list_keys(call, after.as_ref(), 1)?;
        page.summary.damaged_keys = page.summary.damaged_keys.saturating_add(listed.skipped);
        for stored in listed.records {
            let key = call
                .kms
                .as_of_now(Key::new(stored.record, stored.version).into());
            if let Some(entry) = reader.read(&key).await? {
                page.add_key(&entry);
            }
        }
        after = listed.next;
        if after.is_none() || page.is_full() {
            return Ok(after);
        }
    }
}

/// Fills `page` with credentials, and returns the cursor of the remaining users.
async fn add_credentials(
    call: &Call<'_>,
    page: &mut Page<'_>,
    mut after: Option<Cursor>,
) -> Result<Option<Cursor>, Failure> {
    if after.is_none() {
        page.begin_credentials();
    }
    if !may(call, "iam:GetCredentialReport", &Thing::Own("*", &[]))? {
        page.summary.credentials_denied = true;
        return Ok(None);
    }
    if after.is_none() {
        page.add_credentials(&credentials::read(call, page.scope, None).await?);
    }
    let (records, account) = (&call.kms.records, &call.caller.account);
    loop {
        aside().await;
        let listed = records.list_entities::<UserRecord>(account, after.as_ref(), 1)?;
        for user in &listed.records {
            page.add_credentials(&credentials::read(call, page.scope, Some(user)).await?);
        }
        after = listed.next;
        if after.is_none() || page.is_full() {
            return Ok(after);
        }
    }
}

#[cfg(test)]
mod tests;
