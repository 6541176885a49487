//! The errors that an HSM returns to applications. Their numbers are PKCS#11 return values, so the
//! library needs no translation. Those from [`VENDOR_DEFINED`] on are specific to this HSM.

/// The first number that PKCS#11 does not define.
pub const VENDOR_DEFINED: u16 = 0x8000;

crate::numbers! {
    /// The status of a failed command (PKCS#11 3.1 §5.1).
    ErrorCode: u16 {
        /// The HSM is not ready, or had an internal error.
        GeneralError = 0x05,
        /// The command failed and changed nothing.
        FunctionFailed = 0x06,
        /// The command is malformed, or a field is out of range.
        ArgumentsBad = 0x07,
        /// The attribute cannot be set, or not to this value.
        AttributeReadOnly = 0x10,
        /// The attribute's value may not be read.
        AttributeSensitive = 0x11,
        /// Objects of this kind have no such attribute.
        AttributeTypeInvalid = 0x12,
        /// The attribute cannot have this value.
        AttributeValueInvalid = 0x13,
        /// An attribute of the object or a policy of the cluster forbids the action.
        ActionProhibited = 0x1b,
        /// The data is invalid for the mechanism.
        DataInvalid = 0x20,
        /// The data is too long or too short for the mechanism.
        DataLengthRange = 0x21,
        /// The change could not be stored and had no effect.
        DeviceError = 0x30,
        /// Memory is low, or a limit on objects, users or trust anchors is reached.
        DeviceMemory = 0x31,
        /// The ciphertext is invalid for this key.
        EncryptedDataInvalid = 0x40,
        /// The ciphertext has an invalid length.
        EncryptedDataLengthRange = 0x41,
        /// The tag of an authenticated ciphertext is wrong.
        AeadDecryptFailed = 0x42,
        /// The HSM does not support the command.
        FunctionNotSupported = 0x54,
        /// The key does not exist, or is not available to this user.
        KeyHandleInvalid = 0x60,
        /// The mechanism does not support the key size.
        KeySizeRange = 0x62,
        /// The mechanism does not support the key type.
        KeyTypeInconsistent = 0x63,
        /// The attributes of the key do not allow this use.
        KeyFunctionNotPermitted = 0x68,
        /// The key may not be wrapped with this wrapping key or mechanism.
        KeyNotWrappable = 0x69,
        /// The key is not extractable.
        KeyUnextractable = 0x6a,
        /// The mechanism is unknown, or not allowed for this operation.
        MechanismInvalid = 0x70,
        /// The mechanism's parameter is invalid.
        MechanismParamInvalid = 0x71,
        /// The object does not exist, or is not available to this user.
        ObjectHandleInvalid = 0x82,
        /// Too many multi-part operations are active.
        OperationActive = 0x90,
        /// There is no such operation.
        OperationNotInitialized = 0x91,
        /// The password is wrong, or there is no such user.
        PinIncorrect = 0xa0,
        /// The password contains invalid characters.
        PinInvalid = 0xa1,
        /// The password is too short or too long.
        PinLengthRange = 0xa2,
        /// The user is locked out after too many wrong passwords.
        PinLocked = 0xa4,
        /// The signature is not valid.
        SignatureInvalid = 0xc0,
        /// The signature has an invalid length.
        SignatureLengthRange = 0xc1,
        /// A required attribute is missing.
        TemplateIncomplete = 0xd0,
        /// Two attributes contradict each other.
        TemplateInconsistent = 0xd1,
        /// There is no such unwrapping key.
        UnwrappingKeyHandleInvalid = 0xf0,
        /// The mechanism does not support the type of the unwrapping key.
        UnwrappingKeyTypeInconsistent = 0xf2,
        /// The application is already logged in as this user.
        UserAlreadyLoggedIn = 0x100,
        /// The command requires a login.
        UserNotLoggedIn = 0x101,
        /// The user has no password yet.
        UserPinNotInitialized = 0x102,
        /// The user's role does not allow the command.
        UserTypeInvalid = 0x103,
        /// The application is logged in as another user.
        UserAnotherAlreadyLoggedIn = 0x104,
        /// The wrapped key is invalid.
        WrappedKeyInvalid = 0x110,
        /// The wrapped key has an invalid length.
        WrappedKeyLengthRange = 0x112,
        /// There is no such wrapping key.
        WrappingKeyHandleInvalid = 0x113,
        /// The mechanism does not support the type of the wrapping key.
        WrappingKeyTypeInconsistent = 0x115,
        /// The curve parameters are malformed.
        DomainParamsInvalid = 0x130,
        /// The curve is not supported.
        CurveNotSupported = 0x140,
        /// The public key is invalid.
        PublicKeyInvalid = 0x1b9,
        /// The HSM is busy. A retry may succeed.
        TokenResourceExceeded = 0x201,
        /// The parameter set is not supported.
        ParameterSetNotSupported = 0x209,
        /// The command requires an approved quorum token.
        QuorumRequired = 0x8001,
        /// The quorum token has too few approvals.
        QuorumNotMet = 0x8002,
        /// The token does not exist, or an approver is unknown, is not eligible or gave an invalid
        /// signature.
        ApprovalInvalid = 0x8003,
        /// The password is correct, but the login also requires MFA.
        MfaRequired = 0x8004,
        /// The change would leave too few approvers to reach a quorum.
        TooFewApprovers = 0x8005,
        /// The key needs a cluster in which two admins have different signing keys.
        TooFewAdmins = 0x8006,
        /// Other people could approve changes of a replicated key here than in its source.
        ApproversDiffer = 0x8007,
        /// Another user with the same role has registered the signing key.
        SigningKeyInUse = 0x8008,
        /// A user of a key with a quorum would have a second key with its label or ID.
        KeyNameInUse = 0x8009,
    }
}

/// The status of a successful command.
pub const SUCCESS: u16 = 0;
