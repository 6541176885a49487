//! Error return values (§5.1).

use cryptoki_sys::{CK_RV, CKR_DEVICE_ERROR, CKR_FUNCTION_REJECTED};
use strongroom_hsm_api::error::{ErrorCode, VENDOR_DEFINED};
use strongroom_hsm_client::ClientError;

/// A return value other than `CKR_OK`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Rv(pub(crate) CK_RV);

/// A result whose error is a PKCS#11 return value.
pub(crate) type Outcome<T> = Result<T, Rv>;

impl From<ErrorCode> for Rv {
    /// The HSM uses the PKCS#11 values. Its vendor-defined errors ask for an admin or for quorum
    /// approval, neither of which PKCS#11 can express.
    fn from(refusal: ErrorCode) -> Self {
        match refusal.number() {
            VENDOR_DEFINED.. => Self(CKR_FUNCTION_REJECTED),
            number => Self(number.into()),
        }
    }
}

impl From<ClientError> for Rv {
    fn from(failure: ClientError) -> Self {
        match failure {
            ClientError::Refused(refusal) => refusal.into(),
            ClientError::Unreachable | ClientError::TooFewHsms | ClientError::OutcomeUnknown => {
                Self(CKR_DEVICE_ERROR)
            }
        }
    }
}
