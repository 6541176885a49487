//! `wrapKey` and `unWrapKey`.

use strongroom_key_protocol::application as api;
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{self as ckm, GCM_IV_BYTES, Hash, Oaep, Parameter};

use super::context::{self, Context, call_as_owner};
use super::options::Options;
use super::status::{Failure, Outcome};
use super::{generate, header};
use crate::connection::Connection;
use crate::files;
use crate::key_info::note_check_value;
use crate::response::CommandError;

/// AES key wrap with PKCS #5 padding, the default of `-m`.
pub(super) const DEFAULT_MECHANISM: u64 = 4;
/// The most additional data of AES-GCM, which shares a command with the wrapped key.
const ASSOCIATED_BYTES_MAX: usize = 4096;

pub(super) fn wrap(context: &mut Context, options: &Options<'_>) -> Outcome {
    let associated = associated_data(options)?;
    let (mechanism, parameter) = mechanism(options, &associated)?;
    let connection = context.session.crypto_user()?;
    let key = context::key(connection, options.number("-k")?)?;
    let command = api::WrapKey {
        mechanism,
        parameter,
        wrapping: options.number("-w")?,
        key: key.handle,
    };
    let wrapped = call_as_owner(connection, key.handle, &command)?;
    let mut file = match options.has("-noheader") {
        true => Vec::new(),
        false => header::write(Attributes::from_encoded(&key.attributes)),
    };
    file.extend(wrapped.data.expose());
    let path = options.path("-out")?;
    context::write_file(path, &file)?;
    Ok(format!(
        "\tKey Wrapped.\n\n\tWrapped Key written to file \"{}\" length {}\n",
        path.display(),
        file.len()
    ))
}

pub(super) fn unwrap(context: &mut Context, options: &Options<'_>) -> Outcome {
    let (file, associated) = (files::read(options.path("-f")?)?, associated_data(options)?);
    let (mechanism, mut parameter) = mechanism(options, &associated)?;
    let (mut template, mut wrapped) = read_template(options, &file)?;
    if let Parameter::GcmPrefixed {
        associated,
        tag_bits,
    } = parameter
    {
        let parts = wrapped.split_at_checked(GCM_IV_BYTES);
        let (iv, rest) = parts.ok_or(ErrorCode::WrappedKeyLengthRange)?;
        wrapped = rest;
        parameter = Parameter::Gcm {
            iv,
            associated,
            tag_bits,
        };
    }
    let connection = context.session.crypto_user()?;
    generate::apply_options(connection, options, &mut template)?;
    let handle = unwrap_key(
        connection,
        options.number("-w")?,
        (mechanism, parameter),
        wrapped,
        &template,
    )?;
    Ok(format!("\tKey Unwrapped.  Key Handle: {handle}\n"))
}

/// Unwraps a key, and returns its handle.
pub(super) fn unwrap_key(
    connection: &Connection,
    unwrapping: u64,
    (mechanism, parameter): (u32, Parameter<'_>),
    wrapped: &[u8],
    template: &AttributeSet,
) -> Result<u64, CommandError> {
    if wrapped.len() > api::DATA_LENGTH_MAX {
        return Err(ErrorCode::WrappedKeyLengthRange.into());
    }
    let key = connection.call(&api::UnwrapKey {
        mechanism,
        parameter,
        unwrapping,
        wrapped,
        template: Attributes::from_encoded(&template.encode()),
    })?;
    note_check_value(&key);
    Ok(key.handle)
}

/// Returns the attributes of the key in `file`, and its wrapped bytes.
fn read_template<'f>(
    options: &Options<'_>,
    file: &'f [u8],
) -> Result<(AttributeSet, &'f [u8]), Failure> {
    if options.has("-noheader") {
        options.text("-l")?;
        let template = generate::defaults(options.number("-kc")?, options.number("-kt")?)?;
        return Ok((template, file));
    }
    if options.has("-kc") || options.has("-kt") {
        return Err(Failure::new("-kc and -kt apply only with -noheader"));
    }
    let (stored, wrapped) = header::read(file).ok_or_else(|| {
        Failure::new(
            "The file has no header of this tool: to exchange a key with AWS, wrap it with -noheader, and unwrap it with -noheader -l -kc -kt",
        )
    })?;
    let number = |attribute| stored.number(attribute).unwrap_or(cka::UNAVAILABLE);
    let mut template = generate::defaults(number(cka::CLASS), number(cka::KEY_TYPE))?;
    for (attribute, value) in stored.iter() {
        template.set(attribute, value);
    }
    Ok((template, wrapped))
}

fn associated_data(options: &Options<'_>) -> Result<Vec<u8>, Failure> {
    if !options.has("-aad") {
        return Ok(Vec::new());
    }
    let data = files::read(options.path("-aad")?)?;
    match data.len() {
        0..=ASSOCIATED_BYTES_MAX => Ok(data),
        _ => Err(Failure::new(format!(
            "The file of -aad must have at most {ASSOCIATED_BYTES_MAX} bytes"
        ))),
    }
}

/// Returns the mechanism in `-m`, with its parameters.
fn mechanism<'a>(
    options: &Options<'_>,
    associated: &'a [u8],
) -> Result<(u32, Parameter<'a>), Failure> {
    let number = options.optional_number("-m")?.unwrap_or(DEFAULT_MECHANISM);
    if (options.has("-t") && !matches!(number, 7 | 8)) || (options.has("-aad") && number != 11) {
        return Err(Failure::new(
            "-t applies only to -m 7 and 8, and -aad to -m 11",
        ));
    }
    Ok(match number {
        DEFAULT_MECHANISM => (ckm::AES_KEY_WRAP_PKCS7, Parameter::None),
        5 => (ckm::AES_KEY_WRAP, Parameter::None),
        6 => (ckm::AES_KEY_WRAP_KWP, Parameter::None),
        7 => {
            let (key_bits, oaep) = (256, oaep(options)?);
            (ckm::RSA_AES_KEY_WRAP, Parameter::RsaAes { key_bits, oaep })
        }
        8 => (ckm::RSA_PKCS_OAEP, Parameter::Oaep(oaep(options)?)),
        11 => {
            let parameter = Parameter::GcmPrefixed {
                associated,
                tag_bits: 128,
            };
            (ckm::AES_GCM, parameter)
        }
        _ => {
            return Err(Failure::new(
                "-m must be 4, 5 or 6 (AES key wrap), 7 (RSA-AES), 8 (RSA-OAEP) or 11 (AES-GCM): for others, use `strongroom cloudhsm key wrap` and `key unwrap`",
            ));
        }
    })
}

fn oaep(options: &Options<'_>) -> Result<Oaep<'static>, Failure> {
    let hash = match options.optional_number("-t")? {
        Some(2) => Hash::Sha1,
        Some(3) => Hash::Sha256,
        Some(4) => Hash::Sha384,
        Some(5) => Hash::Sha512,
        Some(6) => Hash::Sha224,
        _ => {
            return Err(Failure::new(
                "-t must be 2 (SHA-1), 3 (SHA-256), 4 (SHA-384), 5 (SHA-512) or 6 (SHA-224)",
            ));
        }
    };
    Ok(Oaep {
        hash,
        mask: hash,
        label: &[],
    })
}
