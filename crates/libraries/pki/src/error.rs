//! The errors of this crate. Messages are for the client, and contain only data that it sent.

/// The reason why nothing was issued or imported.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The certificate signing request is unacceptable.
    #[error("{0}")]
    Csr(String),
    /// Another parameter is unacceptable.
    #[error("{0}")]
    Argument(String),
    /// The certificate would exceed the validity or the path length of its issuer.
    #[error("{0}")]
    BeyondIssuer(String),
    /// A certificate or its chain is unacceptable.
    #[error("{0}")]
    Certificate(String),
    /// A certificate does not belong to the CA.
    #[error("{0}")]
    Mismatch(String),
    /// The CA's own path is not valid, so it can issue nothing.
    #[error("{0}")]
    Issuer(String),
}

impl Error {
    pub(crate) fn csr(message: impl Into<String>) -> Self {
        Self::Csr(message.into())
    }

    pub(crate) fn argument(message: impl Into<String>) -> Self {
        Self::Argument(message.into())
    }

    pub(crate) fn certificate(message: impl Into<String>) -> Self {
        Self::Certificate(message.into())
    }
}

/// An encoding error is caused by a parameter that ASN.1 cannot represent.
impl From<der::Error> for Error {
    fn from(error: der::Error) -> Self {
        Self::Argument(format!("A parameter cannot be encoded in X.509: {error}."))
    }
}
