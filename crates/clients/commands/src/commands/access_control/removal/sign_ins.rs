//! Checks that a name is the one by which sessions record a person. The server ends the sessions of
//! any name, so a typo would otherwise look like a success.

use std::collections::BTreeSet;

use serde_json::Value;
use strongroom_audit::cloudtrail::{STARTED_BY, session_name};
use strongroom_aws::strongroom::{EventOutcome, EventPageSize, OperationList, SearchEventsRequest};
use strongroom_base::input;

use crate::BoxError;
use crate::api_client::ApiClient;
use crate::commands::access_control::to_json;
use crate::commands::audit::row::text;
use crate::commands::audit::source::Pages;
use crate::table::printable;

const PAGE_SIZE: i32 = 500;

pub(super) fn require_known<'r>(
    api_client: &mut ApiClient,
    name: &str,
    regions: impl Iterator<Item = &'r str>,
) -> Result<(), BoxError> {
    let mut others = BTreeSet::new();
    let request = SearchEventsRequest {
        outcome: Some(EventOutcome::Success),
        principal: Some(name.into()),
        operations: Some(OperationList(vec!["AssumeRoleWithWebIdentity".into()])),
        limit: Some(EventPageSize(PAGE_SIZE)),
        ..SearchEventsRequest::default()
    };
    for region in regions {
        api_client.go_to_region(&input::region(region)?)?;
        let mut pages = Pages::new(to_json(&request)?);
        while let Some(events) = pages.read(api_client)? {
            for event in events {
                let found = person_of(&serde_json::from_str(&event)?);
                if session_name(&found).eq_ignore_ascii_case(&session_name(name)) {
                    return Ok(());
                }
                others.insert(printable(&found));
            }
        }
    }
    let remedy = match others.is_empty() {
        true => "`strongroom audit list --operation AssumeRoleWithWebIdentity` shows the names"
            .to_owned(),
        false => format!(
            "repeat the command with {}",
            Vec::from_iter(others).join(" or ")
        ),
    };
    let name = printable(name);
    Err(format!("the audit log shows no sign-in of a person called {name}, so perhaps no session has ended; {remedy}").into())
}

/// The session has the person's name, unless the event names them as `PROVIDER:PERSON`.
fn person_of(event: &Value) -> String {
    let started_by = format!("/additionalEventData/{STARTED_BY}");
    let named = text(event, &[&started_by, "/requestParameters/roleSessionName"]);
    named.rsplit(':').next().unwrap_or_default().to_owned()
}
