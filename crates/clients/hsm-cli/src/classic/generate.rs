//! Generates keys, and builds the templates of all new keys. Unlike those of the CloudHSM CLI, these
//! have every usage that suits their type.

use strongroom_crypto::signature::Curve;
use strongroom_key_protocol::application::{self as api, QUORUM_MAX};
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes, class, key_type};
use strongroom_key_protocol::mechanism::{self as ckm, Parameter};

use super::context::Context;
use super::options::Options;
use super::status::{Failure, Outcome};
use super::users::Directory;
use crate::connection::Connection;
use crate::credentials::Role;
use crate::key::ids;
use crate::template::{self, Setting};

/// `genSymKey`.
pub(super) fn secret_key(context: &mut Context, options: &Options<'_>) -> Outcome {
    let connection = context.session.crypto_user()?;
    let kind = secret_key_type(options)?;
    let mut template = new_key(connection, options, class::SECRET_KEY, kind)?;
    template.set_number(cka::VALUE_LEN, options.number("-s")?);
    let key = connection.call(&api::GenerateKey {
        mechanism: match kind {
            key_type::AES => ckm::AES_KEY_GEN,
            _ => ckm::GENERIC_SECRET_KEY_GEN,
        },
        parameter: Parameter::None,
        template: Attributes::from_encoded(&template.encode()),
    })?;
    Ok(format!(
        "\tSymmetric Key Created.  Key Handle: {}\n",
        key.handle
    ))
}

/// `genRSAKeyPair`.
pub(super) fn rsa_pair(context: &mut Context, options: &Options<'_>) -> Outcome {
    if options.number("-e")? != 65_537 {
        return Err(Failure::new("The public exponent must be 65537"));
    }
    let connection = context.session.crypto_user()?;
    let mut public = new_key(connection, options, class::PUBLIC_KEY, key_type::RSA)?;
    public.set_number(cka::MODULUS_BITS, options.number("-m")?);
    public.set(cka::PUBLIC_EXPONENT, [1, 0, 1]);
    let private = new_key(connection, options, class::PRIVATE_KEY, key_type::RSA)?;
    pair(connection, ckm::RSA_PKCS_KEY_PAIR_GEN, public, private)
}

/// `genECCKeyPair`.
pub(super) fn ec_pair(context: &mut Context, options: &Options<'_>) -> Outcome {
    let curve = match options.number("-i")? {
        2 => Curve::P256,
        14 => Curve::P384,
        16 => Curve::Secp256k1,
        _ => {
            return Err(Failure::new(
                "-i must be 2 (P-256), 14 (P-384) or 16 (secp256k1): for other curves, use `strongroom cloudhsm key generate-asymmetric-pair ec`",
            ));
        }
    };
    let connection = context.session.crypto_user()?;
    let mut public = new_key(connection, options, class::PUBLIC_KEY, key_type::EC)?;
    public.set(cka::EC_PARAMS, curve.parameters());
    let private = new_key(connection, options, class::PRIVATE_KEY, key_type::EC)?;
    pair(connection, ckm::EC_KEY_PAIR_GEN, public, private)
}

/// Returns the key type in `-t`.
pub(super) fn secret_key_type(options: &Options<'_>) -> Result<u64, Failure> {
    match options.number("-t")? {
        kind @ (key_type::AES | key_type::GENERIC_SECRET) => Ok(kind),
        _ => Err(Failure::new("-t must be 31 (AES) or 16 (generic secret)")),
    }
}

/// Returns the template of a new key, without its size or key material.
pub(super) fn new_key(
    connection: &Connection,
    options: &Options<'_>,
    class: u64,
    kind: u64,
) -> Result<AttributeSet, Failure> {
    let mut template = defaults(class, kind)?;
    apply_options(connection, options, &mut template)?;
    Ok(template)
}

