//! Error return values (§5.1).

use cryptoki_sys::{CK_RV, CKR_DEVICE_ERROR, CKR_FUNCTION_REJECTED};
use strongroom_hsm_client::ClientError;
use strongroom_key_protocol::error::{ErrorCode, VENDOR_DEFINED};

/// A return value other than `CKR_OK`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Rv(pub(crate) CK_RV);

/// A result whose error is a PKCS#11 return value.
pub(crate) type Result<T, E = Rv> = std::result::Result<T, E>;

impl From<ErrorCode> for Rv {
    /// The HSM uses the PKCS#11 values. Its vendor-defined errors ask for an admin or for quorum
    /// approval, neither of which PKCS#11 can express.
    fn from(code: ErrorCode) -> Self {
        match code.number() {
            VENDOR_DEFINED.. => Self(CKR_FUNCTION_REJECTED),
            number => Self(number.into()),
        }
    }
}

impl From<ClientError> for Rv {
    fn from(error: ClientError) -> Self {
        match error {
            ClientError::Refused(code) => code.into(),
            ClientError::Unreachable | ClientError::TooFewHsms | ClientError::OutcomeUnknown => {
                Self(CKR_DEVICE_ERROR)
            }
        }
    }
}
