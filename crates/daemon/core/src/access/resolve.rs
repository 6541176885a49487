//! Resolves key IDs, ARNs and aliases to keys, with AWS's errors for invalid or unknown references.

use std::sync::Arc;

use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::text;
use strongroom_base::id::{AccountId, Region};
use strongroom_key_protocol::ciphertext;
use strongroom_key_protocol::key::MaterialId;
use strongroom_policy::{Arn, ArnParts};

use crate::failure::{Cause, Failure, refuse};
use crate::identity::Caller;
use crate::storage::key::{Key, KeyName, alias_arn};
use crate::storage::records::{AliasRecord, Stored};
use crate::storage::repository::{AliasName, Repository};

/// The forms of key reference that an operation accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Naming {
    /// By key id or key ARN.
    Key,
    /// By alias name or alias ARN, too.
    KeyOrAlias,
    /// By key ID or key ARN, with a specific error for an alias. Rotation and multi-Region
    /// operations use this.
    KeyNoAlias,
}

/// A parsed key reference that has not been looked up yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reference {
    /// A key.
    Key(KeyName),
    /// An alias.
    Alias(AliasName),
}

impl Reference {
    /// Parses `text` relative to the account of `caller` and to `region`. Errors:
    /// NotFoundException, or InvalidArnException for an alias under [`Naming::KeyNoAlias`].
    pub fn parse(
        text: &str,
        naming: Naming,
        caller: &Caller,
        region: &Region,
    ) -> Result<Self, Refusal> {
        let invalid = || not_found(text::invalid_key_id(text));
        let reference = match text.strip_prefix("arn:") {
            Some(_) => Self::parse_arn(text, region)?,
            None if text.starts_with("alias/") => Self::alias(caller.account, region, text),
            None => Self::key(caller.account, region, text).ok_or_else(invalid)?,
        };
        match (&reference, naming) {
            (Self::Alias(_), Naming::Key) => Err(invalid()),
            (Self::Alias(_), Naming::KeyNoAlias) => Err(Refusal::new(
                KmsException::InvalidArn,
                text::ALIASES_NOT_SUPPORTED,
            )),
            (Self::Key(_), _) | (Self::Alias(_), Naming::KeyOrAlias) => Ok(reference),
        }
    }

    fn parse_arn(text: &str, region: &Region) -> Result<Self, Refusal> {
        let invalid = || not_found(text::invalid_arn(text));
        let arn = ArnParts::parse(text).map_err(|_| invalid())?;
        if arn.service != "kms" || arn.region.is_empty() {
            return Err(invalid());
        }
        if arn.region != region.as_str() || arn.partition != region.partition() {
            return Err(not_found(text::invalid_arn_region(arn.region)));
        }
        let account = arn.account.parse().map_err(|_| invalid())?;
        match arn.resource.strip_prefix("key/") {
            Some(id) => Self::key(account, region, id).ok_or_else(invalid),
            None if arn.resource.starts_with("alias/") => {
                Ok(Self::alias(account, region, arn.resource))
            }
            None => Err(invalid()),
        }
    }

    fn key(account: AccountId, region: &Region, id: &str) -> Option<Self> {
        Some(Self::Key(KeyName {
            account,
            region: region.clone(),
            id: id.parse().ok()?,
        }))
    }

    fn alias(account: AccountId, region: &Region, name: &str) -> Self {
        Self::Alias(AliasName {
            account,
            region: region.clone(),
            name: name.to_owned(),
        })
    }

    /// Returns the account that owns the key or alias.
    pub fn account(&self) -> AccountId {
        match self {
            Self::Key(name) => name.account,
            Self::Alias(name) => name.account,
        }
    }
}

/// Returns the key that `reference` names. Errors: NotFoundException.
pub fn key(records: &Repository, reference: &Reference) -> Result<Arc<Key>, Failure> {
    match reference {
        Reference::Key(name) => existing(records, name),
        Reference::Alias(name) => alias(records, name).map(|(_, key)| key),
    }
}

