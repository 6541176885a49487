//! Encrypts and decrypts the secrets of slots.
//!
//! A URI can name any key, so the plaintext begins with a marker, and only a plaintext with that
//! marker is returned. The marker also says whether a person gave the PIN. An OAEP label could not
//! carry it, because many tokens support none.

use cryptoki::mechanism::rsa::{PkcsMgfType, PkcsOaepParams, PkcsOaepSource};
use cryptoki::mechanism::{Mechanism, MechanismType};
use cryptoki::object::{Attribute, AttributeType, KeyType, ObjectHandle};
use strongroom_base::{Env, Secret};
use strongroom_crypto::hash::Hash;
use strongroom_crypto::rsa::Encryption;
use strongroom_token_api::protocol::{Ciphertext, SealMechanism, Sealed, is_kms_object_id};
use strongroom_token_api::refusal::Code;
use strongroom_token_api::uri::{self, Uri};

use crate::decryption::Cipher;
use crate::fault::{Fault, Result, first_accepted};
use crate::generation::{self, Kind};
use crate::objects::{self, SEAL_ID_PREFIX, unsuitable};
use crate::token::Context;
use crate::{gcm, offers};

/// The label of the temporary keys of `strongroom-token check`.
pub(crate) const CHECK_LABEL: &str = "strongroom-check";
pub(crate) const AAD: &[u8] = b"strongroom slot";
const DEFAULT_LABEL: &[u8] = b"strongroom-seal";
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
    let random_id = random_id();
    let id = uri.get(uri::Attribute::Id).unwrap_or(&random_id);
    let label = uri.get(uri::Attribute::Object).unwrap_or(DEFAULT_LABEL);
    generate(context, uri.get(uri::Attribute::Type), (id, label), &|_| {
        // The token may have shortened the label, or use the ID in its place.
        match find(context, uri)? {
            Some(key) => wrap_with(key),
            None => Err(unsuitable(
                "the token changed its name, so try a URI with only a short `id`",
            )),
        }
    })
}

/// Returns the mechanism that a slot with a new key would use. The caller destroys the key.
pub(crate) fn try_wrap(context: &Context<'_>, id: &[u8]) -> Result<SealMechanism> {
    let sealed = generate(context, None, (id, CHECK_LABEL.as_bytes()), &|key| {
        encrypt(context, key, Attendance::Unattended, &[0; 32])
    })?;
    Ok(sealed.mechanism)
}

/// Returns a `CKA_ID` for a new sealing key.
pub(crate) fn random_id() -> Vec<u8> {
    [SEAL_ID_PREFIX, &Env::system().random_bytes::<8>()].concat()
}

/// Generates the best key of the `type` in a URI.
fn generate(
    context: &Context<'_>,
    class: Option<&[u8]>,
    (id, label): (&[u8], &[u8]),
    wrap_with: &dyn Fn(ObjectHandle) -> Result<Sealed>,
) -> Result<Sealed> {
    let generate =
        |kind| generation::generate(context, kind, (id, &[label]), |new| wrap_with(new.key));
    if class != Some(PRIVATE_KEY) {
        let sealed = match gcm::is_listed(context)? {
            true => generate(Kind::Aes256),
            false => Err(Code::NoAesGcm.into()),
        };
        match sealed {
            Err(fault)
                if matches!(fault.code(), Code::NoAesGcm | Code::Unsupported)
                    && class.is_none() => {}
            sealed => return sealed,
        }
    }
    let rsa = context
        .login
        .mechanism(MechanismType::RSA_PKCS_KEY_PAIR_GEN)?;
    if rsa.is_some_and(|rsa| rsa.max_key_size() >= 3072) {
        match generate(Kind::RsaDecryption(3072)) {
            // A token need not have every size in its range.
            Err(fault) if fault.code() == Code::Unsupported => {}
            sealed => return sealed,
        }
    }
    generate(Kind::RsaDecryption(2048))
}

pub(crate) fn unwrap(
    context: &Context<'_>,
    uri: &Uri,
    attendance: Attendance,
    sealed: &Sealed,
) -> Result<Secret<[u8; 32]>> {
    let mut failure = match find(context, uri) {
        Err(fault) if fault.code() == Code::KeyAmbiguous => fault,
        found => {
            let key = found?.ok_or_else(|| Code::KeyNotFound.because(uri))?;
            return decrypt(context, key, attendance, sealed);
        }
    };
    // Another key has received the same name. Only the slot's own decrypts it.
    for key in objects::search(context, uri)? {
        if is_kms_object_id(&objects::id(context, key)?) {
            continue;
        }
        match decrypt(context, key, attendance, sealed) {
            Ok(secret) => return Ok(secret),
            Err(fault) if fault.code().is_transient() => failure = fault,
            Err(_) => {}
        }
    }
    Err(failure)
}

fn find(context: &Context<'_>, uri: &Uri) -> Result<Option<ObjectHandle>> {
    let key = objects::find_one(context, uri)?;
    let id = match key {
        Some(key) => objects::id(context, key)?,
        None => uri.get(uri::Attribute::Id).unwrap_or_default().to_vec(),
    };
    // KMS callers can use and delete such a key.
    if is_kms_object_id(&id) {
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
    if offers::count(context, key)? > 0 {
        return Err(Code::KeyReserved.because("an --offer names it").into());
    }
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
            Err(fault) if fault.code().is_transient() => Err(fault),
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
            let choices = [
                (SealMechanism::RsaOaepSha256, Hash::Sha256),
                (SealMechanism::RsaOaepSha1, Hash::Sha1),
            ];
            first_accepted(&choices, |(mechanism, hash)| {
                confirm(
                    mechanism,
                    encrypt_oaep(context, key, hash, plaintext.expose())?,
                )
            })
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
    let oaep = |hash, digest, mgf| {
        let parameters = PkcsOaepParams::new(digest, mgf, PkcsOaepSource::empty());
        let mechanism = Mechanism::RsaPkcsOaep(parameters);
        let cipher = Cipher {
            encrypt_sample: &|| encrypt_oaep(context, key, hash, b"sample"),
            decrypt_once: &|_, data| {
                Ok(Secret::new(context.session.decrypt(&mechanism, key, data)?))
            },
            damage_code: &context.learned.oaep_damage,
            watchdog: context.watchdog,
        };
        cipher.decrypt(iv, data)
    };
    let plaintext = match sealed.mechanism {
        SealMechanism::AesGcm => gcm::decrypt(context, key, AAD, (iv, data)),
        SealMechanism::RsaOaepSha256 => oaep(
            Hash::Sha256,
            MechanismType::SHA256,
            PkcsMgfType::MGF1_SHA256,
        ),
        SealMechanism::RsaOaepSha1 => oaep(Hash::Sha1, MechanismType::SHA1, PkcsMgfType::MGF1_SHA1),
    }?;
    let secret = plaintext.expose().strip_prefix(attendance.marker());
    Ok(secret
        .and_then(Secret::from_slice)
        .ok_or(Code::CiphertextInvalid)?)
}

/// Many tokens cannot encrypt with a public key, or do not store it.
fn encrypt_oaep(
    context: &Context<'_>,
    key: ObjectHandle,
    hash: Hash,
    plaintext: &[u8],
) -> Result<Ciphertext> {
    let padding = Encryption::Oaep {
        hash,
        mask: hash,
        label: &[],
    };
    let data = objects::rsa_public_key(context, key)?
        .encrypt(padding, plaintext)
        .map_err(|_| unsuitable("its public key is invalid"))?;
    Ok(Ciphertext {
        iv: Vec::new(),
        data,
    })
}
