//! Texts of IAM on what users prove themselves with. Sources as in the parent.

/// MEM
pub fn denied_access_key(caller_arn: &str, id: &str) -> String {
    format!(
        "User: {caller_arn} is not authorized to perform: iam:GetAccessKeyLastUsed on resource: access key {id}"
    )
}

// --- NoSuchEntity ---

/// MEM
pub fn no_such_login_profile(user: &str) -> String {
    format!("Login Profile for User {user} cannot be found.")
}

/// OBS, told by others.
pub fn no_such_certificate(id: &str) -> String {
    format!("The Certificate with id {id} cannot be found.")
}

/// OBS, told by others.
pub fn no_such_ssh_public_key(id: &str) -> String {
    format!("The Public Key with id {id} cannot be found.")
}

// --- EntityAlreadyExists ---

/// OBS
pub fn login_profile_exists(user: &str) -> String {
    format!("Login Profile for user {user} already exists.")
}

// --- DeleteConflict, of a user ---

/// OBS
pub const HAS_LOGIN_PROFILE: &str = "Cannot delete entity, must delete login profile first.";

/// OBS
pub const HAS_CERTIFICATES: &str = "Cannot delete entity, must delete certificates first.";

/// OBS: SSH public keys.
pub const HAS_REFERENCED_OBJECTS: &str =
    "Cannot delete entity, must remove referenced objects first.";

// --- PasswordPolicyViolation ---

/// MEM
pub fn password_too_short(min: u32) -> String {
    format!("Password should have a minimum length of {min}")
}

/// OBS
pub const PASSWORD_WITHOUT_UPPERCASE: &str = "Password should have at least one uppercase letter";

/// OBS, after the text for capital letters.
pub const PASSWORD_WITHOUT_LOWERCASE: &str = "Password should have at least one lowercase letter";

/// OBS, after the text for capital letters.
pub const PASSWORD_WITHOUT_NUMBER: &str = "Password should have at least one number";

/// OBS
pub const PASSWORD_WITHOUT_SYMBOL: &str = "Password should have at least one symbol";

/// OBS: without a policy of the account; of `requirements` so many more must be met.
pub fn password_too_simple(more: usize, requirements: &str) -> String {
    format!("Password should meet {more} more of the following requirements: {requirements}")
}

/// MEM
pub const PASSWORD_REUSED: &str =
    "Policy constraint violation with password reuse prevention during password change";

// --- Other exceptions ---

/// MEM: AccessDenied.
pub const WRONG_OLD_PASSWORD: &str = "The old password was incorrect.";

/// MEM: InvalidUserType.
pub const NO_USER_WITH_PASSWORD: &str = "Only IAM Users can change their own password.";

/// OWN: ValidationError, after IAM API, CreateLoginProfile, Password.
pub const PASSWORD_REQUIRED: &str = "Must specify password.";

/// OBS: MalformedCertificate.
pub const MALFORMED_CERTIFICATE: &str =
    "Unable to parse certificate. Please ensure the certificate is in PEM format.";

/// OWN: MalformedCertificate (IAM API, UploadSigningCertificate: "malformed or expired").
pub const CERTIFICATE_NOT_VALID_NOW: &str = "The certificate is expired or not yet valid.";

/// OWN: DuplicateCertificate, after the exception's description.
pub const DUPLICATE_CERTIFICATE: &str =
    "The same certificate is associated with an IAM user in the account.";

/// OWN: InvalidPublicKey, after IAM API, UploadSSHPublicKey.
pub const INVALID_PUBLIC_KEY: &str = "The SSH public key must be an RSA key of at least 2048 bits, encoded in ssh-rsa or PEM format.";

/// OWN: DuplicateSSHPublicKey, after the exception's description.
pub const DUPLICATE_PUBLIC_KEY: &str =
    "The SSH public key is already associated with the specified IAM user.";

/// OWN: InvalidInput, of a certificate or SSH public key.
pub const STATUS_NOT_TO_BE_SET: &str = "The status must be Active or Inactive.";

/// OWN: InvalidInput, after IAM API, ListServiceSpecificCredentials.
pub const ALL_USERS_WITH_NAME: &str = "AllUsers cannot be specified together with UserName.";
