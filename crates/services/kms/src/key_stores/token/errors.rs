//! The errors of a token, and their KMS exceptions. Details such as paths go only to the log.

use std::{fmt, io};

use strongroom_aws::error::KmsException;
use strongroom_aws::kms::ConnectionErrorCodeType;
use strongroom_core::failure::{Failure, refuse, refuse_with};
use strongroom_core::threads::queue::Throttled;
use strongroom_key_protocol::wire::Malformed;
use strongroom_token_api::client;
use strongroom_token_api::refusal::{Code, Refusal};

#[derive(Clone, Debug)]
pub(crate) enum TokenError {
    /// This node has no `[[token]]` table for the store's cluster ID and account.
    NotConfigured,
    Unreachable(io::ErrorKind),
    Closed,
    TimedOut,
    QueueFull,
    Incompatible,
    Refused(Refusal),
}

impl TokenError {
    /// Returns the failure of an operation that uses a key.
    pub(crate) fn in_use(self) -> Failure {
        match self.code() {
            Some(Code::CiphertextInvalid) => refuse(KmsException::InvalidCiphertext),
            // The failure is transient, and clients retry KeyUnavailableException.
            _ if self.is_transient() => self.into_failure(KmsException::KeyUnavailable),
            _ => self.into_failure(KmsException::KmsInvalidState),
        }
    }

    /// Returns the failure of an operation that uses the store itself, such as CreateKey.
    pub(crate) fn in_store(self) -> Failure {
        let exception = match self.code() {
            Some(Code::TokenFull) => KmsException::LimitExceeded,
            Some(Code::NoAesGcm | Code::Unsupported) => KmsException::UnsupportedOperation,
            _ => KmsException::CustomKeyStoreInvalidState,
        };
        self.into_failure(exception)
    }

    /// Returns the failure of a CreateKey that adopts a key.
    pub(crate) fn in_adoption(self) -> Failure {
        let exception = match self.code() {
            Some(Code::NotOffered | Code::KeyNotFound | Code::OtherToken) => {
                KmsException::XksKeyNotFound
            }
            Some(
                Code::KeyAmbiguous
                | Code::KeyExtractable
                | Code::KeyReserved
                | Code::KeyUnsuitable
                | Code::TokenRefused,
            ) => KmsException::XksKeyInvalidConfiguration,
            _ => return self.in_store(),
        };
        self.into_failure(exception)
    }

    pub(crate) fn connection_error(&self) -> ConnectionErrorCodeType {
        use ConnectionErrorCodeType as Connection;
        match self {
            Self::NotConfigured => Connection::ClusterNotFound,
            Self::Refused(refusal) => match refusal.code {
                Code::NoPinFile | Code::PinFileUnusable | Code::PinFileRejected => {
                    Connection::InvalidCredentials
                }
                Code::PinFinalTry | Code::PinLocked => Connection::UserLockedOut,
                Code::TokenAbsent => Connection::InsufficientCloudHsmHsms,
                Code::NotAdmitted => Connection::NetworkErrors,
                _ => Connection::InternalError,
            },
            _ => Connection::NetworkErrors,
        }
    }

    pub(super) fn is_invalid_ciphertext(&self) -> bool {
        self.code() == Some(Code::CiphertextInvalid)
    }

    pub(super) fn detail(&self) -> String {
        match self {
            Self::Unreachable(kind) => kind.to_string(),
            Self::Refused(refusal) => refusal.detail.clone(),
            _ => String::new(),
        }
    }

    /// Returns whether the error can clear without an operator's action.
    fn is_transient(&self) -> bool {
        match self {
            Self::Unreachable(_) | Self::Closed | Self::TimedOut | Self::QueueFull => true,
            Self::NotConfigured | Self::Incompatible => false,
            Self::Refused(refusal) => refusal.code.is_transient(),
        }
    }

    fn code(&self) -> Option<Code> {
        match self {
            Self::Refused(refusal) => Some(refusal.code),
            _ => None,
        }
    }

    fn into_failure(self, exception: KmsException) -> Failure {
        if matches!(self, Self::QueueFull) {
            return Throttled.into();
        }
        let text = format!("KMS cannot use the PKCS#11 token of the custom key store: {self}.");
        refuse_with(exception, text)
    }
}

impl From<Throttled> for TokenError {
    fn from(Throttled: Throttled) -> Self {
        Self::QueueFull
    }
}

impl From<Malformed> for TokenError {
    fn from(_: Malformed) -> Self {
        Self::Incompatible
    }
}

impl fmt::Display for TokenError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotConfigured => out.write_str(
                "the server has no [[token]] table for its cluster ID and account; add one on \
                 every node",
            ),
            Self::Unreachable(_) => out.write_str(
                "strongroom-token is not reachable; start it, or correct the socket in the \
                 server's [[token]] table",
            ),
            Self::Closed => client::Error::Closed.fmt(out),
            Self::TimedOut => client::Error::TimedOut.fmt(out),
            Self::QueueFull => {
                out.write_str("too many requests are waiting for it; try again later")
            }
            Self::Incompatible => client::Error::Incompatible.fmt(out),
            Self::Refused(refusal) if refusal.is_login_pause() => refusal.fmt(out),
            Self::Refused(refusal) => refusal.code.fmt(out),
        }
    }
}
