//! The identity providers that accounts have registered in IAM.

use strongroom_base::id::AccountId;
use strongroom_store::Cursor;

use super::{Registration, host_of};
use crate::failure::Failure;
use crate::identity::{Caller, iam_arn};
use crate::storage::records::{OidcProviderRecord, Stored};
use crate::storage::repository::Repository;
use crate::storage::scan;

impl Registration {
    /// Returns the registration of the provider `issuer` in `account`.
    pub(crate) fn of(
        records: &Repository,
        account: &AccountId,
        issuer: &str,
    ) -> Result<Self, Failure> {
        let found = records.oidc_provider(account, host_of(issuer))?;
        Ok(match found.map(|stored| stored.record) {
            None => Self::None,
            Some(record) if record.is_deleted => Self::Deleted,
            Some(record) => Self::ClientIds(record.client_ids),
        })
    }
}

/// Returns the ARN of the provider with this host and path.
pub fn provider_arn(partition: &str, account: &AccountId, host: &str) -> String {
    iam_arn(partition, account, &format!("oidc-provider/{host}"))
}

/// Returns the host and path in `arn`, if it is a provider ARN in the caller's account.
pub fn host_in_arn<'a>(caller: &Caller, arn: &'a str) -> Option<&'a str> {
    let before = provider_arn(caller.partition(), &caller.account, "");
    arn.strip_prefix(before.as_str())
}

/// Returns the provider with this ARN in the caller's account, if there is one.
pub fn provider_with_arn(
    records: &Repository,
    caller: &Caller,
    arn: &str,
) -> Result<Option<Stored<OidcProviderRecord>>, Failure> {
    let Some(host) = host_in_arn(caller, arn) else {
        return Ok(None);
    };
    let found = records.oidc_provider(&caller.account, host)?;
    Ok(found.filter(|stored| !stored.record.is_deleted))
}

/// Returns all providers that `account` has registered.
pub async fn providers_of(
    records: &Repository,
    account: &AccountId,
) -> Result<Vec<OidcProviderRecord>, Failure> {
    let read = |after: Option<&Cursor>, limit| records.list_oidc_providers(account, after, limit);
    let mut found = scan::all(read).await?;
    found.retain(|record| !record.is_deleted);
    Ok(found)
}
