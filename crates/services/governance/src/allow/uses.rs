//! ListResourceUses: who has used a resource, for an owner who may not read the rest of the audit log.

use std::collections::BTreeSet;

use strongroom_aws::strongroom::{
    EventOutcome, ListResourceUsesRequest, SearchEventsRequest, SearchEventsResponse, Switch,
};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_core::threads::aside::aside;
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
        vec![Target::rule(owner::require_administrator_or_owner)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<SearchEventsResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let (mut iam, reference) = (Iam::new(call)?, &input.resource);
        let owner = Owner::choose(&mut iam, |_| Ok(true))?;
        // Only the first page needs the members of a folder, for their replicas.
        let mut scope = match input.marker {
            None => owner::find(&iam, owner.as_ref(), reference).await?,
            Some(_) => owner::named(&iam, owner.as_ref(), reference)?,
        };
        if reference.level.is_some() {
            return Err(invalid("Specify a Resource without a Level."));
        }
        // The index of the log finds one resource, but no prefix.
        let single = scope
            .assets
            .first()
            .filter(|_| scope.exists && !scope.is_prefix());
        let filter = SearchEventsRequest {
            resource: single.map(|asset| asset.resource.arn().into()),
            summarize: Some(Switch(true)),
            outcome: Some(EventOutcome::Success),
            start_time: input.start_time,
            marker: input.marker.clone(),
            ..SearchEventsRequest::default()
        };
        let mut page =
            search::page(call, &filter, |_, _| Box::pin(async { Ok(Vec::new()) })).await?;
        if let Some(uses) = &mut page.uses {
            let mut shown = BTreeSet::new();
            for arn in BTreeSet::from_iter(uses.0.iter().map(|used| used.resource.as_str())) {
                aside().await;
                // A marker proves nothing, so each page authorizes the resources that it names.
                if matches_pattern(&scope.pattern, arn)
                    && (owner.is_none() || owner::may_share(call, scope.kind, arn, arn)?)
                {
                    shown.insert(arn.to_owned());
                }
            }
            uses.0.retain(|used| shown.contains(used.resource.as_str()));
            // The secrets and parameters that a key protects are other resources.
            for through in uses.0.iter_mut().filter_map(|used| used.through.as_mut()) {
                *through = "*".into();
            }
        }
        (page.record_count, page.synonyms) = (None, None);
        if input.marker.is_none() {
            // The log of each Region has the uses of its own replica.
            let originals = scope.assets.len();
            let omissions = scope.add_replicas(&iam).await?;
            let replicas = scope.assets.iter().skip(originals);
            let arns = Vec::from_iter(replicas.map(|replica| replica.resource.arn().to_owned()));
            page.replica_arns = (!arns.is_empty()).then(|| text_list(arns));
            if !omissions.is_empty() {
                let reasons = page.incomplete_reasons.get_or_insert_default();
                reasons.0.extend(text_list(omissions).0);
            }
        }
        Ok(page)
    }
}
