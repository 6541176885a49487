//! Guards against calls that a key's attributes permit, but that would disclose the keys wrapped
//! under it or derived from it. docs/design/key-protection.md states the invariant.

pub(crate) mod intermediate;

use strongroom_key_protocol::attribute::{self as cka, class};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{self as ckm, Family, Mechanism, Parameter};

use crate::authorization::{Action, Caller};
use crate::objects::{Object, locks};

/// The length of a DigestInfo of SHA-512. With longer input, the multiplicative structure of RSA
/// turns a few PKCS #1 v1.5 signatures into the raw private operation.
const DIGEST_INFO_BYTES_MAX: usize = 83;
/// Shorter AES-GCM tags can be forged by repeated guessing (SP 800-38D appendix C).
const STRONG_TAG_BITS_MIN: u8 = 96;

/// The primitive that a call evaluates under the key, on input of the caller's choice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Oracle {
    /// No primitive that wrapping or derivation relies on.
    None,
    /// AES encryption of a block, from which GCM's key stream and CMAC follow.
    BlockCipher,
    /// AES decryption, which undoes AES key wrap.
    InverseCipher,
    /// The key stream of GCM for an IV.
    GcmKeyStream,
    /// HMAC or CMAC, which the KDFs are built from.
    Mac,
    /// The RSA private operation.
    RsaPrivate,
}

impl Oracle {
    /// Classifies a call on `data`. The match is exhaustive so that no new mechanism escapes it.
    pub(crate) fn classify(
        action: Action,
        mechanism: &Mechanism,
        parameter: &Parameter<'_>,
        data: &[u8],
    ) -> Self {
        let encrypts = matches!(action, Action::Encrypt | Action::Wrap);
        let (decrypts, signs) = (action == Action::Decrypt, action == Action::Sign);
        let when = |condition, oracle| if condition { oracle } else { Self::None };
        match mechanism.family {
            Family::AesEcb | Family::AesCbc | Family::AesCbcPad => {
                if encrypts {
                    Self::BlockCipher
                } else {
                    Self::InverseCipher
                }
            }
            Family::AesCtr | Family::AesDerive => Self::BlockCipher,
            Family::AesGcm => {
                let has_iv = matches!(parameter, Parameter::Gcm { .. });
                when(decrypts || encrypts && has_iv, Self::GcmKeyStream)
            }
            Family::Hmac | Family::AesCmac => when(signs, Self::Mac),
            Family::RsaRaw => when(signs, Self::RsaPrivate),
            Family::RsaPkcs => when(
                signs && data.len() > DIGEST_INFO_BYTES_MAX,
                Self::RsaPrivate,
            ),
            Family::AesKeyWrap | Family::AesKeyWrapPadded | Family::AesKeyWrapPkcs7 => {
                when(decrypts, Self::InverseCipher)
            }
            Family::RsaPss
            | Family::RsaOaep
            | Family::RsaAesWrap
            | Family::Ecdsa
            | Family::Eddsa
            | Family::MlDsa
            | Family::HashMlDsa
            | Family::Ecdh
            | Family::Hkdf
            | Family::CounterKdf
            | Family::MlKem
            | Family::RsaKeyPair
            | Family::EcKeyPair
            | Family::EdwardsKeyPair
            | Family::MontgomeryKeyPair
            | Family::MlDsaKeyPair
            | Family::MlKemKeyPair
            | Family::AesKey
            | Family::GenericSecret
            | Family::Digest => Self::None,
        }
    }

    /// Checks that `caller` may have this oracle. The key must already allow the mechanism.
    ///
    /// # Errors
    /// [`ErrorCode::MechanismParamInvalid`] if the HSM must choose the IV, and
    /// [`ErrorCode::MechanismInvalid`] if no parameter would make the call safe.
    pub(crate) fn check(self, caller: Caller, key: &Object) -> Result<(), ErrorCode> {
        let hides_wrapped_keys = || !can_decrypt(caller, key) && key.is_wrapping_key();
        match self {
            Self::InverseCipher if key.flag(intermediate::POSSIBLE_TRANSPORT_KEY) => {
                Err(ErrorCode::MechanismInvalid)
            }
            Self::None | Self::InverseCipher => Ok(()),
            _ if hides_derived_keys(key) && !names_mechanisms(key) => {
                Err(ErrorCode::MechanismInvalid)
            }
            Self::GcmKeyStream if hides_wrapped_keys() => Err(ErrorCode::MechanismParamInvalid),
            Self::BlockCipher if hides_wrapped_keys() && allows_gcm(key) => {
                Err(ErrorCode::MechanismInvalid)
            }
            Self::RsaPrivate if hides_wrapped_keys() && !names_mechanisms(key) => {
                Err(ErrorCode::MechanismInvalid)
            }
            Self::GcmKeyStream | Self::BlockCipher | Self::RsaPrivate | Self::Mac => Ok(()),
        }
    }
}

