//! Reads from the audit log who used which key, secret or parameter.

use std::collections::BTreeSet;

use serde_json::json;
use strongroom_aws::strongroom::{ResourceUse, SearchEventsResponse};
use strongroom_aws::time::iso8601;
use strongroom_base::{Env, UnixMillis};

use super::{each_page, texts};
use crate::Failed;
use crate::customer::Customer;
use crate::progress::Meter;

pub(crate) struct Search<'s> {
    pub start: UnixMillis,
    pub end: Option<UnixMillis>,
    /// Without one, it includes calls that were authorized and then failed.
    pub outcome: Option<&'s str>,
    /// It includes the sessions that this principal started.
    pub principal: Option<&'s str>,
    pub resource: Option<&'s str>,
}

impl Search<'_> {
    /// Passes each use to `take`, possibly several times. Returns why uses may be missing.
    pub(crate) fn run(
        &self,
        customer: &mut Customer,
        mut take: impl FnMut(ResourceUse),
    ) -> Result<BTreeSet<String>, Failed> {
        let input = json!({
            "Summarize": true, "Outcome": self.outcome, "Principal": self.principal, "Resource": self.resource,
            "StartTime": self.start.seconds(), "EndTime": self.end.map(UnixMillis::seconds),
        });
        let mut meter = Meter::counting("audit events", None, &Env::system());
        let (mut gaps, mut history_start) = (BTreeSet::new(), None);
        each_page(
            customer,
            "SearchEvents",
            input,
            |page: SearchEventsResponse| {
                let Some(uses) = page.uses else {
                    gaps.insert(
                        "A node runs an earlier version, which reports no uses.".to_owned(),
                    );
                    return None;
                };
                uses.0.into_iter().for_each(&mut take);
                meter.advance(
                    page.record_count
                        .map_or(0, |count| count.0.unsigned_abs().into()),
                );
                gaps.extend(
                    page.incomplete_reasons
                        .iter()
                        .flat_map(texts)
                        .map(str::to_owned),
                );
                // Only the first page covers the logs of all nodes.
                history_start = history_start.or(page.history_start);
                page.next_marker.map(|marker| marker.as_str().into())
            },
        )?;
        if let Some(start) = history_start.filter(|start| start.0 > self.start) {
            gaps.insert(format!(
                "The audit log reaches back only to {}.",
                iso8601(start.0)
            ));
        }
        Ok(gaps)
    }
}

pub(crate) fn seconds_ago(seconds: u32) -> UnixMillis {
    UnixMillis(Env::system().clock.now().0 - i64::from(seconds) * 1000)
}

/// Returns the type of a resource, and the name by which commands take it.
pub(super) fn kind_and_name(arn: &str) -> Option<(&'static str, &str)> {
    let resource = arn.splitn(6, ':').nth(5)?;
    if let Some(name) = resource.strip_prefix("secret:") {
        return Some(("secret", name.rsplit_once('-')?.0));
    }
    let parameter = resource
        .strip_prefix("parameter")
        .map(|name| ("parameter", name));
    parameter.or_else(|| Some(("key", resource.strip_prefix("key/")?)))
}
