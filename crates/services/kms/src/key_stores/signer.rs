//! Signing keys in a token. The key's record has the public key, so only signing needs the token.

use std::sync::Arc;

use strongroom_audit::Value;
use strongroom_aws::error::KmsException;
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure, refuse};
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::key_stores::{BackingKey, TokenKey};
use strongroom_core::storage::records::{KeySpec, KeyUsage};
use strongroom_core::unsealed::Core;
use strongroom_crypto::hash;
use strongroom_crypto::signature::{self, Curve, Hash, Input, RsaPadding, Scheme};
use strongroom_key_protocol::scheme::{SignatureInput, SignatureScheme};
use strongroom_token_api::refusal::Code;
use strongroom_workers::BoxFuture;

use super::rules::{require_available_in, store_of};
use super::token::{Token, TokenError};
use crate::queries::KeyStore;
use crate::records::Backend;

/// A signing key in the token of a connected store.
pub struct TokenSigner<'k> {
    core: &'k Core,
    spec: KeySpec,
    object: &'k TokenKey,
    store: Arc<KeyStore>,
}

impl<'k> TokenSigner<'k> {
    /// Returns `None` unless `key` is a signing key in a token. The caller checks the key's state.
    /// Errors: KMSInvalidStateException.
    pub fn of(core: &'k Core, key: &'k Key) -> Result<Option<Self>, Failure> {
        let (Some(link), Some(object)) = (&key.record.key_store, signing_key(key)) else {
            return Ok(None);
        };
        let store = store_of(core, key, link)?;
        require_available_in(key, &store)?;
        Ok(Some(Self {
            core,
            spec: key.record.spec,
            object,
            store,
        }))
    }

    /// Signs `message` in the token. Errors: KeyUnavailableException, KMSInvalidStateException.
    pub fn sign<'f>(
        &'f self,
        scheme: SignatureScheme,
        input: SignatureInput,
        message: &'f [u8],
    ) -> BoxFuture<'f, Result<Vec<u8>, Failure>> {
        Box::pin(async move {
            let Backend::Token(settings) = &self.store.record.backend else {
                return Err(Cause::Inconsistent("a signing key's store has no token").into());
            };
            let digest = match (input, self.algorithm(scheme)?.1) {
                (SignatureInput::Message, Hash::Sha256) => hash::Hash::Sha256.digest(message),
                (SignatureInput::Message, Hash::Sha384) => hash::Hash::Sha384.digest(message),
                (SignatureInput::Message, Hash::Sha512) => hash::Hash::Sha512.digest(message),
                _ => message.to_vec(),
            };
            let token = Token::of(self.core, &self.store, settings).map_err(TokenError::in_use)?;
            let signature = token.sign(self.object.name, scheme, &digest).await;
            let signature = signature.map_err(TokenError::in_use)?;
            // The owner of an adopted key can replace it at any moment, so verify the signature.
            if self.object.offer.is_some() {
                self.verify(scheme, SignatureInput::Digest, &digest, &signature)
                    .map_err(|_| TokenError::Refused(Code::KeyReplaced.into()).in_use())?;
            }
            Ok(signature)
        })
    }

    /// Verifies a signature with the stored public key. Errors: KMSInvalidSignatureException.
    pub(crate) fn verify(
        &self,
        scheme: SignatureScheme,
        input: SignatureInput,
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), Failure> {
        let input = match input {
            SignatureInput::Message => Input::Message(message),
            SignatureInput::Digest | SignatureInput::ExternalMu => Input::Digest(message),
        };
        let (scheme, _) = self.algorithm(scheme)?;
        signature::verify(scheme, &self.object.public_key, input, signature)
            .map_err(|_| refuse(KmsException::KmsInvalidSignature))
    }

    /// Adds the store to the audit record of `call`.
    pub(crate) fn note(&self, call: &Call<'_>) {
        call.note_additional("customKeyStoreId", Value::Text(self.store.name.id.clone()));
    }

    fn algorithm(&self, scheme: SignatureScheme) -> Result<(Scheme, Hash), Cause> {
        use SignatureScheme::*;
        let unknown = Cause::Invariant("a token key is used with another algorithm");
        let (padding, hash) = match scheme {
            RsaPkcs1Sha256 => (Some(RsaPadding::Pkcs1), Hash::Sha256),
            RsaPkcs1Sha384 => (Some(RsaPadding::Pkcs1), Hash::Sha384),
            RsaPkcs1Sha512 => (Some(RsaPadding::Pkcs1), Hash::Sha512),
            RsaPssSha256 => (Some(RsaPadding::Pss), Hash::Sha256),
            RsaPssSha384 => (Some(RsaPadding::Pss), Hash::Sha384),
            RsaPssSha512 => (Some(RsaPadding::Pss), Hash::Sha512),
            EcdsaSha256 => (None, Hash::Sha256),
            EcdsaSha384 => (None, Hash::Sha384),
            EcdsaSha512 => (None, Hash::Sha512),
            Ed25519 | Ed25519Prehashed | MlDsa | Sm2 => return Err(unknown),
        };
        match (padding, curve(self.spec)) {
            (Some(padding), None) => Ok((Scheme::Rsa(padding, hash), hash)),
            (None, Some(curve)) => Ok((Scheme::Ecdsa(curve, hash), hash)),
            _ => Err(unknown),
        }
    }
}

/// Returns the DER SubjectPublicKeyInfo of `key`, if it is a signing key in a token.
pub fn token_public_key(key: &Key) -> Option<&[u8]> {
    signing_key(key).map(|object| object.public_key.as_slice())
}

/// Returns whether a token can hold a signing key of this kind.
pub(super) fn is_supported(spec: KeySpec, usage: KeyUsage) -> bool {
    let is_rsa = matches!(spec, KeySpec::Rsa2048 | KeySpec::Rsa3072 | KeySpec::Rsa4096);
    usage == KeyUsage::SignVerify && (is_rsa || curve(spec).is_some())
}

fn signing_key(key: &Key) -> Option<&TokenKey> {
    match &key.record.key_store.as_ref()?.backing_key {
        BackingKey::Token(object) if key.record.usage == KeyUsage::SignVerify => Some(object),
        _ => None,
    }
}

fn curve(spec: KeySpec) -> Option<Curve> {
    match spec {
        KeySpec::EccNistP256 => Some(Curve::P256),
        KeySpec::EccNistP384 => Some(Curve::P384),
        KeySpec::EccNistP521 => Some(Curve::P521),
        KeySpec::EccSecgP256k1 => Some(Curve::Secp256k1),
        _ => None,
    }
}
