//! Adding, removing and promoting replicas in other Regions.

use strongroom_aws::secretsmanager::{
    AddReplicaRegionListType, BooleanType, RemoveRegionsFromReplicationRequest,
    RemoveRegionsFromReplicationResponse, ReplicateSecretToRegionsRequest,
    ReplicateSecretToRegionsResponse, StopReplicationToReplicaRequest,
    StopReplicationToReplicaResponse,
};
use strongroom_aws::text::secretsmanager as text;
use strongroom_base::id::Region;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target, require_on_secret};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::storage::secrets::{DEFAULT_KEY, SecretName};

use super::change::{lock, save};
use super::draft::Draft;
use super::records::secrets::{PrimaryRecord, ReplicaRecord, SecretRecord};
use super::repository::SecretRecords;
use super::rules::{
    invalid_parameter, invalid_request, is_regional_replica, require_active, require_writable,
    targets,
};
use super::{description, replication, retention};

/// The maximum number of replicas of a secret.
pub(super) const REPLICAS_MAX: usize = 16;
/// The permission to add replicas.
pub(super) const ACTION: &str = "secretsmanager:ReplicateSecretToRegions";

/// Secrets Manager API, ReplicateSecretToRegions. Naming a Region again retries its replica.
pub(super) struct ReplicateSecretToRegions;

impl Operation for ReplicateSecretToRegions {
    type Input = ReplicateSecretToRegionsRequest;
    type Output = ReplicateSecretToRegionsResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        let id = input.secret_id.as_str();
        vec![Target::Secret(id), Target::Secret(id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        condition_keys(
            Some(&input.add_replica_regions),
            input.force_overwrite_replica_secret,
            keys,
        );
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (_guard, request, secret) = lock(request).await?;
        require_writable(&secret.record)?;
        let (call, input, mut draft) = (request.call(), request.input(), Draft::of(&secret));
        add(
            call,
            &mut draft,
            &input.add_replica_regions,
            input.force_overwrite_replica_secret,
        )
        .await?;
        let record = save(&request, draft).await?;
        Ok(ReplicateSecretToRegionsResponse {
            arn: Some(secret.arn.as_str().into()),
            replication_status: Some(description::replication_status(&record)),
        })
    }
}

/// Secrets Manager API, RemoveRegionsFromReplication. Regions without a replica are ignored.
pub(super) struct RemoveRegionsFromReplication;

impl Operation for RemoveRegionsFromReplication {
    type Input = RemoveRegionsFromReplicationRequest;
    type Output = RemoveRegionsFromReplicationResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        targets(&input.secret_id)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (_guard, request, secret) = lock(request).await?;
        require_writable(&secret.record)?;
        let (call, regions) = (request.call(), &request.input().remove_replica_regions.0);
        let mut draft = Draft::of(&secret);
        let is_named = |replica: &mut ReplicaRecord| {
            SecretName::of_arn(&replica.arn).is_some_and(|name| {
                name.region != secret.record.region
                    && regions
                        .iter()
                        .any(|region| region.as_str() == name.region.as_str())
            })
        };
        let removed: Vec<_> = draft.record.replicas.extract_if(.., is_named).collect();
        for replica in removed {
            if let Some(copy) = replication::linked(&call.core.records, &secret.arn, &replica.arn)?
            {
                draft.change_other(call, Some(&copy), None)?;
            }
        }
        let record = save(&request, draft).await?;
        Ok(RemoveRegionsFromReplicationResponse {
            arn: Some(secret.arn.as_str().into()),
            replication_status: Some(description::replication_status(&record)),
        })
    }
}

/// Secrets Manager API, StopReplicationToReplica.
pub(super) struct StopReplicationToReplica;

impl Operation for StopReplicationToReplica {
    type Input = StopReplicationToReplicaRequest;
    type Output = StopReplicationToReplicaResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        targets(&input.secret_id)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (_guard, request, secret) = lock(request).await?;
        require_active(&secret.record)?;
        let (call, mut draft) = (request.call(), Draft::of(&secret));
        let link = draft.record.primary.take();
        let link = link.ok_or_else(|| invalid_request(text::NOT_A_REPLICA))?;
        // The function and the schedule belong to the primary's Region.
        draft.record.rotation = None;
        let primary = call.core.records.secret_with_arn(&link.arn)?;
        if !is_regional_replica(&secret.record) {
            require_on_secret(
                call,
                "secretsmanager:DeleteResourcePolicy",
                &*secret,
                &|_| {},
            )?;
            let primary = primary.as_ref().map(|primary| &primary.record);
            retention::inherit(&mut draft.record, primary);
        } else {
            if let Some(primary) = &primary {
                let mut record = primary.record.clone();
                record.replicas.retain(|replica| replica.arn != secret.arn);
                draft.change_other(call, Some(primary), Some(&record))?;
            }
            let origins = draft.record.policy_origins.get_or_insert_default();
            if secret.policy.is_some() && !origins.contains(&link.arn) {
                origins.push(link.arn.clone());
            }
        }
        save(&request, draft).await?;
        Ok(StopReplicationToReplicaResponse {
            arn: Some(secret.arn.as_str().into()),
        })
    }
}

