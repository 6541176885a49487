//! Encrypts and decrypts the secrets of slots.
//!
//! A URI can name any key, so the plaintext begins with a marker, and only a plaintext with that
//! marker is returned. The marker also says whether a person gave the PIN. An OAEP label could not
//! carry it, because many tokens support none.

use cryptoki::mechanism::rsa::{PkcsMgfType, PkcsOaepParams, PkcsOaepSource};
use cryptoki::mechanism::{Mechanism, MechanismType};
use cryptoki::object::{Attribute, AttributeType, KeyType, ObjectClass, ObjectHandle};
use strongroom_base::{Env, Secret};
use strongroom_crypto::hash::Hash;
use strongroom_crypto::rsa::Encryption;
use strongroom_token_api::protocol::{Ciphertext, SealMechanism, Sealed, is_kms_object_id};
use strongroom_token_api::refusal::Code;
use strongroom_token_api::uri::{self, Uri};

use crate::fault::{Fault, Result};
use crate::gcm;
use crate::objects::{self, Kind};
use crate::token::Context;

const AAD: &[u8] = b"strongroom slot";
const DEFAULT_LABEL: &[u8] = b"strongroom-seal";
const SECRET_KEY: &[u8] = b"secret-key";
const PRIVATE_KEY: &[u8] = b"private";

/// Who gives the PIN for a slot.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Attendance {
    Unattended,
    Attended,
}

impl Attendance {
    fn marker(self) -> &'static [u8] {
        match self {
            Self::Unattended => b"strongroom slot v1, PIN file\0",
            Self::Attended => b"strongroom slot v1, person\0",
        }
    }
}

/// Encrypts `secret` under the key that `uri` names, which is generated if it does not exist.
pub(crate) fn wrap(
    context: &Context<'_>,
    uri: &Uri,
    attendance: Attendance,
    secret: &[u8; 32],
) -> Result<Sealed> {
    let wrap_with = |key| {
        require_suitable(context, key, attendance)?;
        encrypt(context, key, attendance, secret)
    };
    if let Some(key) = find(context, uri)? {
        return wrap_with(key);
    }
    let random_id = Env::system().random_bytes::<16>();
    let id = uri.get(uri::Attribute::Id).unwrap_or(&random_id);
    let label = uri.get(uri::Attribute::Object).unwrap_or(DEFAULT_LABEL);
    let generate = |kind| {
        objects::generate(context, kind, (id, label), |_| {
            // The token may have shortened the label or the ID.
            match find(context, uri)? {
                Some(key) => wrap_with(key),
                None => Err(unsuitable("the token changed its `object` or `id`")),
            }
        })
    };
    let class = uri.get(uri::Attribute::Type);
    if class != Some(PRIVATE_KEY) {
        let sealed = match gcm::is_listed(context)? {
            true => generate(Kind::Aes256),
            false => Err(Code::NoAesGcm.into()),
        };
        match sealed {
            Err(Fault::Refused(refusal)) if refusal.code == Code::NoAesGcm && class.is_none() => {}
            sealed => return sealed,
        }
    }
    let rsa = context
        .login
        .mechanism(MechanismType::RSA_PKCS_KEY_PAIR_GEN)?;
    let has_3072 = rsa.is_some_and(|rsa| rsa.max_key_size() >= 3072);
    generate(Kind::RsaDecryption(if has_3072 { 3072 } else { 2048 }))
}

pub(crate) fn unwrap(
    context: &Context<'_>,
    uri: &Uri,
    attendance: Attendance,
    sealed: &Sealed,
) -> Result<Secret<[u8; 32]>> {
    let key = find(context, uri)?.ok_or_else(|| Code::KeyNotFound.because(uri))?;
    decrypt(context, key, attendance, sealed)
}

fn find(context: &Context<'_>, uri: &Uri) -> Result<Option<ObjectHandle>> {
    context.login.require_match(uri)?;
    let classes: &[_] = match uri.get(uri::Attribute::Type) {
        Some(SECRET_KEY) => &[ObjectClass::SECRET_KEY],
        Some(_) => &[ObjectClass::PRIVATE_KEY],
        None => &[ObjectClass::SECRET_KEY, ObjectClass::PRIVATE_KEY],
    };
    let value = |name| uri.get(name).map(<[u8]>::to_vec);
    let label = value(uri::Attribute::Object).map(Attribute::Label);
    let id = value(uri::Attribute::Id).map(Attribute::Id);
    let template: Vec<_> = label.into_iter().chain(id.clone()).collect();
    let (key, id) = match objects::find(context, classes, &template)?.as_slice() {
        [] => (None, id),
        [key] => (Some(*key), objects::read(context, *key, AttributeType::Id)?),
        _ => return Err(Code::KeyAmbiguous.because(uri).into()),
    };
    // KMS callers can use and delete such a key.
    if matches!(id, Some(Attribute::Id(id)) if is_kms_object_id(&id)) {
        return Err(unsuitable("its `id` is that of a KMS key"));
    }
    Ok(key)
}

