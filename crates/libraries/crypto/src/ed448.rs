//! Ed448 and Ed448ph (RFC 8032 §5.2). aws-lc lacks the curve, so RustCrypto provides it.

use ed448_goldilocks::shake::Shake256;
use ed448_goldilocks::shake::digest::Update as _;
use ed448_goldilocks::{CompressedEdwardsY, PreHasherXof, Signature, SigningKey, VerifyingKey};
use strongroom_base::{Random, Secret};

use crate::der::NotDer;
use crate::eddsa::Variant;
use crate::random::BackendRandom;
use crate::signature::{InputRejected, KeyRejected};
use crate::{Unauthentic, or_abort, rfc8410};

/// The length of a seed and of a public key.
pub const KEY_BYTES: usize = 57;
/// The DER OBJECT IDENTIFIER id-Ed448.
pub const OID: &[u8] = &[6, 3, 0x2b, 0x65, 0x71];

/// An Ed448 key pair.
pub struct Ed448KeyPair(Box<SigningKey>);

impl Ed448KeyPair {
    /// Generates a key pair.
    pub fn generate() -> Self {
        let mut seed = Secret::new([0; KEY_BYTES]);
        BackendRandom.fill(seed.expose_mut());
        Self::from_seed(seed.expose())
    }

    /// Creates the key pair of a seed.
    pub fn from_seed(seed: &[u8; KEY_BYTES]) -> Self {
        Self(Box::new(or_abort(SigningKey::try_from(seed.as_slice()))))
    }

    /// Parses a DER PrivateKeyInfo. The public key is always computed from the seed.
    ///
    /// # Errors
    /// [`KeyRejected`] if it does not hold an Ed448 key.
    pub fn from_pkcs8(pkcs8: &[u8]) -> Result<Self, KeyRejected> {
        rfc8410::private_key(OID, pkcs8)
            .map(Self::from_seed)
            .map_err(|NotDer| KeyRejected)
    }

    /// Returns the seed.
    pub fn to_seed(&self) -> Secret<Vec<u8>> {
        self.0.as_bytes().to_vec().into()
    }

    /// Encodes the key as a DER PrivateKeyInfo.
    pub fn to_pkcs8(&self) -> Secret<Vec<u8>> {
        rfc8410::pkcs8(OID, self.0.as_bytes())
    }

    /// Encodes the public key as a DER SubjectPublicKeyInfo.
    pub fn public_spki(&self) -> Vec<u8> {
        spki(self.0.verifying_key().as_bytes())
    }

    /// Signs `message`.
    ///
    /// # Errors
    /// [`InputRejected`] if the context is too long.
    pub fn sign(&self, variant: Variant<'_>, message: &[u8]) -> Result<Vec<u8>, InputRejected> {
        let signed = match variant.is_prehashed {
            true => self
                .0
                .sign_prehashed(Some(variant.context), prehash(message)),
            false => self.0.sign_ctx(variant.context, message),
        };
        Ok(signed.map_err(|_| InputRejected)?.to_bytes().to_vec())
    }
}

/// Encodes a public key as a DER SubjectPublicKeyInfo.
pub fn spki(public: &[u8; KEY_BYTES]) -> Vec<u8> {
    rfc8410::spki(OID, public)
}

/// Verifies a signature over `message`.
///
/// # Errors
/// [`Unauthentic`] if it is invalid.
pub fn verify(
    variant: Variant<'_>,
    public: &[u8; KEY_BYTES],
    message: &[u8],
    signature: &[u8],
) -> Result<(), Unauthentic> {
    // The dependency would truncate the length of a longer context.
    u8::try_from(variant.context.len()).map_err(|_| Unauthentic)?;
    let key = VerifyingKey::from_bytes(public).map_err(|_| Unauthentic)?;
    let signature = Signature::try_from(signature).map_err(|_| Unauthentic)?;
    if !is_canonical(public) || !is_canonical(signature.r_bytes()) {
        return Err(Unauthentic);
    }
    let verified = match variant.is_prehashed {
        true => key.verify_prehashed(&signature, Some(variant.context), prehash(message)),
        false => key.verify_ctx(&signature, variant.context, message),
    };
    verified.map_err(|_| Unauthentic)
}

/// RFC 8032 §5.2.3. The dependency ignores the unused bits and reduces the coordinate.
fn is_canonical(encoded: &[u8; KEY_BYTES]) -> bool {
    let point = CompressedEdwardsY(*encoded)
        .decompress_unchecked()
        .into_option();
    point.is_some_and(|point| point.compress().as_bytes() == encoded)
}

fn prehash(message: &[u8]) -> PreHasherXof<Shake256> {
    Shake256::default().chain(message).into()
}
