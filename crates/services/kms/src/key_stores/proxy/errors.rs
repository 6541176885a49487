//! The failures of a proxy, and how each KMS operation reports them (XKS specification, Error
//! codes). The proxy's own message reaches only the log.

use std::fmt;

use strongroom_aws::error::KmsException;
use strongroom_aws::kms::ConnectionErrorCodeType as Code;
use strongroom_aws::text;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_http_client::Unreachable;
use strongroom_xks::{ErrorName, ErrorResponse, Invalid};
use tokio::time::error::Elapsed;

/// The reason that a proxy gave no usable response. The texts are causes for the log.
pub(in crate::key_stores) enum ProxyError {
    /// The server's configuration does not list the endpoint.
    NotListed,
    VpcServiceNotFound,
    /// The server's configuration lists the store's VPC endpoint service, but for another endpoint.
    VpcServiceMismatch,
    Connect(String),
    Tls(String),
    Timeout,
    InvalidResponse(String),
    /// The connection broke, or a load balancer answered in place of the proxy.
    Interrupted(String),
    Refused(ErrorResponse),
    KeyManagersUnavailable,
    /// The external key is not AES-256.
    KeySpec,
    /// The proxy returned a plaintext that differs from the one that it encrypted.
    Altered,
}

/// The error message, the exception for the store operations, and the connection error code.
type Row = (&'static str, KmsException, Code);

impl ProxyError {
    pub(super) fn refused(name: ErrorName) -> Self {
        Self::Refused(ErrorResponse::new(name, ""))
    }

    pub(super) fn invalid_path() -> Self {
        Self::refused(ErrorName::InvalidUriPath)
    }

    /// Returns whether the same request may succeed if it is repeated at once. Throttling does not
    /// count, because repeating a throttled request would only add load.
    pub(super) fn is_transient(&self) -> bool {
        match self {
            Self::Connect(_) | Self::Interrupted(_) => true,
            Self::Refused(error) => matches!(
                error.name,
                ErrorName::Internal | ErrorName::DependencyTimeout
            ),
            _ => false,
        }
    }

    /// Converts this error for CreateCustomKeyStore and UpdateCustomKeyStore.
    pub(in crate::key_stores) fn in_settings(self) -> Failure {
        let (text, exception, _) = self.row();
        refuse_with(exception, text)
    }

    /// Converts this error for CreateKey.
    pub(in crate::key_stores) fn in_create_key(self) -> Failure {
        let name = match &self {
            Self::Refused(error) => Some(error.name),
            _ => None,
        };
        let exception = match (&self, name) {
            (Self::KeySpec, _)
            | (_, Some(ErrorName::InvalidState | ErrorName::InvalidKeyUsage)) => {
                KmsException::XksKeyInvalidConfiguration
            }
            (_, Some(ErrorName::KeyNotFound)) => KmsException::XksKeyNotFound,
            (_, Some(ErrorName::AccessDenied)) => KmsException::KmsInvalidState,
            _ => KmsException::CustomKeyStoreInvalidState,
        };
        refuse_with(exception, self.row().0)
    }

    /// Converts this error for a cryptographic operation.
    pub(in crate::key_stores) fn in_use(self) -> Failure {
        refuse_with(KmsException::KmsInvalidState, self.row().0)
    }

    pub(in crate::key_stores) fn connection_error(&self) -> Code {
        self.row().2
    }

    fn row(&self) -> Row {
        match self {
            Self::NotListed => {
                unreachable(text::XKS_ENDPOINT_NOT_LISTED, Code::XksProxyNotReachable)
            }
            Self::VpcServiceNotFound => (
                text::XKS_VPC_SERVICE_NOT_FOUND,
                KmsException::XksProxyVpcEndpointServiceNotFound,
                Code::XksVpcEndpointServiceNotFound,
            ),
            Self::VpcServiceMismatch => (
                text::XKS_VPC_SERVICE_MISMATCH,
                KmsException::XksProxyVpcEndpointServiceInvalidConfiguration,
                Code::XksVpcEndpointServiceInvalidConfiguration,
            ),
            Self::Connect(_) => unreachable(text::XKS_UNREACHABLE, Code::XksProxyNotReachable),
            Self::Tls(_) => {
                unreachable(text::XKS_TLS_FAILED, Code::XksProxyInvalidTlsConfiguration)
            }
            Self::Timeout => unreachable(text::XKS_TIMEOUT, Code::XksProxyTimedOut),
            Self::KeyManagersUnavailable => unreachable(
                text::XKS_KEY_MANAGERS_UNAVAILABLE,
                Code::XksProxyNotReachable,
            ),
            Self::InvalidResponse(_) | Self::Interrupted(_) => invalid(text::XKS_INVALID_RESPONSE),
            Self::KeySpec => invalid(text::XKS_KEY_NOT_AES_256),
            Self::Altered => invalid(text::XKS_CIPHERTEXT_ALTERED),
            Self::Refused(error) => row_of(error.name),
        }
    }
}

fn row_of(name: ErrorName) -> Row {
    match name {
        ErrorName::Validation => invalid(text::XKS_INVALID_RESPONSE),
        ErrorName::InvalidState => invalid(text::XKS_KEY_DISABLED),
        ErrorName::InvalidCiphertext => invalid(text::XKS_CIPHERTEXT_REJECTED),
        ErrorName::InvalidKeyUsage => invalid(text::XKS_KEY_USAGE_INVALID),
        ErrorName::KeyNotFound => invalid(text::XKS_KEY_NOT_FOUND),
        ErrorName::Internal => invalid(text::XKS_INTERNAL),
        ErrorName::UnsupportedOperation => invalid(text::XKS_OPERATION_UNSUPPORTED),
        ErrorName::AuthenticationFailed => (
            text::XKS_AUTHENTICATION_FAILED,
            KmsException::XksProxyIncorrectAuthenticationCredential,
            Code::InvalidCredentials,
        ),
        ErrorName::AccessDenied => (
            text::XKS_ACCESS_DENIED,
            KmsException::XksProxyInvalidConfiguration,
            Code::XksProxyAccessDenied,
        ),
        ErrorName::InvalidUriPath => (
            text::XKS_URI_PATH_INVALID,
            KmsException::XksProxyInvalidConfiguration,
            Code::XksProxyInvalidConfiguration,
        ),
        ErrorName::Throttling => unreachable(text::XKS_THROTTLED, Code::XksProxyNotReachable),
        ErrorName::DependencyTimeout => {
            unreachable(text::XKS_DEPENDENCY_TIMEOUT, Code::XksProxyTimedOut)
        }
    }
}

fn unreachable(text: &'static str, code: Code) -> Row {
    (text, KmsException::XksProxyUriUnreachable, code)
}

fn invalid(text: &'static str) -> Row {
    (
        text,
        KmsException::XksProxyInvalidResponse,
        Code::XksProxyInvalidResponse,
    )
}

impl fmt::Display for ProxyError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Connect(cause) => write!(out, "cannot connect: {cause}"),
            Self::Tls(cause) => write!(out, "TLS failed: {cause}"),
            Self::InvalidResponse(cause) | Self::Interrupted(cause) => {
                write!(out, "invalid response: {cause}")
            }
            Self::Refused(error) => write!(out, "{} {:?}", error.name.as_str(), error.message),
            _ => out.write_str(self.row().0),
        }
    }
}

impl From<Unreachable> for ProxyError {
    fn from(error: Unreachable) -> Self {
        match error {
            Unreachable::Connect(error) | Unreachable::Proxy(error) => {
                Self::Connect(error.to_string())
            }
            Unreachable::Tls(error) => Self::Tls(error.to_string()),
            Unreachable::Timeout => Self::Timeout,
            Unreachable::Ended(cause) => Self::Interrupted(cause),
        }
    }
}

impl From<Invalid> for ProxyError {
    fn from(invalid: Invalid) -> Self {
        Self::InvalidResponse(invalid.to_string())
    }
}

impl From<Elapsed> for ProxyError {
    fn from(_: Elapsed) -> Self {
        Self::Timeout
    }
}
