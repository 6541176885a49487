//! The operations that read and change attributes.

use strongroom_aws::kmip::{
    Attribute, AttributeList, AttributeNameList, Count, DeleteAttributeRequest,
    GetAttributeListResponse, GetAttributesRequest, GetAttributesResponse, ObjectAttribute,
    ObjectRequest, Scalar, UniqueIdentifier,
};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;

use crate::authorization::{object_target, read};
use crate::lifecycle::change;
use crate::records::{ObjectRecord, VACANCY};
use crate::standard::name;
use crate::{attributes, digest, protection};

/// KMIP 1.4 §4.12. Attributes that the object lacks are omitted.
pub(crate) struct GetAttributes;

impl Operation for GetAttributes {
    type Input = GetAttributesRequest;
    type Output = GetAttributesResponse;

    fn targets(input: &GetAttributesRequest) -> Vec<Target<'_>> {
        vec![object_target(input.id.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetAttributesResponse, Failure> {
        let input = request.input();
        let object = with_derived_attributes(request.call(), &input.id)?;
        let mut names = distinct(input.names.0.iter().map(|name| name.as_str()));
        if names.is_empty() {
            names = attribute_names(&object);
            // PyKMIP fails on a response that contains one of these.
            names.retain(|name| *name != name::REVOCATION_REASON);
            names.retain(|name| *name != name::LINK || !object.is_asymmetric_key());
        }
        let mut attributes = Vec::new();
        for &name in &names {
            if name == name::DIGEST {
                match digest::attribute(request.call(), &object).await {
                    Ok(digest) => attributes.push(digest),
                    // The other attributes, above all State, do not depend on the KMS key.
                    Err(Failure::Refused(_) | Failure::Internal(_)) if names.len() > 1 => {
                        drop(request.call().take_denial())
                    }
                    Err(failure) => return Err(failure),
                }
            }
            for (index, value) in object.instances(name) {
                attributes.push(Attribute {
                    name: name.into(),
                    index: wire_index(index),
                    value: value.clone(),
                });
            }
        }
        Ok(GetAttributesResponse {
            id: input.id.clone(),
            attributes: AttributeList(attributes),
        })
    }
}

/// KMIP 1.4 §4.13.
pub(crate) struct GetAttributeList;

impl Operation for GetAttributeList {
    type Input = ObjectRequest;
    type Output = GetAttributeListResponse;

    fn targets(input: &ObjectRequest) -> Vec<Target<'_>> {
        vec![object_target(input.id.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetAttributeListResponse, Failure> {
        let id = request.input().id.clone();
        let object = with_derived_attributes(request.call(), &id)?;
        let names = attribute_names(&object)
            .into_iter()
            .map(Into::into)
            .collect();
        Ok(GetAttributeListResponse {
            id,
            names: AttributeNameList(names),
        })
    }
}

/// KMIP 1.4 §4.14.
pub(crate) struct AddAttribute;

impl Operation for AddAttribute {
    type Input = ObjectAttribute;
    type Output = ObjectAttribute;

    fn targets(input: &ObjectAttribute) -> Vec<Target<'_>> {
        change_targets(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ObjectAttribute, Failure> {
        let input = request.input();
        let index = change(request, &input.id, |object, _| {
            attributes::add(object, &input.attribute)
        })
        .await?;
        Ok(response(input, index))
    }
}

/// KMIP 1.4 §4.15.
pub(crate) struct ModifyAttribute;

impl Operation for ModifyAttribute {
    type Input = ObjectAttribute;
    type Output = ObjectAttribute;

    fn targets(input: &ObjectAttribute) -> Vec<Target<'_>> {
        change_targets(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ObjectAttribute, Failure> {
        let input = request.input();
        let index = change(request, &input.id, |object, _| {
            attributes::modify(object, &input.attribute)
        })
        .await?;
        Ok(response(input, index))
    }
}

/// KMIP 1.4 §4.16.
pub(crate) struct DeleteAttribute;

impl Operation for DeleteAttribute {
    type Input = DeleteAttributeRequest;
    type Output = ObjectAttribute;

    fn targets(input: &DeleteAttributeRequest) -> Vec<Target<'_>> {
        vec![object_target(input.id.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ObjectAttribute, Failure> {
        let input = request.input();
        let value = change(request, &input.id, |object, _| {
            attributes::delete(object, input.name.as_str(), input.index)
        })
        .await?;
        Ok(ObjectAttribute {
            id: input.id.clone(),
            attribute: Attribute {
                name: input.name.clone(),
                index: input.index,
                value,
            },
        })
    }
}

/// A date that changes the state also needs the operation's other actions, Activate and Revoke.
fn change_targets(input: &ObjectAttribute) -> Vec<Target<'_>> {
    let target = || object_target(input.id.as_str());
    match input.attribute.name.as_str() {
        name::ACTIVATION_DATE | name::DEACTIVATION_DATE => vec![target(), target(), target()],
        _ => vec![target()],
    }
}

fn response(input: &ObjectAttribute, index: usize) -> ObjectAttribute {
    ObjectAttribute {
        id: input.id.clone(),
        attribute: Attribute {
            index: wire_index(index),
            ..input.attribute.clone()
        },
    }
}

/// The index 0 is omitted (KMIP 1.4 §2.1.1).
fn wire_index(index: usize) -> Option<Count> {
    i32::try_from(index)
        .ok()
        .filter(|index| *index > 0)
        .map(Count)
}

fn with_derived_attributes(
    call: &Call<'_>,
    id: &UniqueIdentifier,
) -> Result<ObjectRecord, Failure> {
    let mut object = read(call, id)?;
    let state = object.state_at(call.core.env.clock.now());
    object.set(name::UNIQUE_IDENTIFIER, Scalar::Text(object.id.clone()));
    object.set(name::STATE, Scalar::Enumeration(state as u32));
    protection::add_defaults(&mut object);
    Ok(object)
}

fn attribute_names(object: &ObjectRecord) -> Vec<&str> {
    let stored = object.attributes.iter().map(|(name, _)| name.as_str());
    distinct(stored.filter(|name| *name != VACANCY).chain([name::DIGEST]))
}

fn distinct<'n>(names: impl Iterator<Item = &'n str>) -> Vec<&'n str> {
    let mut distinct = Vec::new();
    for name in names {
        if !distinct.contains(&name) {
            distinct.push(name);
        }
    }
    distinct
}