/// Returns an alias and its key. Errors: NotFoundException.
pub(crate) fn alias(
    records: &Repository,
    name: &AliasName,
) -> Result<(Arc<Stored<AliasRecord>>, Arc<Key>), Failure> {
    let absent = || {
        Failure::from(not_found(text::alias_not_found(&alias_arn(
            &name.region,
            &name.account,
            &name.name,
        ))))
    };
    let alias = records.alias(name)?.ok_or_else(absent)?;
    let target = KeyName {
        account: name.account,
        region: name.region.clone(),
        id: alias.record.target.clone(),
    };
    // An alias is deleted before its key, so an alias without its key means damage or a concurrent
    // change.
    let key = records
        .key(&target)?
        .ok_or(Cause::Inconsistent("an alias's key is missing"))?;
    Ok((alias, key))
}

fn existing(records: &Repository, name: &KeyName) -> Result<Arc<Key>, Failure> {
    records
        .key(name)?
        .ok_or_else(|| not_found(text::key_not_found(&name.arn())).into())
}

/// Returns whether `text` is a KMS ARN in `region` with an invalid account ID.
pub fn has_invalid_account(text: &str, region: &Region) -> bool {
    let has_invalid_account = |arn: Arn| {
        arn.service() == "kms"
            && arn.region() == region.as_str()
            && arn.account().parse::<AccountId>().is_err()
    };
    text.parse().is_ok_and(has_invalid_account)
}

/// Returns whether `text` is an ARN in a Region other than `region`.
pub(crate) fn is_elsewhere(text: &str, region: &Region) -> bool {
    text.parse()
        .is_ok_and(|arn: Arn| !arn.region().is_empty() && arn.region() != region.as_str())
}

/// If `text` names a multi-Region key of the caller's account in another Region, returns its
/// related key in `region`.
pub(crate) fn related_elsewhere(
    records: &Repository,
    text: &str,
    caller: &Caller,
    region: &Region,
) -> Result<Option<Arc<Key>>, Failure> {
    let Some(elsewhere) = key_elsewhere(text, caller, region) else {
        return Ok(None);
    };
    let here = records.key(&elsewhere.in_region(region))?;
    Ok(here.filter(|key| {
        let regions = key.record.multi_region.as_ref();
        regions.is_some_and(|regions| regions.contains(&elsewhere.region))
    }))
}

/// The key that `text` names, if it is the ARN of a key of the caller's account in another Region.
fn key_elsewhere(text: &str, caller: &Caller, region: &Region) -> Option<KeyName> {
    let arn: Arn = text.parse().ok()?;
    let elsewhere: Region = arn.region().parse().ok()?;
    match Reference::parse(text, Naming::Key, caller, &elsewhere).ok()? {
        Reference::Key(name) if elsewhere != *region && name.account == caller.account => {
            Some(name)
        }
        Reference::Key(_) | Reference::Alias(_) => None,
    }
}

/// Returns the material ID in a symmetric ciphertext. Errors: InvalidCiphertextException if the
/// ciphertext does not have Strongroom's format.
pub fn ciphertext_material(ciphertext: &[u8]) -> Result<&MaterialId, Failure> {
    let material = ciphertext::material_id(ciphertext);
    material.ok_or_else(|| refuse(KmsException::InvalidCiphertext))
}

/// Returns the key in `region`, of any account, whose material `ciphertext` names, if there is one.
/// Errors: InvalidCiphertextException if the ciphertext does not have Strongroom's format.
pub(crate) fn key_of_ciphertext(
    records: &Repository,
    ciphertext: &[u8],
    region: &Region,
) -> Result<Option<Arc<Key>>, Failure> {
    let material = ciphertext_material(ciphertext)?;
    match records.material_owner(region, material)? {
        Some(owner) => records.key(&owner),
        None => Ok(None),
    }
}

fn not_found(message: String) -> Refusal {
    Refusal::new(KmsException::NotFound, message)
}

#[cfg(test)]
mod tests;
