//! The records that only IAM reads. The core defines those that authorization needs.

mod account_settings;
mod credentials;

use strongroom_core::storage::records::records;

pub(crate) use account_settings::{
    AccountAliasRecord, AccountSettingsRecord, PasswordPolicyRecord,
};
pub(crate) use credentials::{
    LoginProfileRecord, PasswordHashRecord, SigningCertificateRecord, SshPublicKeyRecord,
};

records!(
    LoginProfileRecord,
    SigningCertificateRecord,
    SshPublicKeyRecord,
    AccountSettingsRecord,
    AccountAliasRecord,
);
