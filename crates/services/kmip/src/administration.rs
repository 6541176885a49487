//! The operations of administrators, who name a space instead of having one.

use strongroom_aws::error::KmipException::{IllegalOperation, InvalidField, ItemNotFound};
use strongroom_aws::kmip::{
    Flag, ListObjectsRequest, ListObjectsResponse, ObjectSummary, ObjectSummaryList,
    RestoreObjectRequest, RestoreObjectResponse, Scalar, TextList, Time, Value,
};
use strongroom_base::UnixMillis;
use strongroom_core::access::authorize::{Authorized, Entity, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::page_tokens;
use strongroom_core::request::lock_and_reauthorize;
use strongroom_core::storage::scan;
use strongroom_store::{Cursor, Table};

use crate::authorization::{note_names, resource};
use crate::queries::{self, OBJECT_LOCK};
use crate::records::{ObjectRecord, Space, State};
use crate::standard::{NAME_TYPE_TEXT, name, tag};
use crate::{attributes, lifecycle};

/// The number of objects that one page examines. Filters can leave a page empty.
const PAGE_OBJECTS: usize = 500;

/// Lists the account's objects in the Region, including those that can be restored.
pub(crate) struct ListObjects;

impl Operation for ListObjects {
    type Input = ListObjectsRequest;
    type Output = ListObjectsResponse;

    fn targets(_: &ListObjectsRequest) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListObjectsResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let mut leading = vec![call.caller.account.as_str().as_bytes()];
        leading.extend(input.space.as_ref().map(|space| space.as_str().as_bytes()));
        let list = page_tokens::digest::<8>(&leading);
        let after = input
            .marker
            .as_ref()
            .map(|marker| {
                page_tokens::decode(&list, marker.as_str())
                    .map(|position| Cursor::from_bytes(&position))
                    .ok_or_else(|| refuse_with(InvalidField, "The marker is not from this list."))
            })
            .transpose()?;
        let page = scan::page(after, PAGE_OBJECTS, |after, limit| {
            call.kms
                .records
                .list::<ObjectRecord>(Table::KmipObjects, &leading, after, limit)
        })
        .await?;
        let (key, now) = (input.key_arn.as_ref(), call.kms.env.clock.now());
        let objects = page
            .records
            .iter()
            .filter(|object| object.space.region == call.region)
            .filter(|object| key.is_none_or(|key| key.as_str() == object.key_arn))
            .map(|object| summary(object, now));
        Ok(ListObjectsResponse {
            objects: ObjectSummaryList(objects.collect()),
            next_marker: page
                .next
                .map(|next| page_tokens::encode(&list, next.as_bytes()).into()),
        })
    }
}

/// Undoes Destroy, and on request also Revoke.
pub(crate) struct RestoreObject;

impl Operation for RestoreObject {
    type Input = RestoreObjectRequest;
    type Output = RestoreObjectResponse;

    fn targets(input: &RestoreObjectRequest) -> Vec<Target<'_>> {
        let object = Entity::Named(input.object.as_str(), |call, reference| {
            let (space, id) = parse(call, reference)?;
            Ok(resource(call, &space, id))
        });
        vec![Target::Entity(object)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<RestoreObjectResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let (space, id) = parse(call, input.object.as_str())?;
        let (_guard, request) = lock_and_reauthorize(request, OBJECT_LOCK, &id).await?;
        let (kms, now) = (call.kms, call.kms.env.clock.now());
        let old = queries::object(&kms.records, &space, id)?
            .filter(|old| {
                !old.record
                    .deletion
                    .is_some_and(|due| kms.is_window_over(due))
            })
            .ok_or_else(|| {
                let message = "The object does not exist, or was destroyed over 30 days ago.";
                refuse_with(ItemNotFound, message)
            })?;
        let mut object = old.record.clone();
        let activates = input.activate == Some(Flag(true)) && object.state_at(now) != State::Active;
        if object.deletion.take().is_none() && !activates {
            let state = object.state_at(now).as_str();
            return Err(refuse_with(
                IllegalOperation,
                format!("The object is {state}, not destroyed."),
            ));
        }
        if activates {
            activate(&mut object, now);
        }
        if let Some(name) = &input.name {
            let fields = vec![
                (tag::NAME_VALUE, Scalar::Text(name.as_str().to_owned())),
                (tag::NAME_TYPE, Scalar::Enumeration(NAME_TYPE_TEXT)),
            ];
            object.set(name::NAME, Value::Structure(fields));
            attributes::check_names(&object)?;
        }
        note_names(call, old.record.names().chain(object.names()));
        lifecycle::stamp(&mut object, now);
        request
            .commit(queries::put(&kms.records, Some(&old), &object)?)
            .await?;
        Ok(RestoreObjectResponse {
            object: summary(&object, now),
        })
    }
}

fn parse<'r>(call: &Call<'_>, reference: &'r str) -> Result<(Space, &'r str), Failure> {
    let (name, id) = reference
        .split_once('/')
        .ok_or_else(|| refuse_with(InvalidField, "Name the object as SPACE/ID."))?;
    let space = Space {
        account: call.caller.account,
        region: call.region.clone(),
        name: name.to_owned(),
    };
    Ok((space, id))
}

fn activate(object: &mut ObjectRecord, now: UnixMillis) {
    if object.state_at(now) > State::Active {
        object.remove(name::DEACTIVATION_DATE);
        object.remove(name::COMPROMISE_DATE);
        object.remove(name::COMPROMISE_OCCURRENCE_DATE);
        object.remove(name::REVOCATION_REASON);
    }
    object.state = State::Active;
    object.set(name::ACTIVATION_DATE, Scalar::DateTime(now.seconds()));
}

fn summary(object: &ObjectRecord, now: UnixMillis) -> ObjectSummary {
    ObjectSummary {
        id: object.id.as_str().into(),
        space: object.space.name.as_str().into(),
        names: TextList(object.names().map(Into::into).collect()),
        object_type: match object.secret_data_type {
            Some(_) => "Secret Data".into(),
            None => "Symmetric Key".into(),
        },
        state: match object.deletion {
            Some(_) => "Destroyed".into(),
            None => object.state_at(now).as_str().into(),
        },
        key_arn: object.key_arn.as_str().into(),
        creation_date: Time(object.created.into()),
        deletion_date: object.deletion.map(|due| Time(due.into())),
    }
}
