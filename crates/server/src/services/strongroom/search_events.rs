//! SearchEvents, with the current names of resources, whose creation may no longer be in the log.

use strongroom_audit::cloudtrail::is_form_of;
use strongroom_aws::error::Refusal;
use strongroom_aws::strongroom::{SearchEventsRequest, SearchEventsResponse};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::storage::repository::AliasName;
use strongroom_service_certificates::acm::certificates::names;
use strongroom_service_cloudtrail::search;
use strongroom_service_disks::ALIAS_PREFIX;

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

async fn current_synonyms(call: &Call<'_>, wanted: &str) -> Result<Vec<String>, Failure> {
    let (records, account, region) = (&call.kms.records, call.caller.account, &call.region);
    let prefix = format!("arn:{}:kms:{region}:{account}:", region.partition());
    let key_of = |name: String| -> Result<Option<String>, Failure> {
        let alias = records.alias(&AliasName {
            account,
            region: region.clone(),
            name,
        })?;
        Ok(alias.map(|alias| format!("{prefix}key/{}", alias.record.target.as_str())))
    };
    let name = wanted.strip_prefix(&prefix).unwrap_or(wanted);
    if name.starts_with("alias/") {
        return Ok(Vec::from_iter(key_of(name.to_owned())?));
    }
    let mut found = names::identifiers(call, name).await?;
    found.extend(key_of(format!("alias/{name}"))?);
    found.extend(key_of(format!("{ALIAS_PREFIX}{name}"))?);
    let stores = records.key_stores(&account, region)?.into_iter();
    found.extend(
        stores
            .filter(|store| is_form_of(name, &store.name))
            .map(|store| store.id),
    );
    Ok(found)
}
