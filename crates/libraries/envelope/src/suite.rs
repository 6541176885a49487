//! The algorithm suites that commit to their key; older ones are neither written nor read.

/// AES-256-GCM with HKDF-SHA-512 and key commitment, with or without a signature (framework/algorithm-suites).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Suite {
    /// Without a signature: whoever can open a message could also have made it.
    Committed,
    /// Signed with ECDSA on P-384 by a key of the message's own. Its data key is bound to the public key, so that who may
    /// decrypt data keys, but not make them, cannot change a message.
    Signed,
}

impl Suite {
    /// The suite of an id, if it is one of these.
    pub(crate) fn of_id(id: u16) -> Option<Self> {
        [Self::Committed, Self::Signed]
            .into_iter()
            .find(|suite| suite.id() == id)
    }

    /// The Algorithm Suite ID.
    pub fn id(self) -> u16 {
        match self {
            Self::Committed => 0x0478,
            Self::Signed => 0x0578,
        }
    }

    /// The suite's name in the AWS Encryption SDK.
    pub fn name(self) -> &'static str {
        match self {
            Self::Committed => "ALG_AES_256_GCM_HKDF_SHA512_COMMIT_KEY",
            Self::Signed => "ALG_AES_256_GCM_HKDF_SHA512_COMMIT_KEY_ECDSA_P384",
        }
    }
}
