//! What accounts themselves say of identity providers.

use strongroom_base::id::AccountId;
use strongroom_store::Cursor;

use super::{Registration, host_of};
use crate::failure::Failure;
use crate::identity::{Caller, iam_arn};
use crate::storage::records::{OidcProviderRecord, Stored};
use crate::storage::repository::Repository;
use crate::storage::scan;

impl Registration {
    /// What `account` says of the provider `issuer`.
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

/// The ARN of the provider with this host and path.
pub fn provider_arn(partition: &str, account: &AccountId, host: &str) -> String {
    iam_arn(partition, account, &format!("oidc-provider/{host}"))
}

/// Host and path of the provider of the caller's account that `arn` names; `None` when it names none.
pub fn host_in_arn<'a>(caller: &Caller, arn: &'a str) -> Option<&'a str> {
    let before = provider_arn(caller.partition(), &caller.account, "");
    arn.strip_prefix(before.as_str())
}

/// The provider with this ARN that the caller's account created; `None` when there is none.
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

/// Every provider that an account created.
pub async fn providers_of(
    records: &Repository,
    account: &AccountId,
) -> Result<Vec<OidcProviderRecord>, Failure> {
    let read = |after: Option<&Cursor>, limit| records.list_oidc_providers(account, after, limit);
    let mut found = scan::all(read).await?;
    found.retain(|record| !record.is_deleted);
    Ok(found)
}
