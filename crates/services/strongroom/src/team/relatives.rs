//! The other keys that a person means by the name of a key. A permission stays with its key, so it
//! outlasts a move of the alias, and each version of a transit key can have permissions of its own.

use std::collections::BTreeMap;
use std::sync::Arc;

use strongroom_aws::strongroom::AssetType;
use strongroom_base::UnixMillis;
use strongroom_core::access::needs::Relation;
use strongroom_core::access::resolve::{Naming, Reference};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, log_failure};
use strongroom_core::storage::key::{Key, alias_arn};
use strongroom_core::storage::repository::AliasName;
use strongroom_service_cloudtrail::search::{AliasHistory, alias_history};

use super::assets::{Asset, Scope, key_reference};
use super::policy::AccessPolicy;
use crate::explain::Resource;

/// The lists of the response. A problem fails the command.
pub(super) struct Doubts<'d> {
    pub notes: &'d mut Vec<String>,
    pub problems: &'d mut Vec<String>,
}

/// Returns the earlier versions of the key that `scope` selects, the key that governs it, and the
/// former keys of its alias.
/// `kept` has the permissions that remain after the change, and `doubts` gets what was not examined.
pub(super) async fn find(
    call: &Call<'_>,
    scope: &Scope,
    kept: &AccessPolicy,
    doubts: &mut Doubts<'_>,
) -> Result<Vec<Asset>, Failure> {
    let Some(resource @ Resource::Key(key, _)) = scope.assets.first().map(|asset| &asset.resource)
    else {
        return Ok(Vec::new());
    };
    let mut found = BTreeMap::new();
    if let Reference::Alias(alias) = key_reference(call, &scope.name)? {
        for (former, relation) in former_keys(call, &alias, key, kept, doubts).await? {
            found.insert(former.name.id.as_str().to_owned(), (former, relation));
        }
    }
    for (relative, relation) in resource.relatives(call.kms)? {
        let relation = match relation {
            Relation::Replica => continue,
            Relation::Version(number, alias) => format!("version {number} of {alias}"),
            Relation::Governor(alias) => {
                format!("{alias}, which governs its versions on the Vault port")
            }
        };
        if let Resource::Key(other, _) = relative {
            found.insert(other.name.id.as_str().to_owned(), (other, relation));
        }
    }
    found.remove(key.name.id.as_str());
    let assets = found.into_iter().map(|(id, (key, relation))| Asset {
        kind: AssetType::Key,
        name: format!("{id} ({relation})"),
        resource: Resource::Key(key, None),
    });
    Ok(assets.collect())
}

/// Where the audit log does not reach, any key in `kept` may have lost an alias that has moved, and
/// one without aliases may have lost an alias that was created anew.
async fn former_keys(
    call: &Call<'_>,
    alias: &AliasName,
    current: &Key,
    kept: &AccessPolicy,
    doubts: &mut Doubts<'_>,
) -> Result<Vec<(Arc<Key>, String)>, Failure> {
    let arn = alias_arn(&alias.region, &alias.account, &alias.name);
    // The revocation is saved, so a log that cannot be read only makes the answer less certain.
    let history = alias_history(call, &arn).await.unwrap_or_else(|failure| {
        log_failure(&failure, call.request_id, call.op.name);
        AliasHistory {
            keys: Vec::new(),
            complete_since: UnixMillis(i64::MAX),
        }
    });
    let (records, mut found) = (&call.kms.records, Vec::new());
    if let Some(stored) = records
        .alias(alias)?
        .filter(|_| history.complete_since > UnixMillis(0))
    {
        let (created, updated) = (stored.record.created, stored.record.updated);
        let has_moved = created < updated && UnixMillis::from(created) < history.complete_since;
        let name = &alias.name;
        if has_moved && UnixMillis::from(updated) < history.complete_since {
            doubts.problems.push(format!(
                "The audit log lacks the last move of {name}, so its former key is unknown. Check that key with `strongroom access --key`."
            ));
        } else {
            doubts.notes.push(format!(
                "The audit log lacks a part of the history of {name}, so a key that it named then may not have been checked."
            ));
        }
        let end = history.complete_since.min(updated.into());
        for held in kept
            .0
            .keys()
            .filter(|held| held.right.kind == AssetType::Key)
        {
            if let Some(key) = key_with_arn(call, &held.pattern)?
                && key.record.usage == current.record.usage
                && UnixMillis::from(key.record.created) < end
                && (has_moved
                    || records
                        .list_key_aliases(&key.name, None, 1)?
                        .records
                        .is_empty())
            {
                found.push((key, format!("perhaps formerly {}", alias.name)));
            }
        }
    }
    for arn in &history.keys {
        found.extend(key_with_arn(call, arn)?.map(|key| (key, format!("formerly {}", alias.name))));
    }
    Ok(found)
}

/// Returns a key of the caller's account and Region, unless it is deleted.
fn key_with_arn(call: &Call<'_>, arn: &str) -> Result<Option<Arc<Key>>, Failure> {
    match Reference::parse(arn, Naming::Key, &call.caller, &call.region) {
        Ok(Reference::Key(name)) if name.account == call.caller.account => {
            call.kms.records.key(&name)
        }
        _ => Ok(None),
    }
}
