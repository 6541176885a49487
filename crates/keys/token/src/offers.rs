//! Existing keys that the operator offers to an account. They are used, but never changed.
//!
//! The name of an adopted key is a hash of its offer's name, followed by a fingerprint of the key.
//! It therefore stops working if the offer is withdrawn, or comes to name another key.

use cryptoki::object::{Attribute, AttributeType, KeyType, ObjectClass, ObjectHandle};
use strongroom_crypto::digest::sha256;
use strongroom_crypto::signature::Curve;
use strongroom_token_api::protocol::{KeyName, OfferedKey, is_kms_object_id};
use strongroom_token_api::refusal::Code;
use strongroom_token_api::uri::Uri;

use crate::fault::Result;
use crate::generation::Kind;
use crate::objects::{self, SEAL_ID_PREFIX, unsuitable};
use crate::token::Context;
use crate::{gcm, signing, specs};

const HALF_NAME_BYTES: usize = size_of::<KeyName>() / 2;
/// Stands for a symmetric key without a `CKA_CHECK_VALUE`.
const NO_FINGERPRINT: [u8; HALF_NAME_BYTES] = [0; _];
const OTHER_KIND: &str = "it is not an AES-256, RSA or ECDSA key of a size that KMS supports";

/// Tests the key of an offer.
pub(crate) fn adopt(context: &Context<'_>, offer: &[u8]) -> Result<OfferedKey> {
    let key = find(context, uri_of_offer(context, offer)?)?;
    if count(context, key)? > 1 {
        return Err(Code::KeyReserved.because("it is offered twice").into());
    }
    if objects::has(context, key, Attribute::AlwaysAuthenticate(true))? {
        return Err(unsuitable("it needs a login for each use"));
    }
    let kind = kind_of(context, key)?;
    let spec = specs::of_kind(kind).ok_or_else(|| unsuitable(OTHER_KIND))?;
    let identities = identities(context, kind, key)?;
    let (fingerprint, public_key) = if kind == Kind::Aes256 {
        gcm::test(context, key)?;
        let fingerprint = identities.first().map(|value| short_hash(value));
        (fingerprint.unwrap_or(NO_FINGERPRINT), Vec::new())
    } else if objects::has(context, key, Attribute::Sign(true))? {
        let public_key = signing::test(context, kind, key, identities)?;
        (short_hash(&public_key), public_key)
    } else {
        return Err(unsuitable("it may not sign"));
    };
    let mut name = KeyName::default();
    name.copy_from_slice([short_hash(offer), fingerprint].as_flattened());
    Ok(OfferedKey {
        name,
        spec,
        public_key,
    })
}

/// Returns whether `uri` names the key of an offer.
pub(crate) fn is_offered(context: &Context<'_>, offer: &[u8], uri: &Uri) -> Result<bool> {
    let key = find(context, uri_of_offer(context, offer)?)?;
    Ok(objects::search(context, uri)?.contains(&key))
}

/// Returns the number of offers that name a key.
pub(crate) fn count(context: &Context<'_>, key: ObjectHandle) -> Result<usize> {
    let mut names = vec![Attribute::Id(objects::id(context, key)?)];
    names.extend(objects::read(context, key, AttributeType::Label)?);
    let mut count = 0;
    for uri in context.settings.offers.values() {
        // A search for every offer would take too long on a slow token.
        if objects::attributes_of(uri)
            .iter()
            .all(|name| names.contains(name))
        {
            count += usize::from(objects::search(context, uri)?.contains(&key));
        }
    }
    Ok(count)
}

/// Returns the URI of an adopted key, or `None` for any other name.
pub(crate) fn uri_of<'c>(context: &Context<'c>, name: &KeyName) -> Option<&'c Uri> {
    context
        .settings
        .offers
        .iter()
        .find(|(offer, _)| name.starts_with(&short_hash(offer.as_bytes())))
        .map(|(_, uri)| uri)
}

/// Returns the key at `uri`, unless it differs from the one that was adopted as `name`.
pub(crate) fn resolve(context: &Context<'_>, uri: &Uri, name: &KeyName) -> Result<ObjectHandle> {
    let key = match find(context, uri) {
        Err(fault) if fault.code() == Code::KeyAmbiguous => return choose(context, uri, name),
        key => key?,
    };
    let identities = identities(context, kind_of(context, key)?, key)?;
    // A vendor's restore may drop a check value or a public key. That must not lose the key.
    let is_unknown = identities.is_empty() || name.ends_with(&NO_FINGERPRINT);
    let is_same = identities
        .iter()
        .any(|identity| name.ends_with(&short_hash(identity)));
    match is_unknown || is_same {
        true => Ok(key),
        false => Err(Code::KeyReplaced.because(uri).into()),
    }
}

