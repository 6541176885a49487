//! CreateCluster, DescribeClusters, InitializeCluster, ModifyCluster, DeleteCluster.

use std::collections::BTreeSet;

use strongroom_aws::cloudhsm::{
    BackupRetentionPolicy, BackupRetentionType, Cluster, ClusterMode, ClusterState, Clusters,
    CreateClusterRequest, CreateClusterResponse, DeleteClusterRequest, DeleteClusterResponse,
    DescribeClustersRequest, DescribeClustersResponse, HsmType, InitializeClusterRequest,
    InitializeClusterResponse, ModifyClusterRequest, ModifyClusterResponse, NetworkType,
    PLANNED_HSMS, SubnetIds,
};
use strongroom_aws::error::{CloudHsmException, Refusal};
use strongroom_aws::json::Json;
use strongroom_aws::text::cloudhsm as text;
use strongroom_base::id::Region;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::audit::recorded;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::operation::Input;
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::Changes;
use strongroom_store::Expect;

use super::ids::{self, IdKind};
use super::pagination::{Order, Paging};
use super::queries::ResourceName;
use super::quotas::{CLUSTERS_PER_ACCOUNT_MAX, CloudHsmQuotas};
use super::records::{ClusterStage, HsmBackupRecord, HsmClusterRecord, SubnetRecord};
use super::registry::HsmRegistry;
use super::{
    authorization, certificates, cluster, cluster_target, health, invalid, lock_clusters,
    not_found, pagination, responses, tags,
};
use crate::queries::HsmQueries;
use crate::queries::HsmWrites;
use crate::{hsms, labels};

/// A read limit above the highest possible cluster quota.
pub(super) const LISTED_MAX: usize = 500;
/// The default for MaxResults.
const PAGE_SIZE: usize = 25;
/// The HSM types. They behave alike, but a cluster must report the one that was requested, or
/// Terraform replaces it on every apply.
const HSM_TYPE: &str = "hsm2m.medium";
const LEGACY_HSM_TYPE: &str = "hsm1.medium";
/// AWS CloudHSM API, BackupRetentionPolicy.
const RETENTION_DAYS_DEFAULT: u16 = 90;
const RETENTION_DAYS: std::ops::RangeInclusive<u16> = 7..=379;
const FILTERS: &[&str] = &["clusterIds", "vpcIds", "states"];

/// AWS CloudHSM API, CreateCluster. A source backup is restored after the call returns.
pub(crate) struct CreateCluster;

impl Operation for CreateCluster {
    type Input = CreateClusterRequest;
    type Output = CreateClusterResponse;

    fn targets(input: &CreateClusterRequest) -> Vec<Target<'_>> {
        let mut targets = vec![match &input.source_backup_id {
            Some(backup) => authorization::target(backup.as_str()),
            None => Target::Account,
        }];
        // Tagging on creation needs the permission for TagResource.
        if input.tag_list.is_some() {
            targets.push(Target::Account);
        }
        targets
    }

    fn condition_keys<'i>(input: &'i CreateClusterRequest, _: usize, keys: &mut Keys<'i>) {
        tags::condition_keys(input.tag_list.as_ref(), keys);
    }

    fn check(input: &CreateClusterRequest) -> Result<(), Refusal> {
        check_type(&input.hsm_type)?;
        retention_days(input.backup_retention_policy.as_ref())?;
        tags::check(input.tag_list.as_ref())?;
        let ids: BTreeSet<&str> = input.subnet_ids.0.iter().map(|id| id.as_str()).collect();
        match ids.len() == input.subnet_ids.0.len() {
            true => Ok(()),
            false => Err(invalid(text::REPEATED_SUBNET)),
        }
    }

    async fn run(request: Authorized<'_, Self>) -> Result<CreateClusterResponse, Failure> {
        let (_guard, request) = lock_clusters(request).await?;
        let (call, input) = (request.call(), request.input());
        check_quotas(call)?;
        let source = match &input.source_backup_id {
            Some(backup) => Some(source(call, backup.as_str(), input.mode)?),
            None => None,
        };
        let original = source.as_ref().map(|source| source.record.cluster.clone());
        let record = new_cluster(call, input, source.map(|source| source.record));
        if let Some(count) = planned_hsms(call, &record)? {
            hsms::check_planned(call, &record, count)?;
        }
        let label = match original {
            Some(original) => labels::inherit(&call.core.records, &record.id, &original)?,
            None => Changes::default(),
        };
        let changes = label.put_hsm_cluster(Expect::Absent, &record);
        let created = Cluster {
            state: Some(ClusterState::CreateInProgress),
            ..responses::cluster(call.core, &record)?
        };
        let response = CreateClusterResponse {
            cluster: Some(created),
        };
        call.note_response(recorded::output(&response));
        request.commit(changes).await?;
        HsmRegistry::of(call.core).request_reconcile();
        Ok(response)
    }
}

