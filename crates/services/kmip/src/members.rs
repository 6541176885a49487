//! The clients of each space, and the keys that their tags select.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::ops::ControlFlow;

use strongroom_aws::kmip::{DEFAULT_KEY, KEY_TAG, PRINCIPAL, SPACE_TAG};
use strongroom_base::id::AccountId;
use strongroom_core::access::resolve::{Naming, Reference};
use strongroom_core::failure::Failure;
use strongroom_core::identity::Caller;
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::UserRecord;
use strongroom_core::storage::repository::Repository;
use strongroom_core::storage::scan;
use strongroom_core::threads::aside::aside;
use strongroom_service_iam::certificate_index::CertificateIndex;
use strongroom_store::Cursor;

use crate::records::Space;

/// A client of a space.
pub(crate) struct Member {
    pub name: String,
    pub key_tag: Option<String>,
}

impl Member {
    /// Returns the ARN of the key that it uses unless `space` has one, or else its missing alias.
    /// A tag for another Region selects none.
    pub(crate) fn key(
        &self,
        records: &Repository,
        space: &Space,
    ) -> Result<Option<String>, Failure> {
        let key = self.key_tag.as_deref().unwrap_or(DEFAULT_KEY);
        let caller = Caller::service(PRINCIPAL, space.account);
        let alias = match Reference::parse(key, Naming::KeyOrAlias, &caller, &space.region) {
            Ok(Reference::Key(name)) => return Ok(Some(name.arn())),
            Ok(Reference::Alias(alias)) if alias.account == space.account => alias,
            // Only KMS decides who may learn the target of another account's alias.
            Ok(Reference::Alias(_)) | Err(_) => return Ok(None),
        };
        let Some(stored) = records.alias(&alias)? else {
            return Ok(Some(alias.name));
        };
        let name = KeyName {
            account: alias.account,
            region: alias.region,
            id: stored.record.target.clone(),
        };
        Ok(Some(name.arn()))
    }
}

/// Returns the clients of an account by space: the users with that tag, or with a certificate.
pub(crate) async fn of_account(
    records: &Repository,
    account: AccountId,
) -> Result<HashMap<String, Vec<Member>>, Failure> {
    let certified = certificate_owners(records).await?;
    let mut spaces = HashMap::<String, Vec<Member>>::new();
    let read = |after: Option<&Cursor>, limit| records.list_entities(&account, after, limit);
    scan::each(None, read, |user: UserRecord| {
        if tag(&user, SPACE_TAG).is_some() || certified.contains(&user.entity.id) {
            spaces
                .entry(space_of(&user).to_owned())
                .or_default()
                .push(Member {
                    name: user.entity.name.clone(),
                    key_tag: tag(&user, KEY_TAG).map(str::to_owned),
                });
        }
        ControlFlow::Continue(())
    })
    .await?;
    Ok(spaces)
}

/// Returns the spaces of the users of an account who have a certificate. It reads no other user.
pub(crate) async fn spaces(
    records: &Repository,
    account: AccountId,
) -> Result<BTreeSet<String>, Failure> {
    let mut spaces = BTreeSet::new();
    for owner in certificate_owners(records).await? {
        aside().await;
        if let Some(user) = records.user_with_id(&owner)?
            && user.record.entity.account == account
        {
            spaces.insert(space_of(&user.record).to_owned());
        }
    }
    Ok(spaces)
}

pub(crate) fn space_of(user: &UserRecord) -> &str {
    tag(user, SPACE_TAG).unwrap_or(&user.entity.name)
}

async fn certificate_owners(records: &Repository) -> Result<HashSet<String>, Failure> {
    let index = records.view::<CertificateIndex>(&()).await?;
    let owners = index.expiries().map(|(owner, _)| owner.to_owned());
    Ok(owners.collect())
}

fn tag<'u>(user: &'u UserRecord, key: &str) -> Option<&'u str> {
    user.tags
        .iter()
        .find(|tag| tag.key.eq_ignore_ascii_case(key))
        .map(|tag| tag.value.as_str())
}
