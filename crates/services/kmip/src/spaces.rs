//! The KMS key of a space, and the operations with which administrators choose it.

use std::collections::HashSet;
use std::ops::ControlFlow;

use strongroom_aws::error::KmipException::{IllegalOperation, InvalidField, ItemNotFound};
use strongroom_aws::kmip::{
    CheckClientRequest, CheckClientResponse, ClientSummary, ClientSummaryList, DEFAULT_KEY,
    DescribeSpaceRequest, DescribeSpaceResponse, KEY_TAG, KMS_OPERATIONS, SPACE_TAG, Text,
    TextList, UpdateSpaceRequest, UpdateSpaceResponse,
};
use strongroom_core::access::authorize::{Authorized, Entity, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with, skip_damage};
use strongroom_core::identity::Caller;
use strongroom_core::request::lock_and_reauthorize;
use strongroom_core::storage::records::UserRecord;
use strongroom_core::storage::repository::{Changes, EntityName};
use strongroom_core::storage::scan;
use strongroom_service_iam::certificate_index::CertificateIndex;
use strongroom_store::{Cursor, StoreVersion};

use crate::authorization::resource;
use crate::clients::{CREDENTIAL_PREFIX, is_space_name};
use crate::key_index::KeyIndex;
use crate::queries::{self, SPACE_LOCK};
use crate::records::{Space, SpaceRecord};
use crate::{material, regions};

/// Returns the key of the space. Without one, the client's tag decides, and then the other objects.
pub(crate) async fn key_for_new_objects(call: &Call<'_>, space: &Space) -> Result<String, Failure> {
    let records = &call.kms.records;
    let tag = call.caller.tag(KEY_TAG).map(str::to_owned);
    if let Some(key) = queries::space_key(records, space)?.or(tag) {
        return Ok(key);
    }
    let mut keys = records.view::<KeyIndex>(&()).await?.keys(space);
    let only = keys.pop_first().filter(|_| keys.is_empty());
    Ok(only.unwrap_or_else(|| DEFAULT_KEY.to_owned()))
}

/// Returns a space in the account and Region of an administrator's call.
pub(crate) fn named(call: &Call<'_>, name: &str) -> Result<Space, Failure> {
    if !is_space_name(name) {
        let message = "The name of a space must have the form of a user name.";
        return Err(refuse_with(InvalidField, message));
    }
    Ok(Space {
        account: call.caller.account,
        region: call.region.clone(),
        name: name.to_owned(),
    })
}

/// Returns the keys and clients of a space, and the Regions in which gateways run.
pub(crate) struct DescribeSpace;

impl Operation for DescribeSpace {
    type Input = DescribeSpaceRequest;
    type Output = DescribeSpaceResponse;

    fn targets(input: &DescribeSpaceRequest) -> Vec<Target<'_>> {
        targets(&input.space)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<DescribeSpaceResponse, Failure> {
        let (call, records) = (request.call(), &request.kms().records);
        let space = named(call, request.input().space.as_str())?;
        let keys = records.view::<KeyIndex>(&()).await?.keys(&space);
        let key = skip_damage(queries::space_key(records, &space))?.flatten();
        let regions = regions::served(call.kms, space.account);
        Ok(DescribeSpaceResponse {
            key_arn: key.map(Into::into),
            object_keys: TextList(keys.into_iter().map(Into::into).collect()),
            clients: ClientSummaryList(clients(call, &space).await?),
            gateway_regions: TextList(regions.iter().map(|name| name.as_str().into()).collect()),
        })
    }
}

/// Sets the key of a space. Existing objects keep theirs until MoveObject.
pub(crate) struct UpdateSpace;

impl Operation for UpdateSpace {
    type Input = UpdateSpaceRequest;
    type Output = UpdateSpaceResponse;

