//! DescribeSecret, and the parts of other responses that describe a secret. Members without a value
//! are omitted.

use strongroom_aws::secretsmanager::{
    AutomaticallyRotateAfterDaysType, CrossAccountPrimaryType, CrossAccountReplicaEntry,
    CrossAccountReplicaListType, DeletedDateType, DeletionDateType, DescribeSecretRequest,
    DescribeSecretResponse, LastAccessedDateType, LastChangedDateType, LastRotatedDateType,
    NextRotationDateType, ReplicationStatusListType, ReplicationStatusType, RotationEnabledType,
    RotationRulesType, SecretListEntry, SecretVersionStagesType, SecretVersionsToStagesMapType,
    StatusMessageType, StatusType, Tag, TagListType, TimestampType,
};
use strongroom_aws::text::secretsmanager as text;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_core::storage::secrets::SecretName;
use strongroom_core::unsealed::Core;

use super::records::secrets::{ReplicaRecord, RulesRecord, SecretRecord};
use super::repository::SecretRecords;
use super::rules::{existing, is_regional_replica, targets};
use super::secret::Secret;
use super::{accesses, replication};

/// Secrets Manager API, DescribeSecret.
pub(super) struct DescribeSecret;

impl Operation for DescribeSecret {
    type Input = DescribeSecretRequest;
    type Output = DescribeSecretResponse;

    fn targets(input: &DescribeSecretRequest) -> Vec<Target<'_>> {
        targets(&input.secret_id)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<DescribeSecretResponse, Failure> {
        let (core, secret) = (request.core(), existing(&request)?);
        // Clients read a version as soon as they see its label, for example after a rotation.
        if core.may_nodes_lack(&secret.propagation, secret.record.changed.into()) {
            core.records.propagate(&secret.propagation).await;
        }
        let entry = entry(core, &secret);
        let replicas = cross_account_replicas(core, &secret)?;
        Ok(DescribeSecretResponse {
            arn: entry.arn,
            name: entry.name,
            description: entry.description,
            kms_key_id: entry.kms_key_id,
            rotation_enabled: entry.rotation_enabled,
            rotation_lambda_arn: entry.rotation_lambda_arn,
            rotation_rules: entry.rotation_rules,
            last_rotated_date: entry.last_rotated_date,
            last_changed_date: entry.last_changed_date,
            last_accessed_date: entry.last_accessed_date,
            deleted_date: entry.deleted_date,
            deletion_date: entry.deletion_date,
            next_rotation_date: entry.next_rotation_date,
            tags: entry.tags,
            version_ids_to_stages: entry.secret_versions_to_stages,
            created_date: entry.created_date,
            primary_region: entry.primary_region,
            replication_status: regional_replicas(core, &secret)?,
            cross_account_primary: cross_account_primary(core, &secret)?,
            cross_account_replicas: (!replicas.is_empty())
                .then_some(CrossAccountReplicaListType(replicas)),
            ..DescribeSecretResponse::default()
        })
    }
}

/// Returns a secret as ListSecrets shows it.
pub(super) fn entry(core: &Core, secret: &Secret) -> SecretListEntry {
    let record = &secret.record;
    let rotation = record.rotation.as_deref();
    let tags = record.tags.iter().map(|tag| Tag {
        key: Some(tag.key.as_str().into()),
        value: Some(tag.value.as_str().into()),
    });
    let ids = record.labels.iter().map(|label| label.version_id.as_str());
    let versions = ids.filter_map(|id| Some((id.into(), stages(record, id)?)));
    SecretListEntry {
        arn: Some(secret.arn.as_str().into()),
        name: Some(record.name.as_str().into()),
        description: record.description.as_deref().map(Into::into),
        kms_key_id: record.kms_key_id.as_deref().map(Into::into),
        rotation_enabled: rotation.map(|rotation| RotationEnabledType(rotation.is_enabled)),
        rotation_lambda_arn: record.rotation_function().map(Into::into),
        rotation_rules: rotation
            .and_then(|rotation| rotation.rules.as_ref())
            .map(rules),
        last_rotated_date: rotation
            .and_then(|it| Some(LastRotatedDateType(it.last_rotated?.into()))),
        last_changed_date: Some(LastChangedDateType(record.changed.into())),
        last_accessed_date: accesses::last(core, record, None).map(LastAccessedDateType),
        deleted_date: record
            .deletion
            .map(|deletion| DeletedDateType(deletion.requested.into())),
        deletion_date: record
            .deletion
            .map(|deletion| DeletionDateType(deletion.due.into())),
        next_rotation_date: rotation
            .and_then(|it| it.overdue_since.or(it.window.map(|window| window.end)))
            .map(|date| NextRotationDateType(date.into())),
        tags: (!record.tags.is_empty()).then(|| TagListType(tags.collect())),
        secret_versions_to_stages: (!record.labels.is_empty())
            .then(|| SecretVersionsToStagesMapType(versions.collect())),
        created_date: Some(TimestampType(record.created.into())),
        primary_region: record.primary_region().map(|region| region.as_str().into()),
        ..SecretListEntry::default()
    }
}

