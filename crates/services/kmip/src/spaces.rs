//! The KMS key of a space, and the operations with which administrators list spaces and choose it.

use strongroom_aws::kmip::KmipException::{IllegalOperation, InvalidField, ItemNotFound};
use strongroom_aws::kmip::{
    CheckClientRequest, CheckClientResponse, ClientSummary, ClientSummaryList, DEFAULT_KEY,
    DescribeSpaceRequest, DescribeSpaceResponse, Flag, KEY_TAG, KMS_OPERATIONS, ListSpacesRequest,
    ListSpacesResponse, Text, TextList, UpdateSpaceRequest, UpdateSpaceResponse,
};
use strongroom_core::access::authorize::{Authorized, Entity, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with, skip_damage};
use strongroom_core::identity::Caller;
use strongroom_core::request::lock_and_reauthorize;
use strongroom_core::storage::repository::{Changes, EntityName};

use crate::authorization::resource;
use crate::clients::{CREDENTIAL_PREFIX, is_space_name};
use crate::key_index::KeyIndex;
use crate::queries::{self, SPACE_LOCK};
use crate::records::{Space, SpaceRecord};
use crate::{material, members, regions};

const PAGE_SPACES: usize = 500;

/// Returns the key of the space, or else that of the client.
pub(crate) fn key_for_new_objects(call: &Call<'_>, space: &Space) -> Result<String, Failure> {
    let own = || call.caller.tag(KEY_TAG).unwrap_or(DEFAULT_KEY).to_owned();
    Ok(queries::space_key(&call.core.records, space)?.unwrap_or_else(own))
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

/// Lists the names of the spaces that have a client, or an object in the Region.
pub(crate) struct ListSpaces;

impl Operation for ListSpaces {
    type Input = ListSpacesRequest;
    type Output = ListSpacesResponse;

    fn targets(_: &ListSpacesRequest) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListSpacesResponse, Failure> {
        let (call, records) = (request.call(), &request.core().records);
        let account = call.caller.account;
        let mut names = members::spaces(records, account).await?;
        // A tag can have a value that no space can have.
        names.retain(|name| is_space_name(name));
        let index = records.view::<KeyIndex>(&()).await?;
        for space in index.spaces() {
            if space.account == account && space.region == call.region {
                names.insert(space.name.clone());
            }
        }
        // The marker is the last name of the previous page.
        let after = request.input().marker.as_ref().map_or("", Text::as_str);
        let page = names.into_iter().filter(|name| name.as_str() > after);
        let spaces: Vec<Text> = page.take(PAGE_SPACES).map(Into::into).collect();
        Ok(ListSpacesResponse {
            next_marker: spaces.get(PAGE_SPACES - 1).cloned(),
            spaces: TextList(spaces),
        })
    }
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
        let (call, records) = (request.call(), &request.core().records);
        let space = named(call, request.input().space.as_str())?;
        let (keys, has_objects) = {
            let index = records.view::<KeyIndex>(&()).await?;
            let is_namesake =
                |other: &Space| other.account == space.account && other.name == space.name;
            let has_objects = index.spaces().any(is_namesake);
            (index.keys(&space), has_objects)
        };
        let key = skip_damage(queries::space_key(records, &space))?.flatten();
        let regions = regions::served(call.core, space.account);
        Ok(DescribeSpaceResponse {
            key_arn: key.map(Into::into),
            object_keys: TextList(keys.into_iter().map(Into::into).collect()),
            clients: ClientSummaryList(clients(call, &space).await?),
            gateway_regions: TextList(regions.iter().map(|name| name.as_str().into()).collect()),
            has_objects: Some(Flag(has_objects)),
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
        let (expect, old) = call.core.records.read_replaceable::<SpaceRecord>(&row)?;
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
            .core
            .records
            .user(&EntityName::new(space.account, input.user_name.as_str()))?
            .filter(|user| members::space_of(&user.record) == space.name)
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

async fn clients(call: &Call<'_>, space: &Space) -> Result<Vec<ClientSummary>, Failure> {
    let records = &call.core.records;
    let mut spaces = members::of_account(records, space.account).await?;
    let mut clients = Vec::new();
    for member in spaces.remove(&space.name).unwrap_or_default() {
        clients.push(ClientSummary {
            key_arn: member.key(records, space)?.map(Into::into),
            user_name: member.name.into(),
            key_tag: member.key_tag.map(Into::into),
        });
    }
    Ok(clients)
}
