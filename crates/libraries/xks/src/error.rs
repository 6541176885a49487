//! Error responses, and the reasons for which a message is invalid.

use crate::members::{Members, write_object};

/// The specification requires fewer than 512 characters.
const MESSAGE_CHARACTERS_MAX: usize = 511;

/// The `errorName` of an error response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorName {
    /// A parameter is invalid.
    Validation,
    /// The key or key store is disabled or blocked.
    InvalidState,
    /// The ciphertext, IV, tag or additional data does not authenticate.
    InvalidCiphertext,
    /// The key does not permit the operation.
    InvalidKeyUsage,
    /// The signature is invalid.
    AuthenticationFailed,
    /// The request metadata is not authorized.
    AccessDenied,
    /// The key does not exist.
    KeyNotFound,
    /// The path names no key store or operation.
    InvalidUriPath,
    /// The request rate is too high.
    Throttling,
    /// The proxy or its key manager failed.
    Internal,
    /// The operation is not implemented, or a value is too long.
    UnsupportedOperation,
    /// The key manager did not respond in time.
    DependencyTimeout,
}

/// The body of a response whose status is not 200.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ErrorResponse {
    /// The kind of error.
    pub name: ErrorName,
    /// A description, or empty. It is always printable ASCII and shorter than 512 characters on the
    /// wire and after decoding.
    pub message: String,
}

/// The reason that a message was rejected. It never contains the message's content.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Invalid {
    /// The body is not one JSON object with unique member names.
    #[error("the body must be a JSON object with unique names")]
    NotJson,
    /// A request has a member that its operation does not define.
    #[error("the body has a member that the operation does not define")]
    UnknownMember,
    /// The named member is required.
    #[error("{0} is required")]
    Missing(&'static str),
    /// The named member does not have the described form.
    #[error("{0} must be {1}")]
    Malformed(&'static str, &'static str),
    /// The named member has more than this number of bytes.
    #[error("{0} must have at most {1} bytes")]
    TooLong(&'static str, usize),
}

impl ErrorName {
    /// All names.
    pub const ALL: [Self; 12] = [
        Self::Validation,
        Self::InvalidState,
        Self::InvalidCiphertext,
        Self::InvalidKeyUsage,
        Self::AuthenticationFailed,
        Self::AccessDenied,
        Self::KeyNotFound,
        Self::InvalidUriPath,
        Self::Throttling,
        Self::Internal,
        Self::UnsupportedOperation,
        Self::DependencyTimeout,
    ];

    /// Returns the name on the wire.
    pub fn as_str(self) -> &'static str {
        self.row().0
    }

    /// Returns the HTTP status.
    pub fn status(self) -> u16 {
        self.row().1
    }

    fn row(self) -> (&'static str, u16) {
        match self {
            Self::Validation => ("ValidationException", 400),
            Self::InvalidState => ("InvalidStateException", 400),
            Self::InvalidCiphertext => ("InvalidCiphertextException", 400),
            Self::InvalidKeyUsage => ("InvalidKeyUsageException", 400),
            Self::AuthenticationFailed => ("AuthenticationFailedException", 401),
            Self::AccessDenied => ("AccessDeniedException", 403),
            Self::KeyNotFound => ("KeyNotFoundException", 404),
            Self::InvalidUriPath => ("InvalidUriPathException", 404),
            Self::Throttling => ("ThrottlingException", 429),
            Self::Internal => ("InternalException", 500),
            Self::UnsupportedOperation => ("UnsupportedOperationException", 501),
            Self::DependencyTimeout => ("DependencyTimeoutException", 503),
        }
    }
}

impl ErrorResponse {
    /// Creates an error. The message is truncated, and other than printable ASCII becomes `?`.
    pub fn new(name: ErrorName, message: &str) -> Self {
        let printable = |character| match character {
            ' '..='~' => character,
            _ => '?',
        };
        let message = message.chars().take(MESSAGE_CHARACTERS_MAX).map(printable);
        Self {
            name,
            message: message.collect(),
        }
    }

    /// Parses a response body.
    ///
    /// # Errors
    /// [`Invalid`] unless it has an `errorName` from the specification.
    pub fn decode(body: &[u8]) -> Result<Self, Invalid> {
        Members::parse(body, |members| {
            let sent = members.text("errorName")?;
            let name = ErrorName::ALL
                .into_iter()
                .find(|name| name.as_str() == sent);
            let name = name.ok_or(Invalid::Malformed("errorName", "a known error name"))?;
            let message = members.optional_text("errorMessage")?;
            Ok(Self::new(name, message.unwrap_or_default()))
        })
    }

    /// Returns the response body.
    pub fn encode(&self) -> Vec<u8> {
        write_object(|out| {
            out.text("errorName", self.name.as_str());
            out.text("errorMessage", &self.message);
        })
    }
}

impl From<Invalid> for ErrorResponse {
    fn from(invalid: Invalid) -> Self {
        let name = match invalid {
            Invalid::NotJson
            | Invalid::UnknownMember
            | Invalid::Missing(_)
            | Invalid::Malformed(..) => ErrorName::Validation,
            // XKS specification, Error codes: a value exceeds the size that the proxy supports.
            Invalid::TooLong(..) => ErrorName::UnsupportedOperation,
        };
        Self::new(name, &format!("The request is invalid: {invalid}."))
    }
}
