//! Connects a call with its object: for policies, for the operation and for the audit record.

use strongroom_audit::Value;
use strongroom_aws::kmip::KmipException::ItemNotFound;
use strongroom_aws::kmip::UniqueIdentifier;
use strongroom_base::id::uuid_bytes;
use strongroom_core::access::authorize::{Entity, NamedResource, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::records::Stored;

use crate::records::{ObjectRecord, Space};
use crate::{clients, queries};

/// Returns the target for an object in the caller's space.
pub(crate) fn object_target(id: &str) -> Target<'_> {
    Target::Entity(Entity::Named(id, |call, id| {
        Ok(resource(call, &clients::space(call)?, id))
    }))
}

/// Returns the target for all objects in the caller's space.
pub(crate) fn space_target() -> Target<'static> {
    object_target("*")
}

/// Reads nothing, so a denial does not reveal whether the object exists.
pub(crate) fn resource(call: &Call<'_>, space: &Space, id: &str) -> NamedResource {
    let arn = space.arn(id);
    if uuid_bytes(id).is_ok() {
        call.note_resource(arn.clone());
    }
    NamedResource {
        arn,
        tags: Vec::new(),
        shared: None,
    }
}

/// Returns an object of the caller's space that is not destroyed.
pub(crate) fn find(
    call: &Call<'_>,
    id: &UniqueIdentifier,
) -> Result<Stored<ObjectRecord>, Failure> {
    let id = id.as_str();
    queries::object(&call.core.records, &clients::space(call)?, id)?
        .filter(|object| object.record.deletion.is_none())
        .ok_or_else(|| refuse_with(ItemNotFound, format!("The object {id:?} does not exist.")))
}

/// As [`find`], for an operation that changes nothing. The audit record gets the object's names.
pub(crate) fn read(call: &Call<'_>, id: &UniqueIdentifier) -> Result<ObjectRecord, Failure> {
    let object = find(call, id)?.record;
    note_names(call, object.names());
    Ok(object)
}

/// Adds names to the audit record, which contains no other attribute values.
pub(crate) fn note_names<'n>(call: &Call<'_>, names: impl Iterator<Item = &'n str>) {
    let mut names: Vec<&str> = names.collect();
    names.sort_unstable();
    names.dedup();
    if !names.is_empty() {
        let names = names.into_iter().map(Value::from).collect();
        call.note_additional("objectNames", Value::List(names));
    }
}
