//! Moves every version of a secret from a replaced key to its successor. Policies and the audit log
//! see an UpdateSecret.
//!
//! INVARIANT: a replica shares the data key of each version with its primary. So a version is always
//! encrypted again in the primary, and every replica that has it receives it anew.

use std::sync::Arc;

use serde_json::{Value, json};
use strongroom_aws::secretsmanager::{KmsKeyIdType, SecretIdType};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::strongroom::TextList;
use strongroom_aws::structure;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target, require_on_secret};
use strongroom_core::call::Call;
use strongroom_core::dependents::moving::{Move, Progress};
use strongroom_core::dependents::policies::{extend_to_successor, storable};
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::request;
use strongroom_core::request::direct::{Request, require_unchanged};

use crate::SERVICE;
use crate::change::{lock, save};
use crate::dependents::version_keys;
use crate::draft::Draft;
use crate::encryption::{DataKey, KeyError, Keyring, Plaintext};
use crate::queries::SecretQueries;
use crate::records::secrets::{
    DataKeyRecord, PendingKeyRecord, SecretRecord, SecretValueRecord, VersionRecord,
};
use crate::replication::{has_version, linked};
use crate::repository::SecretRecords;
use crate::rules::{invalid_request, is_regional_replica, targets};
use crate::secret::Secret;

/// The most values in one commit, which must fit in a transaction of etcd.
const VALUES_PER_COMMIT: usize = 4;
const VALUES_PER_STEP: usize = 128;

structure! {
    ReEncryptSecretRequest {
        secret_id: SecretIdType = "SecretId", required;
        kms_key_id: KmsKeyIdType = "KmsKeyId", required;
        source_key_arn: KmsKeyIdType = "SourceKeyArn", required;
        version_ids: TextList = "VersionIds", required;
    }
}

/// Moves the key for new versions, and the versions `VersionIds`.
struct ReEncryptSecret;

/// The ARNs of the two keys.
#[derive(Clone, Copy)]
struct KeyChange<'k> {
    source: &'k str,
    destination: &'k str,
}

/// Moves some versions of a secret. It has finished once a new look finds none.
pub(crate) async fn transfer(step: Move<'_>) -> Result<Progress, Failure> {
    let Some((is_setting, mut versions)) = needs_of(step)? else {
        return Ok(Progress::finished(0));
    };
    extend_policy(step).await?;
    versions.truncate(VALUES_PER_STEP);
    let only_setting = (is_setting && versions.is_empty()).then_some(&[][..]);
    for ids in versions.chunks(VALUES_PER_COMMIT).chain(only_setting) {
        let input = json!({
            "SecretId": step.resource_arn,
            "KmsKeyId": step.destination.arn,
            "SourceKeyArn": step.source.arn,
            "VersionIds": ids,
        });
        let request = Request {
            handler: Some(request::json::<ReEncryptSecret>),
            ..Request::new(SERVICE.name, "UpdateSecret", input)
        };
        request.send(step.call, step.is_rehearsal).await?;
    }
    if step.is_rehearsal {
        return Ok(Progress::finished(0));
    }
    let remaining = needs_of(step)?.map(|(_, remaining)| remaining);
    let is_stuck = |remaining: &Vec<String>| remaining.iter().any(|id| versions.contains(id));
    if remaining.as_ref().is_some_and(is_stuck) {
        return Err(invalid_request(
            "The replica has not received its versions again. Check its replication status.",
        ));
    }
    Ok(Progress {
        moved: versions.len() as u64,
        is_finished: remaining.is_none(),
    })
}

/// Returns whether new versions get the former key, and the versions under it, unless neither applies.
fn needs_of(step: Move<'_>) -> Result<Option<(bool, Vec<String>)>, Failure> {
    let (call, source) = (step.call, step.source.arn.as_str());
    let secret = call.core.records.secret_with_arn(step.resource_arn)?;
    let Some(secret) = secret.filter(|secret| secret.record.account == call.caller.account) else {
        return Ok(None);
    };
    let is_setting = selects(
        call,
        &secret.arn,
        secret.record.kms_key_id.as_deref(),
        source,
    )?;
    let mut versions = version_keys(&call.core.records, &secret.record)?;
    versions.retain(|(_, keys)| keys.iter().any(|key| key == source));
    let versions = Vec::from_iter(versions.into_iter().map(|(id, _)| id));
    Ok((is_setting || !versions.is_empty()).then_some((is_setting, versions)))
}