    fn targets(input: &UpdateSpaceRequest) -> Vec<Target<'_>> {
        targets(&input.space)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<UpdateSpaceResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let space = named(call, input.space.as_str())?;
        let key_arn = material::resolve(call, input.key_id.as_str()).await?;
        // INVARIANT: after this call, no object is created under the previous key.
        let (_guard, request) = lock_and_reauthorize(request, SPACE_LOCK, &space).await?;
        let row = queries::space_row(&space);
        let (expect, old) = call.kms.records.read_replaceable::<SpaceRecord>(&row)?;
        let previous = input.previous_key_arn.as_ref().map(Text::as_str);
        if old.is_some_and(|old| old.key_arn != key_arn && previous != Some(&old.key_arn)) {
            let message = "The key of the space has changed meanwhile. Try again.";
            return Err(refuse_with(IllegalOperation, message));
        }
        let record = SpaceRecord { key_arn };
        request
            .commit(Changes::default().put(row, expect, &record))
            .await?;
        Ok(UpdateSpaceResponse {
            key_arn: record.key_arn.into(),
        })
    }
}

/// Returns why a client of a space could not store or read objects under a key.
pub(crate) struct CheckClient;

impl Operation for CheckClient {
    type Input = CheckClientRequest;
    type Output = CheckClientResponse;

    fn targets(input: &CheckClientRequest) -> Vec<Target<'_>> {
        targets(&input.space)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<CheckClientResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let (space, key) = (named(call, input.space.as_str())?, input.key_id.as_str());
        let user = call
            .kms
            .records
            .user(&EntityName::new(space.account, input.user_name.as_str()))?
            .filter(|user| is_member(&user.record, &space))
            .ok_or_else(|| refuse_with(ItemNotFound, "The space has no such client."))?;
        let client = Caller::user(user, CREDENTIAL_PREFIX.to_owned(), &space.region);
        for operation in KMS_OPERATIONS {
            if let Some(cause) = material::obstacle(call, &client, &space, key, operation).await? {
                return Ok(CheckClientResponse {
                    obstacle: Some(cause.into()),
                });
            }
        }
        Ok(CheckClientResponse { obstacle: None })
    }
}

fn targets(space: &Text) -> Vec<Target<'_>> {
    vec![Target::Entity(Entity::Named(
        space.as_str(),
        |call, name| Ok(resource(call, &named(call, name)?, "*")),
    ))]
}

/// Leaves out a user who only shares the space's name, or whose key is in another Region.
async fn clients(call: &Call<'_>, space: &Space) -> Result<Vec<ClientSummary>, Failure> {
    let records = &call.kms.records;
    let mut certified = HashSet::new();
    if records.version()? >= StoreVersion::V2 {
        let index = records.view::<CertificateIndex>(&()).await?;
        certified.extend(index.expiries().map(|(owner, _)| owner.to_owned()));
    }
    let mut clients = Vec::new();
    let read = |after: Option<&Cursor>, limit| records.list_entities(&space.account, after, limit);
    scan::each(None, read, |user: UserRecord| {
        let key = tag(&user, KEY_TAG);
        let region = key.and_then(|key| key.strip_prefix("arn:")?.split(':').nth(2));
        if is_member(&user, space)
            && (tag(&user, SPACE_TAG).is_some() || certified.contains(&user.entity.id))
            && region.is_none_or(|region| region == space.region.as_str())
        {
            clients.push(ClientSummary {
                user_name: user.entity.name.as_str().into(),
                key_tag: key.map(Into::into),
            });
        }
        ControlFlow::Continue(())
    })
    .await?;
    Ok(clients)
}

fn is_member(user: &UserRecord, space: &Space) -> bool {
    tag(user, SPACE_TAG).unwrap_or(&user.entity.name) == space.name
}

fn tag<'u>(user: &'u UserRecord, key: &str) -> Option<&'u str> {
    user.tags
        .iter()
        .find(|tag| tag.key.eq_ignore_ascii_case(key))
        .map(|tag| tag.value.as_str())
}
