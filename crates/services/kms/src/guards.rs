//! Decides which changes of a key's records need approval if the key is protected. A change that
//! only stops the use of the key and can be undone, such as disabling it, needs no approval,
//! because the response to an incident cannot wait for approvers.

mod denials;

use std::time::Duration;

use strongroom_aws::time::iso8601;
use strongroom_base::id::AccountId;
use strongroom_base::{UnixMillis, hex};
use strongroom_core::failure::Failure;
use strongroom_core::protection::guard::{Guard, Impact, Write};
use strongroom_core::protection::{PROTECTIONS, Protection};
use strongroom_core::storage::key::{CHANGEABLE, KeyName};
use strongroom_core::storage::records::{
    GrantRecord, KeyRecord, MaterialRecord, PolicyKind, PolicyRecord,
};
use strongroom_core::unsealed::Core;
use strongroom_service_cloudhsm::queries::ResourceName;
use strongroom_store::{Name, Table};

use crate::protection::require_no_protected_keys;
use crate::queries::KeyStoreQueries;
use crate::records::{Backend, ClusterSettings, KeyStoreRecord, PasswordState};

const DAY: Duration = Duration::from_hours(24);

pub(crate) const GUARDS: &[(Table, Guard)] = &[
    (Table::Keys, Guard::new(key)),
    (Table::Policies, Guard::new(policy)),
    (Table::Grants, Guard::new(grant)),
    (Table::KeyStores, Guard::new(key_store)),
    (PROTECTIONS, Guard::new(protection)),
];

fn key(write: &Write<'_>) -> Result<Option<Impact>, Failure> {
    let name = key_name(write)?;
    let (old, new) = (write.stored::<KeyRecord>()?, write.written::<KeyRecord>()?);
    let sentences = match (&old, &new) {
        (Some(old), Some(new)) => harms(&old.record, new),
        (Some(_), None) => vec!["Delete the key.".to_owned()],
        (None, Some(new)) if new.is_replica() => vec![format!(
            "Create a replica in {}, which has its own key policy and can decrypt or sign like the \
             primary key.",
            new.region
        )],
        (None, _) => return Ok(None),
    };
    if sentences.is_empty() {
        return Ok(None);
    }
    let period = new.and_then(|new| waiting_period(write.core, &new));
    Ok(Some(Impact {
        details: Vec::from_iter(period.map(|period| ("Waiting period", period))),
        ..impact(&name, sentences.join(" "))
    }))
}

/// Returns how long a deletion of `key` can still be cancelled, to the nearest day.
fn waiting_period(core: &Core, key: &KeyRecord) -> Option<String> {
    if let Some(days) = key.pending_window_days {
        return Some(format!("{days} days after the last replica is deleted"));
    }
    let left = UnixMillis::from(key.deletion?).since(core.later_time());
    let days = (left + DAY / 2).as_secs() / DAY.as_secs();
    Some(format!("{days} days"))
}

/// Returns one sentence for each difference between `old` and `new` that needs approval, such as a
/// scheduled deletion or the loss or import of key material.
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
            new.certificate_authority != old.certificate_authority,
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
    // Material that the key has never had, and that no rotation has generated, is the importer's
    // choice. Like a grant, it gives access beside the policy, and nothing can revoke that.
    let imports = present(new)
        .filter(|material| material.rotated.is_none())
        .filter(|material| old.materials.iter().all(|known| known.id != material.id))
        .map(|material| {
            format!(
                "Import the new key material {}. Once the key uses it, whoever has a copy can \
                 decrypt or sign without this server, whatever the key policy says.",
                hex::encode(&material.id)
            )
        });
    // An expiry needs approval even on material that is not in use yet. Once that material is
    // rotated in, its expiry stops the whole key.
    let expiries = present(new).filter_map(|material| {
        let expires = material.expires?;
        let former = find(old, material).and_then(|former| former.expires);
        former.is_none_or(|former| expires < former).then(|| {
            let (id, time) = (hex::encode(&material.id), iso8601(expires.into()));
            format!("Let the key material {id} expire at {time}, which deletes it.")
        })
    });
    let sentences = broken.map(|(_, sentence)| sentence.to_owned());
    sentences
        .chain(losses)
        .chain(imports)
        .chain(expiries)
        .collect()
}

