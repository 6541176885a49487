//! Imports and exports keys as plaintext files. An export wraps the key under the AES key in `-w`
//! and decrypts the result, and an import does the reverse, so the HSM's rules for both keys apply.

use std::path::Path;

use strongroom_aws::pem;
use strongroom_base::Secret;
use strongroom_crypto::padding::{pad_to, unpad_from};
use strongroom_key_protocol::application as api;
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes, class, key_type};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{self as ckm, Parameter};

use super::context::{self, Context, call_as_owner};
use super::options::Options;
use super::status::{Failure, Outcome};
use super::{generate, private_key, wrapping};
use crate::connection::Connection;
use crate::key::change::{PublicKey, set_public_key};
use crate::key::file::reference_pem;
use crate::{files, public_keys};

/// RFC 3394 §2.
const KEY_WRAP_BLOCK_BYTES: usize = 8;
/// The largest file that is a key, or is wrapped like one.
const FILE_BYTES_MAX: usize = 32 << 10;

/// `exportPubKey`.
pub(super) fn export_public_key(context: &mut Context, options: &Options<'_>) -> Outcome {
    let key = key_of_class(context.session.crypto_user()?, options, class::PUBLIC_KEY)?;
    let info = Attributes::from_encoded(&key.attributes).get(cka::PUBLIC_KEY_INFO);
    let text = pem::encode(pem::PUBLIC_KEY, info.ok_or(ErrorCode::KeyTypeInconsistent)?);
    let path = options.path("-out")?;
    context::write_file(path, text.as_bytes())?;
    Ok(format!(
        "\tPEM formatted public key is written to {}\n",
        path.display()
    ))
}

/// `importPubKey`.
pub(super) fn import_public_key(context: &mut Context, options: &Options<'_>) -> Outcome {
    let path = options.path("-f")?;
    let invalid = || in_file(path, "the file must hold one RSA or EC public key, in PEM");
    let keys = public_keys::in_file(path).map_err(|error| Failure::new(error.to_string()))?;
    let [spki] = keys.as_slice() else {
        return Err(invalid());
    };
    let mut parts = AttributeSet::default();
    set_public_key(PublicKey::RsaPublic, spki, &mut parts)
        .or_else(|| set_public_key(PublicKey::EcPublic, spki, &mut parts))
        .ok_or_else(invalid)?;
    let kind = parts.number(cka::KEY_TYPE).unwrap_or(key_type::RSA);
    let connection = context.session.crypto_user()?;
    let mut template = generate::new_key(connection, options, class::PUBLIC_KEY, kind)?;
    for (attribute, value) in parts.iter() {
        template.set(attribute, value);
    }
    let key = connection.call(&api::CreateObject {
        template: Attributes::from_encoded(&template.encode()),
    })?;
    Ok(format!("\tPublic Key Handle: {}\n", key.handle))
}

/// `exSymKey`.
pub(super) fn export_secret_key(context: &mut Context, options: &Options<'_>) -> Outcome {
    let key = export(context.session.crypto_user()?, options, class::SECRET_KEY)?;
    let path = options.path("-out")?;
    context::write_secret_file(path, key.expose())?;
    Ok(format!(
        "\tUnwrapped Symmetric Key written to file \"{}\"\n",
        path.display()
    ))
}

/// `exportPrivateKey`.
pub(super) fn export_private_key(context: &mut Context, options: &Options<'_>) -> Outcome {
    let key = export(context.session.crypto_user()?, options, class::PRIVATE_KEY)?;
    let path = options.path("-out")?;
    context::write_secret_file(path, private_key::to_pem(key.expose()).expose().as_bytes())?;
    Ok(format!(
        "\tPEM formatted private key is written to {}\n",
        path.display()
    ))
}

/// `getCaviumPrivKey`. Its file holds no key material.
pub(super) fn export_reference(context: &mut Context, options: &Options<'_>) -> Outcome {
    let connection = context.session.crypto_user()?;
    let key = context::key(connection, options.number("-k")?)?;
    let key = Attributes::from_encoded(&key.attributes);
    if key.number(cka::CLASS) != Some(class::PRIVATE_KEY) {
        return Err(Failure::new("-k must be a private key"));
    }
    let path = options.path("-out")?;
    context::write_file(path, reference_pem(connection, key)?.as_bytes())?;
    Ok(format!(
        "\tPrivate Key Handle is written to {} in fake PEM format\n",
        path.display()
    ))
}

/// `imSymKey`.
pub(super) fn import_secret_key(context: &mut Context, options: &Options<'_>) -> Outcome {
    let (path, kind) = (options.path("-f")?, generate::secret_key_type(options)?);
    let key = read_secret(path)?;
    if kind == key_type::AES && !matches!(key.expose().len(), 16 | 24 | 32) {
        return Err(in_file(path, "an AES key must be 16, 24 or 32 raw bytes"));
    }
    let handle = import(context, options, class::SECRET_KEY, kind, key.expose())?;
    Ok(format!(
        "\tSymmetric Key Unwrapped.  Key Handle: {handle}\n"
    ))
}

