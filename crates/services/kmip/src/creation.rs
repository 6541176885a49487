//! Create and Register.

use strongroom_aws::kmip::KmipException::{
    FeatureNotSupported, GeneralFailure, InvalidField, MissingData,
};
use strongroom_aws::kmip::{
    AttributeList, CreateRequest, ManagedObject, ObjectResponse, RegisterRequest, Scalar,
};
use strongroom_base::id::uuid;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with, skip_damage};
use strongroom_core::restriction::Activity;
use strongroom_core::storage::repository::Changes;
use strongroom_crypto::certificate::Certificate;

use crate::attributes::{check_limits, enumeration, initialize};
use crate::authorization::{note_names, space_target};
use crate::index::SpaceIndex;
use crate::queries::SPACE_LOCK;
use crate::records::{ObjectRecord, State, name_value};
use crate::standard::{
    ALGORITHM_AES, CERTIFICATE_X_509, FORMAT_RAW, TYPE_CERTIFICATE, TYPE_OPAQUE_OBJECT,
    TYPE_PRIVATE_KEY, TYPE_PUBLIC_KEY, TYPE_SECRET_DATA, TYPE_SYMMETRIC_KEY, USAGE_DECRYPT,
    USAGE_ENCRYPT, name,
};
use crate::{clients, encodings, lifecycle, material, protection, queries, retrieval, spaces};

/// The most objects in a space. Concurrent calls can exceed it slightly.
pub(crate) const OBJECTS_MAX: usize = 200_000;
/// The names that PyKMIP sends for objects that its caller has not named.
const DEFAULT_NAMES: [&str; 6] = [
    "Opaque Object",
    "Private Key",
    "Public Key",
    "Secret Data",
    "Symmetric Key",
    "X.509 Certificate",
];

/// KMIP 1.4 §4.1.
pub(crate) struct Create;

impl Operation for Create {
    type Input = CreateRequest;
    type Output = ObjectResponse;

    fn targets(_: &CreateRequest) -> Vec<Target<'_>> {
        vec![space_target()]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ObjectResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let mut object = draft(call, input.object_type.0, &input.attributes).await?;
        if input.object_type.0 != TYPE_SYMMETRIC_KEY
            || required(&object, name::ALGORITHM)? != ALGORITHM_AES
        {
            return Err(refuse_with(
                FeatureNotSupported,
                "Only AES keys can be created.",
            ));
        }
        required(&object, name::LENGTH)?;
        let bytes = object
            .aes_length()
            .ok_or_else(|| refuse_with(InvalidField, "An AES key has 128, 192 or 256 bits."))?;
        let _guard = call.core.locks.read(SPACE_LOCK, &object.space).await;
        let key = spaces::key_for_new_objects(call, &object.space)?;
        material::generate(call, &mut object, &key, bytes).await?;
        request.commit(insertion(call, &object)?).await?;
        Ok(ObjectResponse {
            id: object.id.into(),
        })
    }
}

/// KMIP 1.4 §4.3.
pub(crate) struct Register;

impl Operation for Register {
    type Input = RegisterRequest;
    type Output = ObjectResponse;

    fn targets(_: &RegisterRequest) -> Vec<Target<'_>> {
        vec![space_target()]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ObjectResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let mut object = draft(call, input.object.object_type.0, &input.attributes).await?;
        apply_key_block(&mut object, &input.object)?;
        let _guard = call.core.locks.read(SPACE_LOCK, &object.space).await;
        let key = spaces::key_for_new_objects(call, &object.space)?;
        material::import(call, &mut object, &key, input.object.material.0.expose()).await?;
        let changes = match insertion(call, &object) {
            // Barbican never names its objects, so all of one type arrive with the same name.
            Err(Failure::Refused(_)) if has_only_default_name(&object) => {
                object.remove(name::NAME);
                insertion(call, &object)?
            }
            changes => changes?,
        };
        request.commit(changes).await?;
        Ok(ObjectResponse {
            id: object.id.into(),
        })
    }
}

