//! Encrypt and Decrypt with AES-CBC and AES-GCM, which run in the key process.

use strongroom_aws::kmip::KmipException::{
    CryptographicFailure, FeatureNotSupported, InvalidField, MissingData, PermissionDenied,
};
use strongroom_aws::kmip::{
    CipherRequest, CipherResponse, Count, CryptographicParameters, Data, Enumeration, Flag, Scalar,
    ShortBytes,
};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_key_protocol::command::{AesMessage, AesMode};

use crate::authorization::{object_target, read};
use crate::lifecycle::wrong_state;
use crate::material;
use crate::records::{ObjectRecord, State, field};
use crate::standard::{
    ALGORITHM_AES, MODE_CBC, MODE_GCM, PADDING_NONE, PADDING_PKCS5, TYPE_SYMMETRIC_KEY,
    USAGE_DECRYPT, USAGE_ENCRYPT, name, tag,
};

/// With the associated data, it fits one frame of the key process.
pub(crate) const PLAINTEXT_BYTES_MAX: usize = 32 << 10;
const BLOCK_BYTES: usize = 16;
const GCM_IV_BYTES: usize = 12;

/// KMIP 1.4 §4.29.
pub(crate) struct Encrypt;

impl Operation for Encrypt {
    type Input = CipherRequest;
    type Output = CipherResponse;

    fn targets(input: &CipherRequest) -> Vec<Target<'_>> {
        vec![object_target(input.id.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<CipherResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let object = usable_key(call, input, USAGE_ENCRYPT)?;
        let parameters = parameters(&object, input);
        let iv = match (&input.iv, parameters.random_iv) {
            (Some(_), Some(Flag(true))) => {
                return Err(refuse_with(
                    InvalidField,
                    "Send either an IV or Random IV, not both.",
                ));
            }
            (None, None | Some(Flag(true))) => Some(random_iv(call, &parameters)?),
            _ => None,
        };
        let message = message(
            &object,
            input,
            &parameters,
            iv.as_ref(),
            input.data.0.expose(),
            true,
        )?;
        let mut data = material::apply(call, &object, &message)
            .await?
            .ok_or(Cause::Reply("no ciphertext"))?;
        let end = data
            .expose()
            .len()
            .saturating_sub(message.tag_length.into());
        let tag =
            (message.mode == AesMode::Gcm).then(|| ShortBytes(data.expose_mut().split_off(end)));
        Ok(CipherResponse {
            id: input.id.clone(),
            data: Data(data),
            iv,
            tag,
        })
    }
}

/// KMIP 1.4 §4.30. Before 1.4, the tag of GCM is the end of the data.
pub(crate) struct Decrypt;

impl Operation for Decrypt {
    type Input = CipherRequest;
    type Output = CipherResponse;

