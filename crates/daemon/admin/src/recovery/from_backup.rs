//! The server's steps to bring back a key, secret or parameter from a backup.

use std::collections::BTreeSet;

use strongroom_audit::{Record, Resource, Value};
use strongroom_aws::time::iso8601;
use strongroom_base::id::Region;
use strongroom_core::access::guardrails::Unchanged;
use strongroom_core::audit::server_events;
use strongroom_core::failure::Failure;
use strongroom_core::key_process::CallError;
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::KeyRecord;
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::command::{GetStatus, RecoverKeys};
use strongroom_key_protocol::key::TokenHeader;
use strongroom_key_protocol::{Code, ciphertext};
use strongroom_service_ssm::encryption::kms_ciphertext;

use super::extract::{Extract, Item};
use crate::proof::from_hex;

/// Returns the audit record of the recovery, if `extract` belongs to an account of this server.
pub(super) async fn audit_record(core: &Core, extract: &Extract) -> Result<Record, Unchanged> {
    let status = core.key_process.call(&GetStatus {}).await;
    if status.map_err(Failure::from)?.domain != extract.domain {
        return Err(Unchanged::Refused(Code::ForeignSeal.to_string()));
    }
    let (account, region) = match &extract.item {
        Item::Key(key) => (&key.record.account, &key.record.region),
        Item::Secret(secret) => (&secret.record.account, &secret.record.region),
        Item::Parameter(saved) => (&saved.record.name.account, &saved.record.name.region),
    };
    if !core.account_exists(account)? {
        return Err(Unchanged::Refused(format!(
            "its account does not exist; run `strongroom account create --id {account}` first"
        )));
    }
    core.check_room()?;
    let record = server_events::of_account(&core.env, "RecoverFromBackup", account);
    Ok(Record {
        region: region.clone(),
        resources: vec![Resource::new(extract.arn())],
        ..record.map_err(Failure::from)?
    })
}

/// Returns what the audit record says about the backup.
pub(super) fn response(extract: &Extract) -> Value {
    Value::texts([("backupTime", iso8601(extract.made.into()).as_str())])
}

/// Verifies `proof`, and replaces the tokens in `extract` with ones under the current domain key.
/// Returns the name of the current slot that the proof opened.
pub(super) async fn rewrap(
    core: &Core,
    extract: &mut Extract,
    request: &str,
    proof: &str,
) -> Result<String, CallError> {
    let command = RecoverKeys {
        keys: extract.keys(request),
        proof: from_hex(proof).ok_or(CallError::Refused(Code::Malformed))?,
    };
    let recovered = core.key_process.call(&command).await?;
    if let Item::Key(key) = &mut extract.item {
        // A forged backup could otherwise give one account the material of another.
        if !recovered
            .keys
            .0
            .iter()
            .all(|new| belongs_to(&new.token, &key.record))
        {
            return Err(CallError::Refused(Code::TokenRefused));
        }
        let materials = key
            .record
            .materials
            .iter_mut()
            .filter(|material| material.token.is_some());
        for (material, new) in materials.zip(recovered.keys.0) {
            if material.id != new.material_id {
                return Err(CallError::Refused(Code::TokenRefused));
            }
            material.token = Some(new.token);
        }
    }
    Ok(recovered.slot)
}

fn belongs_to(token: &[u8], key: &KeyRecord) -> bool {
    TokenHeader::read(token).is_ok_and(|TokenHeader { attributes, .. }| {
        attributes.identity == KeyName::of(key).identity()
            && attributes.spec == key.spec.token()
            && attributes.usage == key.usage.token()
    })
}

/// Commits the rewrapped `extract` with `audit`. Returns notes for the operator.
pub(super) async fn store(
    core: &Core,
    extract: &Extract,
    audit: Changes,
) -> Result<Vec<String>, Unchanged> {
    let mut notes = match &extract.item {
        Item::Key(key) => key.recover(core, audit).await?,
        Item::Secret(secret) => secret.recover(core, audit).await?,
        Item::Parameter(parameter) => vec![parameter.recover(core, audit).await?],
    };
    notes.extend(missing_keys(core, &extract.item).iter().map(|arn| {
        format!("It needs key material of {arn} that the server lacks. Recover that key too.")
    }));
    Ok(notes)
}

/// Returns the KMS keys of the values that the server cannot decrypt.
fn missing_keys<'i>(core: &Core, item: &'i Item) -> BTreeSet<&'i str> {
    let lacks = |region, blob: &[u8]| has_material(core, region, blob) != Some(true);
    match item {
        Item::Key(_) => BTreeSet::new(),
        Item::Secret(secret) => secret
            .values
            .values()
            .filter(|value| {
                value
                    .keys
                    .iter()
                    .all(|key| lacks(&secret.record.region, &key.ciphertext))
            })
            .filter_map(|value| Some(value.keys.first()?.key_arn.as_str()))
            .collect(),
        Item::Parameter(saved) => saved
            .encrypted_versions()
            .filter(|(version, _)| {
                kms_ciphertext(version).is_ok_and(|blob| lacks(&saved.record.name.region, &blob))
            })
            .map(|(_, key_arn)| key_arn)
            .collect(),
    }
}

fn has_material(core: &Core, region: &Region, blob: &[u8]) -> Option<bool> {
    let (_, id, _) = ciphertext::beginning(blob)?;
    let owner = core.records.material_owner(region, id).ok()??;
    let key = core.records.key(&owner).ok()??;
    Some(key.record.key_store.is_some() || key.material(id)?.token.is_some())
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use strongroom_core::storage::records::{KeyRecord, KeySpec, KeyUsage};

    use super::belongs_to;

    strongroom_workbench::bench!(strongroom_service_kms::DEFINITION);

    #[tokio::test]
    async fn a_token_belongs_only_to_its_own_key() {
        let bench = Bench::new().await;
        bench.call("CreateKey", &json!({})).await.unwrap();
        let listed = bench.core.records.list_all_keys(None, 1).unwrap();
        let key = &listed.records[0].record;
        let token = key.materials[0].token.as_ref().unwrap();
        assert!(belongs_to(token, key));
        let changes: [fn(&mut KeyRecord); 4] = [
            |key| key.account = "999988887777".parse().unwrap(),
            |key| key.id = "1234abcd-12ab-34cd-56ef-1234567890ab".parse().unwrap(),
            |key| key.spec = KeySpec::Hmac256,
            |key| key.usage = KeyUsage::SignVerify,
        ];
        for change in changes {
            let mut other = key.clone();
            change(&mut other);
            assert!(!belongs_to(token, &other));
        }
    }
}
