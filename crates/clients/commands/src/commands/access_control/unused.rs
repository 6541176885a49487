//! `strongroom access --unused`: prints the server's review of permissions as a shell script.

use serde_json::json;
use strongroom_aws::strongroom::{
    EventTime, ListUnusedAccessRequest, ListUnusedAccessResponse, UnusedPermission,
};
use strongroom_aws::time::{iso8601, typed};
use strongroom_base::command::ENDPOINT_URL;
use strongroom_base::{Env, UnixMillis};

use super::uses::seconds_ago;
use super::{call, duration, say, texts, to_json};
use crate::api_client::ApiClient;
use crate::progress::Meter;
use crate::{BoxError, advice};

pub(super) struct Review {
    region: String,
    since: String,
    result: ListUnusedAccessResponse,
}

/// Parses a duration that ends now, or the time at which the period starts.
pub(super) fn period_start(text: &str) -> Result<UnixMillis, &'static str> {
    let start = duration(text).map(seconds_ago).ok();
    start
        .or_else(|| typed::time(text).ok())
        .filter(|start| *start <= Env::system().clock.now())
        .ok_or("expected a duration of up to ten years, such as 90d, or a past time, such as 2026-11-01T12:00:00Z")
}

/// Reviews the permissions of `principal` and its groups, or of everyone.
pub(super) fn review(
    api_client: &mut ApiClient,
    principal: Option<&str>,
    start: UnixMillis,
) -> Result<Review, BoxError> {
    let mut request = ListUnusedAccessRequest {
        principal: principal.map(Into::into),
        start_time: EventTime(start),
        marker: None,
    };
    let (mut meter, mut shown) = (Meter::counting("audit events", None, &Env::system()), 0);
    loop {
        let mut result: ListUnusedAccessResponse = call(api_client, "ListUnusedAccess", &request)?;
        // Each node of a cluster counts for itself.
        let count = u64::from(result.record_count.0.unsigned_abs()).max(shown);
        meter.advance(count - shown);
        (shown, request.marker) = (count, result.next_marker.take());
        if request.marker.is_none() {
            direct_commands(api_client, &mut result)?;
            return Ok(Review {
                region: api_client.current_region().to_string(),
                since: iso8601(start),
                result,
            });
        }
    }
}

/// Names the server in each command, because the script may run in a shell with other variables.
fn direct_commands(
    api_client: &ApiClient,
    result: &mut ListUnusedAccessResponse,
) -> Result<(), BoxError> {
    let mut options = advice::selected();
    options.retain(|(name, _)| *name != ENDPOINT_URL);
    options.push((ENDPOINT_URL, api_client.url()?));
    let target = advice::target(options);
    for finding in &mut result.findings.0 {
        for command in &mut finding.commands.0 {
            *command = target.direct(command.as_str()).as_str().into();
        }
    }
    Ok(())
}

impl Review {
    pub(super) fn print_json(&self) -> Result<(), BoxError> {
        Ok(crate::json::print(&json!({
            "Region": self.region,
            "Since": self.since,
            "Warnings": to_json(&self.result.warnings)?,
            "NotReviewed": to_json(&self.result.not_reviewed)?,
            "Findings": to_json(&self.result.findings)?,
            "Undetermined": to_json(&self.result.undetermined)?,
        }))?)
    }

    pub(super) fn print_script(&self) -> Result<(), BoxError> {
        let Self {
            region,
            since,
            result,
        } = self;
        say(&format!(
            "# Uses of keys, secrets and parameters in {region} since {since}."
        ))?;
        for warning in texts(&result.warnings) {
            say(&format!("# Warning: {warning}"))?;
        }
        let omitted = Vec::from_iter(texts(&result.not_reviewed)).join("; ");
        say(&format!("# Not reviewed: {omitted}."))?;
        for open in &result.undetermined.0 {
            say(&format!("# Not reviewed: {}.", describe(open)))?;
        }
        say(
            match (result.findings.0.len(), result.undetermined.0.len()) {
                (0, 0) => "# No unused permission was found in the identity-based policies.",
                (0, _) => "# There is no advice, but the permissions above may be unused.",
                _ => {
                    "# Check each line: a permission may be needed only for a restart or a recovery."
                }
            },
        )?;
        for unused in &result.findings.0 {
            say("")?;
            say(&format!("# {}", describe(unused)))?;
            texts(&unused.commands).try_for_each(say)?;
        }
        Ok(())
    }
}

fn describe(unused: &UnusedPermission) -> String {
    let parts = [&unused.principal, &unused.permission, &unused.finding];
    parts.map(|part| part.as_str()).join(": ")
}