/// Returns the labels of a version, if it has any.
pub(super) fn stages(record: &SecretRecord, version_id: &str) -> Option<SecretVersionStagesType> {
    let mut labels: Vec<_> = record.labels_of(version_id).map(Into::into).collect();
    labels.sort();
    (!labels.is_empty()).then_some(SecretVersionStagesType(labels))
}

/// Returns the status of the replicas in other Regions.
pub(super) fn replication_status(record: &SecretRecord) -> ReplicationStatusListType {
    let regional = record.replicas.iter().filter_map(|replica| {
        let name = SecretName::of_arn(&replica.arn).filter(|name| name.region != record.region)?;
        let (status, status_message) = status(replica);
        Some(ReplicationStatusType {
            region: Some(name.region.as_str().into()),
            kms_key_id: Some(replica.kms_key_id.as_str().into()),
            status: Some(status),
            status_message,
            last_accessed_date: None,
        })
    });
    ReplicationStatusListType(regional.collect())
}

/// Returns the status of a replica, and its message.
pub(super) fn status(replica: &ReplicaRecord) -> (StatusType, Option<StatusMessageType>) {
    match (&replica.error, replica.is_behind) {
        (Some(error), _) => (StatusType::Failed, Some(error.as_str().into())),
        (None, true) => (StatusType::InProgress, None),
        (None, false) => (StatusType::InSync, Some(text::REPLICATION_SUCCEEDED.into())),
    }
}

fn regional_replicas(
    core: &Core,
    secret: &Secret,
) -> Result<Option<ReplicationStatusListType>, Failure> {
    let mut list = replication_status(&secret.record);
    for status in &mut list.0 {
        let region = status
            .region
            .as_ref()
            .and_then(|region| region.as_str().parse().ok());
        let Some(region) = region else { continue };
        let arn = SecretName {
            region,
            ..secret.record.full_name()
        }
        .arn(&secret.record.suffix);
        let copy = replication::linked(&core.records, &secret.arn, &arn)?;
        let day = copy.and_then(|copy| accesses::last(core, &copy.record, None));
        status.last_accessed_date = day.map(LastAccessedDateType);
    }
    Ok((!list.0.is_empty()).then_some(list))
}

fn cross_account_replicas(
    core: &Core,
    secret: &Secret,
) -> Result<Vec<CrossAccountReplicaEntry>, Failure> {
    let mut entries = Vec::new();
    for replica in &secret.record.replicas {
        if SecretName::of_arn(&replica.arn).is_none_or(|name| name.account == secret.record.account)
        {
            continue;
        }
        let (status, status_message) =
            match replication::linked(&core.records, &secret.arn, &replica.arn)? {
                Some(_) => status(replica),
                None => (StatusType::Detached, None),
            };
        entries.push(CrossAccountReplicaEntry {
            replica_secret_arn: Some(replica.arn.as_str().into()),
            replication_role_arn: None,
            replication_status: Some(status),
            status_message,
        });
    }
    Ok(entries)
}

fn cross_account_primary(
    core: &Core,
    secret: &Secret,
) -> Result<Option<CrossAccountPrimaryType>, Failure> {
    let link = secret.record.primary.as_ref();
    let Some(link) = link.filter(|_| !is_regional_replica(&secret.record)) else {
        return Ok(None);
    };
    let primary = core.records.secret_with_arn(&link.arn)?;
    let mut replicas = primary.iter().flat_map(|primary| &primary.record.replicas);
    // The message is omitted, because it may name the KMS key of the other account.
    let status = match replicas.find(|replica| replica.arn == secret.arn) {
        Some(replica) => status(replica).0,
        None if link.was_associated => StatusType::Detached,
        None => StatusType::Pending,
    };
    Ok(Some(CrossAccountPrimaryType {
        primary_secret_arn: Some(link.arn.as_str().into()),
        replication_status: Some(status),
        status_message: None,
    }))
}

fn rules(rules: &RulesRecord) -> RotationRulesType {
    RotationRulesType {
        automatically_after_days: rules.days.map(AutomaticallyRotateAfterDaysType),
        duration: rules.duration.as_deref().map(Into::into),
        schedule_expression: rules.expression.as_deref().map(Into::into),
    }
}
