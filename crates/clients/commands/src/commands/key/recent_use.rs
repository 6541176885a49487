//! Shows when a key was last used, and by whom, as ListKeyDependents reports it. Those callers can
//! have data under the key that is no known dependent.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use strongroom_base::Env;
use strongroom_http_client::Service;

use super::shown;
use crate::api_client::{ApiClient, Asked, unexpected};
use crate::json::{items, member, text};
use crate::progress::Meter;
use crate::table::printable;
use crate::{BoxError, output};

pub(super) const NAMES_SHOWN_MAX: usize = 10;
/// The members in which two callers differ.
const IDENTITY: [&str; 4] = ["Principal", "Person", "Service", "Failed"];

/// Follows the markers in a response of ListKeyDependents, and adds the callers of those pages.
pub(super) fn read_further_pages(api_client: &mut ApiClient, response: &mut Value) {
    let arn = text(response, "KeyArn").to_owned();
    let Some(used) = response.get_mut("Use") else {
        return;
    };
    let mut pages = vec![used.take()];
    let mut meter = Meter::counting("pages of the audit log", None, &Env::system());
    while let Some(marker) = pages.last().and_then(|page| page.get("NextMarker")) {
        let input = json!({ "KeyId": arn, "Marker": marker });
        let page = api_client
            .call(&Asked::of("ListKeyDependents"), &input)
            .and_then(|page| page.get("Use").cloned().ok_or_else(unexpected));
        pages.push(page.unwrap_or_else(
            |error| json!({ "IncompleteReasons": [format!("Callers can be missing: {error}")] }),
        ));
        meter.advance(1);
    }
    *used = merge(&pages);
}

/// Shows the last use and at most `shown_max` callers of a `response` of ListKeyDependents.
pub(super) fn report(
    api_client: &mut ApiClient,
    arn: &str,
    response: Option<&Value>,
    shown_max: usize,
) {
    let Some(used) = response.and_then(|response| response.get("Use")) else {
        // AWS and version 0.7.0 can tell only the last use.
        let last = last_use_from_kms(api_client, arn);
        let last = last.unwrap_or_else(|error| format!("could not be checked: {error}"));
        show("last use", &last);
        let cause = match response {
            Some(_) => ": the server runs an earlier version",
            None => "",
        };
        show("used by", &format!("could not be checked{cause}"));
        return;
    };
    let last = match used.get("LastUse") {
        Some(last) => describe_use(last, "Time").unwrap_or_else(|| "none recorded".to_owned()),
        None => "could not be determined".to_owned(),
    };
    show("last use", &last);
    show_callers(used, shown_max);
    for reason in items(used, "IncompleteReasons") {
        show("caution", &shown(reason));
    }
}

/// Uses standard error, like the question that can follow.
pub(super) fn show(title: &str, value: &str) {
    if !value.is_empty() {
        output::note(&format!("{title:<12}  {}", printable(value)));
    }
}

/// Returns the first page with the reasons of all pages, and the newest call of each caller.
fn merge(pages: &[Value]) -> Value {
    let time = |caller: &Value| member(caller, "Time").as_f64().unwrap_or_default();
    let mut callers = Vec::from_iter(pages.iter().flat_map(|page| items(page, "Callers")));
    callers.sort_by(|one, other| time(other).total_cmp(&time(one)));
    let mut seen = BTreeSet::new();
    callers.retain(|caller| seen.insert(IDENTITY.map(|name| member(caller, name).to_string())));
    let reasons: BTreeSet<&str> = pages
        .iter()
        .flat_map(|page| items(page, "IncompleteReasons"))
        .filter_map(Value::as_str)
        .collect();
    let mut merged = pages.first().cloned().unwrap_or_default();
    if let Some(members) = merged.as_object_mut() {
        members.remove("NextMarker");
        members.insert("Callers".to_owned(), json!(callers));
        members.insert("IncompleteReasons".to_owned(), json!(reasons));
    }
    merged
}

fn show_callers(used: &Value, shown_max: usize) {
    // The many people or sessions of one role must not displace the other principals.
    let mut principals = BTreeSet::new();
    let (mut callers, further): (Vec<&Value>, Vec<&Value>) = items(used, "Callers")
        .iter()
        .partition(|caller| principals.insert(text(caller, "Principal").to_owned()));
    callers.extend(further);
    if callers.is_empty() {
        let finding = match used.get("StartTime") {
            Some(start) => format!("no use found in the audit log since {}", shown(start)),
            None => "could not be checked".to_owned(),
        };
        show("used by", &finding);
    }
    for caller in callers.iter().take(shown_max) {
        show("used by", &describe_caller(caller));
    }
    if callers.len() > shown_max {
        let more = callers.len() - shown_max;
        let remark = format!("and {more} more, which `strongroom key dependents` lists");
        show("", &remark);
    }
}

fn describe_caller(caller: &Value) -> String {
    let mut name = text(caller, "Principal").to_owned();
    if let Some(person) = member(caller, "Person").as_str() {
        name = format!("{person} as {name}");
    }
    if let Some(service) = member(caller, "Service").as_str() {
        name = format!("{name} through {service}");
    }
    let last = match member(caller, "Failed").as_bool() {
        Some(true) => "last failed",
        _ => "last",
    };
    let call = describe_use(caller, "Time").unwrap_or_default();
    format!("{name}, {last} {call}")
}

/// Returns the operation and the time of a call, if `call` has the member `time`.
fn describe_use(call: &Value, time: &str) -> Option<String> {
    let time = shown(call.get(time)?);
    Some(format!("{} at {time}", text(call, "Operation")))
}

fn last_use_from_kms(api_client: &mut ApiClient, arn: &str) -> Result<String, BoxError> {
    api_client.use_service(Service::KMS)?;
    let usage = api_client.try_call("GetKeyLastUsage", &json!({ "KeyId": arn }))?;
    let start = shown(member(&usage, "TrackingStartDate"));
    let last = describe_use(member(&usage, "KeyLastUsage"), "Timestamp");
    Ok(last.unwrap_or_else(|| format!("none recorded since {start}")))
}

#[cfg(test)]
mod tests;
