//! SearchEvents, with the current names of resources, whose creation may no longer be in the log.

use std::collections::BTreeSet;
use strongroom_audit::cloudtrail::is_form_of;
use strongroom_aws::error::Refusal;
use strongroom_aws::strongroom::{SearchEventsRequest, SearchEventsResponse};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::access::resolve::{Naming, Reference};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::threads::aside::aside;
use strongroom_service_certificates::acm::certificates::names;
use strongroom_service_cloudtrail::search;
use strongroom_service_kms::queries::KeyStoreQueries;
use strongroom_service_secretsmanager::repository::look_up;

use super::search_keys::Aliases;
use crate::explain::Resource;
use crate::question::text_list;

/// The aliases that are compared before other work gets its turn.
const ALIASES_PER_TURN: usize = 512;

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
        let (call, input) = (request.call(), request.input());
        let mut page = search::page(call, input, |call, name| {
            Box::pin(current_synonyms(call, name))
        })
        .await?;
        if let (Some(name), None) = (&input.resource, &input.marker) {
            let mut arns = BTreeSet::new();
            for name in page.synonyms.iter().flat_map(|list| &list.0) {
                arns.extend(replica_arns(call, name.as_str())?);
            }
            arns.extend(replica_arns(call, name.as_str())?);
            page.replica_arns = (!arns.is_empty()).then(|| text_list(arns));
        }
        Ok(page)
    }
}

/// Returns the copies in other Regions of the account's key or secret `name`.
fn replica_arns(call: &Call<'_>, name: &str) -> Result<Vec<String>, Failure> {
    let (records, account) = (&call.core.records, call.caller.account);
    let resource = match Reference::parse(name, Naming::Key, &call.caller, &call.region) {
        Ok(Reference::Key(key)) if key.account == account => {
            records.key(&key)?.map(|key| Resource::Key(key, None))
        }
        _ => look_up(call.core, (account, &call.region), name)?
            .filter(|secret| secret.record.account == account)
            .map(Resource::Secret),
    };
    let replicas = resource.map_or(Ok(Vec::new()), |resource| resource.replicas(call.core))?;
    Ok(replicas.iter().map(|copy| copy.arn().to_owned()).collect())
}

/// Compares names as the search of the log does. A disk's name is a form of its key's alias.
async fn current_synonyms(call: &Call<'_>, wanted: &str) -> Result<Vec<String>, Failure> {
    let (records, account, region) = (&call.core.records, call.caller.account, &call.region);
    let prefix = format!("arn:{}:kms:{region}:{account}:", region.partition());
    let mut found = names::identifiers(call, wanted).await?;
    found.extend(strongroom_service_kmip::names::identifiers(call, wanted).await?);
    let aliases = records.view::<Aliases>(&(account, region.clone())).await?;
    let mut arn = prefix.clone();
    for (index, (name, key)) in aliases.targets.iter().enumerate() {
        if index % ALIASES_PER_TURN == 0 {
            aside().await;
        }
        arn.truncate(prefix.len());
        arn.push_str(name);
        if is_form_of(wanted, &arn) {
            found.push(format!("{prefix}key/{}", key.as_str()));
        }
    }
    drop(aliases);
    let stores = records.key_stores(&account, region)?.into_iter();
    found.extend(
        stores
            .filter(|store| is_form_of(wanted, &store.name))
            .map(|store| store.id),
    );
    Ok(found)
}
