//! Sorts every return code of PKCS#11 by whether the same request can succeed later.

use cryptoki::error::RvError;
use cryptoki_sys as sys;
use strongroom_token_api::refusal::Code;

/// The codes of PKCS#11 3.x for which `cryptoki` has no variant.
const NEWER_CODES: [(sys::CK_RV, &str, Class); 10] = [
    (
        sys::CKR_AEAD_DECRYPT_FAILED,
        "CKR_AEAD_DECRYPT_FAILED",
        Class::InvalidData,
    ),
    (sys::CKR_KEY_EXHAUSTED, "CKR_KEY_EXHAUSTED", REFUSED),
    (
        sys::CKR_OPERATION_CANCEL_FAILED,
        "CKR_OPERATION_CANCEL_FAILED",
        Class::Interrupted,
    ),
    (
        sys::CKR_OPERATION_NOT_VALIDATED,
        "CKR_OPERATION_NOT_VALIDATED",
        REFUSED,
    ),
    (
        sys::CKR_PARAMETER_SET_NOT_SUPPORTED,
        "CKR_PARAMETER_SET_NOT_SUPPORTED",
        Class::Final(Code::Unsupported),
    ),
    (sys::CKR_PENDING, "CKR_PENDING", Class::Interrupted),
    (
        sys::CKR_SEED_RANDOM_REQUIRED,
        "CKR_SEED_RANDOM_REQUIRED",
        REFUSED,
    ),
    (
        sys::CKR_SESSION_ASYNC_NOT_SUPPORTED,
        "CKR_SESSION_ASYNC_NOT_SUPPORTED",
        REFUSED,
    ),
    (
        sys::CKR_TOKEN_NOT_INITIALIZED,
        "CKR_TOKEN_NOT_INITIALIZED",
        Class::Interrupted,
    ),
    (
        sys::CKR_TOKEN_RESOURCE_EXCEEDED,
        "CKR_TOKEN_RESOURCE_EXCEEDED",
        Class::Busy,
    ),
];
const REFUSED: Class = Class::Final(Code::TokenRefused);

/// The meaning of a return code. The first three classes are transient.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Class {
    /// The token has not considered the request.
    Busy,
    /// The token or the session has gone, so the module must be initialized again.
    Interrupted,
    /// The code names no cause. Modules use such codes both for overload and for bad input.
    Unexplained,
    InvalidPin,
    InvalidData,
    InvalidTemplate,
    /// Any other answer that the same request would get again.
    Final(Code),
}

impl Class {
    pub(crate) fn of(rv: RvError) -> Self {
        use RvError::*;
        match rv {
            Cancel
            | FunctionCanceled
            | FunctionNotParallel
            | KeyChanged
            | KeyHandleInvalid
            | NoEvent
            | ObjectHandleInvalid
            | SessionCount
            | SessionExists
            | SessionReadOnlyExists
            | SessionReadWriteSoExists
            | UserAlreadyLoggedIn
            | UserAnotherAlreadyLoggedIn
            | UserTooManyTypes => Self::Busy,
            CryptokiAlreadyInitialized
            | CryptokiNotInitialized
            | DeviceError
            | DeviceRemoved
            | HostMemory
            | MutexBad
            | MutexNotLocked
            | OperationActive
            | OperationNotInitialized
            | SessionClosed
            | SessionHandleInvalid
            | SlotIdInvalid
            | TokenNotPresent
            | TokenNotRecognized
            | UserNotLoggedIn => Self::Interrupted,
            ExceededMaxIterations | FunctionFailed | GeneralError | VendorDefined(_) => {
                Self::Unexplained
            }
            UnknownErrorCode(_) => newer_code(rv).map_or(Self::Unexplained, |(_, class)| class),
            NewPinMode | NextOtp | PinExpired | PinIncorrect | PinInvalid | PinLenRange
            | PinTooWeak => Self::InvalidPin,
            DataInvalid
            | DataLenRange
            | EncryptedDataInvalid
            | EncryptedDataLenRange
            | SignatureInvalid => Self::InvalidData,
            ArgumentsBad
            | AttributeReadOnly
            | AttributeTypeInvalid
            | AttributeValueInvalid
            | TemplateIncomplete
            | TemplateInconsistent => Self::InvalidTemplate,
            DeviceMemory => Self::Final(Code::TokenFull),
            PinLocked => Self::Final(Code::PinLocked),
            CurveNotSupported
            | DomainParamsInvalid
            | FunctionNotSupported
            | KeySizeRange
            | MechanismInvalid
            | MechanismParamInvalid
            | RandomNoRng
            | RandomSeedNotSupported => Self::Final(Code::Unsupported),
            ActionProhibited
            | AttributeSensitive
            | BufferTooSmall
            | CantLock
            | FipsSelfTestFailed
            | FunctionRejected
            | InformationSensitive
            | KeyFunctionNotPermitted
            | KeyIndigestible
            | KeyNeeded
            | KeyNotNeeded
            | KeyNotWrappable
            | KeyTypeInconsistent
            | KeyUnextractable
            | LibraryLoadFailed
            | NeedToCreateThreads
            | PublicKeyInvalid
            | SavedStateInvalid
            | SessionParallelNotSupported
            | SessionReadOnly
            | SignatureLenRange
            | StateUnsaveable
            | TokenWriteProtected
            | UnwrappingKeyHandleInvalid
            | UnwrappingKeySizeRange
            | UnwrappingKeyTypeInconsistent
            | UserPinNotInitialized
            | UserTypeInvalid
            | WrappedKeyInvalid
            | WrappedKeyLenRange
            | WrappingKeyHandleInvalid
            | WrappingKeySizeRange
            | WrappingKeyTypeInconsistent => REFUSED,
        }
    }
}

/// Returns the name that vendors' manuals use, such as `CKR_PIN_INCORRECT`.
pub(crate) fn name(rv: RvError) -> String {
    if let Some((name, _)) = newer_code(rv) {
        return name.to_owned();
    }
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

fn newer_code(rv: RvError) -> Option<(&'static str, Class)> {
    NEWER_CODES
        .into_iter()
        .find(|(number, ..)| rv == RvError::UnknownErrorCode(*number))
        .map(|(_, name, class)| (name, class))
}