/// Adds the condition keys of a request that adds replicas.
pub(super) fn condition_keys<'i>(
    regions: Option<&'i AddReplicaRegionListType>,
    force: Option<BooleanType>,
    keys: &mut Keys<'i>,
) {
    if let Some(regions) = regions {
        let names = regions
            .0
            .iter()
            .filter_map(|one| Some(one.region.as_ref()?.as_str().into()));
        keys.many("secretsmanager:addreplicaregions", names.collect());
    }
    keys.truth(
        "secretsmanager:forceoverwritereplicasecret",
        force.map(|force| force.0),
    );
}

/// Adds replicas to `draft`, or retries those that it has.
pub(super) async fn add(
    call: &Call<'_>,
    draft: &mut Draft,
    regions: &AddReplicaRegionListType,
    force: Option<BooleanType>,
) -> Result<(), Failure> {
    replication::require_reading(call, &draft.record)?;
    let mut seen = vec![draft.record.region.clone()];
    for wanted in &regions.0 {
        let region = wanted
            .region
            .as_ref()
            .and_then(|name| name.as_str().parse::<Region>().ok());
        let region =
            region.filter(|it| it.partition() == call.region.partition() && !seen.contains(it));
        let region = region.ok_or_else(|| invalid_parameter(text::INVALID_REPLICA_REGION))?;
        seen.push(region.clone());
        let name = SecretName {
            region,
            ..draft.record.full_name()
        };
        let key_id = wanted.kms_key_id.as_ref().map(|id| id.as_str());
        let key_id = key_id.filter(|id| !id.is_empty()).unwrap_or(DEFAULT_KEY);
        let arn = name.arn(&draft.record.suffix);
        let known = draft
            .record
            .replicas
            .extract_if(.., |known| known.arn == arn)
            .next();
        let is_linked =
            replication::linked(&call.core.records, &draft.record.arn(), &arn)?.is_some();
        let replica = match known.filter(|_| is_linked) {
            Some(known) if known.kms_key_id != key_id => {
                return Err(invalid_parameter(text::REPLICA_HAS_OTHER_KEY));
            }
            Some(mut known) => replication::admit(call, draft, &mut known)
                .await
                .map(|()| known)?,
            None => {
                let mut replica = replication::new_replica(arn, key_id);
                replica.error = create(call, draft, &mut replica, name, (regions, force)).await?;
                replica
            }
        };
        draft.record.replicas.push(replica);
        if draft.record.replicas.len() > REPLICAS_MAX {
            return Err(invalid_parameter(text::too_many("replicas", REPLICAS_MAX)));
        }
    }
    Ok(())
}

/// Creates the secret of a new replica, or returns why it has the status Failed. Then nothing changes
/// in its Region.
async fn create(
    call: &Call<'_>,
    draft: &mut Draft,
    replica: &mut ReplicaRecord,
    name: SecretName,
    (regions, force): (&AddReplicaRegionListType, Option<BooleanType>),
) -> Result<Option<String>, Failure> {
    let old = call.core.records.secret(&name)?;
    if let Some(old) = &old {
        if !force.is_some_and(|force| force.0) || is_replicated(&old.record) {
            return Ok(Some(text::replica_name_taken(&name.name)));
        }
        require_on_secret(call, ACTION, &**old, &|keys| {
            condition_keys(Some(regions), force, keys)
        })?;
    }
    if let Err(error) = replication::admit(call, draft, replica).await {
        replica.keys.clear();
        return replication::status_message(error).map(Some);
    }
    let copy = empty_copy(call, &draft.record, name, replica);
    draft.change_other(call, old.as_deref(), Some(&copy))?;
    draft.new_replicas.push(replica.arn.clone());
    Ok(None)
}

/// Such a secret is never overwritten, because other secrets refer to it.
fn is_replicated(record: &SecretRecord) -> bool {
    record.primary.is_some() || !record.replicas.is_empty()
}

/// The copy has the primary's policy and tags before it has any value.
fn empty_copy(
    call: &Call<'_>,
    primary: &SecretRecord,
    name: SecretName,
    replica: &ReplicaRecord,
) -> SecretRecord {
    SecretRecord {
        kms_key_id: Some(replica.kms_key_id.clone()),
        tags: primary.tags.clone(),
        policy: primary.policy.clone(),
        policy_origins: primary.policy_origins.clone(),
        primary: Some(Box::new(PrimaryRecord {
            arn: primary.arn(),
            was_associated: true,
        })),
        ..SecretRecord::new(
            name,
            primary.suffix.clone(),
            call.core.env.clock.now().into(),
        )
    }
}
