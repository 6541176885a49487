//! SearchEvents, with the current names of resources, whose creation may no longer be in the log.

use std::ops::ControlFlow;

use strongroom_audit::cloudtrail::is_form_of;
use strongroom_aws::error::Refusal;
use strongroom_aws::strongroom::{SearchEventsRequest, SearchEventsResponse};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::AliasRecord;
use strongroom_core::storage::scan;
use strongroom_service_certificates::acm::certificates::names;
use strongroom_service_cloudtrail::search;
use strongroom_store::Cursor;

pub(super) struct SearchEvents;

impl Operation for SearchEvents {
    type Input = SearchEventsRequest;
    type Output = SearchEventsResponse;

    fn targets(_: &SearchEventsRequest) -> Vec<Target<'_>> {
        vec![Target::AccountUnnamed]
    }

    fn check(input: &SearchEventsRequest) -> Result<(), Refusal> {
        search::check(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<SearchEventsResponse, Failure> {
        search::page(request.call(), request.input(), |call, name| {
            Box::pin(current_synonyms(call, name))
        })
        .await
    }
}

/// Compares names as the search of the log does. A disk's name is a form of its key's alias.
async fn current_synonyms(call: &Call<'_>, wanted: &str) -> Result<Vec<String>, Failure> {
    let (records, account, region) = (&call.kms.records, call.caller.account, &call.region);
    let prefix = format!("arn:{}:kms:{region}:{account}:", region.partition());
    let mut found = names::identifiers(call, wanted).await?;
    found.extend(strongroom_service_kmip::names::identifiers(call, wanted).await?);
    let read = |after: Option<&Cursor>, limit| records.list_aliases(&account, region, after, limit);
    let take = |alias: AliasRecord| {
        if is_form_of(wanted, &format!("{prefix}{}", alias.name)) {
            found.push(format!("{prefix}key/{}", alias.target.as_str()));
        }
        ControlFlow::Continue(())
    };
    scan::each(None, read, take).await?;
    let stores = records.key_stores(&account, region)?.into_iter();
    found.extend(
        stores
            .filter(|store| is_form_of(wanted, &store.name))
            .map(|store| store.id),
    );
    Ok(found)
}