/// Reads [`PLANNED_HSMS`], which the shape lacks. Errors: CloudHsmInvalidRequestException.
fn planned_hsms(call: &Call<'_>, cluster: &HsmClusterRecord) -> Result<Option<usize>, Refusal> {
    let Input::Json(sent) = &call.input else {
        return Ok(None);
    };
    let count = match sent.get(PLANNED_HSMS) {
        None => return Ok(None),
        Some(Json::Number(count)) => count.parse().ok(),
        Some(_) => None,
    };
    let count = count.filter(|count| (1..=cluster.subnets.len()).contains(count));
    count.map(Some).ok_or_else(|| invalid(text::PLANNED_HSMS))
}

/// Checks that the account may create another cluster. Errors: CloudHsmServiceException.
fn check_quotas(call: &Call<'_>) -> Result<(), Failure> {
    let all = call.core.records.all_hsm_clusters()?.records;
    let own = all
        .iter()
        .filter(|stored| stored.record.account == call.caller.account);
    let in_region = CloudHsmQuotas::of(call.core).clusters_per_region();
    let text = if clusters(call)?.len() >= in_region {
        text::too_many("clusters", in_region)
    } else if own.count() >= CLUSTERS_PER_ACCOUNT_MAX {
        text::too_many("clusters in all Regions", CLUSTERS_PER_ACCOUNT_MAX)
    } else {
        return Ok(());
    };
    Err(refuse_with(CloudHsmException::Service, text))
}

/// Returns the clusters in the caller's account and Region.
pub fn clusters(call: &Call<'_>) -> Result<Vec<HsmClusterRecord>, Failure> {
    let (account, region) = (&call.caller.account, &call.region);
    let listed = (call.core.records).list_hsm_clusters(account, region, LISTED_MAX)?;
    let mut clusters = listed.records;
    // The built-in cluster of a development server belongs to no account.
    clusters.retain(|cluster| cluster.id.contains('-'));
    Ok(clusters)
}

/// Reads the source backup of a new cluster. Authorization has already evaluated the resource
/// policy of another account's backup.
fn source(
    call: &Call<'_>,
    reference: &str,
    mode: Option<ClusterMode>,
) -> Result<Stored<HsmBackupRecord>, Failure> {
    let backup = match ResourceName::of_arn(reference) {
        Some(name) => call.core.records.hsm_backup(&name)?.filter(|stored| {
            let is_own = name.account == call.caller.account;
            name.region == call.region && (is_own || stored.record.sharing_policy().is_some())
        }),
        None => Some(super::backup(call, reference)?),
    };
    let backup = backup.ok_or_else(|| not_found("Backup", reference))?;
    super::backups::require_ready(&backup.record)?;
    let is_fips = mode.map(|mode| mode == ClusterMode::Fips);
    match is_fips.is_none_or(|is_fips| is_fips == backup.record.is_fips) {
        true => Ok(backup),
        false => Err(invalid(text::OTHER_MODE).into()),
    }
}

fn new_cluster(
    call: &Call<'_>,
    input: &CreateClusterRequest,
    source: Option<HsmBackupRecord>,
) -> HsmClusterRecord {
    let env = &call.core.env;
    let retention = retention_days(input.backup_retention_policy.as_ref());
    let is_fips = input.mode != Some(ClusterMode::NonFips);
    HsmClusterRecord {
        account: call.caller.account,
        region: call.region.clone(),
        id: ids::new(env, IdKind::Cluster),
        created: env.clock.now().into(),
        storage_id: env.random_bytes(),
        stage: match source {
            Some(_) => ClusterStage::Restoring,
            None => ClusterStage::Available,
        },
        hsms: Vec::new(),
        hsm_type: input.hsm_type.as_str().to_owned(),
        is_fips: match &source {
            Some(source) => source.is_fips,
            None => is_fips,
        },
        enforces_fips: match &source {
            Some(source) => source.enforces_fips,
            None => (is_fips && call.core.settings.enforces_fips_mode).then_some(true),
        },
        is_dualstack: input.network_type == Some(NetworkType::Dualstack),
        subnets: subnets(&call.region, &input.subnet_ids),
        // `check` has validated the policy.
        retention_days: retention.ok().flatten().unwrap_or(RETENTION_DAYS_DEFAULT),
        source_backup: source.as_ref().map(|source| source.id.clone()),
        tags: tags::records(input.tag_list.as_ref()),
        last_backup: None,
        identity: source.as_ref().map(|source| source.identity.clone()),
        restoring: source.map(|source| source.content),
    }
}

