//! Translates request payloads (§4) to the service's input, and its output to response payloads.

use strongroom_aws::kmip::{
    AttributeNameList, Count, CreateKeyPairRequest, CreateKeyPairResponse, CreateRequest,
    DeleteAttributeRequest, GetAttributeListResponse, GetAttributesRequest, GetAttributesResponse,
    GetRequest, GetResponse, LocateRequest, LocateResponse, ObjectAttribute, ObjectRequest,
    ObjectResponse, RevokeRequest, UniqueIdentifier,
};
use strongroom_aws::shape::{self, Shape, encode};

use crate::failure::{Failure, Reason};
use crate::operation::Operation;
use crate::ttlv::{Structure, Writer};
use crate::version::Version;
use crate::{attribute, cipher, object, tag};

/// Returns the JSON input for a request payload.
pub(crate) fn read(
    operation: Operation,
    payload: Structure<'_>,
    placeholder: Option<&UniqueIdentifier>,
) -> Result<Vec<u8>, Failure> {
    let id = || read_id(payload, placeholder);
    Ok(match operation {
        Operation::Create => {
            payload.allow(&[tag::OBJECT_TYPE, tag::TEMPLATE_ATTRIBUTE])?;
            encode(&CreateRequest {
                object_type: payload.required(tag::OBJECT_TYPE)?,
                attributes: attribute::read_all(payload)?,
            })
        }
        Operation::CreateKeyPair => encode(&read_key_pair(payload)?),
        Operation::Register => encode(&object::read(payload)?),
        Operation::Locate => encode(&read_locate(payload)?),
        Operation::Get => {
            // No stored key is compressed or wrapped, so the last two fields have no effect.
            payload.allow(&[
                tag::UNIQUE_IDENTIFIER,
                tag::KEY_FORMAT_TYPE,
                tag::KEY_COMPRESSION_TYPE,
                tag::KEY_WRAP_TYPE,
            ])?;
            encode(&GetRequest {
                id: id()?,
                key_format_type: payload.optional(tag::KEY_FORMAT_TYPE)?,
            })
        }
        Operation::GetAttributes => {
            payload.allow(&[tag::UNIQUE_IDENTIFIER, tag::ATTRIBUTE_NAME])?;
            let names: Vec<&str> = payload.repeated(tag::ATTRIBUTE_NAME)?;
            let names = AttributeNameList(names.into_iter().map(Into::into).collect());
            encode(&GetAttributesRequest { id: id()?, names })
        }
        Operation::AddAttribute | Operation::ModifyAttribute => {
            payload.allow(&[tag::UNIQUE_IDENTIFIER, tag::ATTRIBUTE])?;
            encode(&ObjectAttribute {
                id: id()?,
                attribute: attribute::read(payload.required(tag::ATTRIBUTE)?)?,
            })
        }
        Operation::DeleteAttribute => {
            payload.allow(&[
                tag::UNIQUE_IDENTIFIER,
                tag::ATTRIBUTE_NAME,
                tag::ATTRIBUTE_INDEX,
            ])?;
            encode(&DeleteAttributeRequest {
                id: id()?,
                name: payload.required::<&str>(tag::ATTRIBUTE_NAME)?.into(),
                index: payload.optional(tag::ATTRIBUTE_INDEX)?.map(Count),
            })
        }
        Operation::GetAttributeList | Operation::Activate | Operation::Destroy => {
            payload.allow(&[tag::UNIQUE_IDENTIFIER])?;
            encode(&ObjectRequest { id: id()? })
        }
        Operation::Revoke => encode(&read_revoke(id()?, payload)?),
        Operation::Encrypt | Operation::Decrypt => encode(&cipher::read(id()?, payload)?),
    })
}

