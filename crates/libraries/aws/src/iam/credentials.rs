//! What users sign in with beside access keys: passwords, SSH public keys, signing certificates, credentials of single services.

use super::{
    BooleanObjectType, BooleanType, DateType, ExistingUserNameType, MarkerType, MaxItemsType,
    MaxSigninSessionDurationType, ResponseMarkerType, StatusType, UserNameType,
};
use crate::patterns::{is_document, is_name, is_name_or_empty, is_word};
use crate::shape::{NoOutput, OperationModel};
use crate::{boolean, enumeration, list, structure, text};

pub(super) const OPERATIONS: &[OperationModel] = &[
    OperationModel::new::<ChangePasswordRequest, NoOutput>("ChangePassword"),
    OperationModel::new::<CreateLoginProfileRequest, CreateLoginProfileResponse>(
        "CreateLoginProfile",
    ),
    OperationModel::new::<DeleteLoginProfileRequest, NoOutput>("DeleteLoginProfile"),
    OperationModel::new::<DeleteSSHPublicKeyRequest, NoOutput>("DeleteSSHPublicKey"),
    OperationModel::new::<DeleteSigningCertificateRequest, NoOutput>("DeleteSigningCertificate"),
    OperationModel::new::<GetLoginProfileRequest, GetLoginProfileResponse>("GetLoginProfile"),
    OperationModel::new::<GetSSHPublicKeyRequest, GetSSHPublicKeyResponse>("GetSSHPublicKey"),
    OperationModel::new::<ListSSHPublicKeysRequest, ListSSHPublicKeysResponse>("ListSSHPublicKeys"),
    OperationModel::new::<
        ListServiceSpecificCredentialsRequest,
        ListServiceSpecificCredentialsResponse,
    >("ListServiceSpecificCredentials"),
    OperationModel::new::<ListSigningCertificatesRequest, ListSigningCertificatesResponse>(
        "ListSigningCertificates",
    ),
    OperationModel::new::<UpdateLoginProfileRequest, NoOutput>("UpdateLoginProfile"),
    OperationModel::new::<UpdateSSHPublicKeyRequest, NoOutput>("UpdateSSHPublicKey"),
    OperationModel::new::<UpdateSigningCertificateRequest, NoOutput>("UpdateSigningCertificate"),
    OperationModel::new::<UploadSSHPublicKeyRequest, UploadSSHPublicKeyResponse>(
        "UploadSSHPublicKey",
    ),
    OperationModel::new::<UploadSigningCertificateRequest, UploadSigningCertificateResponse>(
        "UploadSigningCertificate",
    ),
];

boolean!(AllUsers);
text!(
    CertificateBodyType,
    1..=16384,
    r"[\u0009\u000A\u000D\u0020-\u00FF]+",
    is_document
);
text!(CertificateIdType, 24..=128, r"[\w]+", is_word);
text!(secret PasswordType, 1..=128, r"[\u0009\u000A\u000D\u0020-\u00FF]+", is_document);
text!(PublicKeyFingerprintType, 48..=48, r"[:\w]+", is_fingerprint);
text!(PublicKeyIdType, 20..=128, r"[\w]+", is_word);
text!(
    PublicKeyMaterialType,
    1..=16384,
    r"[\u0009\u000A\u000D\u0020-\u00FF]+",
    is_document
);
text!(ServiceCredentialAlias, 0..=200, r"[\w+=,.@-]+", is_name);
text!(ServiceName);
text!(ServiceSpecificCredentialId, 20..=128, r"[\w]+", is_word);
text!(ServiceUserName, 0..=200, r"[\w+=,.@-]*", is_name_or_empty);

enumeration!(EncodingType {
    Ssh = "SSH",
    Pem = "PEM",
});

list!(CertificateListType of SigningCertificate);
list!(ServiceSpecificCredentialsListType of ServiceSpecificCredentialMetadata);
list!(SSHPublicKeyListType of SSHPublicKeyMetadata);

/// `[:\w]+`
fn is_fingerprint(text: &str) -> bool {
    text.split(':').all(|part| part.is_empty() || is_word(part)) && !text.is_empty()
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    LoginProfile {
        user_name: UserNameType = "UserName", required;
        create_date: DateType = "CreateDate", required;
        password_reset_required: BooleanType = "PasswordResetRequired";
        max_signin_session_duration: MaxSigninSessionDurationType = "MaxSigninSessionDuration";
    }
}

