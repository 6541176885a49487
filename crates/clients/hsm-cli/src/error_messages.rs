//! The general message for each HSM error. AWS's wording is used where it is known.

use strongroom_hsm_client::ClientError;
use strongroom_key_protocol::error::ErrorCode;

use super::response::CommandError;

impl From<ClientError> for CommandError {
    fn from(error: ClientError) -> Self {
        match error {
            ClientError::Refused(code) => code.into(),
            ClientError::Unreachable => Self::new("The HSM cannot be reached"),
            ClientError::TooFewHsms => Self::new(
                "Fewer than two HSMs of the cluster are reachable, and the configuration has availability_check = true",
            ),
            ClientError::OutcomeUnknown => Self::new(
                "The connection was lost before the HSM replied: check whether the command took effect",
            ),
        }
    }
}

impl From<ErrorCode> for CommandError {
    fn from(code: ErrorCode) -> Self {
        let mut error = Self::new(text(code));
        error.code = Some(code);
        error
    }
}

fn text(code: ErrorCode) -> &'static str {
    match code {
        ErrorCode::UserNotLoggedIn => {
            "You must log in first: use the login command, or set CLOUDHSM_ROLE and CLOUDHSM_PIN"
        }
        ErrorCode::UserTypeInvalid => "Users of this role may not do this",
        ErrorCode::UserAlreadyLoggedIn | ErrorCode::UserAnotherAlreadyLoggedIn => {
            "You are already logged in: log out first"
        }
        ErrorCode::PinIncorrect => "The username, role or password is wrong",
        ErrorCode::PinLocked => {
            "The user is locked after too many wrong passwords: an admin unlocks it with user unlock or user change-password, and in a protected cluster the lock ends after 30 minutes"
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
            "The key cannot be wrapped with this wrapping key: it requires a trusted key, does not match the wrap template, is itself the wrapping key and has a quorum, or came from RSA-OAEP or HKDF's extract step under a protective template"
        }
        ErrorCode::KeySizeRange => "The mechanism does not support this key size",
        ErrorCode::KeyTypeInconsistent
        | ErrorCode::WrappingKeyTypeInconsistent
        | ErrorCode::UnwrappingKeyTypeInconsistent => {
            "The mechanism does not support this key type"
        }
        ErrorCode::ActionProhibited => {
            "An attribute of the key or a policy of the cluster forbids this"
        }
        ErrorCode::AttributeReadOnly => "The attribute cannot be set to this value by the user",
        ErrorCode::AttributeSensitive => "The attribute is sensitive and cannot be read",
        ErrorCode::AttributeTypeInvalid => "Keys of this type have no such attribute",
        ErrorCode::AttributeValueInvalid => "The attribute cannot have this value",
        ErrorCode::TemplateIncomplete => "An attribute is missing",
        ErrorCode::TemplateInconsistent => {
            "The attributes are inconsistent with the key or with each other"
        }
        ErrorCode::WrappedKeyInvalid | ErrorCode::WrappedKeyLengthRange => {
            "The wrapped key is invalid: check the data, the unwrapping key, the algorithm and its parameters"
        }
        ErrorCode::MechanismInvalid => {
            "The mechanism is not supported, or not allowed for this key"
        }
        ErrorCode::MechanismParamInvalid => "The mechanism's parameters are invalid",
        ErrorCode::DataInvalid | ErrorCode::DataLengthRange => {
            "The data is invalid for this mechanism and key"
        }
        ErrorCode::EncryptedDataInvalid
        | ErrorCode::EncryptedDataLengthRange
        | ErrorCode::AeadDecryptFailed => {
            "Decryption failed: the data was modified, or encrypted with another key or other parameters"
        }
        ErrorCode::SignatureInvalid | ErrorCode::SignatureLengthRange => {
            "Signature verification failed"
        }
        ErrorCode::DomainParamsInvalid | ErrorCode::CurveNotSupported => {
            "The curve is not supported"
        }
        ErrorCode::PublicKeyInvalid => "The public key is invalid",
        ErrorCode::ParameterSetNotSupported => "The parameter set is not supported",
        ErrorCode::ArgumentsBad => "An argument is out of range",
        ErrorCode::DeviceMemory => "The HSM is out of memory or has reached a limit",
        ErrorCode::DeviceError => {
            "The change could not be stored, and did not happen: check the server's log and free disk space"
        }
        ErrorCode::TokenResourceExceeded | ErrorCode::OperationActive => {
            "The HSM is busy: try again"
        }
        ErrorCode::FunctionNotSupported => {
            "The HSM does not support this command: it runs a different version"
        }
        ErrorCode::FunctionFailed => "The command failed in the HSM, and nothing was changed",
        ErrorCode::QuorumRequired => "Quorum approval is required for this operation",
        ErrorCode::QuorumNotMet => "Too few quorum approvals",
        ErrorCode::ApprovalInvalid => "Invalid username-signature pair for quorum authorization",
        ErrorCode::MfaRequired => {
            "This user requires MFA: use login … mfa-token-sign --token FILE in the shell"
        }
        ErrorCode::TooFewAdmins => {
            "A key with a quorum needs a cluster in which two admins have different signing keys: add admins with user create --role admin, and have each run user register-key"
        }
        ErrorCode::ApproversDiffer => {
            "The key's users and all admins must have the same signing keys in both clusters, and the quorum value of user must be the same: replicate or register them in the destination, or create it from a newer backup, and then get a new approval"
        }
        ErrorCode::SigningKeyInUse => {
            "Another user has registered this key, and a key has only one vote: register a key of your own, such as with user register-key --key FILE"
        }
        ErrorCode::KeyNameInUse => {
            "A user would have two keys with this label or ID, of which one has a quorum: choose another label and ID"
        }
        ErrorCode::TooFewApprovers => {
            "Too few users can approve: each must first run user register-key"
        }
        ErrorCode::OperationNotInitialized => {
            "The operation was interrupted or timed out: try again"
        }
        ErrorCode::GeneralError => "The HSM is not ready",
    }
}