fn require_suitable(
    context: &Context<'_>,
    key: ObjectHandle,
    attendance: Attendance,
) -> Result<()> {
    objects::require_confined(context, key)?;
    let has = |attribute| objects::has(context, key, attribute);
    if !has(Attribute::Decrypt(true))? {
        return Err(unsuitable("it may not decrypt"));
    }
    if has(Attribute::AlwaysAuthenticate(true))? {
        return Err(unsuitable("it needs a login for each use"));
    }
    if attendance == Attendance::Attended && !has(Attribute::Private(true))? {
        return Err(unsuitable("it can be used without the PIN"));
    }
    Ok(())
}

/// Returns only a ciphertext that the token has decrypted.
fn encrypt(
    context: &Context<'_>,
    key: ObjectHandle,
    attendance: Attendance,
    secret: &[u8; 32],
) -> Result<Sealed> {
    let plaintext = Secret::new([attendance.marker(), secret].concat());
    let confirm = |mechanism, ciphertext| {
        let sealed = Sealed {
            mechanism,
            ciphertext,
        };
        match decrypt(context, key, attendance, &sealed) {
            Ok(decrypted) if decrypted.matches(secret) => Ok(sealed),
            Ok(_) | Err(Fault::Refused(_)) => Err(unsuitable("it does not decrypt a test message")),
            Err(fault) => Err(fault),
        }
    };
    match objects::read(context, key, AttributeType::KeyType)? {
        Some(Attribute::KeyType(KeyType::AES)) => {
            gcm::test(context, key)?;
            let ciphertext = gcm::encrypt(context, key, AAD, plaintext.expose())?;
            confirm(SealMechanism::AesGcm, ciphertext)
        }
        Some(Attribute::KeyType(KeyType::RSA)) => {
            // Many tokens cannot encrypt with a public key, or do not store it.
            let public = objects::rsa_public_key(context, key)?;
            let attempt = |mechanism, hash| {
                let padding = Encryption::Oaep {
                    hash,
                    mask: hash,
                    label: &[],
                };
                let data = public.encrypt(padding, plaintext.expose());
                let data = data.map_err(|_| unsuitable("its public key is invalid"))?;
                let iv = Vec::new();
                confirm(mechanism, Ciphertext { iv, data })
            };
            match attempt(SealMechanism::RsaOaepSha256, Hash::Sha256) {
                Err(fault) if !fault.is_interruption() => {
                    attempt(SealMechanism::RsaOaepSha1, Hash::Sha1)
                }
                sealed => sealed,
            }
        }
        _ => Err(unsuitable("it is neither an AES nor an RSA key")),
    }
}

fn decrypt(
    context: &Context<'_>,
    key: ObjectHandle,
    attendance: Attendance,
    sealed: &Sealed,
) -> Result<Secret<[u8; 32]>> {
    let Ciphertext { iv, data } = &sealed.ciphertext;
    let oaep = |hash, mgf| {
        let parameters = PkcsOaepParams::new(hash, mgf, PkcsOaepSource::empty());
        objects::decrypt(context, &Mechanism::RsaPkcsOaep(parameters), key, data)
    };
    let plaintext = match sealed.mechanism {
        SealMechanism::AesGcm => gcm::decrypt(context, key, AAD, (iv, data)),
        SealMechanism::RsaOaepSha256 => oaep(MechanismType::SHA256, PkcsMgfType::MGF1_SHA256),
        SealMechanism::RsaOaepSha1 => oaep(MechanismType::SHA1, PkcsMgfType::MGF1_SHA1),
    }?;
    let secret = plaintext.expose().strip_prefix(attendance.marker());
    Ok(secret
        .and_then(Secret::from_slice)
        .ok_or(Code::CiphertextInvalid)?)
}

fn unsuitable(reason: &str) -> Fault {
    Code::KeyUnsuitable.because(reason).into()
}
