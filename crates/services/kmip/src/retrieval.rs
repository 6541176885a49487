//! Get, the only operation that reveals material.

use strongroom_aws::kmip::KmipException::{KeyFormatTypeNotSupported, NotExtractable, Sensitive};
use strongroom_aws::kmip::{
    Count, Enumeration, GetRequest, GetResponse, ManagedObject, Material, NO_FORMAT,
};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};

use crate::authorization::{object_target, read};
use crate::records::ObjectRecord;
use crate::standard::{
    FORMAT_OPAQUE, FORMAT_RAW, FORMAT_TRANSPARENT_SYMMETRIC_KEY, FORMAT_X_509, TYPE_CERTIFICATE,
    TYPE_OPAQUE_OBJECT, TYPE_SYMMETRIC_KEY, name,
};
use crate::{encodings, material};

/// KMIP 1.4 §4.11. It works in every state: pg_tde never activates its keys.
pub(crate) struct Get;

impl Operation for Get {
    type Input = GetRequest;
    type Output = GetResponse;

    fn targets(input: &GetRequest) -> Vec<Target<'_>> {
        vec![object_target(input.id.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let object = read(call, &input.id)?;
        require_extractable(&object)?;
        let format = input
            .key_format_type
            .unwrap_or(Enumeration(object.format.into()));
        require_format(&object, format.0)?;
        let mut material = material::export(call, &object).await?;
        let stored = i64::from(object.format);
        if object.is_asymmetric_key() && format.0 != stored {
            material =
                encodings::convert(material.expose(), stored, format.0).ok_or_else(|| {
                    let message = "Only an RSA key can be returned in another format than its own.";
                    refuse_with(KeyFormatTypeNotSupported, message)
                })?;
        }
        let length = object
            .number(name::LENGTH)
            .and_then(|bits| i32::try_from(bits).ok());
        Ok(GetResponse {
            id: input.id.clone(),
            object: ManagedObject {
                object_type: Enumeration(object.object_type()),
                secret_data_type: object.secret_data_type.map(|kind| Enumeration(kind.into())),
                key_format_type: format,
                material: Material(material),
                algorithm: object.number(name::ALGORITHM).map(Enumeration),
                length: length.filter(|bits| *bits >= 0).map(Count),
            },
        })
    }
}

pub(crate) fn require_extractable(object: &ObjectRecord) -> Result<(), Failure> {
    if object.has_flag(name::EXTRACTABLE, false) {
        return Err(refuse_with(
            NotExtractable,
            "The object is not extractable.",
        ));
    }
    if object.has_flag(name::SENSITIVE, true) {
        let message = "A sensitive object is returned only wrapped, which is not supported.";
        return Err(refuse_with(Sensitive, message));
    }
    Ok(())
}

/// Except for public and private keys, all supported formats hold the same bytes.
pub(crate) fn require_format(object: &ObjectRecord, format: i64) -> Result<(), Failure> {
    if object.is_asymmetric_key() {
        let message = "Use PKCS#1 or X.509 for a public key, and PKCS#1, PKCS#8 or ECPrivateKey for a private key.";
        let outline = encodings::outline(object.object_type(), format);
        return outline
            .map(drop)
            .ok_or_else(|| refuse_with(KeyFormatTypeNotSupported, message));
    }
    match (format, object.object_type()) {
        (FORMAT_RAW | FORMAT_OPAQUE, _)
        | (FORMAT_X_509, TYPE_CERTIFICATE)
        | (FORMAT_TRANSPARENT_SYMMETRIC_KEY, TYPE_SYMMETRIC_KEY) => Ok(()),
        (_, TYPE_CERTIFICATE | TYPE_OPAQUE_OBJECT) if format == NO_FORMAT.0 => Ok(()),
        _ => Err(refuse_with(
            KeyFormatTypeNotSupported,
            "Use the Key Format Type Raw or Opaque.",
        )),
    }
}
