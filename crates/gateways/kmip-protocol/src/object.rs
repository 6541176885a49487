//! Managed objects (§2.2), and key blocks (§2.1.3).

use strongroom_aws::kmip::{
    Count, Enumeration, ManagedObject, Material, NO_FORMAT, RegisterRequest,
};

use crate::attribute;
use crate::failure::{Failure, Reason};
use crate::tag::{self, Tag};
use crate::ttlv::{FromItem, Item, Structure, Writer};

/// §9.1.3.2.12: each supported Object Type, with the tag of its structure.
pub(crate) const TYPES: [(u32, Tag); 6] = [
    (1, tag::CERTIFICATE),
    (2, tag::SYMMETRIC_KEY),
    (3, tag::PUBLIC_KEY),
    (4, tag::PRIVATE_KEY),
    (7, tag::SECRET_DATA),
    (8, tag::OPAQUE_OBJECT),
];

/// §9.1.3.2.3: the Key Format Type whose material is a structure.
const TRANSPARENT_SYMMETRIC_KEY: Enumeration = Enumeration(7);

impl<'m> FromItem<'m> for Enumeration {
    fn from_item(item: Item<'m>) -> Option<Self> {
        u32::from_item(item).map(i64::from).map(Self)
    }
}

/// Reads the payload of Register.
pub(crate) fn read(payload: Structure<'_>) -> Result<RegisterRequest, Failure> {
    let object_type = payload.required(tag::OBJECT_TYPE)?;
    let object_tag = tag_of(object_type)?;
    payload.allow(&[tag::OBJECT_TYPE, tag::TEMPLATE_ATTRIBUTE, object_tag])?;
    let object: Structure<'_> = payload.required(object_tag)?;
    if let Some(fields) = plain_fields(object_tag) {
        return Ok(RegisterRequest {
            object: read_plain(object_type, object, fields)?,
            attributes: attribute::read_all(payload)?,
        });
    }
    object.allow(&[tag::SECRET_DATA_TYPE, tag::KEY_BLOCK])?;
    let block: Structure<'_> = object.required(tag::KEY_BLOCK)?;
    // Compression applies only to EC keys, but libkmip also sends it for AES keys.
    block.allow(&[
        tag::KEY_FORMAT_TYPE,
        tag::KEY_COMPRESSION_TYPE,
        tag::KEY_VALUE,
        tag::CRYPTOGRAPHIC_ALGORITHM,
        tag::CRYPTOGRAPHIC_LENGTH,
    ])?;
    let value: Structure<'_> = block.required(tag::KEY_VALUE)?;
    value.allow(&[tag::KEY_MATERIAL, tag::ATTRIBUTE])?;
    let key_format_type: Enumeration = block.required(tag::KEY_FORMAT_TYPE)?;
    let material: &[u8] = if key_format_type == TRANSPARENT_SYMMETRIC_KEY {
        let material: Structure<'_> = value.required(tag::KEY_MATERIAL)?;
        material.allow(&[tag::KEY])?;
        material.required(tag::KEY)?
    } else {
        value.required(tag::KEY_MATERIAL)?
    };
    let mut attributes = attribute::read_all(payload)?;
    let mut embedded = attribute::read_all(value)?.0;
    embedded.retain(|attribute| !attributes.0.contains(attribute));
    attributes.0.append(&mut embedded);
    let object = ManagedObject {
        object_type,
        secret_data_type: object.optional(tag::SECRET_DATA_TYPE)?,
        key_format_type,
        material: Material(material.to_vec().into()),
        algorithm: block.optional(tag::CRYPTOGRAPHIC_ALGORITHM)?,
        length: block.optional(tag::CRYPTOGRAPHIC_LENGTH)?.map(Count),
    };
    Ok(RegisterRequest { object, attributes })
}

/// Returns the tags of the kind and the value of an object that has no key block.
fn plain_fields(object_tag: Tag) -> Option<[Tag; 2]> {
    match object_tag {
        tag::CERTIFICATE => Some([tag::CERTIFICATE_TYPE, tag::CERTIFICATE_VALUE]),
        tag::OPAQUE_OBJECT => Some([tag::OPAQUE_DATA_TYPE, tag::OPAQUE_DATA_VALUE]),
        _ => None,
    }
}

fn read_plain(
    object_type: Enumeration,
    object: Structure<'_>,
    [kind_tag, value_tag]: [Tag; 2],
) -> Result<ManagedObject, Failure> {
    object.allow(&[kind_tag, value_tag])?;
    let value: &[u8] = object.required(value_tag)?;
    Ok(ManagedObject {
        object_type,
        secret_data_type: Some(object.required(kind_tag)?),
        key_format_type: NO_FORMAT,
        material: Material(value.to_vec().into()),
        algorithm: None,
        length: None,
    })
}

/// Writes the response payload of Get. Key Value has no attributes, which some clients reject.
pub(crate) fn write(out: &mut Writer, id: &str, object: &ManagedObject) -> Result<(), Failure> {
    let secret_data_type = object.secret_data_type.map(number).transpose()?;
    let algorithm = object.algorithm.map(number).transpose()?;
    let format = number(object.key_format_type)?;
    let material = object.material.0.expose();
    out.enumeration(tag::OBJECT_TYPE, number(object.object_type)?);
    out.text(tag::UNIQUE_IDENTIFIER, id);
    let object_tag = tag_of(object.object_type)?;
    out.structure(object_tag, |out| {
        if let (Some([kind_tag, value_tag]), Some(kind)) =
            (plain_fields(object_tag), secret_data_type)
        {
            out.enumeration(kind_tag, kind);
            return out.bytes(value_tag, material);
        }
        if let Some(kind) = secret_data_type {
            out.enumeration(tag::SECRET_DATA_TYPE, kind);
        }
        out.structure(tag::KEY_BLOCK, |out| {
            out.enumeration(tag::KEY_FORMAT_TYPE, format);
            out.structure(tag::KEY_VALUE, |out| {
                if object.key_format_type == TRANSPARENT_SYMMETRIC_KEY {
                    out.structure(tag::KEY_MATERIAL, |out| out.bytes(tag::KEY, material));
                } else {
                    out.bytes(tag::KEY_MATERIAL, material);
                }
            });
            if let Some(algorithm) = algorithm {
                out.enumeration(tag::CRYPTOGRAPHIC_ALGORITHM, algorithm);
            }
            if let Some(Count(length)) = object.length {
                out.integer(tag::CRYPTOGRAPHIC_LENGTH, length);
            }
        });
    });
    Ok(())
}

fn tag_of(object_type: Enumeration) -> Result<Tag, Failure> {
    let wanted = number(object_type)?;
    let found = TYPES.into_iter().find(|(known, _)| *known == wanted);
    found.map(|(_, object_tag)| object_tag).ok_or_else(|| {
        Reason::FEATURE_NOT_SUPPORTED.because(
            "Object Type must be Certificate, Symmetric Key, Public Key, Private Key, Secret Data or Opaque Object",
        )
    })
}

fn number(value: Enumeration) -> Result<u32, Failure> {
    u32::try_from(value.0)
        .map_err(|_| Reason::GENERAL_FAILURE.because("the object has an invalid enumeration"))
}