/// Assigns each subnet its own Availability Zone, in the order of the request.
fn subnets(region: &Region, ids: &SubnetIds) -> Vec<SubnetRecord> {
    let zones = ('a'..='z').map(|letter| format!("{region}{letter}"));
    let ids = ids.0.iter().map(|id| id.as_str().to_owned());
    let subnets = zones.zip(ids).map(|(zone, id)| SubnetRecord { zone, id });
    subnets.collect()
}

fn check_type(hsm_type: &HsmType) -> Result<(), Refusal> {
    match hsm_type.as_str() {
        HSM_TYPE | LEGACY_HSM_TYPE => Ok(()),
        other => Err(invalid(text::unknown_type(other))),
    }
}

/// Returns the retention period, if there is a policy. Errors: CloudHsmInvalidRequestException.
fn retention_days(policy: Option<&BackupRetentionPolicy>) -> Result<Option<u16>, Refusal> {
    let Some(policy) = policy else {
        return Ok(None);
    };
    let value = policy
        .value
        .as_ref()
        .and_then(|value| value.as_str().parse().ok());
    let days = value.filter(|days| RETENTION_DAYS.contains(days));
    match (policy.kind, days) {
        (Some(BackupRetentionType::Days) | None, Some(days)) => Ok(Some(days)),
        _ => Err(invalid(text::RETENTION)),
    }
}

/// AWS CloudHSM API, DescribeClusters.
pub(crate) struct DescribeClusters;

impl Operation for DescribeClusters {
    type Input = DescribeClustersRequest;
    type Output = DescribeClustersResponse;

    fn targets(_: &DescribeClustersRequest) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    fn check(input: &DescribeClustersRequest) -> Result<(), Refusal> {
        pagination::check(input.filters.as_ref(), FILTERS)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<DescribeClustersResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        health::refresh(call.core).await;
        let filters = input.filters.as_ref();
        let mut stored = Vec::new();
        for record in clusters(call)? {
            let is_match = pagination::filter_matches(filters, "clusterIds", |id| id == record.id)
                && pagination::filter_matches(filters, "vpcIds", |id| {
                    id == responses::vpc(&record)
                });
            if !is_match {
                continue;
            }
            let state = responses::state(call.core, &record)?;
            if pagination::filter_matches(filters, "states", |name| {
                name.eq_ignore_ascii_case(state.as_str())
            }) {
                stored.push(record);
            }
        }
        let limit = input
            .max_results
            .and_then(|limit| usize::try_from(limit.0).ok());
        let paging = Paging {
            list: "clusters",
            order: Order::Ascending,
            token: input.next_token.as_ref(),
            limit: limit.unwrap_or(PAGE_SIZE),
        };
        let page = paging.page(stored, |item| {
            pagination::by_creation(item.created, &item.id)
        })?;
        let described = page
            .items
            .iter()
            .map(|item| responses::cluster(call.core, item));
        Ok(DescribeClustersResponse {
            clusters: Some(Clusters(described.collect::<Result<_, _>>()?)),
            next_token: page.next,
        })
    }
}

/// AWS CloudHSM API, InitializeCluster. The HSMs start to serve once they have the certificate.
pub(crate) struct InitializeCluster;

impl Operation for InitializeCluster {
    type Input = InitializeClusterRequest;
    type Output = InitializeClusterResponse;

