//! ACME errors (RFC 8555 §6.7).

use crate::error::Error;

/// An error, as the client receives it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The type.
    pub kind: ProblemType,
    /// The HTTP status.
    pub status: u16,
    /// The cause and the remedy.
    pub detail: String,
    /// The seconds after which the request can succeed.
    pub retry_after: Option<i64>,
}

macro_rules! problem_types {
    ($($variant:ident = $name:literal, $status:literal;)+) => {
        /// The type of a problem.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum ProblemType {
            $(#[doc = concat!("`", $name, "`")] $variant,)+
        }

        impl ProblemType {
            /// Returns the name in the ACME error namespace.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)+
                }
            }

            fn status(self) -> u16 {
                match self {
                    $(Self::$variant => $status,)+
                }
            }
        }
    };
}

problem_types! {
    AccountDoesNotExist = "accountDoesNotExist", 400;
    AlreadyRevoked = "alreadyRevoked", 400;
    BadCsr = "badCSR", 400;
    BadNonce = "badNonce", 400;
    BadPublicKey = "badPublicKey", 400;
    BadRevocationReason = "badRevocationReason", 400;
    BadSignatureAlgorithm = "badSignatureAlgorithm", 400;
    ExternalAccountRequired = "externalAccountRequired", 400;
    InvalidContact = "invalidContact", 400;
    Malformed = "malformed", 400;
    OrderNotReady = "orderNotReady", 403;
    RateLimited = "rateLimited", 429;
    RejectedIdentifier = "rejectedIdentifier", 400;
    ServerInternal = "serverInternal", 500;
    Unauthorized = "unauthorized", 403;
    UnsupportedContact = "unsupportedContact", 400;
    UnsupportedIdentifier = "unsupportedIdentifier", 400;
}

impl Problem {
    /// Returns a problem with the usual status of its type.
    pub fn new(kind: ProblemType, detail: impl Into<String>) -> Self {
        Self {
            kind,
            status: kind.status(),
            detail: detail.into(),
            retry_after: None,
        }
    }

    /// Returns a problem of type `malformed`.
    pub fn malformed(detail: impl Into<String>) -> Self {
        Self::new(ProblemType::Malformed, detail)
    }

    /// Returns a problem of type `unauthorized`.
    pub fn unauthorized(detail: impl Into<String>) -> Self {
        Self::new(ProblemType::Unauthorized, detail)
    }

    /// Replaces the HTTP status.
    pub fn with_status(self, status: u16) -> Self {
        Self { status, ..self }
    }
}

/// The CSR is the only X.509 input of an ACME client that reaches issuance.
impl From<Error> for Problem {
    fn from(error: Error) -> Self {
        Self::new(ProblemType::BadCsr, error.to_string())
    }
}