/// Returns the adopted key among several at `uri`.
fn choose(context: &Context<'_>, uri: &Uri, name: &KeyName) -> Result<ObjectHandle> {
    let mut symmetric = Vec::new();
    for key in objects::search(context, uri)? {
        match verify(context, uri, key, name) {
            Ok(Kind::Aes256) => symmetric.push(key),
            Ok(_) => return Ok(key),
            Err(fault) if fault.code().is_transient() => return Err(fault),
            Err(_) => {}
        }
    }
    // A check value has three bytes, so two keys that share it need not be copies.
    match symmetric.as_slice() {
        [key] => Ok(*key),
        _ => Err(Code::KeyAmbiguous.because(uri).into()),
    }
}

/// Returns the kind of `key`, if it has the fingerprint in `name`.
fn verify(context: &Context<'_>, uri: &Uri, key: ObjectHandle, name: &KeyName) -> Result<Kind> {
    require_offerable(context, uri, key)?;
    let kind = kind_of(context, key)?;
    let mut identities = identities(context, kind, key)?;
    identities.retain(|identity| name.ends_with(&short_hash(identity)));
    if identities.is_empty() {
        return Err(Code::KeyReplaced.into());
    }
    if kind != Kind::Aes256 {
        // Pairs with the same label and ID lead to each other's public keys.
        signing::test(context, kind, key, identities)?;
    }
    Ok(kind)
}

fn uri_of_offer<'c>(context: &Context<'c>, offer: &[u8]) -> Result<&'c Uri> {
    let offer = String::from_utf8_lossy(offer);
    let uri = context.settings.offers.get(&*offer);
    Ok(uri.ok_or_else(|| Code::NotOffered.because(&offer))?)
}

fn find(context: &Context<'_>, uri: &Uri) -> Result<ObjectHandle> {
    let key = objects::find_one(context, uri)?.ok_or_else(|| Code::KeyNotFound.because(uri))?;
    require_offerable(context, uri, key)?;
    Ok(key)
}

fn require_offerable(context: &Context<'_>, uri: &Uri, key: ObjectHandle) -> Result<()> {
    let id = objects::id(context, key)?;
    if is_kms_object_id(&id) || id.starts_with(SEAL_ID_PREFIX) {
        return Err(Code::KeyReserved.because(uri).into());
    }
    objects::require_confined(context, key)
}

fn kind_of(context: &Context<'_>, key: ObjectHandle) -> Result<Kind> {
    let kind = match objects::read(context, key, AttributeType::KeyType)? {
        Some(Attribute::KeyType(KeyType::AES)) => {
            objects::has(context, key, Attribute::ValueLen(32.into()))?.then_some(Kind::Aes256)
        }
        Some(Attribute::KeyType(KeyType::RSA)) => {
            let bits = objects::rsa_public_key(context, key)?.bits();
            u16::try_from(bits).ok().map(Kind::RsaSigning)
        }
        Some(Attribute::KeyType(KeyType::EC)) => {
            match objects::read(context, key, AttributeType::EcParams)? {
                Some(Attribute::EcParams(parameters)) => {
                    Curve::of_parameters(&parameters).map(Kind::EcSigning)
                }
                _ => None,
            }
        }
        _ => None,
    };
    kind.ok_or_else(|| unsuitable(OTHER_KIND))
}

/// Returns the check value of a secret key, or the public keys that may belong to a private key.
fn identities(context: &Context<'_>, kind: Kind, key: ObjectHandle) -> Result<Vec<Vec<u8>>> {
    if kind == Kind::Aes256 {
        return Ok(
            match objects::read(context, key, AttributeType::CheckValue)? {
                Some(Attribute::CheckValue(value)) if !value.is_empty() => vec![value],
                _ => Vec::new(),
            },
        );
    }
    if let Some(own) = signing::public_key(context, kind, key)? {
        return Ok(vec![own]);
    }
    let id = objects::id(context, key)?;
    let link = match id.is_empty() {
        true => objects::read(context, key, AttributeType::Label)?,
        false => Some(Attribute::Id(id)),
    };
    let mut found = Vec::new();
    for public in objects::find(context, &[ObjectClass::PUBLIC_KEY], link.as_slice())? {
        found.extend(signing::public_key(context, kind, public)?);
    }
    Ok(found)
}

fn short_hash(bytes: &[u8]) -> [u8; HALF_NAME_BYTES] {
    sha256(&[bytes]).first_chunk().copied().unwrap_or_default()
}
