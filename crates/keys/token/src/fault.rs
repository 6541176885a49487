//! The errors of an operation.

use cryptoki::context::Function;
use cryptoki::error::{Error, RvError};
use strongroom_token_api::refusal::{Code, Refusal};

use crate::return_codes::{Class, name};

pub(crate) enum Fault {
    Refused(Refusal),
    Module(Error),
}

pub(crate) type Result<T, E = Fault> = std::result::Result<T, E>;

impl Fault {
    /// Returns the module's return value, if there is one.
    pub(crate) fn rv(&self) -> Option<RvError> {
        match self {
            Self::Module(Error::Pkcs11(rv, _)) => Some(*rv),
            _ => None,
        }
    }

    pub(crate) fn class(&self) -> Option<Class> {
        self.rv().map(Class::of)
    }

    /// Returns whether the module must be initialized again.
    pub(crate) fn ends_login(&self) -> bool {
        self.class() == Some(Class::Interrupted)
            || matches!(self.rv(), Some(RvError::GeneralError | RvError::PinExpired))
    }

    pub(crate) fn code(&self) -> Code {
        match self {
            Self::Refused(refusal) => refusal.code,
            Self::Module(Error::Pkcs11(RvError::DeviceRemoved | RvError::TokenNotPresent, _)) => {
                Code::TokenAbsent
            }
            // Only a new key needs lasting memory. Other operations free theirs when they end.
            Self::Module(Error::Pkcs11(RvError::DeviceMemory, function))
                if !matches!(function, Function::GenerateKey | Function::GenerateKeyPair) =>
            {
                Code::TokenFailed
            }
            Self::Module(_) => match self.class() {
                Some(Class::Busy | Class::Interrupted | Class::Unexplained) => Code::TokenFailed,
                Some(Class::Final(code)) => code,
                Some(Class::InvalidPin | Class::InvalidData | Class::InvalidTemplate) | None => {
                    Code::TokenRefused
                }
            },
        }
    }

    pub(crate) fn into_refusal(self) -> Refusal {
        let code = self.code();
        self.with_code(code)
    }

    /// Gives an error of the module this code.
    pub(crate) fn with_code(self, code: Code) -> Refusal {
        match self {
            Self::Refused(refusal) => refusal,
            Self::Module(Error::Pkcs11(rv, function)) => {
                code.because(format_args!("C_{function:?} returned {}", name(rv)))
            }
            Self::Module(error) => code.because(error),
        }
    }
}

impl From<Error> for Fault {
    fn from(error: Error) -> Self {
        Self::Module(error)
    }
}

impl From<Refusal> for Fault {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

impl From<Code> for Fault {
    fn from(code: Code) -> Self {
        Self::Refused(code.into())
    }
}

/// Returns the result of the first of `choices` that the token accepts. An overloaded token must
/// neither lead to a worse choice nor look as if it accepted none.
pub(crate) fn first_accepted<C: Copy, T>(
    choices: &[C],
    attempt: impl Fn(C) -> Result<T>,
) -> Result<T> {
    let (mut unexplained, mut refused) = (None, None);
    for choice in choices {
        match attempt(*choice) {
            Ok(result) => {
                let better = unexplained.and_then(|(choice, _)| attempt(choice).ok());
                return Ok(better.unwrap_or(result));
            }
            Err(fault) if fault.class() == Some(Class::Unexplained) => {
                unexplained.get_or_insert((*choice, fault));
            }
            Err(fault) if fault.code().is_transient() => return Err(fault),
            Err(fault) => refused = Some(fault),
        }
    }
    let fault = unexplained.map(|(_, fault)| fault).or(refused);
    Err(fault.unwrap_or_else(|| Code::Unsupported.into()))
}
