//! Decides which key a request replaces, whether it can be replaced, and which key succeeds it.

use std::sync::Arc;

use strongroom_aws::error::KmsException;
use strongroom_aws::time::iso8601;
use strongroom_aws::transit;
use strongroom_core::access::authorize::ResourceRef;
use strongroom_core::call::Call;
use strongroom_core::dependents::succession::Succession;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::{KeyOrigin, KeySpec, KeyState, Stored};

use super::invalid_state;
use crate::needed_keys::is_pending;
use crate::permissions::require;

/// For so long after a replacement has begun, its alias continues it instead of beginning another.
const CONTINUATION_MILLIS: i64 = 24 * 60 * 60 * 1000;
pub(super) const TRANSIT_REMEDY: &str = "Vault clients name the key in every call, so they could no \
    longer decrypt. Leave its alias as it is, rotate it, and have them rewrap their ciphertexts. \
    Raise its min_decryption_version only if nothing but Vault clients has used the key, because \
    that makes all earlier data unreadable.";
const MANUAL_REMEDY: &str = "Create the new key and give it its users. Then use `strongroom alias \
    move`, `secret change-key` and `parameter change-key`, and move its buckets. \
    `strongroom key dependents` shows what still needs the former key.";

/// Returns the key to replace. An alias has moved by the time that a replacement is repeated, so it
/// can mean the predecessor of `named`.
pub(super) fn former(
    call: &Call<'_>,
    reference: &str,
    named: &Arc<Key>,
    is_compromised: bool,
) -> Result<Arc<Key>, Failure> {
    if named.name.account != call.caller.account || named.name.region != call.region {
        let message = "Only the account of a key can replace it, in the key's Region.";
        return Err(refuse_with(KmsException::Validation, message));
    }
    let records = &call.core.records;
    let is_ambiguous =
        reference.contains("alias/") && Succession::from_key(records, &named.arn)?.is_none();
    let earlier = Succession::to_key(records, &named.arn)?.filter(|_| is_ambiguous);
    let Some(earlier) = earlier.map(|stored| stored.record) else {
        return Ok(Arc::clone(named));
    };
    let Some(predecessor) = records.key(&earlier.former)? else {
        return Ok(Arc::clone(named));
    };
    let age = call.core.env.clock.now().0 - earlier.began.0;
    if (0..CONTINUATION_MILLIS).contains(&age)
        && (earlier.is_compromised || !is_compromised)
        && !is_pending(&predecessor.record)
    {
        require(
            call,
            "kms:PutKeyPolicy",
            &ResourceRef::Key(&predecessor),
            &predecessor.arn,
        )?;
        return Ok(predecessor);
    }
    if predecessor.state() != KeyState::Enabled {
        return Ok(Arc::clone(named));
    }
    let (old, new) = (&predecessor.name.id, &named.name.id);
    Err(invalid_state(format!(
        "{reference} names {new}, which replaced the key {old} at {}, and that key is still \
         enabled. Name {old} to continue that replacement, or {new} to replace the new key.",
        iso8601(earlier.began.into())
    )))
}

/// Returns the succession of `former` and the key that its data moves to, unless one is yet to be
/// created. If the successor has been replaced too, that is the last key of the chain.
pub(super) fn successor(
    call: &Call<'_>,
    former: &Key,
) -> Result<Option<(Arc<Key>, Succession)>, Failure> {
    let records = &call.core.records;
    let Some(Stored { record, .. }) = Succession::from_key(records, &former.arn)? else {
        return require_replaceable(former).map(|()| None);
    };
    let last = Succession::heirs(records, &former.arn)?.pop();
    let key = records.key(last.as_ref().unwrap_or(&record.successor))?;
    if !record.has_access || key.is_none() {
        require_replaceable(former)?;
    }
    match key {
        Some(key) if key.state() == KeyState::Enabled => Ok(Some((key, record))),
        Some(key) if record.has_access => Err(invalid_state(format!(
            "Its successor {} is not enabled, and can already have its aliases and data. Cancel \
             any deletion of that key, and enable it. To get another key, replace that one.",
            key.arn
        ))),
        // Nothing uses a successor before it has the access.
        _ => Ok(None),
    }
}

fn require_replaceable(key: &Key) -> Result<(), Failure> {
    let record = &key.record;
    let is_transit = record.description == transit::CREATED_DESCRIPTION
        || record
            .tags
            .iter()
            .any(|tag| tag.key.starts_with(transit::TAG_PREFIX));
    let (what, remedy) = if record.managed_for.is_some() {
        ("an AWS managed key", MANUAL_REMEDY)
    } else if is_transit {
        ("a transit key", TRANSIT_REMEDY)
    } else if record.spec != KeySpec::SymmetricDefault {
        (
            "an asymmetric or HMAC key",
            "Nothing that it has produced can move to another key. Create the new key, give it its \
             users, publish its public key if it has one, and run `strongroom alias move`. For a \
             certificate authority or a disk, follow its guide.",
        )
    } else if record.origin != KeyOrigin::AwsKms {
        (
            "a key with imported material, or in a custom key store",
            MANUAL_REMEDY,
        )
    } else if key.is_replica() || key.has_replicas() {
        ("a multi-Region key with replicas", MANUAL_REMEDY)
    } else if key.state() != KeyState::Enabled {
        return Err(invalid_state(format!(
            "{} must be enabled, because its data is decrypted in order to move. Revoke the access \
             that was misused, and then enable the key.",
            key.arn
        )));
    } else {
        return Ok(());
    };
    let message = format!(
        "{} cannot be replaced automatically, because it is {what}. {remedy}",
        key.arn
    );
    Err(refuse_with(KmsException::UnsupportedOperation, message))
}