    fn targets(input: &InitializeClusterRequest) -> Vec<Target<'_>> {
        cluster_target(&input.cluster_id)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<InitializeClusterResponse, Failure> {
        let (_guard, request) = lock_clusters(request).await?;
        let (call, input) = (request.call(), request.input());
        let mut stored = cluster(call, input.cluster_id.as_str())?;
        let state = responses::state(call.core, &stored.record)?;
        let identity = stored.record.identity.as_mut();
        let identity = identity.filter(|_| state == ClusterState::Uninitialized);
        let identity = identity.ok_or_else(|| {
            let expected = "UNINITIALIZED and at least one HSM";
            invalid(text::wrong_state(
                &stored.record.id,
                state.as_str(),
                expected,
            ))
        })?;
        let (certificate, trust_anchor) = (input.signed_cert.as_str(), input.trust_anchor.as_str());
        let chain = certificates::check(certificate, trust_anchor, &identity.public_key)?;
        identity.certificate = chain.certificate;
        identity.trust_anchor = chain.trust_anchor;
        let changes =
            Changes::default().put_hsm_cluster(Expect::At(stored.version), &stored.record);
        let response = InitializeClusterResponse {
            state: Some(ClusterState::InitializeInProgress),
            state_message: Some(text::INITIALIZING.into()),
        };
        call.note_response(recorded::output(&response));
        request.commit(changes).await?;
        HsmRegistry::of(call.core).request_reconcile();
        Ok(response)
    }
}

/// AWS CloudHSM API, ModifyCluster. The HSM types behave alike, so a migration is immediate.
pub(crate) struct ModifyCluster;

impl Operation for ModifyCluster {
    type Input = ModifyClusterRequest;
    type Output = ModifyClusterResponse;

    fn targets(input: &ModifyClusterRequest) -> Vec<Target<'_>> {
        cluster_target(&input.cluster_id)
    }

    fn check(input: &ModifyClusterRequest) -> Result<(), Refusal> {
        if let Some(hsm_type) = &input.hsm_type {
            check_type(hsm_type)?;
        }
        let days = retention_days(input.backup_retention_policy.as_ref())?;
        match days.is_some() || input.hsm_type.is_some() {
            true => Ok(()),
            false => Err(invalid(text::NO_CHANGE)),
        }
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ModifyClusterResponse, Failure> {
        health::refresh(request.call().core).await;
        let (_guard, request) = lock_clusters(request).await?;
        let (call, input) = (request.call(), request.input());
        let mut stored = cluster(call, input.cluster_id.as_str())?;
        if stored.record.stage == ClusterStage::Deleting {
            let state = ClusterState::DeleteInProgress.as_str();
            return Err(invalid(text::wrong_state(
                &stored.record.id,
                state,
                "any other state",
            ))
            .into());
        }
        if let Some(hsm_type) = input.hsm_type.as_ref().map(HsmType::as_str) {
            if hsm_type == LEGACY_HSM_TYPE && stored.record.hsm_type == HSM_TYPE {
                return Err(invalid(text::NO_ROLLBACK).into());
            }
            hsm_type.clone_into(&mut stored.record.hsm_type);
        }
        if let Some(days) = retention_days(input.backup_retention_policy.as_ref())? {
            stored.record.retention_days = days;
        }
        let changes =
            Changes::default().put_hsm_cluster(Expect::At(stored.version), &stored.record);
        let response = ModifyClusterResponse {
            cluster: Some(responses::cluster(call.core, &stored.record)?),
        };
        call.note_response(recorded::output(&response));
        request.commit(changes).await?;
        HsmRegistry::of(call.core).request_reconcile();
        Ok(response)
    }
}

/// AWS CloudHSM API, DeleteCluster. The cluster's backups are retained.
pub(crate) struct DeleteCluster;

impl Operation for DeleteCluster {
    type Input = DeleteClusterRequest;
    type Output = DeleteClusterResponse;

    fn targets(input: &DeleteClusterRequest) -> Vec<Target<'_>> {
        cluster_target(&input.cluster_id)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<DeleteClusterResponse, Failure> {
        let (_guard, request) = lock_clusters(request).await?;
        let (call, input) = (request.call(), request.input());
        let mut stored = cluster(call, input.cluster_id.as_str())?;
        if !stored.record.hsms.is_empty() {
            return Err(invalid(text::CLUSTER_HAS_HSMS).into());
        }
        stored.record.stage = ClusterStage::Deleting;
        let changes =
            Changes::default().put_hsm_cluster(Expect::At(stored.version), &stored.record);
        let response = DeleteClusterResponse {
            cluster: Some(responses::cluster(call.core, &stored.record)?),
        };
        call.note_response(recorded::output(&response));
        request.commit(changes).await?;
        HsmRegistry::of(call.core).request_reconcile();
        Ok(response)
    }
}
