//! The mechanisms and key types that a cluster permits. The FIPS mode follows the tables of AWS
//! CloudHSM's Client SDK 5 for clusters in that mode, and implies no validation.

use crate::attribute::key_type;
use crate::mechanism::{self as ckm, Family, Mechanism, uses};

crate::numbers! {
    /// The restrictions of a cluster, which never change.
    Mode: u8 {
        /// Every mechanism is available.
        Unrestricted = 0,
        /// Only what AWS offers in FIPS mode is available.
        Fips = 1,
    }
}

impl Mode {
    /// Returns the [`uses`] flags of `mechanism` in this mode, or 0 if it is unavailable.
    #[inline]
    pub fn uses(self, mechanism: &Mechanism) -> u32 {
        match self {
            Self::Unrestricted => mechanism.uses,
            Self::Fips => fips_uses(mechanism),
        }
    }

    /// Returns whether a cluster may hold keys with this `CKA_KEY_TYPE`.
    pub fn permits_key_type(self, number: u64) -> bool {
        self == Self::Unrestricted
            || !matches!(
                number,
                key_type::EC_EDWARDS | key_type::EC_MONTGOMERY | key_type::ML_KEM | key_type::HKDF
            )
    }
}

fn fips_uses(mechanism: &Mechanism) -> u32 {
    let refused = match mechanism.family {
        // AWS CloudHSM User Guide, "FIPS 140 Compliance: 2024 Mechanism Deprecation".
        Family::RsaPkcs => uses::ENCRYPT | uses::DECRYPT | uses::WRAP | uses::UNWRAP,
        // AWS's JCE provider can unwrap with AES/CBC/NoPadding.
        Family::AesCbc => uses::WRAP,
        Family::AesCbcPad => uses::WRAP | uses::UNWRAP,
        Family::GenericSecret if mechanism.number == ckm::HKDF_KEY_GEN => return 0,
        Family::EdwardsKeyPair
        | Family::Eddsa
        | Family::MontgomeryKeyPair
        | Family::HashMlDsa
        | Family::MlKemKeyPair
        | Family::MlKem
        | Family::AesDerive
        | Family::Hkdf => return 0,
        Family::RsaKeyPair
        | Family::RsaRaw
        | Family::RsaPss
        | Family::RsaOaep
        | Family::RsaAesWrap
        | Family::EcKeyPair
        | Family::Ecdsa
        | Family::Ecdh
        | Family::MlDsaKeyPair
        | Family::MlDsa
        | Family::AesKey
        | Family::AesEcb
        | Family::AesCtr
        | Family::AesGcm
        | Family::AesCmac
        | Family::AesKeyWrap
        | Family::AesKeyWrapPadded
        | Family::AesKeyWrapPkcs7
        | Family::GenericSecret
        | Family::Hmac
        | Family::Digest
        | Family::CounterKdf => 0,
    };
    mechanism.uses & !refused
}
