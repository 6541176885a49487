//! The operations of administrators, who name a space instead of having one.

use strongroom_aws::kmip::KmipException::{IllegalOperation, InvalidField, ItemNotFound};
use strongroom_aws::kmip::{
    Enumeration, Flag, ListObjectsRequest, ListObjectsResponse, ObjectReference, ObjectSummary,
    ObjectSummaryList, ObjectSummaryResponse, RenameObjectRequest, RestoreObjectRequest,
    RevokeObjectRequest, RevokeRequest, Scalar, Text, TextList, Time, Value,
};
use strongroom_base::UnixMillis;
use strongroom_core::access::authorize::{Authorized, Entity, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::page_tokens;
use strongroom_core::request::lock_and_reauthorize;
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::scan;
use strongroom_store::Cursor;

use crate::authorization::{note_names, resource};
use crate::queries::{self, OBJECT_LOCK};
use crate::records::{ObjectRecord, Space, SpaceRecord, State};
use crate::standard::{
    NAME_TYPE_TEXT, REASON_KEY_COMPROMISE, REASON_UNSPECIFIED, TYPE_CERTIFICATE,
    TYPE_OPAQUE_OBJECT, TYPE_PRIVATE_KEY, TYPE_PUBLIC_KEY, TYPE_SECRET_DATA, name, tag,
};
use crate::tables;
use crate::{attributes, lifecycle, material, protection, spaces};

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
        let list = leading.concat();
        let after = input
            .marker
            .as_ref()
            .map(|marker| {
                page_tokens::position_bytes(&list, marker.as_str())
                    .map(|position| Cursor::from_bytes(&position))
                    .ok_or_else(|| refuse_with(InvalidField, "The marker is not from this list."))
            })
            .transpose()?;
        let page = scan::page(after, PAGE_OBJECTS, |after, limit| {
            call.core
                .records
                .list::<ObjectRecord>(tables::OBJECTS, &leading, after, limit)
        })
        .await?;
        let (key, now) = (input.key_arn.as_ref(), call.core.env.clock.now());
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
                .map(|next| page_tokens::issue_bytes(&list, next.as_bytes()).into()),
        })
    }
}

/// Undoes Destroy, and on request also Revoke and the attributes that lock an object.
pub(crate) struct RestoreObject;

impl Operation for RestoreObject {
    type Input = RestoreObjectRequest;
    type Output = ObjectSummaryResponse;

    fn targets(input: &RestoreObjectRequest) -> Vec<Target<'_>> {
        let mut all = targets(&input.object);
        // Unlocking can make a key extractable, so it needs the operation's second action.
        if input.unlock.is_some() {
            all.extend(targets(&input.object));
        }
        all
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ObjectSummaryResponse, Failure> {
        let input = request.input();
        change(request, &input.object, |object, now| {
            let activates = input.activate == Some(Flag(true)) && object.state != State::Active;
            let unlocked = input.unlock.as_ref().map_or(&[][..], |names| &names.0);
            if object.deletion.take().is_none() && !activates && unlocked.is_empty() {
                return Err(nothing_to_restore(object, now));
            }
            unlocked
                .iter()
                .try_for_each(|name| unlock(object, name.as_str()))?;
            if activates {
                activate(object, now);
            }
            input.name.iter().try_for_each(|name| rename(object, name))
        })
        .await
    }
}

/// Replaces all names of an object.
pub(crate) struct RenameObject;

impl Operation for RenameObject {
    type Input = RenameObjectRequest;
    type Output = ObjectSummaryResponse;

    fn targets(input: &RenameObjectRequest) -> Vec<Target<'_>> {
        targets(&input.object)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ObjectSummaryResponse, Failure> {
        let input = request.input();
        change(request, &input.object, |object, _| {
            rename(object, &input.name)
        })
        .await
    }
}

/// Revoke for administrators.
pub(crate) struct RevokeObject;

impl Operation for RevokeObject {
    type Input = RevokeObjectRequest;
    type Output = ObjectSummaryResponse;

    fn targets(input: &RevokeObjectRequest) -> Vec<Target<'_>> {
        targets(&input.object)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ObjectSummaryResponse, Failure> {
        let input = request.input();
        change(request, &input.object, |object, now| {
            require_present(object)?;
            let revocation = RevokeRequest {
                id: object.id.as_str().into(),
                reason_code: Enumeration(match input.compromised {
                    Some(Flag(true)) => REASON_KEY_COMPROMISE,
                    _ => REASON_UNSPECIFIED,
                }),
                message: None,
                compromise_occurrence_date: None,
            };
            lifecycle::revoke(object, &revocation, now)
        })
        .await
    }
}

/// Destroy for administrators.
pub(crate) struct DestroyObject;

impl Operation for DestroyObject {
    type Input = ObjectReference;
    type Output = ObjectSummaryResponse;

    fn targets(input: &ObjectReference) -> Vec<Target<'_>> {
        targets(&input.object)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ObjectSummaryResponse, Failure> {
        let (core, input) = (request.core(), request.input());
        change(request, &input.object, |object, _| {
            require_present(object)?;
            lifecycle::destroy(core, object)
        })
        .await
    }
}

/// Encrypts an object under the key of its space. One commit replaces both key and ciphertext.
pub(crate) struct MoveObject;

