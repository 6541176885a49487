//! TagResource. Two reserved tags of an endpoint change its CA and the lifetime of its certificates,
//! for which UpdateAcmeEndpoint has no members.

use strongroom_aws::acm::TagResourceRequest;
use strongroom_aws::error::{CertificateException, Refusal};
use strongroom_aws::shape::NoOutput;
use strongroom_core::access::authorize::{Authorized, Entity, Keys, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::request::lock_and_reauthorize;

use super::endpoints::{self, AUTHORITY_TAG};
use super::records::EndpointRecord;
use super::resources::{self, Resource};
use super::{ISSUANCE_LOCK, domains, invalid, lifetime, tags};
use crate::acm_pca::tags as rules;
use crate::acm_pca::{authority, keys};

/// The number of former CAs whose certificates an endpoint still serves.
const FORMER_AUTHORITIES_MAX: usize = 32;

/// AWS Certificate Manager API, TagResource.
pub(super) struct TagResource;

impl Operation for TagResource {
    type Input = TagResourceRequest;
    type Output = NoOutput;

    fn check(input: &Self::Input) -> Result<(), Refusal> {
        endpoints::check_tags(Some(&input.tags))
    }

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        let arn = input.resource_arn.as_str();
        if !has_settings(input) {
            return vec![resources::target(arn)];
        }
        let issuer = match new_authority(input) {
            Some(issuer) => Target::Entity(Entity::Named(issuer, authority::look_up)),
            None => resources::issuer_target(arn),
        };
        vec![resources::target(arn), resources::target(arn), issuer]
    }

    fn condition_keys<'i>(input: &'i Self::Input, index: usize, keys: &mut Keys<'i>) {
        match index {
            2 => resources::issuer_keys(input.resource_arn.as_str(), keys),
            _ => tags::condition_keys(Some(&input.tags), keys),
        }
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (call, input) = (request.call(), request.input());
        let (_guard, request) = if has_settings(input) {
            let account = call.caller.account;
            let (guard, request) = lock_and_reauthorize(request, ISSUANCE_LOCK, &account).await?;
            (Some(guard), request)
        } else {
            (None, request)
        };
        let mut resource = Resource::find(call, input.resource_arn.as_str())?;
        rules::merge(resource.tags(), tags::records(Some(&input.tags)))
            .map_err(|message| refuse_with(CertificateException::ServiceQuotaExceeded, message))?;
        if has_settings(input) {
            let Resource::Endpoint(endpoint) = &mut resource else {
                let message =
                    "Only an endpoint can have tags with the reserved prefix strongroom:.";
                return Err(invalid(message).into());
            };
            apply_settings(call, &mut endpoint.record, new_authority(input)).await?;
        }
        request.commit(resource.update()).await?;
        Ok(NoOutput)
    }
}

/// Checks the new tags of `endpoint`, and moves it to the CA with the ARN `target`, if there is one.
/// Errors: ValidationException if its clients could not renew.
async fn apply_settings(
    call: &Call<'_>,
    endpoint: &mut EndpointRecord,
    target: Option<&str>,
) -> Result<(), Failure> {
    let current = authority::arn(&endpoint.authority);
    let record = endpoints::active_authority(call, target.unwrap_or(&current))?;
    lifetime::seconds(&endpoint.tags, &record)?;
    endpoint.updated = call.core.env.clock.now().into();
    if record.name == endpoint.authority {
        return Ok(());
    }
    if let Some(old) = authority::read(call.core, &endpoint.authority)? {
        lifetime::check_move(&endpoint.tags, &old.record, &record)?;
    }
    keys::usable(call.core, &record).map_err(endpoints::as_invalid)?;
    let issuer = record.active_issuer(call.core).await;
    let issuer = issuer.map_err(endpoints::as_invalid)?;
    domains::require_all_issuable(call.core, &endpoint.name, &issuer).await?;
    let former = endpoint.former_authorities.get_or_insert_default();
    former.retain(|id| *id != record.name.id);
    former.insert(0, endpoint.authority.id.clone());
    former.truncate(FORMER_AUTHORITIES_MAX);
    endpoint.authority = record.name;
    Ok(())
}

fn has_settings(input: &TagResourceRequest) -> bool {
    tags::pairs(Some(&input.tags)).any(|(key, _)| key == AUTHORITY_TAG || key == lifetime::TAG)
}

fn new_authority(input: &TagResourceRequest) -> Option<&str> {
    tags::pairs(Some(&input.tags))
        .find(|(key, _)| *key == AUTHORITY_TAG)
        .map(|(_, arn)| arn)
}
