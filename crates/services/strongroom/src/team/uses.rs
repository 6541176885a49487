//! ListResourceUses: who has used a resource, for an owner who may not read the rest of the audit log.

use strongroom_aws::strongroom::{
    EventOutcome, ListResourceUsesRequest, SearchEventsRequest, SearchEventsResponse, Switch,
};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_policy::matches_pattern;
use strongroom_service_cloudtrail::search;

use super::assets::Scope;
use super::iam::Iam;
use super::invalid;
use super::owner::Owner;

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
        let scope = match Owner::or_require(&iam)? {
            Some(owner) if !iam.may_call()? => {
                iam.owned = Some(owner.patterns());
                owner.find(&iam, reference).await?
            }
            _ => Scope::named(call, reference.kind, reference.name.as_str())?,
        };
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
        Ok(page)
    }
}
