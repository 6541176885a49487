//! The payloads of Encrypt (§4.29) and Decrypt (§4.30).

use strongroom_aws::kmip::{
    AssociatedData, CipherRequest, CipherResponse, Count, CryptographicParameters, Data, Flag,
    ShortBytes, UniqueIdentifier,
};

use crate::failure::{Failure, Reason};
use crate::tag;
use crate::ttlv::{Structure, Writer};

pub(crate) fn read(id: UniqueIdentifier, payload: Structure<'_>) -> Result<CipherRequest, Failure> {
    payload.allow(&[
        tag::UNIQUE_IDENTIFIER,
        tag::CRYPTOGRAPHIC_PARAMETERS,
        tag::DATA,
        tag::IV_COUNTER_NONCE,
        tag::INIT_INDICATOR,
        tag::FINAL_INDICATOR,
        tag::AUTHENTICATED_ENCRYPTION_ADDITIONAL_DATA,
        tag::AUTHENTICATED_ENCRYPTION_TAG,
    ])?;
    let is_set = |tag| payload.optional(tag).map(|flag| flag == Some(true));
    if is_set(tag::INIT_INDICATOR)? != is_set(tag::FINAL_INDICATOR)? {
        return Err(Reason::FEATURE_NOT_SUPPORTED
            .because("streaming is not supported; send all data in one request"));
    }
    let bytes = |tag| {
        payload
            .optional::<&[u8]>(tag)
            .map(|bytes| bytes.map(<[u8]>::to_vec))
    };
    Ok(CipherRequest {
        id,
        parameters: payload
            .optional(tag::CRYPTOGRAPHIC_PARAMETERS)?
            .map(read_parameters)
            .transpose()?,
        data: Data(payload.required::<&[u8]>(tag::DATA)?.to_vec().into()),
        iv: bytes(tag::IV_COUNTER_NONCE)?.map(ShortBytes),
        associated_data: bytes(tag::AUTHENTICATED_ENCRYPTION_ADDITIONAL_DATA)?.map(AssociatedData),
        tag: bytes(tag::AUTHENTICATED_ENCRYPTION_TAG)?.map(ShortBytes),
    })
}

pub(crate) fn write(out: &mut Writer, mut response: CipherResponse) {
    // Before 1.4, the authentication tag follows the ciphertext.
    let has_field = out.version().has_tag(tag::AUTHENTICATED_ENCRYPTION_TAG);
    if let Some(ShortBytes(suffix)) = response.tag.take_if(|_| !has_field) {
        response.data.0.expose_mut().extend(suffix);
    }
    out.text(tag::UNIQUE_IDENTIFIER, response.id.as_str());
    out.bytes(tag::DATA, response.data.0.expose());
    if let Some(ShortBytes(iv)) = &response.iv {
        out.bytes(tag::IV_COUNTER_NONCE, iv);
    }
    if let Some(ShortBytes(value)) = &response.tag {
        out.bytes(tag::AUTHENTICATED_ENCRYPTION_TAG, value);
    }
}

fn read_parameters(parameters: Structure<'_>) -> Result<CryptographicParameters, Failure> {
    parameters.allow(&[
        tag::BLOCK_CIPHER_MODE,
        tag::PADDING_METHOD,
        tag::CRYPTOGRAPHIC_ALGORITHM,
        tag::RANDOM_IV,
        tag::IV_LENGTH,
        tag::TAG_LENGTH,
        // These have no effect on AES.
        tag::HASHING_ALGORITHM,
        tag::KEY_ROLE_TYPE,
        tag::DIGITAL_SIGNATURE_ALGORITHM,
    ])?;
    Ok(CryptographicParameters {
        block_cipher_mode: parameters.optional(tag::BLOCK_CIPHER_MODE)?,
        padding_method: parameters.optional(tag::PADDING_METHOD)?,
        algorithm: parameters.optional(tag::CRYPTOGRAPHIC_ALGORITHM)?,
        random_iv: parameters.optional(tag::RANDOM_IV)?.map(Flag),
        iv_length: parameters.optional(tag::IV_LENGTH)?.map(Count),
        tag_length: parameters.optional(tag::TAG_LENGTH)?.map(Count),
    })
}
