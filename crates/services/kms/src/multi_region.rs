//! ReplicateKey and UpdatePrimaryRegion. Each updates all related multi-Region keys in one commit,
//! so no key is ever stored in the Creating or Updating state.

use strongroom_audit::Value;
use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::kms::{
    BooleanType, KeyMetadata, KeyState as WireState, RegionType, ReplicateKeyRequest,
    ReplicateKeyResponse, UpdatePrimaryRegionRequest,
};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::text;
use strongroom_base::id::Region;
use strongroom_core::access::authorize::documents::default_key_policy_document;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::audit::server_events::encoded;
use strongroom_core::audit::{recorded, server_events};
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::keys::life_cycle::creation;
use strongroom_core::keys::multi_region::{self, related};
use strongroom_core::keys::regions;
use strongroom_core::storage::key::{Key, KeyName, USABLE};
use strongroom_core::storage::records::{
    KeyOrigin, KeyRecord, KeyState, MaterialRecord, MaterialRole, MultiRegionRecord, PolicyKind,
};
use strongroom_core::storage::repository::Changes;
use strongroom_store::COMMIT_WRITES_MAX;

use super::versions::retirement;
use super::{policies, tags};

/// The maximum number of materials that ReplicateKey copies, because each needs a row in the same
/// commit. A key that rotates every 90 days reaches it after 49 years.
pub(super) const REPLICATED_MATERIALS_MAX: usize = 200;
// The commit also writes the key's record in every Region, the replica's timer and policy, and two
// audit records.
const _: () = assert!(REPLICATED_MATERIALS_MAX + regions::COUNT + 4 <= COMMIT_WRITES_MAX);

/// KMS API, ReplicateKey.
pub(super) struct ReplicateKey;

impl Operation for ReplicateKey {
    type Input = ReplicateKeyRequest;
    type Output = ReplicateKeyResponse;

    /// Authorizes ReplicateKey on the primary key, CreateKey for the account in the replica's
    /// Region, and TagResource on the replica if the request has tags.
    fn targets(input: &ReplicateKeyRequest) -> Vec<Target<'_>> {
        let region = input.replica_region.as_str();
        let primary = Target::key_no_alias(&input.key_id);
        let mut targets = vec![primary, Target::AccountIn { region }];
        if tags::are_given(input.tags.as_ref()) {
            let region = Some(region);
            targets.push(Target::NewKey { region });
        }
        targets
    }

    fn condition_keys<'i>(input: &'i Self::Input, index: usize, keys: &mut Keys<'i>) {
        if index == 0 {
            keys.one("kms:replicaregion", input.replica_region.as_str());
            return;
        }
        policies::bypass_key(input.bypass_policy_lockout_safety_check, keys);
        keys.request_tags(input.tags.as_ref());
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ReplicateKeyResponse, Failure> {
        let (input, core, primary) = (request.input(), request.core(), request.key()?);
        let mut record = blank_replica(&request, primary)?;
        tags::check(input.tags.as_ref())?;
        let name = KeyName::of(&record);
        let given = match &input.policy {
            Some(document) => {
                let bypass = input.bypass_policy_lockout_safety_check;
                let key = Key::new(record.clone(), 0);
                let (kind, document) = policies::accept(&request, document, bypass, &key)?;
                record.policy = kind;
                Some(document)
            }
            None => None,
        };
        core.take_room_for_key(record.account, &record.region)
            .await?;
        let _making = core.making_token();
        record.materials = materials(&request, &record).await?;
        let replica = Key::new(record, 1);
        request.call().note_key(&replica);
        let changes = creation(&replica.record, given.clone());
        let changes = relate(&request, changes, &replica)?;
        let changes = audit_in_other_region(&request, changes, "CreateKey", &replica, None)?;
        let changes = server_events::put_synchronized(&core.env, changes, primary)?;
        let answer = ReplicateKeyResponse {
            replica_key_metadata: Some(metadata_while_creating(&replica)),
            replica_policy: Some(
                given
                    .unwrap_or_else(|| default_key_policy_document(&name))
                    .into(),
            ),
            replica_tags: input.tags.clone().filter(|tags| !tags.0.is_empty()),
        };
        request.call().note_response(recorded::output(&answer));
        request.commit(changes).await?;
        Ok(answer)
    }
}

