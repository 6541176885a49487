//! Reads from the audit log who used which key, secret or parameter.

use std::collections::BTreeSet;

use strongroom_aws::strongroom::{
    AssetReference, EventOutcome, EventTime, ListResourceUsesRequest, ResourceUse,
    SearchEventsRequest, SearchEventsResponse, Switch,
};
use strongroom_aws::time::iso8601;
use strongroom_base::{Env, UnixMillis};

use super::{call, texts};
use crate::BoxError;
use crate::api_client::{ApiClient, unexpected};
use crate::progress::Meter;

pub(crate) struct Search<'s> {
    pub start: UnixMillis,
    /// It includes the sessions that this principal started.
    pub principal: Option<&'s str>,
    pub resource: Option<&'s str>,
}

impl Search<'_> {
    /// Passes each successful use to `take`, possibly several times. Returns why uses may be missing. With
    /// `owned`, it finds only the uses of that, as its owner may.
    pub(crate) fn run(
        &self,
        api_client: &mut ApiClient,
        owned: Option<&AssetReference>,
        mut take: impl FnMut(ResourceUse),
    ) -> Result<BTreeSet<String>, BoxError> {
        let mut request = SearchEventsRequest {
            summarize: Some(Switch(true)),
            outcome: Some(EventOutcome::Success),
            principal: self.principal.map(Into::into),
            resource: self.resource.map(Into::into),
            start_time: Some(whole_second(self.start)),
            ..SearchEventsRequest::default()
        };
        let mut meter = Meter::counting("audit events", None, &Env::system());
        let (mut gaps, mut history_start) = (BTreeSet::new(), None);
        loop {
            let page: SearchEventsResponse = match owned.cloned() {
                None => call(api_client, "SearchEvents", &request)?,
                Some(resource) => {
                    let (start_time, marker) = (request.start_time, request.marker.take());
                    call(
                        api_client,
                        "ListResourceUses",
                        &ListResourceUsesRequest {
                            resource,
                            start_time,
                            marker,
                        },
                    )?
                }
            };
            let uses = page.uses.ok_or_else(unexpected)?;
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
            request.marker = page.next_marker;
            if request.marker.is_none() {
                break;
            }
        }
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

/// Events show whole seconds.
fn whole_second(time: UnixMillis) -> EventTime {
    EventTime(UnixMillis(time.seconds() * 1000))
}
