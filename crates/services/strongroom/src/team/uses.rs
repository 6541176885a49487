//! ListResourceUses: who has used a resource, for an owner who may not read the rest of the audit log.

use strongroom_aws::strongroom::{
    EventOutcome, ListResourceUsesRequest, SearchEventsRequest, SearchEventsResponse, Switch,
};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_policy::matches_pattern;
use strongroom_service_cloudtrail::search;

use super::iam::Iam;
use super::invalid;
use super::owner::{self, Owner};
use crate::question::text_list;

pub(crate) struct ListResourceUses;

impl Operation for ListResourceUses {
    type Input = ListResourceUsesRequest;
    type Output = SearchEventsResponse;

    fn targets(_: &ListResourceUsesRequest) -> Vec<Target<'_>> {
        // `run` authorizes an owner, or a reader of the whole log.
        Vec::new()
    }

    async fn run(request: Authorized<'_, Self>) -> Result<SearchEventsResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let (mut iam, reference) = (Iam::new(call)?, &input.resource);
        let owner = match Owner::or_require(&iam)? {
            Some(owner) if !iam.may_call()? => Some(owner),
            _ => None,
        };
        iam.owned = owner.as_ref().map(Owner::patterns);
        let mut scope = owner::find(&iam, owner.as_ref(), reference).await?;
        if reference.level.is_some() {
            return Err(invalid("Specify a Resource without a Level."));
        }
        let filter = SearchEventsRequest {
            summarize: Some(Switch(true)),
            outcome: Some(EventOutcome::Success),
            start_time: input.start_time,
            marker: input.marker.clone(),
            ..SearchEventsRequest::default()
        };
        let mut page =
            search::page(call, &filter, |_, _| Box::pin(async { Ok(Vec::new()) })).await?;
        if let Some(uses) = &mut page.uses {
            uses.0
                .retain(|used| matches_pattern(&scope.pattern, used.resource.as_str()));
            // The secrets and parameters that a key protects are other resources.
            for through in uses.0.iter_mut().filter_map(|used| used.through.as_mut()) {
                *through = "*".into();
            }
        }
        page.record_count = None;
        if input.marker.is_none() {
            // The log of each Region has the uses of its own replica.
            let originals = scope.assets.len();
            let omissions = scope.add_replicas(&iam).await?;
            let replicas = scope.assets.iter().skip(originals);
            let arns = Vec::from_iter(replicas.map(|replica| replica.resource.arn().to_owned()));
            page.replica_arns = (!arns.is_empty()).then(|| text_list(arns));
            if !omissions.is_empty() {
                let reasons = page
                    .incomplete_reasons
                    .get_or_insert_with(|| text_list(Vec::new()));
                reasons.0.extend(text_list(Vec::from_iter(omissions)).0);
            }
        }
        Ok(page)
    }
}
