//! Resets a key to the default policy at an operator's request, whatever its policy and state are.
//!
//! This cannot expose the key of a certificate authority: `kms:Sign` on such a key is denied
//! because of a field in the key's record, not by its policy.

use std::sync::Arc;

use strongroom_aws::time::iso8601;
use strongroom_core::access::authorize::documents::default_key_policy_document;
use strongroom_core::access::guardrails::Unchanged;
use strongroom_core::failure::Failure;
use strongroom_core::storage::key::{Key, KeyName, wire_state};
use strongroom_core::storage::records::{KeyState, PolicyKind};
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_policy::Arn;

use crate::policies;

/// Returns the key with this ARN. Refuses an AWS managed key, whose policy is fixed.
pub fn find(core: &Core, arn: &Arn) -> Result<Arc<Key>, Unchanged> {
    let refused = |reason: &str| Err(Unchanged::Refused(reason.to_owned()));
    let Some(name) = key_name(arn) else {
        return refused(
            "expected a key ARN, arn:aws:kms:REGION:ACCOUNT:key/ID; ListAliases shows the ID of \
             an alias's key",
        );
    };
    match core.records.key(&name)? {
        None => refused("there is no such key; check the Region, the account and the ID"),
        Some(key) if key.record.managed_for.is_some() => refused(
            "this is an AWS managed key, whose policy is fixed and cannot lock its account out; \
             use the key through its service",
        ),
        Some(key) => Ok(key),
    }
}

/// Returns the policy of `key`, with users and roles by unique ID.
pub fn stored_policy(core: &Core, key: &Key) -> Result<String, Failure> {
    Ok(match core.records.policy(&key.name)? {
        Some(stored) => stored.record.document,
        None => default_key_policy_document(&key.name),
    })
}

/// Commits `changes` with the default policy for `key`. Returns notes for the operator.
pub async fn reset_policy(
    core: &Core,
    changes: Changes,
    key: &Key,
) -> Result<Vec<String>, Failure> {
    let notes = notes(core, key)?;
    let document = default_key_policy_document(&key.name);
    let changes = policies::replace(
        core,
        changes,
        key,
        PolicyKind::EquivalentToDefault,
        document,
    )?;
    core.records.commit(changes).await?;
    Ok(notes)
}

fn key_name(arn: &Arn) -> Option<KeyName> {
    let name = KeyName {
        account: arn.account().parse().ok()?,
        region: arn.region().parse().ok()?,
        id: arn.resource().strip_prefix("key/")?.parse().ok()?,
    };
    (name.region.partition() == arn.partition()).then_some(name)
}

fn notes(core: &Core, key: &Key) -> Result<Vec<String>, Failure> {
    let record = &key.record;
    let mut notes = vec![format!(
        "{} now has the default key policy, so the account's root and IAM policies control it.",
        key.arn
    )];
    let count = core.records.grant_count(&key.name)?;
    notes.push(match count.map_or(0, |count| count.record.grants) {
        0 => "It has no grants.".to_owned(),
        grants => format!("Its grants ({grants}) remain in effect; review them with ListGrants."),
    });
    if let Some(date) = record.deletion {
        let date = iso8601(date.into());
        notes.push(format!(
            "It will still be deleted at {date}, unless you call CancelKeyDeletion."
        ));
    } else if record.state != KeyState::Enabled {
        let state = wire_state(record.state).as_str();
        notes.push(format!("Its state is still {state}."));
    }
    if key.is_replica() || key.has_replicas() {
        notes.push("Its related keys in other Regions keep their own policies.".to_owned());
    }
    if record.certificate_authority.is_some() {
        notes.push("It is a certificate authority's key, so kms:Sign stays denied.".to_owned());
    }
    Ok(notes)
}