/// Checks the oracle of a call, and that of its inverse if the key has that usage: the HSM must not
/// produce a ciphertext that a guard then keeps it from opening.
///
/// # Errors
/// Those of [`Oracle::check`].
pub(crate) fn check_call(
    caller: Caller,
    key: &Object,
    action: Action,
    mechanism: &Mechanism,
    parameter: &Parameter<'_>,
    data: &[u8],
) -> Result<(), ErrorCode> {
    let check =
        |action: Action| Oracle::classify(action, mechanism, parameter, data).check(caller, key);
    check(action)?;
    match action {
        Action::Encrypt if key.flag(cka::DECRYPT) => check(Action::Decrypt),
        Action::Wrap if key.flag(cka::UNWRAP) => check(Action::Unwrap),
        _ => Ok(()),
    }
}

/// Checks that a key with an unwrap template uses a malleable wrapping only if it names the
/// mechanism: the results of unwrapping altered copies would reveal the wrapped key. Wrapping is
/// checked too, so that the HSM exports nothing that it would refuse to import.
///
/// # Errors
/// [`ErrorCode::MechanismInvalid`], or [`ErrorCode::MechanismParamInvalid`] for a short tag.
pub(crate) fn check_integrity(
    caller: Caller,
    key: &Object,
    mechanism: &Mechanism,
    parameter: &Parameter<'_>,
) -> Result<(), ErrorCode> {
    let has_short_tag = matches!(
        parameter,
        Parameter::Gcm { tag_bits, .. } | Parameter::GcmPrefixed { tag_bits, .. }
            if *tag_bits < STRONG_TAG_BITS_MIN
    );
    // With a guessed tag, unwrapping decrypts under any IV, which evaluates the cipher of a KDF.
    if has_short_tag && hides_derived_keys(key) && !names_mechanisms(key) {
        return Err(ErrorCode::MechanismParamInvalid);
    }
    if !key.has_template(cka::UNWRAP_TEMPLATE) {
        return Ok(());
    }
    match mechanism.family {
        Family::AesGcm => match parameter {
            Parameter::Gcm { tag_bits, .. } | Parameter::GcmPrefixed { tag_bits, .. }
                if *tag_bits >= STRONG_TAG_BITS_MIN =>
            {
                Ok(())
            }
            // Naming GCM is not consent to short tags from every user of the key.
            _ if names_mechanisms(key) && can_decrypt(caller, key)
                || chose_mechanisms(caller, key) =>
            {
                Ok(())
            }
            _ => Err(ErrorCode::MechanismParamInvalid),
        },
        Family::AesKeyWrap
        | Family::AesKeyWrapPadded
        | Family::AesKeyWrapPkcs7
        | Family::RsaOaep
        | Family::RsaAesWrap => Ok(()),
        _ if names_mechanisms(key) => Ok(()),
        _ => Err(ErrorCode::MechanismInvalid),
    }
}

/// Whether a user of `key` may be able to read the keys wrapped under it: its attributes allow that,
/// or it is a public key, or its value may be known outside the HSM.
pub(crate) fn exposes_wrapped_keys(key: &Object) -> bool {
    let template = key.attributes().template(cka::UNWRAP_TEMPLATE);
    key.flag(cka::DECRYPT)
        || !key.flag(cka::NEVER_EXTRACTABLE)
        || key.flag(cka::UNWRAP) && !locks::is_protective(template)
}

/// Whether `key` exposes the keys that are wrapped under it, or its owner can make it do so.
pub(crate) fn may_expose_wrapped_keys(key: &Object) -> bool {
    exposes_wrapped_keys(key) || can_enable_decryption(key)
}

fn can_enable_decryption(key: &Object) -> bool {
    key.flag(cka::MODIFIABLE) && !key.is_locked(cka::DECRYPT)
}

/// Whether `caller` is entitled to the plaintext of the keys that are wrapped under `key`.
fn can_decrypt(caller: Caller, key: &Object) -> bool {
    if key.flag(cka::DECRYPT) || key.flag(cka::UNWRAP) && !key.has_template(cka::UNWRAP_TEMPLATE) {
        return true;
    }
    let can_enable = can_enable_decryption(key);
    let can_export = key.flag(cka::EXTRACTABLE) && !key.flag(cka::WRAP_WITH_TRUSTED);
    // A quorum keeps the owner from both, and nobody would approve the calls that replace them.
    is_owner(caller, key) && (can_enable || can_export) && !key.has_management_quorum_only()
}

/// Whether `caller` owns `key` and was free to name its mechanisms. The list cannot be changed, so
/// a guard that still refused one of them would make existing data unreadable.
fn chose_mechanisms(caller: Caller, key: &Object) -> bool {
    names_mechanisms(key) && is_owner(caller, key) && !key.is_locked(cka::ALLOWED_MECHANISMS)
}

fn is_owner(caller: Caller, key: &Object) -> bool {
    matches!(caller, Caller::User { id, .. } if id == key.owner)
}

fn hides_derived_keys(key: &Object) -> bool {
    let template = key.attributes().template(cka::DERIVE_TEMPLATE);
    locks::is_protective(template) && key.class() == class::SECRET_KEY
}

fn names_mechanisms(key: &Object) -> bool {
    key.attributes().get(cka::ALLOWED_MECHANISMS).is_some()
}

fn allows_gcm(key: &Object) -> bool {
    let mut gcm = ckm::TABLE.iter().filter(|row| row.family == Family::AesGcm);
    gcm.any(|row| {
        key.attributes()
            .list_contains(cka::ALLOWED_MECHANISMS, row.number)
            != Some(false)
    })
}