/// Returns a new object without material.
pub(crate) async fn draft(
    call: &Call<'_>,
    object_type: i64,
    attributes: &AttributeList,
) -> Result<ObjectRecord, Failure> {
    let (records, now) = (&call.core.records, call.core.env.clock.now());
    let space = clients::space(call)?;
    records.check(Activity::AddMaterial)?;
    let count = skip_damage(records.view::<SpaceIndex>(&space).await)?.map(|index| index.count());
    if count.is_some_and(|count| count >= OBJECTS_MAX) {
        let message =
            format!("The space has {OBJECTS_MAX} objects. Destroyed ones count for 30 days.");
        return Err(refuse_with(GeneralFailure, message));
    }
    let mut object = ObjectRecord {
        space,
        id: uuid(&*call.core.env.random),
        created: now.into(),
        key_arn: String::new(),
        ciphertext: Vec::new(),
        format: enumeration(FORMAT_RAW)?,
        secret_data_type: None,
        state: State::PreActive,
        attributes: Vec::new(),
        deletion: None,
    };
    object.set(
        name::OBJECT_TYPE,
        Scalar::Enumeration(enumeration(object_type)?),
    );
    object.set(name::INITIAL_DATE, Scalar::DateTime(now.seconds()));
    for attribute in &attributes.0 {
        match (attribute.name.as_str(), name_value(&attribute.value)) {
            // MySQL sends this field of Locate as an attribute, and Percona's libkmip always sends
            // a Name, even for a key that has none.
            (name::STORAGE_STATUS_MASK, _) | (name::NAME, Some("")) => {}
            (name, _) => initialize(&mut object, name, attribute.value.clone())?,
        }
    }
    if object_type == TYPE_SYMMETRIC_KEY && object.number(name::USAGE_MASK).is_none() {
        object.set(
            name::USAGE_MASK,
            Scalar::Integer(USAGE_ENCRYPT | USAGE_DECRYPT),
        );
    }
    lifecycle::stamp(&mut object, now);
    check_limits(&object)?;
    protection::record_origin(&mut object);
    note_names(call, object.names());
    Ok(object)
}

fn has_only_default_name(object: &ObjectRecord) -> bool {
    object.names().count() == 1 && object.names().all(|name| DEFAULT_NAMES.contains(&name))
}

fn apply_key_block(object: &mut ObjectRecord, block: &ManagedObject) -> Result<(), Failure> {
    if let Some(algorithm) = block.algorithm {
        let algorithm = Scalar::Enumeration(enumeration(algorithm.0)?);
        initialize(object, name::ALGORITHM, algorithm.into())?;
    }
    if let Some(length) = block.length {
        initialize(object, name::LENGTH, Scalar::Integer(length.0).into())?;
    }
    match (block.object_type.0, block.secret_data_type) {
        (TYPE_SYMMETRIC_KEY | TYPE_PUBLIC_KEY | TYPE_PRIVATE_KEY, _) => {
            required(object, name::ALGORITHM)?;
            // Rook registers a passphrase as an AES key, so only Encrypt and Decrypt check more.
            if required(object, name::LENGTH)? <= 0 {
                let message = "The length of a key must be positive.";
                return Err(refuse_with(InvalidField, message));
            }
        }
        (TYPE_SECRET_DATA | TYPE_OPAQUE_OBJECT, Some(kind)) => {
            object.secret_data_type = Some(enumeration(kind.0)?);
        }
        (TYPE_CERTIFICATE, Some(kind)) if kind.0 == CERTIFICATE_X_509 => {
            let kind = enumeration(kind.0)?;
            let length = i32::try_from(block.material.0.expose().len()).unwrap_or(i32::MAX);
            object.secret_data_type = Some(kind);
            initialize(
                object,
                name::CERTIFICATE_TYPE,
                Scalar::Enumeration(kind).into(),
            )?;
            initialize(
                object,
                name::CERTIFICATE_LENGTH,
                Scalar::Integer(length).into(),
            )?;
        }
        (TYPE_SECRET_DATA, None) => {
            return Err(refuse_with(
                MissingData,
                "The request lacks the Secret Data Type.",
            ));
        }
        _ => {
            let message =
                "Only keys, X.509 certificates, secret data and opaque objects can be registered.";
            return Err(refuse_with(FeatureNotSupported, message));
        }
    }
    retrieval::require_format(object, block.key_format_type.0)?;
    object.format = enumeration(block.key_format_type.0)?;
    let value = block.material.0.expose();
    let checked = match block.object_type.0 {
        TYPE_CERTIFICATE => Certificate::read(value).map(drop),
        kind @ (TYPE_PUBLIC_KEY | TYPE_PRIVATE_KEY) => {
            encodings::check(kind, block.key_format_type.0, value)
        }
        _ => Ok(()),
    };
    checked.map_err(|_| {
        let message =
            "The value is not an object of this type and format. Send it in DER, not PEM.";
        refuse_with(InvalidField, message)
    })
}

pub(crate) fn required(object: &ObjectRecord, name: &str) -> Result<i64, Failure> {
    object
        .number(name)
        .ok_or_else(|| refuse_with(InvalidField, format!("A key needs the attribute {name:?}.")))
}

pub(crate) fn insertion(call: &Call<'_>, object: &ObjectRecord) -> Result<Changes, Failure> {
    let changes = queries::put(&call.core.records, None, object)?;
    call.note_resource(object.arn());
    Ok(changes.with_key_material())
}
