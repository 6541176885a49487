//! Finds the KMS key of a transit key.

use std::sync::Arc;

use strongroom_aws::error::KmsException;
use strongroom_aws::sigv4::BearerScope;
use strongroom_aws::transit::split_version;
use strongroom_core::access::resolve::{self, Reference};
use strongroom_core::failure::Failure;
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::KeySpec;
use strongroom_core::storage::repository::AliasName;
use strongroom_service_kms::transit::{Settings, is_deleted};

use crate::client::{Client, text};
use crate::error::{Error, is};

/// A key as it was before a call. The call finds it again by its alias, and is authorized then.
pub(super) struct TransitKey<'k> {
    pub alias: &'k str,
    pub key: Arc<Key>,
    pub settings: Settings,
}

impl<'k> TransitKey<'k> {
    /// Reads a key without authorization, to prepare a call.
    pub(super) fn peek(client: &Client<'_>, alias: &'k str) -> Result<Option<Self>, Failure> {
        let reference = Reference::Alias(AliasName {
            account: client.caller.account,
            region: client.region.clone(),
            name: alias.to_owned(),
        });
        match resolve::key(&client.core.records, &reference) {
            Ok(key) => Ok(Some(Self {
                alias,
                settings: Settings::of(&key),
                key,
            })),
            Err(failure) if is(&failure, KmsException::NotFound) => Ok(None),
            Err(failure) => Err(failure),
        }
    }

    /// Calls DescribeKey, and returns the key if it exists.
    pub(super) async fn describe(
        client: &Client<'_>,
        alias: &'k str,
    ) -> Result<Option<Self>, Failure> {
        let input = vec![("KeyId", text(alias))];
        match client.call_kms("DescribeKey", None, input).await {
            Ok(_) => Self::peek(client, alias),
            Err(failure) if is(&failure, KmsException::NotFound) => Ok(None),
            Err(failure) => Err(failure),
        }
    }

    /// As [`Self::peek`], but a missing key and a token without transit leave an audit record.
    pub(super) async fn find(client: &Client<'_>, alias: &'k str) -> Result<Option<Self>, Failure> {
        match Self::peek(client, alias)? {
            Some(key) if client.scope == BearerScope::Full => Ok(Some(key)),
            _ => Box::pin(Self::describe(client, alias)).await,
        }
    }

    pub(super) fn is_deleted(&self) -> bool {
        is_deleted(&self.key)
    }

    pub(super) fn is_symmetric(&self) -> bool {
        self.key.record.spec == KeySpec::SymmetricDefault
    }

    /// Returns `version`, or fails if the key has none so late. KMS refuses a retired one.
    pub(super) fn existing(&self, version: u32) -> Result<u32, Error> {
        match version <= self.settings.latest_version {
            true => Ok(version),
            false => Err(Error::invalid(format!("the key has no version {version}"))),
        }
    }
}

/// Returns the error for a key that does not exist.
pub(super) fn not_found() -> Error {
    Error::invalid("key not found")
}

/// Returns the version and the base64 of the parameter `name`.
pub(super) fn split<'t>(name: &str, value: &'t str) -> Result<(u32, &'t str), Error> {
    split_version(value)
        .ok_or_else(|| Error::invalid(format!("invalid {name}: it must begin with vault:vN:")))
}

/// Returns `vault:vN:BASE64`.
pub(super) fn join(version: impl std::fmt::Display, base64: &str) -> String {
    format!("vault:v{version}:{base64}")
}