/// Returns the record of the requested replica, without key material.
fn blank_replica(
    request: &Authorized<'_, ReplicateKey>,
    primary: &Key,
) -> Result<KeyRecord, Failure> {
    let input = request.input();
    let (region, regions) = replica_region(primary, &input.replica_region)?;
    let description = input.description.as_ref();
    let mirrored = &primary.record;
    Ok(KeyRecord {
        account: mirrored.account,
        id: mirrored.id.clone(),
        created: request.env().clock.now().into(),
        description: description.map_or_else(String::new, |text| text.as_str().to_owned()),
        state: match mirrored.origin {
            KeyOrigin::AwsKms => KeyState::Enabled,
            // KMS developer guide, importing into multi-Region keys: material is not replicated.
            KeyOrigin::External => KeyState::PendingImport,
            KeyOrigin::CloudHsm | KeyOrigin::ExternalKeyStore => {
                return Err(Cause::Invariant("a key in a custom key store is replicated").into());
            }
        },
        deletion: None,
        tags: tags::records(input.tags.as_ref()),
        policy: PolicyKind::Default,
        materials: Vec::new(),
        spec: mirrored.spec,
        usage: mirrored.usage,
        origin: mirrored.origin,
        managed_for: None,
        rotation: mirrored.rotation,
        multi_region: Some(regions.clone().with_replica(&region)),
        pending_window_days: None,
        on_demand_rotations: mirrored.on_demand_rotations,
        certificate_authority: None,
        loss_confirmed: None,
        key_store: None,
        region,
    })
}

/// Returns the Region of the new replica, and the Regions of the related keys. Fails if that Region
/// cannot have a replica, or if `primary` cannot be replicated now.
fn replica_region<'k>(
    primary: &'k Key,
    wanted: &RegionType,
) -> Result<(Region, &'k MultiRegionRecord), Failure> {
    primary.require_state(USABLE)?;
    let regions = regions_of(primary)?;
    if primary.is_replica() {
        return Err(refuse_with(
            KmsException::UnsupportedOperation,
            text::replicate_needs_primary(&primary.arn),
        ));
    }
    let region = existing_region(wanted, &regions.primary)?;
    if regions.contains(&region) {
        return Err(refuse_with(
            KmsException::AlreadyExists,
            text::ONE_REPLICA_EACH_REGION,
        ));
    }
    Ok((region, regions))
}

fn existing_region(wanted: &RegionType, primary: &Region) -> Result<Region, Refusal> {
    let invalid = |text: String| Err(Refusal::new(KmsException::Validation, text));
    let Ok(region) = wanted.as_str().parse::<Region>() else {
        return invalid(text::region_not_valid(wanted.as_str()));
    };
    if region == *primary {
        return invalid(text::region_has_primary(region.as_str()));
    }
    if region.partition() != primary.partition() {
        return invalid(text::OTHER_PARTITION.to_owned());
    }
    if !regions::exists(&region) {
        return invalid(text::region_not_valid(region.as_str()));
    }
    Ok(region)
}

/// Returns the primary key's materials, converted for the replica that `record` describes.
async fn materials(
    request: &Authorized<'_, ReplicateKey>,
    record: &KeyRecord,
) -> Result<Vec<MaterialRecord>, Failure> {
    let materials = &request.key()?.record.materials;
    if materials.len() > REPLICATED_MATERIALS_MAX {
        return Err(refuse_with(
            KmsException::LimitExceeded,
            text::too_many_materials_to_replicate(REPLICATED_MATERIALS_MAX),
        ));
    }
    let mut replicated = Vec::with_capacity(materials.len());
    for material in materials {
        replicated.push(match record.origin {
            KeyOrigin::AwsKms => multi_region::replicate(request.core(), material, record).await?,
            KeyOrigin::External => still_to_import(material),
            KeyOrigin::CloudHsm | KeyOrigin::ExternalKeyStore => {
                return Err(Cause::Invariant("a key in a custom key store is replicated").into());
            }
        });
    }
    Ok(replicated)
}

/// Returns the replica's record of an imported material. The record has no encrypted material until
/// the material is imported into the replica too.
fn still_to_import(material: &MaterialRecord) -> MaterialRecord {
    MaterialRecord {
        id: material.id,
        token: None,
        role: role_after_replication(material.role),
        rotated: material.rotated,
        expires: None,
        description: None,
    }
}

/// Returns the role of a material after a replica is added. KMS API, ImportKeyMaterial: rotation to
/// new material must wait until every Region has it, and the new replica does not have it yet.
fn role_after_replication(role: MaterialRole) -> MaterialRole {
    match role {
        MaterialRole::PendingRotation => MaterialRole::PendingMultiRegionImport,
        MaterialRole::Permanent
        | MaterialRole::PendingMultiRegionImport
        | MaterialRole::TransitVersion => role,
    }
}