/// `importPrivateKey`.
pub(super) fn import_private_key(context: &mut Context, options: &Options<'_>) -> Outcome {
    let path = options.path("-f")?;
    let file = read_secret(path)?;
    let (kind, key) = private_key::from_pem(file.expose()).map_err(|cause| in_file(path, cause))?;
    let handle = import(context, options, class::PRIVATE_KEY, kind, key.expose())?;
    Ok(format!("\tPrivate Key Unwrapped.  Key Handle: {handle}\n"))
}

/// `aesWrapUnwrap`.
pub(super) fn wrap_or_unwrap_file(context: &mut Context, options: &Options<'_>) -> Outcome {
    let (input, path) = (read_secret(options.path("-f")?)?, options.path("-out")?);
    let connection = context.session.crypto_user()?;
    let result = match options.flag("-m")? {
        true => encrypt(connection, options, input.expose())?,
        false => decrypt(connection, options, input.expose())?,
    };
    context::write_secret_file(path, result.expose())?;
    Ok(format!("\tresult written to file {}\n", path.display()))
}

fn export(
    connection: &Connection,
    options: &Options<'_>,
    class: u64,
) -> Result<Secret<Vec<u8>>, Failure> {
    let mechanism = options.optional_number("-m")?;
    if mechanism.is_some_and(|number| number != wrapping::DEFAULT_MECHANISM) {
        return Err(Failure::new(
            "-m must be 4, with an AES key in -w: for a file that stays encrypted, use wrapKey",
        ));
    }
    let key = key_of_class(connection, options, class)?.handle;
    let command = api::WrapKey {
        mechanism: ckm::AES_KEY_WRAP_PKCS7,
        parameter: Parameter::None,
        wrapping: options.number("-w")?,
        key,
    };
    let wrapped = call_as_owner(connection, key, &command)?;
    decrypt(connection, options, wrapped.data.expose())
}

fn import(
    context: &mut Context,
    options: &Options<'_>,
    class: u64,
    kind: u64,
    key: &[u8],
) -> Result<u64, Failure> {
    let connection = context.session.crypto_user()?;
    let template = generate::new_key(connection, options, class, kind)?;
    let wrapped = encrypt(connection, options, key)?;
    let mechanism = (ckm::AES_KEY_WRAP_PKCS7, Parameter::None);
    let unwrapping = options.number("-w")?;
    let handle = wrapping::unwrap_key(
        connection,
        unwrapping,
        mechanism,
        wrapped.expose(),
        &template,
    );
    handle.map_err(|error| match error.code {
        // The wrapping is this tool's own, so the fault is in the key.
        Some(ErrorCode::WrappedKeyInvalid | ErrorCode::WrappedKeyLengthRange) => Failure::new(
            "The key in -f is malformed, or the HSM does not support its size, exponent or curve",
        ),
        _ => error.into(),
    })
}

fn encrypt(
    connection: &Connection,
    options: &Options<'_>,
    plaintext: &[u8],
) -> Result<Secret<Vec<u8>>, Failure> {
    let reply = connection.call(&api::Encrypt {
        mechanism: ckm::AES_KEY_WRAP,
        parameter: Parameter::None,
        key: options.number("-w")?,
        data: pad_to::<KEY_WRAP_BLOCK_BYTES>(plaintext).expose(),
    })?;
    Ok(reply.data)
}

fn decrypt(
    connection: &Connection,
    options: &Options<'_>,
    wrapped: &[u8],
) -> Result<Secret<Vec<u8>>, Failure> {
    let reply = connection.call(&api::Decrypt {
        mechanism: ckm::AES_KEY_WRAP,
        parameter: Parameter::None,
        key: options.number("-w")?,
        data: wrapped,
    })?;
    unpad_from::<KEY_WRAP_BLOCK_BYTES>(reply.data)
        .map_err(|_| ErrorCode::EncryptedDataInvalid.into())
}

/// Returns the key in `-k`.
fn key_of_class(
    connection: &Connection,
    options: &Options<'_>,
    class: u64,
) -> Result<api::Object, Failure> {
    let key = context::key(connection, options.number("-k")?)?;
    match Attributes::from_encoded(&key.attributes).number(cka::CLASS) {
        Some(found) if found == class => Ok(key),
        _ => Err(Failure::new(
            "The key is of another class: exportPubKey exports public keys, exportPrivateKey private keys, and exSymKey secret keys",
        )),
    }
}

fn read_secret(path: &Path) -> Result<Secret<Vec<u8>>, Failure> {
    let content = Secret::new(files::read(path)?);
    match content.expose().len() {
        KEY_WRAP_BLOCK_BYTES..=FILE_BYTES_MAX => Ok(content),
        _ => Err(in_file(
            path,
            &format!("the file must have {KEY_WRAP_BLOCK_BYTES} to {FILE_BYTES_MAX} bytes"),
        )),
    }
}

fn in_file(path: &Path, cause: &str) -> Failure {
    Failure::new(format!("{}: {cause}", path.display()))
}