impl Operation for MoveObject {
    type Input = ObjectReference;
    type Output = ObjectSummaryResponse;

    fn targets(input: &ObjectReference) -> Vec<Target<'_>> {
        targets(&input.object)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ObjectSummaryResponse, Failure> {
        let (call, records) = (request.call(), &request.core().records);
        let (space, id) = parse(call, request.input().object.as_str())?;
        let (_guard, request) = lock_and_reauthorize(request, OBJECT_LOCK, &id).await?;
        let old = find(call, &space, id)?;
        note_names(call, old.record.names());
        let row = queries::space_row(&space);
        let target = records
            .read::<SpaceRecord>(&row)?
            .ok_or_else(|| refuse_with(IllegalOperation, "Call UpdateSpace first."))?;
        let mut object = old.record.clone();
        if object.key_arn != target.record.key_arn {
            material::re_encrypt(call, &mut object, &target.record.key_arn).await?;
            let changes = queries::put(records, Some(&old), &object)?
                .relying_on(row, target.version)
                .with_key_material();
            request.commit(changes).await?;
        }
        Ok(ObjectSummaryResponse {
            object: summary(&object, call.core.env.clock.now()),
        })
    }
}

pub(crate) fn targets(reference: &Text) -> Vec<Target<'_>> {
    let object = Entity::Named(reference.as_str(), |call, reference| {
        let (space, id) = parse(call, reference)?;
        Ok(resource(call, &space, id))
    });
    vec![Target::Entity(object)]
}

/// As [`lifecycle::change`], for an object of any space, which may be destroyed.
async fn change<O: Operation>(
    request: Authorized<'_, O>,
    reference: &Text,
    edit: impl FnOnce(&mut ObjectRecord, UnixMillis) -> Result<(), Failure>,
) -> Result<ObjectSummaryResponse, Failure> {
    let call = request.call();
    let (space, id) = parse(call, reference.as_str())?;
    let (_guard, request) = lock_and_reauthorize(request, OBJECT_LOCK, &id).await?;
    let object = lifecycle::commit(request, &find(call, &space, id)?, |object, now| {
        edit(object, now)?;
        Ok(summary(object, now))
    })
    .await?;
    Ok(ObjectSummaryResponse { object })
}

fn find(call: &Call<'_>, space: &Space, id: &str) -> Result<Stored<ObjectRecord>, Failure> {
    let is_over = |due| call.core.is_window_over(due);
    queries::object(&call.core.records, space, id)?
        .filter(|object| !object.record.deletion.is_some_and(is_over))
        .ok_or_else(|| {
            let message = "The object does not exist, or was destroyed over 30 days ago.";
            refuse_with(ItemNotFound, message)
        })
}

fn nothing_to_restore(object: &ObjectRecord, now: UnixMillis) -> Failure {
    let mut message = format!("The object is {}, not destroyed.", object.state.as_str());
    for name in protection::locks(object, now) {
        message += &format!(" It is locked by {name}; to remove that, pass --unlock '{name}'.");
    }
    refuse_with(IllegalOperation, message)
}

fn unlock(object: &mut ObjectRecord, name: &str) -> Result<(), Failure> {
    if !protection::is_removable(object, name) {
        let message = format!(
            "The object has no lock {name:?} that can be removed. A lock is a Process Start Date, a \
             Protect Stop Date, a Deactivation Date, or Extractable or Sensitive if it was set after \
             the object's creation."
        );
        return Err(refuse_with(IllegalOperation, message));
    }
    object.remove(name);
    Ok(())
}

fn require_present(object: &ObjectRecord) -> Result<(), Failure> {
    match object.deletion {
        Some(_) => Err(refuse_with(IllegalOperation, "The object is destroyed.")),
        None => Ok(()),
    }
}

fn rename(object: &mut ObjectRecord, name: &Text) -> Result<(), Failure> {
    let fields = vec![
        (tag::NAME_VALUE, Scalar::Text(name.as_str().to_owned())),
        (tag::NAME_TYPE, Scalar::Enumeration(NAME_TYPE_TEXT)),
    ];
    object.set(name::NAME, Value::Structure(fields));
    attributes::check_names(object)
}

pub(crate) fn parse<'r>(call: &Call<'_>, reference: &'r str) -> Result<(Space, &'r str), Failure> {
    let (name, id) = reference
        .split_once('/')
        .ok_or_else(|| refuse_with(InvalidField, "Name the object as SPACE/ID."))?;
    Ok((spaces::named(call, name)?, id))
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
        object_type: match object.object_type() {
            TYPE_OPAQUE_OBJECT => "Opaque Object".into(),
            TYPE_SECRET_DATA => "Secret Data".into(),
            TYPE_CERTIFICATE => "Certificate".into(),
            TYPE_PUBLIC_KEY => "Public Key".into(),
            TYPE_PRIVATE_KEY => "Private Key".into(),
            _ => "Symmetric Key".into(),
        },
        state: match object.deletion {
            Some(_) => "Destroyed".into(),
            None => object.state_at(now).as_str().into(),
        },
        key_arn: object.key_arn.as_str().into(),
        creation_date: Time(object.created.into()),
        deletion_date: object.deletion.map(|due| Time(due.into())),
        locks: Some(TextList(
            protection::locks(object, now)
                .into_iter()
                .map(Into::into)
                .collect(),
        )),
    }
}
