//! What people are told when an HSM says no. Where AWS's texts are known, they are used.

use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_client::ClientError;

use super::answer::Refused;

impl From<ClientError> for Refused {
    fn from(failure: ClientError) -> Self {
        match failure {
            ClientError::Refused(refusal) => refusal.into(),
            ClientError::Unreachable => Self::new("The HSM cannot be reached"),
            ClientError::TooFewHsms => Self::new(
                "Fewer than two HSMs of the cluster answer, and the configuration has availability_check = true",
            ),
            ClientError::OutcomeUnknown => Self::new(
                "The connection was lost before the HSM answered: look whether the command was carried out",
            ),
        }
    }
}

impl From<ErrorCode> for Refused {
    fn from(refusal: ErrorCode) -> Self {
        Self::new(text(refusal))
    }
}

fn text(refusal: ErrorCode) -> &'static str {
    match refusal {
        ErrorCode::UserNotLoggedIn => {
            "You must log in first: with the login command, or by CLOUDHSM_ROLE and CLOUDHSM_PIN"
        }
        ErrorCode::UserTypeInvalid => "Users of this role may not do this",
        ErrorCode::UserAlreadyLoggedIn | ErrorCode::UserAnotherAlreadyLoggedIn => {
            "You are logged in: log out first"
        }
        ErrorCode::PinIncorrect => "The username, role or password is wrong",
        ErrorCode::PinLocked => {
            "The user is locked after too many wrong passwords: an admin unlocks it with user change-password"
        }
        ErrorCode::PinLengthRange => "The password must have 8 to 32 characters",
        ErrorCode::PinInvalid => "The password must be UTF-8 without control characters",
        ErrorCode::UserPinNotInitialized => "The cluster is not activated: use cluster activate",
        ErrorCode::KeyHandleInvalid
        | ErrorCode::ObjectHandleInvalid
        | ErrorCode::WrappingKeyHandleInvalid
        | ErrorCode::UnwrappingKeyHandleInvalid => "There is no such key, or it is not yours",
        ErrorCode::KeyFunctionNotPermitted => "The attributes of the key do not allow this",
        ErrorCode::KeyUnextractable => "The key is not extractable",
        ErrorCode::KeyNotWrappable => {
            "The key cannot be wrapped by this one: it wants a trusted key, or does not fit the wrap template"
        }
        ErrorCode::KeySizeRange => "The key has a size that this mechanism does not take",
        ErrorCode::KeyTypeInconsistent
        | ErrorCode::WrappingKeyTypeInconsistent
        | ErrorCode::UnwrappingKeyTypeInconsistent => {
            "The mechanism does not go with this type of key"
        }
        ErrorCode::ActionProhibited => {
            "An attribute of the key or a policy of the cluster forbids this"
        }
        ErrorCode::AttributeReadOnly => "The attribute cannot be set to this value by the user",
        ErrorCode::AttributeSensitive => "The value of the attribute is not shown",
        ErrorCode::AttributeTypeInvalid => "Keys of this kind have no such attribute",
        ErrorCode::AttributeValueInvalid => "The attribute cannot have this value",
        ErrorCode::TemplateIncomplete => "An attribute is missing",
        ErrorCode::TemplateInconsistent => {
            "The attributes do not go with the key or with each other"
        }
        ErrorCode::WrappedKeyInvalid | ErrorCode::WrappedKeyLengthRange => {
            "The data are not a key that was wrapped so by this one"
        }
        ErrorCode::MechanismInvalid => "The HSM does not have this mechanism, or not for this key",
        ErrorCode::MechanismParamInvalid => "The parameters of the mechanism are not right",
        ErrorCode::DataInvalid | ErrorCode::DataLengthRange => {
            "The data do not go with this mechanism and key"
        }
        ErrorCode::EncryptedDataInvalid
        | ErrorCode::EncryptedDataLengthRange
        | ErrorCode::AeadDecryptFailed => {
            "The data were not encrypted so by this key, or were changed"
        }
        ErrorCode::SignatureInvalid | ErrorCode::SignatureLengthRange => {
            "Signature verification failed"
        }
        ErrorCode::DomainParamsInvalid | ErrorCode::CurveNotSupported => {
            "The HSM does not have this curve"
        }
        ErrorCode::PublicKeyInvalid => "This is not a public key",
        ErrorCode::ParameterSetNotSupported => "The HSM does not have this parameter set",
        ErrorCode::ArgumentsBad => "An argument is out of range",
        ErrorCode::DeviceMemory => "The HSM has no room for more",
        ErrorCode::DeviceError => {
            "The change could not be stored, and did not happen: check the server's log and free disk space"
        }
        ErrorCode::TokenResourceExceeded | ErrorCode::OperationActive => {
            "The HSM is busy: try again"
        }
        ErrorCode::FunctionNotSupported => {
            "This HSM does not know the command: it is of another version"
        }
        ErrorCode::FunctionFailed => "The HSM could not do this, and nothing was changed",
        ErrorCode::QuorumRequired => "Quorum approval is required for this operation",
        ErrorCode::QuorumNotMet => "Too few quorum approvals",
        ErrorCode::ApprovalInvalid => "Invalid username-signature pair for quorum authorization",
        ErrorCode::MfaRequired => {
            "This user also signs to log in: use login … mfa-token-sign --token FILE in the shell"
        }
        ErrorCode::TooFewApprovers => {
            "Too few users could approve anything: first register their keys with user change-quorum"
        }
        ErrorCode::OperationNotInitialized => {
            "The operation was interrupted or timed out: try again"
        }
        ErrorCode::GeneralError => "The HSM is not ready",
    }
}
