//! The errors of an operation, and what the return values of PKCS#11 mean for it.

use cryptoki::error::{Error, RvError};
use strongroom_token_api::refusal::{Code, Refusal};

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

    /// Returns whether the token went away, without a verdict on the request.
    pub(crate) fn is_interruption(&self) -> bool {
        use RvError::*;
        matches!(
            self.rv(),
            Some(
                CryptokiNotInitialized
                    | DeviceError
                    | DeviceRemoved
                    | HostMemory
                    | SessionClosed
                    | SessionHandleInvalid
                    | SlotIdInvalid
                    | TokenNotPresent
                    | TokenNotRecognized
            )
        )
    }

    /// Returns whether the module must be initialized again.
    pub(crate) fn ends_login(&self) -> bool {
        use RvError::*;
        self.is_interruption()
            || matches!(
                self.rv(),
                Some(GeneralError | OperationActive | PinExpired | UserNotLoggedIn)
            )
    }

    pub(crate) fn into_refusal(self) -> Refusal {
        use RvError::*;
        let code = match self.rv() {
            Some(DeviceRemoved | TokenNotPresent) => Code::TokenAbsent,
            Some(DeviceMemory) => Code::TokenFull,
            Some(PinLocked) => Code::PinLocked,
            Some(
                CurveNotSupported
                | DomainParamsInvalid
                | FunctionNotSupported
                | KeySizeRange
                | MechanismInvalid
                | MechanismParamInvalid
                | RandomNoRng,
            ) => Code::Unsupported,
            _ => Code::TokenFailed,
        };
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

/// Returns the name that vendors' manuals use, such as `CKR_PIN_INCORRECT`.
fn name(rv: RvError) -> String {
    if let RvError::VendorDefined(number) | RvError::UnknownErrorCode(number) = rv {
        return format!("{number:#x}");
    }
    let mut name = "CKR".to_owned();
    for letter in format!("{rv:?}").chars() {
        if letter.is_ascii_uppercase() {
            name.push('_');
        }
        name.push(letter.to_ascii_uppercase());
    }
    name
}
