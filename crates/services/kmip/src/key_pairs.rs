//! Create Key Pair. The key process generates the pair, and one commit stores both halves.

use strongroom_aws::kmip::KmipException::{FeatureNotSupported, InvalidField};
use strongroom_aws::kmip::{
    AttributeList, CreateKeyPairRequest, CreateKeyPairResponse, Scalar, Value,
};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};

use crate::attributes::{check_limits, enumeration, is_multiple};
use crate::authorization::{note_names, space_target};
use crate::creation::{draft, insertion, required};
use crate::queries::{self, SPACE_LOCK};
use crate::records::ObjectRecord;
use crate::standard::{
    ALGORITHM_RSA, FORMAT_PKCS_8, FORMAT_X_509, LINK_PRIVATE_KEY, LINK_PUBLIC_KEY,
    TYPE_PRIVATE_KEY, TYPE_PUBLIC_KEY, name, tag,
};
use crate::{material, spaces};

/// KMIP 1.4 §4.2.
pub(crate) struct CreateKeyPair;

impl Operation for CreateKeyPair {
    type Input = CreateKeyPairRequest;
    type Output = CreateKeyPairResponse;

    fn targets(_: &CreateKeyPairRequest) -> Vec<Target<'_>> {
        vec![space_target()]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<CreateKeyPairResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let attributes = merge(&input.common, &input.private);
        let mut private = draft(call, TYPE_PRIVATE_KEY, &attributes).await?;
        let attributes = merge(&input.common, &input.public);
        let mut public = draft(call, TYPE_PUBLIC_KEY, &attributes).await?;
        note_names(call, private.names().chain(public.names()));
        let spec = key_pair_spec(&private, &public)?;
        complete(&mut private, FORMAT_PKCS_8, LINK_PUBLIC_KEY, &public.id)?;
        complete(&mut public, FORMAT_X_509, LINK_PRIVATE_KEY, &private.id)?;

        let _guard = call.core.locks.read(SPACE_LOCK, &private.space).await;
        let key = spaces::key_for_new_objects(call, &private.space)?;
        let public_key = material::generate_private(call, &mut private, &key, spec).await?;
        material::import(call, &mut public, &private.key_arn, &public_key).await?;
        let changes = insertion(call, &private)?;
        let changes = queries::add_put(changes, &call.core.records, None, &public)?;
        call.note_additional("publicKeyArn", public.arn().as_str().into());
        request.commit(changes).await?;
        Ok(CreateKeyPairResponse {
            private: private.id.into(),
            public: public.id.into(),
        })
    }
}

/// The attributes of one half replace the common ones, unless an object can have several instances.
fn merge(common: &AttributeList, own: &AttributeList) -> AttributeList {
    let inherited = common.0.iter().filter(|attribute| {
        is_multiple(attribute) || !own.0.iter().any(|other| other.name == attribute.name)
    });
    AttributeList(own.0.iter().chain(inherited).cloned().collect())
}

/// Checks that the halves agree, and returns their KeyPairSpec in KMS.
fn key_pair_spec(private: &ObjectRecord, public: &ObjectRecord) -> Result<&'static str, Failure> {
    if private
        .names()
        .any(|own| public.names().any(|other| other == own))
    {
        let message = "The private and the public key need different names.";
        return Err(refuse_with(InvalidField, message));
    }
    for name in [name::ALGORITHM, name::LENGTH] {
        if required(private, name)? != required(public, name)? {
            let message = format!("The private and the public key need the same {name:?}.");
            return Err(refuse_with(InvalidField, message));
        }
    }
    if required(private, name::ALGORITHM)? != ALGORITHM_RSA {
        let message = "Only RSA key pairs can be created. Register other keys.";
        return Err(refuse_with(FeatureNotSupported, message));
    }
    match required(private, name::LENGTH)? {
        2048 => Ok("RSA_2048"),
        3072 => Ok("RSA_3072"),
        4096 => Ok("RSA_4096"),
        _ => Err(refuse_with(
            InvalidField,
            "An RSA key has 2048, 3072 or 4096 bits.",
        )),
    }
}

/// Gives one half its format, its date and the link to the `other` half.
fn complete(
    object: &mut ObjectRecord,
    format: i64,
    link_type: u32,
    other: &str,
) -> Result<(), Failure> {
    object.format = enumeration(format)?;
    if object.number(name::ORIGINAL_CREATION_DATE).is_none() {
        let created = required(object, name::INITIAL_DATE)?;
        object.set(name::ORIGINAL_CREATION_DATE, Scalar::DateTime(created));
    }
    let link = Value::Structure(vec![
        (tag::LINK_TYPE, Scalar::Enumeration(link_type)),
        (tag::LINKED_OBJECT, Scalar::Text(other.to_owned())),
    ]);
    object.attributes.push((name::LINK.to_owned(), link));
    check_limits(object)
}