fn present(key: &KeyRecord) -> impl Iterator<Item = &MaterialRecord> {
    key.materials.iter().filter(|one| one.token.is_some())
}

fn find<'k>(key: &'k KeyRecord, material: &MaterialRecord) -> Option<&'k MaterialRecord> {
    present(key).find(|one| one.id == material.id)
}

fn policy(write: &Write<'_>) -> Result<Option<Impact>, Failure> {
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
    Ok(Some(impact(&name, words.to_owned())))
}

fn grant(write: &Write<'_>) -> Result<Option<Impact>, Failure> {
    let Some(grant) = write.written::<GrantRecord>()? else {
        return Ok(None);
    };
    let name = grant.key_name();
    let operations = grant.terms.operations.iter().map(|one| one.wire().as_str());
    let operations = Vec::from_iter(operations).join(", ");
    let words = format!("Create a grant, which allows {operations} unless a policy denies it.");
    Ok(Some(impact(&name, words)))
}

/// Describes a change of a custom key store that can cut it off from its keys for good: a move to
/// another HSM cluster, or the loss of the only copy of its password. Such a change needs approval
/// if the store's present cluster is protected.
fn key_store(write: &Write<'_>) -> Result<Option<Impact>, Failure> {
    let (Some(old), Some(new)) = (
        write.stored::<KeyStoreRecord>()?,
        write.written::<KeyStoreRecord>()?,
    ) else {
        return Ok(None);
    };
    let (Backend::Cluster(from), Backend::Cluster(to)) = (&old.record.backend, &new.backend) else {
        return Ok(None);
    };
    let moved = (from.cluster != to.cluster).then(|| {
        format!(
            "Move the key store {} to the cluster {}. Every key that this cluster lacks stops \
             working, such as those that are newer than its backup.",
            new.id, to.cluster
        )
    });
    let discarded = (has_only_copy_of_password(from) && !has_only_copy_of_password(to)).then(|| {
        format!(
            "Discard the password with which the key store {} reaches its keys, and which nobody \
             else knows. If the new one is wrong, only an admin of the HSM can restore that access.",
            new.id
        )
    });
    let words = Vec::from_iter(moved.into_iter().chain(discarded)).join(" ");
    let cluster = ResourceName {
        account: new.account,
        region: new.region.clone(),
        id: from.cluster.clone(),
    };
    Ok((!words.is_empty()).then(|| Impact {
        account: new.account,
        arn: cluster.arn(),
        protected_id: Some(cluster.id),
        row: write.name.clone(),
        words,
        details: Vec::new(),
    }))
}

fn has_only_copy_of_password(settings: &ClusterSettings) -> bool {
    match settings.password_state {
        PasswordState::Generated => true,
        // An interrupted connection attempt may already have changed the cluster's password to
        // `next_password`, which only this record holds.
        PasswordState::Supplied => settings.next_password.is_some(),
        PasswordState::Rejected => false,
    }
}

/// Refuses to end the protection of an HSM cluster on which protected keys depend.
fn protection(write: &Write<'_>) -> Result<Option<Impact>, Failure> {
    if !write.is_deletion() {
        return Ok(None);
    }
    let records = &write.core.records;
    let (account, id): (AccountId, String) = (write.component(0)?, write.component(1)?);
    for store in records.all_key_stores()? {
        if store.account == account
            && matches!(&store.backend, Backend::Cluster(settings) if settings.cluster == id)
        {
            let problem = format!("The cluster {id} must stay protected");
            require_no_protected_keys(records, &store.full_name(), &problem)?;
        }
    }
    Ok(None)
}

fn key_name(write: &Write<'_>) -> Result<KeyName, Failure> {
    Ok(KeyName {
        account: write.component(0)?,
        region: write.component(1)?,
        id: write.component(2)?,
    })
}

fn impact(key: &KeyName, words: String) -> Impact {
    let components = [key.account.as_str(), key.region.as_str(), key.id.as_str()];
    Impact {
        account: key.account,
        protected_id: Some(key.id.as_str().to_owned()),
        arn: key.arn(),
        row: Name::new(Table::Keys, &components.map(str::as_bytes)),
        words,
        details: Vec::new(),
    }
}
