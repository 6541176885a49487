//! What an HSM says to an application when it says no. The numbers are those of the return values of PKCS#11, so that
//! nothing is translated on the way. Those from [`VENDOR_DEFINED`] are not in the standard.

/// The first number that the standard does not have.
pub const VENDOR_DEFINED: u16 = 0x8000;

crate::numbers! {
    /// The status of a reply to an application (PKCS#11 3.1 §5.1).
    ErrorCode: u16 {
        /// The HSM is not in a state to answer.
        GeneralError = 0x05,
        /// The HSM could not do it, and nothing was changed.
        FunctionFailed = 0x06,
        /// The command is malformed, or a field is out of its range.
        ArgumentsBad = 0x07,
        /// The attribute cannot be set, or not in this direction.
        AttributeReadOnly = 0x10,
        /// The value of the attribute is not shown.
        AttributeSensitive = 0x11,
        /// Objects of this kind have no such attribute.
        AttributeTypeInvalid = 0x12,
        /// The attribute cannot have this value.
        AttributeValueInvalid = 0x13,
        /// An attribute of the object forbids it.
        ActionProhibited = 0x1b,
        /// The data are not what the mechanism works on.
        DataInvalid = 0x20,
        /// The data are too long or too short for the mechanism.
        DataLengthRange = 0x21,
        /// The change could not be stored; it did not happen.
        DeviceError = 0x30,
        /// There is no room.
        DeviceMemory = 0x31,
        /// The ciphertext is not one of this key.
        EncryptedDataInvalid = 0x40,
        /// The ciphertext has an impossible length.
        EncryptedDataLengthRange = 0x41,
        /// The tag of an authenticated ciphertext is wrong.
        AeadDecryptFailed = 0x42,
        /// The command is not one of this HSM.
        FunctionNotSupported = 0x54,
        /// There is no such key, or not for this user.
        KeyHandleInvalid = 0x60,
        /// The key has a size that the mechanism does not take.
        KeySizeRange = 0x62,
        /// The mechanism does not go with the key.
        KeyTypeInconsistent = 0x63,
        /// The attributes of the key do not allow this use.
        KeyFunctionNotPermitted = 0x68,
        /// The key may not be wrapped by this one.
        KeyNotWrappable = 0x69,
        /// The key may not leave.
        KeyUnextractable = 0x6a,
        /// The HSM does not have the mechanism, or not for this.
        MechanismInvalid = 0x70,
        /// The parameters of the mechanism are not right.
        MechanismParamInvalid = 0x71,
        /// There is no such object, or not for this user.
        ObjectHandleInvalid = 0x82,
        /// Too many operations in several parts are under way.
        OperationActive = 0x90,
        /// There is no such operation.
        OperationNotInitialized = 0x91,
        /// The password is wrong, or there is no such user.
        PinIncorrect = 0xa0,
        /// The password has characters that it must not have.
        PinInvalid = 0xa1,
        /// The password is too short or too long.
        PinLengthRange = 0xa2,
        /// There were too many wrong passwords.
        PinLocked = 0xa4,
        /// The signature is not valid.
        SignatureInvalid = 0xc0,
        /// The signature has an impossible length.
        SignatureLengthRange = 0xc1,
        /// An attribute is missing that the object needs.
        TemplateIncomplete = 0xd0,
        /// Two attributes contradict each other.
        TemplateInconsistent = 0xd1,
        /// There is no such unwrapping key.
        UnwrappingKeyHandleInvalid = 0xf0,
        /// The mechanism does not go with the unwrapping key.
        UnwrappingKeyTypeInconsistent = 0xf2,
        /// The application is logged in.
        UserAlreadyLoggedIn = 0x100,
        /// Only a user may do this.
        UserNotLoggedIn = 0x101,
        /// The user has no password yet.
        UserPinNotInitialized = 0x102,
        /// This kind of user may not do this.
        UserTypeInvalid = 0x103,
        /// The application is logged in as somebody else.
        UserAnotherAlreadyLoggedIn = 0x104,
        /// What was to be unwrapped is not a wrapped key.
        WrappedKeyInvalid = 0x110,
        /// It has an impossible length.
        WrappedKeyLengthRange = 0x112,
        /// There is no such wrapping key.
        WrappingKeyHandleInvalid = 0x113,
        /// The mechanism does not go with the wrapping key.
        WrappingKeyTypeInconsistent = 0x115,
        /// The parameters of the curve are not readable.
        DomainParamsInvalid = 0x130,
        /// The HSM does not have the curve.
        CurveNotSupported = 0x140,
        /// The public key of the other side is none.
        PublicKeyInvalid = 0x1b9,
        /// The HSM is busy; the same may succeed later.
        TokenResourceExceeded = 0x201,
        /// The HSM does not have the parameter set.
        ParameterSetNotSupported = 0x209,
        /// Others must approve this first.
        QuorumRequired = 0x8001,
        /// More of them must.
        QuorumNotMet = 0x8002,
        /// There is no such token, or somebody who signed it is unknown, may not approve it, or signed something else.
        ApprovalInvalid = 0x8003,
        /// The password was right, and the user must sign, too.
        MfaRequired = 0x8004,
        /// Too few people could approve anything afterwards.
        TooFewApprovers = 0x8005,
    }
}

/// The status of a reply that is none.
pub const SUCCESS: u16 = 0;