    fn targets(input: &CipherRequest) -> Vec<Target<'_>> {
        vec![object_target(input.id.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<CipherResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let object = usable_key(call, input, USAGE_DECRYPT)?;
        let mut ciphertext = input.data.0.expose().clone();
        if let Some(tag) = &input.tag {
            ciphertext.extend(&tag.0);
        }
        let parameters = parameters(&object, input);
        let message = message(&object, input, &parameters, None, &ciphertext, false)?;
        let Some(data) = material::apply(call, &object, &message).await? else {
            let message = "The data does not decrypt with this key and these parameters.";
            return Err(refuse_with(CryptographicFailure, message));
        };
        Ok(CipherResponse {
            id: input.id.clone(),
            data: Data(data),
            iv: None,
            tag: None,
        })
    }
}

/// Returns the key of a request, if its state and attributes allow `usage`.
fn usable_key(call: &Call<'_>, input: &CipherRequest, usage: i32) -> Result<ObjectRecord, Failure> {
    let (object, now) = (read(call, &input.id)?, call.core.env.clock.now());
    if object.object_type() != TYPE_SYMMETRIC_KEY
        || object.number(name::ALGORITHM) != Some(ALGORITHM_AES)
    {
        return Err(refuse_with(
            PermissionDenied,
            "The object is not an AES key.",
        ));
    }
    let is_encrypting = usage == USAGE_ENCRYPT;
    match object.state_at(now) {
        State::PreActive => return Err(wrong_state(State::PreActive, "Activate it first.")),
        state if is_encrypting && state != State::Active => {
            return Err(wrong_state(state, "It can only decrypt."));
        }
        _ => {}
    }
    let has_passed = |name| object.number(name).map(|date| date <= now.seconds());
    let obstacle = if object.number(name::USAGE_MASK).unwrap_or(0) & i64::from(usage) == 0 {
        name::USAGE_MASK
    } else if is_encrypting && has_passed(name::PROTECT_STOP_DATE) == Some(true) {
        name::PROTECT_STOP_DATE
    } else if !is_encrypting && has_passed(name::PROCESS_START_DATE) == Some(false) {
        name::PROCESS_START_DATE
    } else {
        return Ok(object);
    };
    Err(refuse_with(
        PermissionDenied,
        format!("The key's {obstacle} forbids this operation."),
    ))
}

/// Returns the parameters of the request, or else the first ones of the key.
fn parameters(object: &ObjectRecord, input: &CipherRequest) -> CryptographicParameters {
    if let Some(parameters) = &input.parameters {
        return parameters.clone();
    }
    let stored = |tag| field(object.values(name::PARAMETERS).next()?, tag);
    let enumeration = |tag| match stored(tag)? {
        Scalar::Enumeration(number) => Some(Enumeration(i64::from(*number))),
        _ => None,
    };
    let count = |tag| match stored(tag)? {
        Scalar::Integer(number) => Some(Count(*number)),
        _ => None,
    };
    CryptographicParameters {
        block_cipher_mode: enumeration(tag::BLOCK_CIPHER_MODE),
        padding_method: enumeration(tag::PADDING_METHOD),
        algorithm: enumeration(tag::ALGORITHM),
        random_iv: stored(tag::RANDOM_IV).map(|flag| Flag(*flag == Scalar::Boolean(true))),
        iv_length: count(tag::IV_LENGTH),
        tag_length: count(tag::TAG_LENGTH),
    }
}

fn mode(parameters: &CryptographicParameters) -> Result<AesMode, Failure> {
    let Some(Enumeration(mode)) = parameters.block_cipher_mode else {
        return Err(refuse_with(
            MissingData,
            "The request lacks a Block Cipher Mode.",
        ));
    };
    let algorithm = parameters
        .algorithm
        .map_or(ALGORITHM_AES, |algorithm| algorithm.0);
    let padding = parameters
        .padding_method
        .map_or(PADDING_NONE, |padding| padding.0);
    match (algorithm, mode, padding) {
        (ALGORITHM_AES, MODE_CBC, PADDING_NONE) => Ok(AesMode::Cbc),
        (ALGORITHM_AES, MODE_CBC, PADDING_PKCS5) => Ok(AesMode::PaddedCbc),
        (ALGORITHM_AES, MODE_GCM, PADDING_NONE) => Ok(AesMode::Gcm),
        _ => Err(refuse_with(
            FeatureNotSupported,
            "Use AES in GCM without padding, or in CBC with PKCS5 or no padding.",
        )),
    }
}

fn random_iv(call: &Call<'_>, parameters: &CryptographicParameters) -> Result<ShortBytes, Failure> {
    // IV Length is in bits, but some clients count bytes.
    let length = match (mode(parameters)?, parameters.iv_length) {
        (AesMode::Gcm, None | Some(Count(96 | 12))) => GCM_IV_BYTES,
        (_, None | Some(Count(128 | 16))) => BLOCK_BYTES,
        _ => {
            return Err(refuse_with(
                InvalidField,
                "A random IV has 128 bits, or 96 in GCM.",
            ));
        }
    };
    let mut iv = vec![0; length];
    call.core.env.random.fill(&mut iv);
    Ok(ShortBytes(iv))
}

/// Validates all lengths but that of the material, which only the key process sees.
fn message<'m>(
    object: &ObjectRecord,
    input: &'m CipherRequest,
    parameters: &CryptographicParameters,
    random_iv: Option<&'m ShortBytes>,
    data: &'m [u8],
    is_encrypting: bool,
) -> Result<AesMessage<'m>, Failure> {
    let invalid = |message: &str| Err(refuse_with(InvalidField, message));
    let mode = mode(parameters)?;
    let Some(ShortBytes(iv)) = random_iv
        .or(input.iv.as_ref())
        .filter(|iv| !iv.0.is_empty())
    else {
        return Err(refuse_with(MissingData, "The request lacks an IV."));
    };
    let associated_data = input
        .associated_data
        .as_ref()
        .map_or(&[][..], |data| &data.0);
    let overhead = if is_encrypting { 0 } else { BLOCK_BYTES };
    if data.len() > PLAINTEXT_BYTES_MAX + overhead {
        return invalid(&format!(
            "A plaintext can have {PLAINTEXT_BYTES_MAX} bytes."
        ));
    }
    let adds_padding = is_encrypting && mode == AesMode::PaddedCbc;
    let tag_length = match mode {
        AesMode::Gcm => tag_length(input, parameters)?,
        _ if iv.len() != BLOCK_BYTES => return invalid("The IV of CBC has 16 bytes."),
        _ if input.tag.is_some() || !associated_data.is_empty() => {
            return invalid("CBC authenticates nothing. Use GCM for tags and additional data.");
        }
        _ if !adds_padding && !data.len().is_multiple_of(BLOCK_BYTES) => {
            return invalid("The length of the data must be a multiple of 16 bytes.");
        }
        _ => 0,
    };
    Ok(AesMessage {
        mode,
        is_encrypting,
        key_length: object.aes_length().ok_or_else(material::wrong_length)?,
        tag_length,
        iv,
        associated_data,
        data,
    })
}

fn tag_length(input: &CipherRequest, parameters: &CryptographicParameters) -> Result<u8, Failure> {
    let actual = input.tag.as_ref().map(|tag| tag.0.len());
    let stated = parameters
        .tag_length
        .map(|length| usize::try_from(length.0).unwrap_or(0));
    let length = stated.or(actual).unwrap_or(BLOCK_BYTES);
    match u8::try_from(length) {
        Ok(bytes @ 12..=16) if actual.is_none_or(|actual| actual == length) => Ok(bytes),
        _ => Err(refuse_with(
            InvalidField,
            "A tag must have 12 to 16 bytes, and agree with Tag Length.",
        )),
    }
}