/// Returns the attributes of a key for which no option is given.
pub(super) fn defaults(class: u64, kind: u64) -> Result<AttributeSet, Failure> {
    let usages: &[&str] = match (class, kind) {
        (class::SECRET_KEY, key_type::AES) => &["encrypt", "decrypt", "wrap", "unwrap"],
        // Secret keys sign and verify by default.
        (class::SECRET_KEY, key_type::GENERIC_SECRET) => &[],
        (class::PUBLIC_KEY, key_type::RSA) => &["encrypt", "wrap", "verify"],
        (class::PRIVATE_KEY, key_type::RSA) => &["decrypt", "unwrap", "sign"],
        (class::PUBLIC_KEY, key_type::EC) => &["verify"],
        (class::PRIVATE_KEY, key_type::EC) => &["sign", "derive"],
        _ => {
            return Err(Failure::new(
                "The key must be of class 4 and type 31 (AES) or 16 (generic secret), or of class 3 and type 0 (RSA) or 3 (EC)",
            ));
        }
    };
    let settings: Vec<_> = usages.iter().copied().map(Setting::enabled).collect();
    let mut template = template::new_key(class, "", false, &settings)?;
    template.set_number(cka::KEY_TYPE, kind);
    Ok(template)
}

/// Applies the options that all commands for new keys share.
pub(super) fn apply_options(
    connection: &Connection,
    options: &Options<'_>,
    template: &mut AttributeSet,
) -> Result<(), Failure> {
    // A token key is stored for the whole cluster before the HSM replies.
    options.optional_number("-min_srv")?;
    options.optional_number("-timeout")?;
    for (option, attribute) in [("-l", cka::LABEL), ("-id", cka::ID)] {
        if let Some(text) = options.get(option) {
            template.set(attribute, text);
        }
    }
    template.set_flag(cka::TOKEN, !options.has("-sess"));
    if template.number(cka::CLASS) == Some(class::PUBLIC_KEY) {
        return Ok(());
    }
    if options.has("-nex") {
        template.set_flag(cka::EXTRACTABLE, false);
    }
    let sharers = sharers(connection, options)?;
    if let Some(quorum @ 2..) = options.optional_number("-m_value")? {
        if quorum > u64::from(QUORUM_MAX).min(sharers.len() as u64 + 1) {
            return Err(Failure::new(format!(
                "-m_value must be at most {QUORUM_MAX}, and at most the number of the key's users"
            )));
        }
        template.set_number(cka::MANAGE_QUORUM, quorum);
        template.set_number(cka::USE_QUORUM, quorum);
    }
    if !sharers.is_empty() {
        template.set(cka::SHARE_WITH, sharers.join(","));
    }
    Ok(())
}

/// Returns the names of the users in `-u`, other than the owner.
fn sharers(connection: &Connection, options: &Options<'_>) -> Result<Vec<String>, Failure> {
    if !options.has("-u") {
        return Ok(Vec::new());
    }
    if options.has("-sess") {
        return Err(Failure::new("Session keys cannot be shared"));
    }
    let (directory, mut names) = (Directory::read(connection)?, Vec::new());
    for id in options.numbers("-u")? {
        let name = directory.name(id)?.to_owned();
        if !connection.is(Role::CryptoUser, &name) && !names.contains(&name) {
            names.push(name);
        }
    }
    Ok(names)
}

fn pair(
    connection: &Connection,
    mechanism: u32,
    mut public: AttributeSet,
    mut private: AttributeSet,
) -> Outcome {
    ids::assign(&mut public, &mut private);
    let pair = connection.call(&api::GenerateKeyPair {
        mechanism,
        parameter: Parameter::None,
        public: Attributes::from_encoded(&public.encode()),
        private: Attributes::from_encoded(&private.encode()),
    })?;
    Ok(format!(
        "\tCfm3GenerateKeyPair:    public key handle: {}    private key handle: {}\n",
        pair.public.handle, pair.private.handle
    ))
}