impl Operation for ReEncryptSecret {
    type Input = ReEncryptSecretRequest;
    type Output = NoOutput;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        targets(&input.secret_id)
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        crate::writing::condition_keys(None, Some(&input.kms_key_id), None, keys);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (call, input) = (request.call(), request.input());
        let change = KeyChange {
            source: input.source_key_arn.as_str(),
            destination: input.kms_key_id.as_str(),
        };
        let (_guard, request, secret) = lock(request).await?;
        let primary = primary_of(call, &secret)?;
        let mut draft = Draft::of(&primary);
        draft.changes = draft.changes.with_key_material();
        redirect(call, &secret, &mut draft, change)?;
        let is_named = |version: &VersionRecord| {
            let mut ids = input.version_ids.0.iter();
            ids.any(|id| id.as_str() == version.id)
        };
        for (index, version) in primary.record.versions.iter().enumerate() {
            let Some(id) = version.value.filter(|_| is_named(version)) else {
                continue;
            };
            let old = call.core.records.secret_value(&primary, id)?;
            if call.is_dry_run {
                rehearse(call, &draft.record, &old, change).await?;
                continue;
            }
            let (value, data_key) = re_encrypt(call, &primary.arn, &old, change).await?;
            resend(call, &mut draft.record, version, &data_key).await?;
            let id = draft.add_value(&call.core.env, &value);
            let version = draft.record.versions.get_mut(index);
            version
                .ok_or(Cause::Invariant("a key change lost a version"))?
                .value = Some(id);
        }
        if !call.is_dry_run {
            save(&request, draft).await?;
        }
        Ok(NoOutput)
    }
}

impl KeyChange<'_> {
    /// Returns the name under which a moved version uses `key`.
    fn apply<'a>(&'a self, key: &'a DataKeyRecord) -> Option<&'a str> {
        match key.key_arn == self.source {
            true => Some(self.destination),
            false => (!key.is_default).then_some(&key.key_arn),
        }
    }
}

/// Makes the secret's resource policy say the same of both keys. A condition on the key would
/// otherwise lock readers out, or stop keeping others out.
async fn extend_policy(step: Move<'_>) -> Result<(), Failure> {
    let (call, records) = (step.call, &step.call.core.records);
    let extend = |policy: &str| extend_to_successor(policy, &step.source.name, &step.successor());
    let Some(secret) = records.secret_with_arn(step.resource_arn)? else {
        return Ok(());
    };
    let policy = &secret.record.policy;
    if policy.as_deref().and_then(extend).is_none() {
        return Ok(());
    }
    let owner = primary_of(call, &secret)?;
    let is_current = || {
        let current = records.secret_with_arn(&owner.arn)?;
        require_unchanged(current.is_some_and(|current| current.record.policy == *policy))
    };
    let request = |operation, policy: Option<String>| Request {
        region: Some(owner.record.region.clone()),
        precondition: Some(&is_current),
        ..Request::new(
            SERVICE.name,
            operation,
            json!({ "SecretId": owner.arn, "ResourcePolicy": policy }),
        )
    };
    // The stored policy names its principals by their IDs.
    let shown = request("GetResourcePolicy", None).send(call, false).await?;
    let extended = shown
        .get("ResourcePolicy")
        .and_then(Value::as_str)
        .and_then(extend);
    if let Some(extended) = extended.as_deref().and_then(storable) {
        request("PutResourcePolicy", Some(extended))
            .send(call, step.is_rehearsal)
            .await?;
    }
    Ok(())
}

fn primary_of(call: &Call<'_>, secret: &Arc<Secret>) -> Result<Arc<Secret>, Failure> {
    let Some(link) = &secret.record.primary else {
        return Ok(Arc::clone(secret));
    };
    let primary = call.core.records.secret_with_arn(&link.arn)?;
    let Some(primary) = primary.filter(|_| is_regional_replica(&secret.record)) else {
        return Err(invalid_request(
            "It is a replica of another account's secret. Delete it, and create the replica again \
             under the new key.",
        ));
    };
    require_on_secret(call, "secretsmanager:UpdateSecret", &*primary, &|_| {})?;
    Ok(primary)
}

