//! Attributes (§2.1.1) and Template-Attribute structures (§2.1.8).

use strongroom_aws::kmip::{Attribute, AttributeList, Count, Value};

use crate::failure::Failure;
use crate::tag::{self, Tag};
use crate::ttlv::{FromItem, Item, Structure, Writer};
use crate::version::Version;

/// Returns the attributes of `parent`, and those of its Template-Attribute.
pub(crate) fn read_all(parent: Structure<'_>) -> Result<AttributeList, Failure> {
    read_with_template(parent, tag::TEMPLATE_ATTRIBUTE)
}

/// Like [`read_all`], for a Template-Attribute with another tag.
pub(crate) fn read_with_template(
    parent: Structure<'_>,
    template: Tag,
) -> Result<AttributeList, Failure> {
    let mut attributes: Vec<Structure<'_>> = parent.repeated(tag::ATTRIBUTE)?;
    if let Some(template) = parent.optional::<Structure<'_>>(template)? {
        template.allow(&[tag::ATTRIBUTE])?;
        attributes.append(&mut template.repeated(tag::ATTRIBUTE)?);
    }
    attributes
        .into_iter()
        .map(read)
        .collect::<Result<_, _>>()
        .map(AttributeList)
}

pub(crate) fn read(attribute: Structure<'_>) -> Result<Attribute, Failure> {
    attribute.allow(&[
        tag::ATTRIBUTE_NAME,
        tag::ATTRIBUTE_INDEX,
        tag::ATTRIBUTE_VALUE,
    ])?;
    let item: Item<'_> = attribute.required(tag::ATTRIBUTE_VALUE)?;
    let value = match Structure::from_item(item) {
        Some(structure) => {
            let fields = structure
                .fields()
                .map(|field| Ok((field.tag.0, field.value()?)));
            Value::Structure(fields.collect::<Result<_, Failure>>()?)
        }
        None => Value::Scalar(item.value()?),
    };
    Ok(Attribute {
        name: attribute.required::<&str>(tag::ATTRIBUTE_NAME)?.into(),
        index: attribute.optional(tag::ATTRIBUTE_INDEX)?.map(Count),
        value,
    })
}

pub(crate) fn write(out: &mut Writer, attribute: &Attribute) {
    let name = attribute.name.as_str();
    out.structure(tag::ATTRIBUTE, |out| {
        out.text(tag::ATTRIBUTE_NAME, name);
        if let Some(Count(index @ 1..)) = attribute.index {
            out.integer(tag::ATTRIBUTE_INDEX, index);
        }
        match &attribute.value {
            Value::Scalar(value) => out.scalar(tag::ATTRIBUTE_VALUE, value),
            Value::Structure(fields) => out.structure(tag::ATTRIBUTE_VALUE, |out| {
                for (field, value) in fields {
                    if has_field(out.version(), name, Tag(*field)) {
                        out.scalar(Tag(*field), value);
                    }
                }
            }),
        }
    });
}

/// Covers the fields that a version added to an attribute under an existing tag.
fn has_field(version: Version, attribute: &str, field: Tag) -> bool {
    match (attribute, field) {
        ("Digest", tag::KEY_FORMAT_TYPE) => version >= Version::V1_1,
        (
            "Cryptographic Parameters",
            tag::CRYPTOGRAPHIC_ALGORITHM | tag::DIGITAL_SIGNATURE_ALGORITHM,
        ) => version >= Version::V1_2,
        _ => true,
    }
}
