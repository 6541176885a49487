//! The attribute Digest (KMIP 1.4 §3.17). It is computed for each request, so nothing that derives
//! from the material is stored outside the protection of its KMS key.

use strongroom_aws::kmip::{Attribute, Scalar, Value};
use strongroom_core::access::authorize::require_on_arn;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;

use crate::attributes::enumeration;
use crate::material;
use crate::records::ObjectRecord;
use crate::retrieval::require_extractable;
use crate::standard::{FORMAT_OPAQUE, FORMAT_RAW, HASH_SHA_256, name, tag};

pub(crate) async fn attribute(
    call: &Call<'_>,
    object: &ObjectRecord,
) -> Result<Attribute, Failure> {
    // A password can be guessed from its digest, and some clients register one as an AES key.
    require_on_arn(call, "kmip:Get", &object.arn())?;
    require_extractable(object)?;
    let digest = material::digest(call, object).await?;
    let format = enumeration(match i64::from(object.format) {
        FORMAT_OPAQUE => FORMAT_OPAQUE,
        format if object.is_asymmetric_key() => format,
        _ => FORMAT_RAW,
    })?;
    Ok(Attribute {
        name: name::DIGEST.into(),
        index: None,
        value: Value::Structure(vec![
            (tag::HASHING_ALGORITHM, Scalar::Enumeration(HASH_SHA_256)),
            (tag::DIGEST_VALUE, Scalar::Bytes(digest)),
            (tag::KEY_FORMAT_TYPE, Scalar::Enumeration(format)),
        ]),
    })
}
