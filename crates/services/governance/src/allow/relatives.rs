//! The other keys that a person means by the name of a key. A permission stays with its key, so it
//! outlasts a move of the alias, and each version of a transit key can have permissions of its own.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strongroom_aws::strongroom::AssetType;
use strongroom_core::access::needs::Relation;
use strongroom_core::access::resolve::Reference;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::harm::enumerate;
use strongroom_core::storage::key::Key;
use strongroom_service_cloudtrail::search::{HistoryGap, former_keys};

use super::assets::{Asset, Scope, key_reference};
use super::iam::Iam;
use super::policy::AccessPolicy;
use crate::explain::Resource;

/// The lists of the response. A problem fails the command.
#[derive(Default)]
pub(super) struct Remarks {
    pub notes: Vec<String>,
    pub problems: Vec<String>,
}

/// Returns the notes for a list of access that covers only the key that `scope` selects.
pub(super) async fn omissions(iam: &Iam<'_>, scope: &Scope) -> Result<Vec<String>, Failure> {
    let mut remarks = Remarks::default();
    let found = find(iam.call, scope, &AccessPolicy::default(), &mut remarks).await?;
    let names = found
        .iter()
        .map(|key| match iam.may_show(key.resource.arn()) {
            true => key.name.as_str(),
            false => "one that you may not share",
        });
    let note = format!(
        "The list omits related keys, which have permissions of their own: {}. Review the access to each of them.",
        enumerate(BTreeSet::from_iter(names))
    );
    remarks.notes.extend(found.first().map(|_| note));
    Ok([remarks.problems, remarks.notes].concat())
}

/// Returns the earlier versions of the key that `scope` selects, the key that governs it, and the
/// former keys of its alias.
/// `kept` has the permissions that remain after the change, and `remarks` gets what was not examined.
pub(super) async fn find(
    call: &Call<'_>,
    scope: &Scope,
    kept: &AccessPolicy,
    remarks: &mut Remarks,
) -> Result<Vec<Asset>, Failure> {
    let Some(resource @ Resource::Key(key, _)) = scope.assets.first().map(|asset| &asset.resource)
    else {
        return Ok(Vec::new());
    };
    let mut found = BTreeMap::new();
    let mut add = |other: Arc<Key>, relation: String| {
        let name = format!("{} ({relation})", other.name.id.as_str());
        let (arn, resource) = (other.arn.clone(), Resource::Key(other, None));
        found.insert(arn, Asset::new(AssetType::Key, name, resource));
    };
    if let Reference::Alias(alias) = key_reference(call, &scope.name)? {
        let kept = kept
            .0
            .keys()
            .filter(|held| held.right.kind == AssetType::Key);
        let kept = Vec::from_iter(kept.map(|held| held.pattern.as_str()));
        let (former, name) = (former_keys(call, &alias, key, &kept).await?, &alias.name);
        for (keys, when) in [
            (former.possible, "perhaps formerly"),
            (former.known, "formerly"),
        ] {
            for key in keys {
                add(key, format!("{when} {name}"));
            }
        }
        match former.gap {
            Some(HistoryGap::LastMove) => remarks.problems.push(format!(
                "The audit log lacks the last move of {name}, so its former key is unknown. Review the access to that key."
            )),
            Some(HistoryGap::Earlier) => remarks.notes.push(format!(
                "The audit log lacks a part of the history of {name}, so a key that it named then may not have been checked."
            )),
            None => {}
        }
    }
    for (relative, relation) in resource.relatives(call.core)? {
        let relation = match relation {
            Relation::Replica | Relation::ForeignCopy => continue,
            Relation::Version(number, alias) => format!("version {number} of {alias}"),
            Relation::Governor(alias) => {
                format!("{alias}, which governs its versions on the Vault port")
            }
        };
        if let Resource::Key(other, _) = relative {
            add(other, relation);
        }
    }
    found.remove(&key.arn);
    Ok(found.into_values().collect())
}
