//! Reads and writes the records that only IAM uses.

mod account_settings;
mod credentials;

pub(crate) use account_settings::{SettingsQueries, SettingsWrites};
pub(crate) use credentials::{CERTIFICATES_GROUP, CredentialQueries, CredentialWrites};