/// Makes `secret`, which is the primary of `draft` or a replica of it, use the new key for new versions.
fn redirect(
    call: &Call<'_>,
    secret: &Secret,
    draft: &mut Draft,
    change: KeyChange<'_>,
) -> Result<(), Failure> {
    let destination = || change.destination.to_owned();
    for replica in &mut draft.record.replicas {
        if replica.admitted_key_arn == change.source {
            replica.admitted_key_arn = destination();
        }
        if selects(call, &replica.arn, Some(&replica.kms_key_id), change.source)? {
            replica.kms_key_id = destination();
        }
    }
    if !selects(
        call,
        &secret.arn,
        secret.record.kms_key_id.as_deref(),
        change.source,
    )? {
        return Ok(());
    }
    if secret.record.primary.is_none() {
        draft.record.kms_key_id = Some(destination());
        return Ok(());
    }
    let copy = SecretRecord {
        kms_key_id: Some(destination()),
        ..secret.record.clone()
    };
    draft.change_other(call, Some(secret), Some(&copy))
}

/// Returns whether `key_id`, as a setting of the secret `arn`, now means the key `key_arn`.
fn selects(
    call: &Call<'_>,
    arn: &str,
    key_id: Option<&str>,
    key_arn: &str,
) -> Result<bool, Failure> {
    Ok(Keyring { call, arn }.key_arn(key_id)?.as_deref() == Some(key_arn))
}

/// Returns the value under a new data key, which the same keys decrypt, apart from the replaced one.
async fn re_encrypt(
    call: &Call<'_>,
    arn: &str,
    old: &SecretValueRecord,
    change: KeyChange<'_>,
) -> Result<(SecretValueRecord, DataKey), Failure> {
    let (keyring, id) = (Keyring { call, arn }, old.version_id.as_str());
    let bytes = keyring.decrypt(old).await?;
    let (first, others) = keys_after(old, &change);
    let plaintext = Plaintext::of_stored(old, bytes.expose());
    let (mut value, data_key) = keyring.encrypt(first, id, plaintext).await?;
    for key_id in others {
        match keyring.wrap(key_id, id, &data_key).await {
            Ok(key) => value.keys.push(key),
            Err(KeyError::Unusable(_)) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok((value, data_key))
}

/// Returns the key that generates the new data key of `old`, and the others that must decrypt it.
fn keys_after<'k>(
    old: &'k SecretValueRecord,
    change: &'k KeyChange<'_>,
) -> (Option<&'k str>, Vec<Option<&'k str>>) {
    let mut keys = Vec::from_iter(old.keys.iter().map(|key| change.apply(key)));
    let first = match old.is_under(change.source) {
        true => Some(change.destination),
        false => keys.first().copied().flatten(),
    };
    keys.retain(|key| *key != first);
    (first, keys)
}

/// Encrypts the new data key for each replica that has `version`, or is about to get it.
async fn resend(
    call: &Call<'_>,
    primary: &mut SecretRecord,
    version: &VersionRecord,
    data_key: &DataKey,
) -> Result<(), Failure> {
    let primary_arn = primary.arn();
    for replica in &mut primary.replicas {
        let copy = linked(&call.core.records, &primary_arn, &replica.arn)?;
        let pending = replica
            .keys
            .extract_if(.., |key| key.version_id == version.id);
        if pending.count() > 0 || copy.is_some_and(|copy| has_version(&copy.record, version)) {
            let (arn, key_id) = (&replica.arn, Some(replica.kms_key_id.as_str()));
            let key = Keyring { call, arn }
                .wrap(key_id, &version.id, data_key)
                .await?;
            let version_id = version.id.clone();
            replica.keys.push(PendingKeyRecord { version_id, key });
        }
    }
    Ok(())
}

/// Checks the permissions of [`re_encrypt`] and [`resend`], without using a key.
async fn rehearse(
    call: &Call<'_>,
    primary: &SecretRecord,
    old: &SecretValueRecord,
    change: KeyChange<'_>,
) -> Result<(), Failure> {
    let arn = &primary.arn();
    let (keyring, (first, others)) = (Keyring { call, arn }, keys_after(old, &change));
    keyring.require_reader(old).await?;
    keyring.require_data_keys(first, &old.version_id).await?;
    for key_id in others.into_iter().flatten() {
        match keyring.require_encryption(key_id).await {
            Ok(()) | Err(KeyError::Unusable(_)) => {}
            Err(error) => return Err(error.into()),
        }
    }
    for replica in &primary.replicas {
        let arn = &replica.arn;
        Keyring { call, arn }
            .require_encryption(&replica.kms_key_id)
            .await?;
    }
    Ok(())
}
