//! The machines whose disks depend on a KMS key.

use std::collections::BTreeSet;

use strongroom_core::access::authorize::ResourceRef;
use strongroom_core::dependents::moving::Remedy;
use strongroom_core::dependents::{Dependent, Kind, Search};
use strongroom_core::failure::Failure;
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::{KeySpec, KeyUsage};
use strongroom_core::storage::scan;

use crate::{ALIAS_PREFIX, NAME_TAG, SIGNING_ALIAS};

/// The disks that a machine's key unlocks.
pub const DISKS: Kind = Kind {
    id: "disk",
    title: "Disks",
    consequence: "These disks no longer unlock at boot, and need their recovery passphrase.",
    can_use: |key| is_for(key, KeyUsage::KeyAgreement),
    find: |search| Box::pin(disks(search)),
    remedy: Remedy::manual("Add the machine again with a new key, and bind its disks to that."),
};

/// The advertisements that the signing key signs.
pub const BINDINGS: Kind = Kind {
    id: "disk-binding",
    title: "Disk bindings",
    consequence: "No disk can be bound any more, because this key signs the advertisements.",
    can_use: |key| is_for(key, KeyUsage::SignVerify),
    find: |search| Box::pin(bindings(search)),
    remedy: Remedy::manual("Delete its alias only once no more disks need to be bound."),
};

fn is_for(key: &Key, usage: KeyUsage) -> bool {
    key.record.spec == KeySpec::EccNistP521 && key.record.usage == usage
}

/// A disk stays bound to its key even if the alias or the tag is removed, so either is enough.
async fn disks(search: &mut Search<'_>) -> Result<(), Failure> {
    for key in search.keys {
        let aliases = aliases(search, key).await?;
        let aliased: BTreeSet<&str> = aliases
            .iter()
            .filter_map(|alias| alias.strip_prefix(ALIAS_PREFIX))
            .collect();
        let mut names = aliased.clone();
        if search.may("kms:ListResourceTags", &ResourceRef::Key(key))? {
            let tag = key.record.tags.iter().find(|tag| tag.key == NAME_TAG);
            names.extend(tag.map(|tag| tag.value.as_str()));
        }
        for name in names {
            search.add(
                &key.arn,
                Dependent {
                    is_live: aliased.contains(name),
                    ..dependent(key, name)
                },
            );
        }
    }
    Ok(())
}

async fn bindings(search: &mut Search<'_>) -> Result<(), Failure> {
    for key in search.keys {
        if aliases(search, key)
            .await?
            .iter()
            .any(|alias| alias == SIGNING_ALIAS)
        {
            search.add(&key.arn, dependent(key, "All machines"));
        }
    }
    Ok(())
}

async fn aliases(search: &mut Search<'_>, key: &Key) -> Result<Vec<String>, Failure> {
    if !search.may("kms:ListAliases", &ResourceRef::Own("*", &[]))? {
        return Ok(Vec::new());
    }
    let records = &search.core.records;
    let aliases = scan::all(|after, limit| records.list_key_aliases(&key.name, after, limit)).await;
    Ok(search
        .skip_damage(aliases)?
        .into_iter()
        .flatten()
        .map(|alias| alias.name)
        .collect())
}

fn dependent(key: &Key, name: &str) -> Dependent {
    Dependent {
        account: key.name.account,
        name: name.to_owned(),
        arn: key.arn.clone(),
        is_live: true,
        note: None,
    }
}
