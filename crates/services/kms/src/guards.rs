//! Decides which changes of a key's records need approval if the key is protected. A change that
//! only stops the use of the key and can be undone, such as disabling it, needs no approval,
//! because the response to an incident cannot wait for approvers.

mod denials;

use strongroom_aws::time::iso8601;
use strongroom_base::hex;
use strongroom_core::failure::Failure;
use strongroom_core::protection::Protection;
use strongroom_core::protection::guard::{Effect, Guard, Write};
use strongroom_core::storage::key::{CHANGEABLE, KeyName};
use strongroom_core::storage::records::{
    GrantRecord, KeyRecord, MaterialRecord, PolicyKind, PolicyRecord,
};
use strongroom_service_cloudhsm::queries::ResourceName;
use strongroom_store::Table;

use crate::records::{Backend, KeyStoreRecord};

pub(crate) const GUARDS: &[(Table, Guard)] = &[
    (Table::Keys, key),
    (Table::Policies, policy),
    (Table::Grants, grant),
    (Table::KeyStores, key_store),
];

fn key(write: &Write<'_>) -> Result<Option<Effect>, Failure> {
    let name = key_name(write)?;
    let (version, sentences) = match (write.stored::<KeyRecord>()?, write.written::<KeyRecord>()?) {
        (Some(old), Some(new)) => (old.version, harms(&old.record, &new)),
        (Some(old), None) => (old.version, vec!["Delete the key.".to_owned()]),
        (None, Some(new)) if new.is_replica() => {
            let text = format!(
                "Create a replica in {}, which has its own key policy and can decrypt or sign \
                 like the primary key.",
                new.region
            );
            (0, vec![text])
        }
        (None, _) => return Ok(None),
    };
    Ok((!sentences.is_empty()).then(|| effect(&name, version, sentences.join(" "))))
}

/// Returns one sentence for each difference between `old` and `new` that needs approval, such as a
/// scheduled deletion or the loss of key material.
fn harms(old: &KeyRecord, new: &KeyRecord) -> Vec<String> {
    let is_scheduled = CHANGEABLE.contains(&old.state) && !CHANGEABLE.contains(&new.state);
    let is_sooner = new.deletion.is_some() && old.deletion.is_none_or(|it| Some(it) > new.deletion);
    // These two kinds of policy are implied by the key's record, so a switch to them shows only
    // here. Any other policy is written to `Table::Policies`, where `policy` examines it.
    let has_implied_policy = matches!(new.policy, PolicyKind::Default | PolicyKind::AwsManaged);
    let rules = [
        (
            is_scheduled || is_sooner,
            "Schedule the deletion of the key. After the waiting period, nothing that is encrypted \
             under it can be recovered.",
        ),
        (
            new.loss_confirmed.is_some() && old.loss_confirmed.is_none(),
            "Delete the key even if data still needs it, which destroys that data.",
        ),
        (
            new.policy != old.policy && has_implied_policy,
            "Reset the key policy.",
        ),
        (
            new.certificate_authority.is_some() && old.certificate_authority.is_none(),
            "Reserve the key for a certificate authority. It can then sign nothing else.",
        ),
        (
            new.key_store != old.key_store,
            "Link the key to other material in a custom key store.",
        ),
    ];
    let broken = rules.into_iter().filter(|(is_broken, _)| *is_broken);
    let losses = present(old)
        .filter(|material| find(new, material).is_none())
        .map(|material| format!("Delete the key material {}.", hex::encode(&material.id)));
    // The expiry of new material counts too: once it is rotated in, its expiry stops the whole key.
    let expiries = present(new).filter_map(|material| {
        let expires = material.expires?;
        let former = find(old, material).and_then(|former| former.expires);
        former.is_none_or(|former| expires < former).then(|| {
            let (id, time) = (hex::encode(&material.id), iso8601(expires.into()));
            format!("Let the key material {id} expire at {time}, which deletes it.")
        })
    });
    let sentences = broken.map(|(_, sentence)| sentence.to_owned());
    sentences.chain(losses).chain(expiries).collect()
}

fn present(key: &KeyRecord) -> impl Iterator<Item = &MaterialRecord> {
    key.materials.iter().filter(|one| one.token.is_some())
}

fn find<'k>(key: &'k KeyRecord, material: &MaterialRecord) -> Option<&'k MaterialRecord> {
    present(key).find(|one| one.id == material.id)
}

fn policy(write: &Write<'_>) -> Result<Option<Effect>, Failure> {
    let (core, name) = (write.core, key_name(write)?);
    // The policy of a new replica is approved together with the replica.
    let Some(key) = core.records.key(&name)? else {
        return Ok(None);
    };
    // Comparing two policies is slow, and matters only for a protected key.
    if Protection::of_key(&core.records, &name)?.is_on()
        && let Some(new) = write.written::<PolicyRecord>()?
        && denials::are_all_that_is_added(core, &key, &new.document)?
    {
        return Ok(None);
    }
    let words = "Replace the key policy, which decides who can use and manage the key.";
    Ok(Some(effect(&name, key.version, words.to_owned())))
}

fn grant(write: &Write<'_>) -> Result<Option<Effect>, Failure> {
    let Some(grant) = write.written::<GrantRecord>()? else {
        return Ok(None);
    };
    let name = grant.key_name();
    let version = write.core.records.key(&name)?.map_or(0, |key| key.version);
    let operations = grant.terms.operations.iter().map(|one| one.wire().as_str());
    let operations = Vec::from_iter(operations).join(", ");
    let words = format!("Create a grant, which allows {operations} unless a policy denies it.");
    Ok(Some(effect(&name, version, words)))
}

/// Requires approval to move a custom key store from a protected HSM cluster to an unprotected one.
fn key_store(write: &Write<'_>) -> Result<Option<Effect>, Failure> {
    let (Some(old), Some(new)) = (
        write.stored::<KeyStoreRecord>()?,
        write.written::<KeyStoreRecord>()?,
    ) else {
        return Ok(None);
    };
    let (Backend::Cluster(from), Backend::Cluster(to)) = (&old.record.backend, &new.backend) else {
        return Ok(None);
    };
    if from.cluster == to.cluster
        || Protection::of(&write.core.records, new.account, &to.cluster)?.is_on()
    {
        return Ok(None);
    }
    let cluster = ResourceName {
        account: new.account,
        region: new.region.clone(),
        id: from.cluster.clone(),
    };
    Ok(Some(Effect {
        account: new.account,
        arn: cluster.arn(),
        protected_id: Some(cluster.id),
        version: old.version.to_string(),
        words: format!(
            "Move the key store {} to the cluster {}, which is not protected. One person can \
             delete that cluster, and the keys in it.",
            new.id, to.cluster
        ),
    }))
}

fn key_name(write: &Write<'_>) -> Result<KeyName, Failure> {
    Ok(KeyName {
        account: write.component(0)?,
        region: write.component(1)?,
        id: write.component(2)?,
    })
}

fn effect(key: &KeyName, version: u64, words: String) -> Effect {
    Effect {
        account: key.account,
        protected_id: Some(key.id.as_str().to_owned()),
        arn: key.arn(),
        version: version.to_string(),
        words,
    }
}
