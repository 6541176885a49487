//! AES-GCM, with whichever kind of IV the token accepts.

use std::sync::OnceLock;

use cryptoki::error::RvError;
use cryptoki::mechanism::aead::GcmParams;
use cryptoki::mechanism::vendor_defined::VendorDefinedMechanism;
use cryptoki::mechanism::{Mechanism, MechanismType};
use cryptoki::object::ObjectHandle;
use cryptoki_sys::{CK_GCM_PARAMS, CK_ULONG};
use strongroom_base::env::SystemRandom;
use strongroom_base::{Random as _, Secret};
use strongroom_token_api::protocol::{Ciphertext, IV_BYTES, TAG_BYTES};
use strongroom_token_api::refusal::Code;

use crate::decryption::Cipher;
use crate::fault::{Fault, Result, first_accepted};
use crate::token::Context;

const TAG_BITS: CK_ULONG = 128;

/// The kind of IV that the token has accepted.
#[derive(Default)]
pub(crate) struct IvChoice(OnceLock<Iv>);

#[derive(Clone, Copy)]
enum Iv {
    /// So many random bytes. A token may replace them with its own.
    Random(usize),
    /// Twelve zeros with `ulIvBits` 0, which asks the token to generate the IV.
    Generated,
}

/// Returns whether the token lists AES-GCM and can generate keys for it.
pub(crate) fn is_listed(context: &Context<'_>) -> Result<bool> {
    let gcm = context.login.mechanism(MechanismType::AES_GCM)?;
    let generation = context.login.mechanism(MechanismType::AES_KEY_GEN)?;
    Ok(gcm.is_some_and(|gcm| gcm.encrypt() && gcm.decrypt()) && generation.is_some())
}

pub(crate) fn encrypt(
    context: &Context<'_>,
    key: ObjectHandle,
    aad: &[u8],
    plaintext: &[u8],
) -> Result<Ciphertext> {
    let IvChoice(choice) = &context.learned.iv_choice;
    let attempt = |iv| encrypt_with(context, key, iv, aad, plaintext);
    if let Some(iv) = choice.get() {
        return attempt(*iv);
    }
    // Random 96-bit IVs are safe for only 2^32 messages (SP 800-38D §8.3), so longer ones come first.
    let kinds = [Iv::Random(16), Iv::Random(12), Iv::Generated];
    let result = first_accepted(&kinds, |iv| Ok((iv, attempt(iv)?))).map(|(iv, ciphertext)| {
        choice.get_or_init(|| iv);
        ciphertext
    });
    result.map_err(|fault| match fault.rv() {
        Some(RvError::MechanismInvalid | RvError::MechanismParamInvalid) => {
            fault.with_code(Code::NoAesGcm).into()
        }
        _ => fault,
    })
}

pub(crate) fn decrypt(
    context: &Context<'_>,
    key: ObjectHandle,
    aad: &[u8],
    (iv, data): (&[u8], &[u8]),
) -> Result<Secret<Vec<u8>>> {
    if !IV_BYTES.contains(&iv.len()) || data.len() <= TAG_BYTES {
        return Err(Code::CiphertextInvalid.into());
    }
    let cipher = Cipher {
        encrypt_sample: &|| encrypt(context, key, aad, b"sample"),
        decrypt_once: &|iv, data| {
            let mut iv = iv.to_vec();
            let mechanism = Mechanism::AesGcm(GcmParams::new(&mut iv, aad, TAG_BITS.into())?);
            Ok(Secret::new(context.session.decrypt(&mechanism, key, data)?))
        },
        damage_code: &context.learned.gcm_damage,
        watchdog: context.watchdog,
    };
    cipher.decrypt(iv, data).map_err(|fault| match fault.rv() {
        // This token would not have used an IV of that length.
        Some(RvError::MechanismParamInvalid) => fault.with_code(Code::CiphertextInvalid).into(),
        _ => fault,
    })
}

/// Checks that a key decrypts what it encrypts, and that the token authenticates the AAD.
pub(crate) fn test(context: &Context<'_>, key: ObjectHandle) -> Result<()> {
    const PLAINTEXT: &[u8] = b"self-test";
    let Ciphertext { iv, data } = encrypt(context, key, b"right", PLAINTEXT)?;
    let opens = |aad: &[u8]| match decrypt(context, key, aad, (&iv, &data)) {
        Ok(plaintext) => Ok(plaintext.matches(PLAINTEXT)),
        Err(Fault::Refused(refusal)) if !refusal.code.is_transient() => Ok(false),
        Err(fault) => Err(fault),
    };
    match opens(b"right")? && !opens(b"wrong")? {
        true => Ok(()),
        false => Err(Code::NoAesGcm.because("it failed a self-test").into()),
    }
}

fn encrypt_with(
    context: &Context<'_>,
    key: ObjectHandle,
    kind: Iv,
    aad: &[u8],
    plaintext: &[u8],
) -> Result<Ciphertext> {
    let mut iv;
    let data = match kind {
        Iv::Random(length) => {
            iv = vec![0; length];
            SystemRandom.fill(&mut iv);
            let mechanism = Mechanism::AesGcm(GcmParams::new(&mut iv, aad, TAG_BITS.into())?);
            context.session.encrypt(&mechanism, key, plaintext)?
        }
        Iv::Generated => {
            iv = vec![0; 12];
            // `GcmParams` cannot express an `ulIvBits` of 0.
            let parameters = CK_GCM_PARAMS {
                pIv: iv.as_mut_ptr(),
                ulIvLen: 12,
                ulIvBits: 0,
                pAAD: aad.as_ptr().cast_mut(),
                ulAADLen: aad.len().try_into().map_err(|_| Code::BadRequest)?,
                ulTagBits: TAG_BITS,
            };
            let mechanism = VendorDefinedMechanism::new(MechanismType::AES_GCM, Some(&parameters));
            let mechanism = Mechanism::VendorDefined(mechanism);
            context.session.encrypt(&mechanism, key, plaintext)?
        }
    };
    // INVARIANT: a ciphertext under the zero IV never leaves the process.
    if iv.iter().all(|byte| *byte == 0) {
        return Err(Code::NoAesGcm
            .because("it neither accepts nor returns an IV")
            .into());
    }
    if data.len() != plaintext.len() + TAG_BYTES {
        return Err(Code::NoAesGcm
            .because("its ciphertext has an unusual layout")
            .into());
    }
    Ok(Ciphertext { iv, data })
}
