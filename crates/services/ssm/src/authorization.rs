//! Connects a call with its parameters: for policies, for the operation and for the audit record.

use strongroom_audit::Value;
use strongroom_aws::ssm::BATCH_MEMBER;
use strongroom_aws::ssm::SsmException::ParameterNotFound;
use strongroom_aws::text::Where;
use strongroom_core::access::authorize::{
    Authorized, Entity, NamedResource, Operation, Requester, ResourceRef, Target,
};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::request;
use strongroom_core::threads::locks::WriteGuard;

use crate::name::{ParameterName, Selection, place, relative, trim};
use crate::queries::{self, Found, LOCK};

/// Returns the target for a name.
pub(crate) fn named(name: &str) -> Target<'_> {
    Target::Entity(Entity::Named(name, |call, name| {
        resource(call, &ParameterName::parse(&place(call), name)?)
    }))
}

/// Returns the target for a [`Selection`].
pub(crate) fn selected(text: &str) -> Target<'_> {
    Target::Entity(Entity::Named(text, |call, text| {
        resource(call, &Selection::parse(&place(call), text)?.name)
    }))
}

/// Returns the target for a name or an ARN.
pub(crate) fn identified(id: &str) -> Target<'_> {
    Target::Entity(Entity::Named(id, |call, id| {
        resource(call, &ParameterName::parse_id(&place(call), id)?)
    }))
}

/// As [`named`], but a malformed name is authorized like an absent one.
pub(crate) fn named_in_batch(name: &str) -> Target<'_> {
    Target::Entity(Entity::Named(
        name,
        |call, text| match ParameterName::parse(&place(call), text) {
            Ok(name) => resource(call, &name),
            Err(_) => Ok(malformed(call, text)),
        },
    ))
}

/// As [`selected`], but a malformed name is authorized like an absent one.
pub(crate) fn selected_in_batch(text: &str) -> Target<'_> {
    Target::Entity(Entity::Named(text, |call, text| {
        match Selection::parse(&place(call), text) {
            Ok(selection) => resource(call, &selection.name),
            Err(_) => Ok(malformed(call, text)),
        }
    }))
}

/// Returns the target for a path. It has no tags, even if a parameter has the same name.
pub(crate) fn path(path: &str) -> Target<'_> {
    Target::Entity(Entity::Named(path, |call, path| {
        Ok(untagged(
            call,
            &ParameterName::parse_path(&place(call), path)?,
        ))
    }))
}

/// Reads a parameter without a lock. The tags may have changed since the call was authorized, so
/// this decides again on the very record that it returns.
pub(crate) fn read(call: &Call<'_>, name: &ParameterName) -> Result<Option<Found>, Failure> {
    let found = queries::parameter(&call.core.records, name)?;
    if let Some(found) = &found {
        let (arn, requester) = (name.arn(), Requester::of_call(call)?);
        let resource_ref = ResourceRef::Own(&arn, &found.record.tags);
        for action in call.op.actions {
            requester.require(
                call,
                action,
                (&resource_ref, Where::Resource(&arn)),
                &|_| {},
            )?;
        }
    }
    Ok(found)
}

/// Locks the parameter `name`, authorizes the request again, and reads the parameter.
pub(crate) async fn lock<'r, O: Operation>(
    request: Authorized<'r, O>,
    name: &str,
) -> Result<(WriteGuard, Authorized<'r, O>, Option<Found>), Failure> {
    let name = ParameterName::parse_id(&place(request.call()), name)?;
    let (guard, request) = request::lock_and_reauthorize(request, LOCK, &name).await?;
    let found = queries::parameter(&request.core().records, &name)?;
    Ok((guard, request, found))
}

/// Adds the parameters of a batch or a page to the audit record, so that a search finds each.
pub(crate) fn note_all(call: &Call<'_>, arns: impl Iterator<Item = String>) {
    call.note_additional(BATCH_MEMBER, Value::List(arns.map(Value::from).collect()));
}

/// Returns the ARN on which a batch is authorized for a malformed name.
pub(crate) fn arn_of_malformed(call: &Call<'_>, text: &str) -> String {
    ParameterName::at(&place(call), relative(trim(text))).arn()
}

pub(crate) fn not_found(name: &str) -> Failure {
    refuse_with(ParameterNotFound, format!("Parameter {name} not found."))
}

fn resource(call: &Call<'_>, name: &ParameterName) -> Result<NamedResource, Failure> {
    let mut resource = untagged(call, name);
    if let Some(found) = queries::parameter(&call.core.records, name)? {
        resource.tags.clone_from(&found.record.tags);
    }
    Ok(resource)
}

fn malformed(call: &Call<'_>, text: &str) -> NamedResource {
    NamedResource {
        arn: arn_of_malformed(call, text),
        tags: Vec::new(),
        shared: None,
    }
}

fn untagged(call: &Call<'_>, name: &ParameterName) -> NamedResource {
    let arn = name.arn();
    call.note_resource(arn.clone());
    NamedResource {
        arn,
        tags: Vec::new(),
        shared: None,
    }
}