structure! {
    CreateLoginProfileRequest {
        user_name: UserNameType = "UserName";
        password: PasswordType = "Password";
        password_reset_required: BooleanType = "PasswordResetRequired";
        max_signin_session_duration: MaxSigninSessionDurationType = "MaxSigninSessionDuration";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CreateLoginProfileResponse {
        login_profile: LoginProfile = "LoginProfile", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetLoginProfileRequest {
        user_name: UserNameType = "UserName";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetLoginProfileResponse {
        login_profile: LoginProfile = "LoginProfile", required;
    }
}

structure! {
    UpdateLoginProfileRequest {
        user_name: UserNameType = "UserName", required;
        password: PasswordType = "Password";
        password_reset_required: BooleanObjectType = "PasswordResetRequired";
        max_signin_session_duration: MaxSigninSessionDurationType = "MaxSigninSessionDuration";
        reset_max_signin_session_duration: BooleanObjectType = "ResetMaxSigninSessionDuration";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DeleteLoginProfileRequest {
        user_name: UserNameType = "UserName";
    }
}

structure! {
    ChangePasswordRequest {
        old_password: PasswordType = "OldPassword", required;
        new_password: PasswordType = "NewPassword", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    SigningCertificate {
        user_name: UserNameType = "UserName", required;
        certificate_id: CertificateIdType = "CertificateId", required;
        certificate_body: CertificateBodyType = "CertificateBody", required;
        status: StatusType = "Status", required;
        upload_date: DateType = "UploadDate";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    UploadSigningCertificateRequest {
        user_name: ExistingUserNameType = "UserName";
        certificate_body: CertificateBodyType = "CertificateBody", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    UploadSigningCertificateResponse {
        certificate: SigningCertificate = "Certificate", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListSigningCertificatesRequest {
        user_name: ExistingUserNameType = "UserName";
        marker: MarkerType = "Marker";
        max_items: MaxItemsType = "MaxItems";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListSigningCertificatesResponse {
        certificates: CertificateListType = "Certificates", required;
        is_truncated: BooleanType = "IsTruncated";
        marker: ResponseMarkerType = "Marker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    UpdateSigningCertificateRequest {
        user_name: ExistingUserNameType = "UserName";
        certificate_id: CertificateIdType = "CertificateId", required;
        status: StatusType = "Status", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeleteSigningCertificateRequest {
        user_name: ExistingUserNameType = "UserName";
        certificate_id: CertificateIdType = "CertificateId", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    SSHPublicKey {
        user_name: UserNameType = "UserName", required;
        ssh_public_key_id: PublicKeyIdType = "SSHPublicKeyId", required;
        fingerprint: PublicKeyFingerprintType = "Fingerprint", required;
        ssh_public_key_body: PublicKeyMaterialType = "SSHPublicKeyBody", required;
        status: StatusType = "Status", required;
        upload_date: DateType = "UploadDate";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    SSHPublicKeyMetadata {
        user_name: UserNameType = "UserName", required;
        ssh_public_key_id: PublicKeyIdType = "SSHPublicKeyId", required;
        status: StatusType = "Status", required;
        upload_date: DateType = "UploadDate", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    UploadSSHPublicKeyRequest {
        user_name: UserNameType = "UserName", required;
        ssh_public_key_body: PublicKeyMaterialType = "SSHPublicKeyBody", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    UploadSSHPublicKeyResponse {
        ssh_public_key: SSHPublicKey = "SSHPublicKey";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetSSHPublicKeyRequest {
        user_name: UserNameType = "UserName", required;
        ssh_public_key_id: PublicKeyIdType = "SSHPublicKeyId", required;
        encoding: EncodingType = "Encoding", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetSSHPublicKeyResponse {
        ssh_public_key: SSHPublicKey = "SSHPublicKey";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListSSHPublicKeysRequest {
        user_name: UserNameType = "UserName";
        marker: MarkerType = "Marker";
        max_items: MaxItemsType = "MaxItems";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListSSHPublicKeysResponse {
        ssh_public_keys: SSHPublicKeyListType = "SSHPublicKeys";
        is_truncated: BooleanType = "IsTruncated";
        marker: ResponseMarkerType = "Marker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    UpdateSSHPublicKeyRequest {
        user_name: UserNameType = "UserName", required;
        ssh_public_key_id: PublicKeyIdType = "SSHPublicKeyId", required;
        status: StatusType = "Status", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeleteSSHPublicKeyRequest {
        user_name: UserNameType = "UserName", required;
        ssh_public_key_id: PublicKeyIdType = "SSHPublicKeyId", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ServiceSpecificCredentialMetadata {
        user_name: UserNameType = "UserName", required;
        status: StatusType = "Status", required;
        service_user_name: ServiceUserName = "ServiceUserName";
        service_credential_alias: ServiceCredentialAlias = "ServiceCredentialAlias";
        create_date: DateType = "CreateDate", required;
        expiration_date: DateType = "ExpirationDate";
        service_specific_credential_id: ServiceSpecificCredentialId = "ServiceSpecificCredentialId", required;
        service_name: ServiceName = "ServiceName", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListServiceSpecificCredentialsRequest {
        user_name: UserNameType = "UserName";
        service_name: ServiceName = "ServiceName";
        all_users: AllUsers = "AllUsers";
        marker: MarkerType = "Marker";
        max_items: MaxItemsType = "MaxItems";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListServiceSpecificCredentialsResponse {
        service_specific_credentials: ServiceSpecificCredentialsListType = "ServiceSpecificCredentials";
        marker: ResponseMarkerType = "Marker";
        is_truncated: BooleanType = "IsTruncated";
    }
}