/// Adds the Region of `replica` to the records of all related keys.
fn relate(
    request: &Authorized<'_, ReplicateKey>,
    changes: Changes,
    replica: &Key,
) -> Result<Changes, Failure> {
    let records = &request.core().records;
    let keys = related(records, request.key()?)?;
    multi_region::change_each(records, changes, &keys, |record| {
        record.multi_region.clone_from(&replica.record.multi_region);
        if record.origin == KeyOrigin::External {
            for material in &mut record.materials {
                material.role = role_after_replication(material.role);
            }
        }
    })
}

/// Adds an audit record in the Region of `key`, because CloudTrail shows an event in both Regions.
fn audit_in_other_region<O: Operation>(
    request: &Authorized<'_, O>,
    changes: Changes,
    operation: &str,
    key: &Key,
    parameters: Option<Value>,
) -> Result<Changes, Failure> {
    let time = request.env().clock.now();
    let call = request.call();
    let record = call.record_elsewhere(time, operation, key, parameters);
    Ok(changes.put_outbox(&record.event_id, &encoded(&record)?))
}

/// Returns the replica's metadata in the state Creating, as AWS does. Here the replica is already
/// usable when the client reads the response.
fn metadata_while_creating(replica: &Key) -> KeyMetadata {
    KeyMetadata {
        key_state: Some(WireState::Creating),
        enabled: Some(BooleanType(false)),
        current_key_material_id: None,
        ..replica.metadata()
    }
}

/// KMS API, UpdatePrimaryRegion.
pub(super) struct UpdatePrimaryRegion;

impl Operation for UpdatePrimaryRegion {
    type Input = UpdatePrimaryRegionRequest;
    type Output = NoOutput;

    fn targets(input: &UpdatePrimaryRegionRequest) -> Vec<Target<'_>> {
        vec![
            Target::key_no_alias(&input.key_id),
            Target::RelatedKey {
                reference: input.key_id.as_str(),
                region: input.primary_region.as_str(),
            },
        ]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        keys.one("kms:primaryregion", input.primary_region.as_str());
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let primary = request.key()?;
        primary.require_state(USABLE)?;
        let regions = primary_regions(primary)?;
        let Some(replica) = request.related_key_at(1)? else {
            return Err(refuse_with(
                KmsException::Validation,
                text::no_replica_in_region(primary.name.id.as_str()),
            ));
        };
        if replica.name == primary.name {
            return Ok(NoOutput);
        }
        replica.require_state(USABLE)?;
        retirement::require_retirements_kept(replica, primary)?;
        let records = &request.core().records;
        let regions = regions.clone().with_primary(&replica.name.region);
        let mut keys = related(records, primary)?;
        // Use the replica as it was authorized and checked, not as `related` has just read it, so
        // that the commit conflicts if the replica has changed since.
        for key in keys.iter_mut().filter(|key| key.name == replica.name) {
            key.clone_from(replica);
        }
        let changes = multi_region::change_each(records, Changes::default(), &keys, |record| {
            record.multi_region = Some(regions.clone());
        })?;
        let told = Value::texts([
            ("keyId", primary.arn.as_str()),
            ("primaryRegion", replica.name.region.as_str()),
        ]);
        let changes = audit_in_other_region(
            &request,
            changes,
            "UpdatePrimaryRegion",
            replica,
            Some(told),
        )?;
        request.commit(changes).await?;
        Ok(NoOutput)
    }
}

/// Returns the Regions of a primary key and its replicas. For a replica, AWS returns
/// KMSInvalidStateException here, but UnsupportedOperationException from ReplicateKey.
fn primary_regions(key: &Key) -> Result<&MultiRegionRecord, Failure> {
    let regions = regions_of(key)?;
    if key.is_replica() {
        return Err(refuse_with(
            KmsException::KmsInvalidState,
            text::update_needs_primary(&key.arn),
        ));
    }
    Ok(regions)
}

/// Returns the Regions of `key` and its related keys. Refuses a single-Region key.
fn regions_of(key: &Key) -> Result<&MultiRegionRecord, Failure> {
    let regions = key.record.multi_region.as_ref();
    regions.ok_or_else(|| {
        refuse_with(
            KmsException::UnsupportedOperation,
            text::not_multi_region(&key.arn),
        )
    })
}

#[cfg(test)]
mod tests;
