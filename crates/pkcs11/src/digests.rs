//! Message digests (§5.12). They need no key, so they are computed in the library.

use cryptoki_sys::{CKR_MECHANISM_INVALID, CKR_OPERATION_ACTIVE, CKR_OPERATION_NOT_INITIALIZED};
use strongroom_base::Secret;
use strongroom_crypto::hash::Hash;
use strongroom_crypto::resumable_hash::ResumableHasher;
use strongroom_hsm_api::mechanism::{self, Family};
use strongroom_hsm_api::wire::Reader;

use crate::failure::{Outcome, Rv};
use crate::ffi::parameters::Mechanism;
use crate::objects;
use crate::output::Output;
use crate::sessions::Session;

/// An active digest operation.
pub(crate) struct Digesting {
    hasher: ResumableHasher,
    algorithm: mechanism::Hash,
    /// C_Digest must not follow C_DigestUpdate.
    is_begun: bool,
}

impl Digesting {
    /// Serializes the operation.
    pub(crate) fn save(&self) -> Secret<Vec<u8>> {
        let header = [self.algorithm.number(), u8::from(self.is_begun)];
        [header.as_slice(), self.hasher.save().expose()]
            .concat()
            .into()
    }

    /// Parses the result of [`Self::save`].
    pub(crate) fn restore(saved: &[u8]) -> Option<Self> {
        let mut reader = Reader::new(saved);
        let (algorithm, is_begun) = (reader.field().ok()?, reader.field().ok()?);
        let hasher = ResumableHasher::restore(hash(algorithm), reader.rest())?;
        Some(Self {
            hasher,
            algorithm,
            is_begun,
        })
    }
}

/// Converts a hash function of the wire protocol to that of the crypto crate.
pub(crate) fn hash(hash: mechanism::Hash) -> Hash {
    match hash {
        mechanism::Hash::Sha1 => Hash::Sha1,
        mechanism::Hash::Sha224 => Hash::Sha224,
        mechanism::Hash::Sha256 => Hash::Sha256,
        mechanism::Hash::Sha384 => Hash::Sha384,
        mechanism::Hash::Sha512 => Hash::Sha512,
        mechanism::Hash::Sha3_224 => Hash::Sha3_224,
        mechanism::Hash::Sha3_256 => Hash::Sha3_256,
        mechanism::Hash::Sha3_384 => Hash::Sha3_384,
        mechanism::Hash::Sha3_512 => Hash::Sha3_512,
    }
}

/// Implements C_DigestInit.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE` or `CKR_MECHANISM_INVALID`.
pub(crate) fn begin(session: &Session, mechanism: &Mechanism) -> Outcome<()> {
    let mut operations = session.operations();
    if operations.digest.is_some() {
        return Err(Rv(CKR_OPERATION_ACTIVE));
    }
    let chosen = match (mechanism.row.family, mechanism.row.hash) {
        (Family::Digest, Some(chosen)) => chosen,
        _ => return Err(Rv(CKR_MECHANISM_INVALID)),
    };
    operations.digest = Some(Digesting {
        hasher: ResumableHasher::new(hash(chosen)),
        algorithm: chosen,
        is_begun: false,
    });
    Ok(())
}

/// Implements C_Digest.
///
/// # Errors
/// `CKR_OPERATION_NOT_INITIALIZED`, `CKR_BUFFER_TOO_SMALL`, or `CKR_OPERATION_ACTIVE` after
/// C_DigestUpdate.
pub(crate) fn digest(session: &Session, data: &[u8], out: &mut Output<'_>) -> Outcome<()> {
    let mut operations = session.operations();
    let digest = operations.digest.as_mut();
    let digest = digest.ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))?;
    if digest.is_begun {
        operations.digest = None;
        return Err(Rv(CKR_OPERATION_ACTIVE));
    }
    if !out.takes(digest.algorithm.bytes())? {
        return Ok(());
    }
    digest.hasher.update(data);
    end(operations.digest.take(), out)
}

/// Implements C_DigestUpdate.
///
/// # Errors
/// `CKR_OPERATION_NOT_INITIALIZED`.
pub(crate) fn update(session: &Session, data: &[u8]) -> Outcome<()> {
    let mut operations = session.operations();
    let digest = operations.digest.as_mut();
    let digest = digest.ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))?;
    digest.is_begun = true;
    digest.hasher.update(data);
    Ok(())
}

/// Implements C_DigestKey. The digest is computed in the library, so the key's value must be
/// readable.
///
/// # Errors
/// `CKR_OPERATION_NOT_INITIALIZED`, `CKR_KEY_HANDLE_INVALID` or `CKR_KEY_INDIGESTIBLE`.
pub(crate) fn update_with_key(session: &Session, key: u64) -> Outcome<()> {
    let mut operations = session.operations();
    let digest = operations.digest.as_mut();
    let digest = digest.ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))?;
    match objects::reveal_secret(session, key) {
        Ok(value) => {
            digest.is_begun = true;
            digest.hasher.update(value.expose());
            Ok(())
        }
        Err(error) => {
            operations.digest = None;
            Err(error)
        }
    }
}

/// Implements C_DigestFinal.
///
/// # Errors
/// `CKR_OPERATION_NOT_INITIALIZED` or `CKR_BUFFER_TOO_SMALL`.
pub(crate) fn finish(session: &Session, out: &mut Output<'_>) -> Outcome<()> {
    let mut operations = session.operations();
    let digest = operations.digest.as_ref();
    let digest = digest.ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))?;
    if !out.takes(digest.algorithm.bytes())? {
        return Ok(());
    }
    end(operations.digest.take(), out)
}

fn end(digest: Option<Digesting>, out: &mut Output<'_>) -> Outcome<()> {
    let digest = digest.ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))?;
    out.put(&digest.hasher.finish())
}