/// Writes the response payload for the JSON `output`, and updates the ID Placeholder.
pub(crate) fn write(
    out: &mut Writer,
    operation: Operation,
    request: Structure<'_>,
    output: &[u8],
    placeholder: &mut Option<UniqueIdentifier>,
) -> Result<(), Failure> {
    let version = out.version();
    match operation {
        Operation::Create | Operation::Register => {
            let ObjectResponse { id } = decode(output)?;
            if operation == Operation::Create {
                out.enumeration(tag::OBJECT_TYPE, request.required(tag::OBJECT_TYPE)?);
            }
            out.text(tag::UNIQUE_IDENTIFIER, id.as_str());
            *placeholder = Some(id);
        }
        Operation::CreateKeyPair => {
            let CreateKeyPairResponse { private, public } = decode(output)?;
            out.text(tag::PRIVATE_KEY_UNIQUE_IDENTIFIER, private.as_str());
            out.text(tag::PUBLIC_KEY_UNIQUE_IDENTIFIER, public.as_str());
            *placeholder = Some(private);
        }
        Operation::Locate => {
            let LocateResponse { located_items, ids } = decode(output)?;
            if let Some(Count(count)) = located_items {
                out.integer(tag::LOCATED_ITEMS, count);
            }
            for id in &ids.0 {
                out.text(tag::UNIQUE_IDENTIFIER, id.as_str());
            }
            // §4.9: a single result sets the placeholder, even if Maximum Items hid other matches.
            *placeholder = ids.0.first().filter(|_| ids.0.len() == 1).cloned();
        }
        Operation::Get => {
            let GetResponse { id, object } = decode(output)?;
            object::write(out, id.as_str(), &object)?;
        }
        Operation::GetAttributes => {
            let GetAttributesResponse { id, attributes } = decode(output)?;
            out.text(tag::UNIQUE_IDENTIFIER, id.as_str());
            let named: Vec<&str> = request.repeated(tag::ATTRIBUTE_NAME)?;
            for attribute in &attributes.0 {
                if is_shown(version, attribute.name.as_str(), &named) {
                    attribute::write(out, attribute);
                }
            }
        }
        Operation::GetAttributeList => {
            let GetAttributeListResponse { id, names } = decode(output)?;
            out.text(tag::UNIQUE_IDENTIFIER, id.as_str());
            for name in &names.0 {
                if is_shown(version, name.as_str(), &[]) {
                    out.text(tag::ATTRIBUTE_NAME, name.as_str());
                }
            }
        }
        Operation::AddAttribute | Operation::ModifyAttribute | Operation::DeleteAttribute => {
            let ObjectAttribute { id, attribute } = decode(output)?;
            out.text(tag::UNIQUE_IDENTIFIER, id.as_str());
            attribute::write(out, &attribute);
        }
        Operation::Activate | Operation::Revoke | Operation::Destroy => {
            let ObjectResponse { id } = decode(output)?;
            out.text(tag::UNIQUE_IDENTIFIER, id.as_str());
        }
        Operation::Encrypt | Operation::Decrypt => cipher::write(out, decode(output)?),
    }
    Ok(())
}

/// PyKMIP fails on the Digest of KMIP 1.0, so only a client that has `named` it gets it.
fn is_shown(version: Version, attribute: &str, named: &[&str]) -> bool {
    match (version, attribute) {
        (Version::V1_0, "Digest") => named.contains(&attribute),
        _ => version.has_attribute(attribute),
    }
}

fn read_id(
    payload: Structure<'_>,
    placeholder: Option<&UniqueIdentifier>,
) -> Result<UniqueIdentifier, Failure> {
    let id: Option<&str> = payload.optional(tag::UNIQUE_IDENTIFIER)?;
    id.map(Into::into)
        .or_else(|| placeholder.cloned())
        .ok_or_else(|| {
            Reason::ITEM_NOT_FOUND
                .because("Unique Identifier is missing, and no earlier item selected one object")
        })
}

fn read_key_pair(payload: Structure<'_>) -> Result<CreateKeyPairRequest, Failure> {
    let templates = [
        tag::COMMON_TEMPLATE_ATTRIBUTE,
        tag::PRIVATE_KEY_TEMPLATE_ATTRIBUTE,
        tag::PUBLIC_KEY_TEMPLATE_ATTRIBUTE,
    ];
    payload.allow(&templates)?;
    let [common, private, public] =
        templates.map(|template| attribute::read_with_template(payload, template));
    Ok(CreateKeyPairRequest {
        common: common?,
        private: private?,
        public: public?,
    })
}

fn read_locate(payload: Structure<'_>) -> Result<LocateRequest, Failure> {
    // FortiGate wraps the attributes in a Template-Attribute.
    payload.allow(&[
        tag::MAXIMUM_ITEMS,
        tag::OFFSET_ITEMS,
        tag::STORAGE_STATUS_MASK,
        tag::ATTRIBUTE,
        tag::TEMPLATE_ATTRIBUTE,
    ])?;
    Ok(LocateRequest {
        maximum_items: payload.optional(tag::MAXIMUM_ITEMS)?.map(Count),
        offset_items: payload.optional(tag::OFFSET_ITEMS)?.map(Count),
        storage_status_mask: payload.optional(tag::STORAGE_STATUS_MASK)?.map(Count),
        attributes: attribute::read_all(payload)?,
    })
}

fn read_revoke(id: UniqueIdentifier, payload: Structure<'_>) -> Result<RevokeRequest, Failure> {
    payload.allow(&[
        tag::UNIQUE_IDENTIFIER,
        tag::REVOCATION_REASON,
        tag::COMPROMISE_OCCURRENCE_DATE,
    ])?;
    let reason: Structure<'_> = payload.required(tag::REVOCATION_REASON)?;
    reason.allow(&[tag::REVOCATION_REASON_CODE, tag::REVOCATION_MESSAGE])?;
    Ok(RevokeRequest {
        id,
        reason_code: reason.required(tag::REVOCATION_REASON_CODE)?,
        message: reason
            .optional::<&str>(tag::REVOCATION_MESSAGE)?
            .map(Into::into),
        compromise_occurrence_date: payload.optional(tag::COMPROMISE_OCCURRENCE_DATE)?,
    })
}

fn decode<S: Shape>(output: &[u8]) -> Result<S, Failure> {
    shape::decode(output).map_err(|_| {
        Reason::GENERAL_FAILURE
            .because("the gateway cannot read the server's response; run the same version of both")
    })
}
