//! CreateHsm, DeleteHsm.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use strongroom_aws::cloudhsm::{
    CreateHsmRequest, CreateHsmResponse, DeleteHsmRequest, DeleteHsmResponse,
};
use strongroom_aws::error::{CloudHsmException, Refusal};
use strongroom_aws::text::cloudhsm as text;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::audit::recorded;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::nodes::MemberState;
use strongroom_core::restriction::Activity;
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::Changes;
use strongroom_store::Expect;

use super::ids::{self, IdKind};
use super::quotas::CloudHsmQuotas;
use super::records::{ClusterStage, HostedHsmRecord, HsmClusterRecord, HsmStage, SubnetRecord};
use super::registry::{HsmRegistry, RunState};
use super::{
    cluster, cluster_target, health, invalid, lock_clusters, not_found, placement, responses,
};
use crate::hsm_hosting;
use crate::queries::HsmQueries;
use crate::queries::HsmWrites;

/// The usable host numbers. AWS reserves the others (Amazon VPC User Guide, "Subnet sizing").
const ADDRESSES: std::ops::RangeInclusive<u8> = 4..=254;

/// AWS CloudHSM API, CreateHsm. The HSM starts after the call returns.
pub(crate) struct CreateHsm;

impl Operation for CreateHsm {
    type Input = CreateHsmRequest;
    type Output = CreateHsmResponse;

    fn targets(input: &CreateHsmRequest) -> Vec<Target<'_>> {
        cluster_target(&input.cluster_id)
    }

    fn check(input: &CreateHsmRequest) -> Result<(), Refusal> {
        match input
            .ip_address
            .as_ref()
            .map(|text| text.as_str().parse::<Ipv4Addr>())
        {
            Some(Err(_)) => Err(invalid(text::INVALID_ADDRESS)),
            _ => Ok(()),
        }
    }

    async fn run(request: Authorized<'_, Self>) -> Result<CreateHsmResponse, Failure> {
        health::refresh(request.call().core).await;
        let (_guard, request) = lock_clusters(request).await?;
        let (call, input) = (request.call(), request.input());
        let mut stored = cluster(call, input.cluster_id.as_str())?;
        require_accepts_hsms(call, &stored.record)?;
        let all = call.core.records.all_hsm_clusters()?.records;
        let hsm = place(call, &all, &stored.record, input)?;
        let response = CreateHsmResponse {
            hsm: Some(responses::hsm(call.core, &stored.record, &hsm)),
        };
        let (id, is_local) = (hsm.id.clone(), placement::is_local(call.core, &hsm));
        stored.record.hsms.push(hsm);
        let changes =
            Changes::default().put_hsm_cluster(Expect::At(stored.version), &stored.record);
        call.note_response(recorded::output(&response));
        request.commit(changes).await?;
        // A `strongroom unseal` that follows at once must wait for the new HSM.
        if is_local {
            HsmRegistry::of(call.core).register(&id, &stored.record.id, RunState::Starting);
        }
        HsmRegistry::of(call.core).request_reconcile();
        Ok(response)
    }
}

/// Checks that the new `cluster` could get and start an HSM in each of its first `count` zones.
/// Errors: those of CreateHsm.
pub(crate) fn check_planned(
    call: &Call<'_>,
    cluster: &HsmClusterRecord,
    count: usize,
) -> Result<(), Failure> {
    // The first HSM creates the cluster's keys.
    call.core.records.check(Activity::AddMaterial)?;
    let mut all = call.core.records.all_hsm_clusters()?.records;
    let mut planned = cluster.clone();
    for subnet in cluster.subnets.iter().take(count) {
        let input = CreateHsmRequest {
            cluster_id: cluster.id.as_str().into(),
            availability_zone: subnet.zone.as_str().into(),
            ip_address: None,
        };
        all.push(Stored {
            version: 0,
            record: planned.clone(),
        });
        let hsm = place(call, &all, &planned, &input)?;
        all.pop();
        check_can_start(call, &cluster.id, &hsm)?;
        planned.hsms.push(hsm);
    }
    Ok(())
}

/// Errors: CloudHsmServiceException.
fn check_can_start(call: &Call<'_>, cluster: &str, hsm: &HostedHsmRecord) -> Result<(), Failure> {
    let refuse = |text: String| Err(refuse_with(CloudHsmException::Service, text));
    if let Some(nodes) = call.core.nodes()
        && placement::node_of(nodes, hsm).is_none_or(|node| node.state != MemberState::Present)
    {
        return refuse(text::node_absent(&hsm.zone));
    }
    if placement::is_local(call.core, hsm)
        && let Some(path) = HsmRegistry::of(call.core).socket(cluster, &hsm.id)
        && let Err(error) = hsm_hosting::check_socket_path(&path)
    {
        tracing::warn!(%error, "a new HSM could not create its socket");
        return refuse(text::SOCKETS_UNUSABLE.to_owned());
    }
    Ok(())
}

/// Returns a new HSM for `cluster`, on its node and within the quotas. `all` are the clusters of
/// all accounts.
fn place(
    call: &Call<'_>,
    all: &[Stored<HsmClusterRecord>],
    cluster: &HsmClusterRecord,
    input: &CreateHsmRequest,
) -> Result<HostedHsmRecord, Failure> {
    let node = choose_node(call, all, cluster, input.availability_zone.as_str())?;
    check_quotas(call, all, node.as_deref())?;
    Ok(HostedHsmRecord {
        node,
        ..new_hsm(call, input, cluster)?
    })
}

/// Returns the node for a new HSM, or `None` on a single machine. Errors:
/// CloudHsmInvalidRequestException.
fn choose_node(
    call: &Call<'_>,
    all: &[Stored<HsmClusterRecord>],
    cluster: &HsmClusterRecord,
    zone: &str,
) -> Result<Option<String>, Refusal> {
    let Some(nodes) = call.core.nodes() else {
        return Ok(None);
    };
    subnet(cluster, zone)?;
    let hsms_max = CloudHsmQuotas::of(call.core).hsms_per_server();
    let node = placement::choose(
        &placement::candidates(nodes),
        (all, hsms_max),
        cluster,
        zone,
    );
    node.map(Some)
        .ok_or_else(|| invalid(text::zone_without_node(zone)))
}

/// Checks that the account and the server may have another HSM. All Regions count together, because
/// they share one machine. Errors: CloudHsmServiceException.
fn check_quotas(
    call: &Call<'_>,
    all: &[Stored<HsmClusterRecord>],
    node: Option<&str>,
) -> Result<(), Failure> {
    let (mut of_account, of_server) = (0, placement::count_on(all, node));
    for stored in all {
        if stored.record.account == call.caller.account {
            of_account += stored.record.hsms.len();
        }
    }
    let quotas = CloudHsmQuotas::of(call.core);
    let account_max = quotas.hsms_per_account();
    let server_max = quotas.hsms_per_server();
    let text = if of_account >= account_max {
        text::too_many("HSMs in all Regions", account_max)
    } else if of_server >= server_max {
        text::server_full(server_max)
    } else {
        return Ok(());
    };
    Err(refuse_with(CloudHsmException::Service, text))
}

/// Refuses a cluster that is zeroized or being deleted. Errors: CloudHsmInvalidRequestException.
fn require_accepts_hsms(call: &Call<'_>, record: &HsmClusterRecord) -> Result<(), Failure> {
    // An HSM that is added during a restore starts when the restore completes.
    if matches!(
        record.stage,
        ClusterStage::Available | ClusterStage::Restoring
    ) {
        return Ok(());
    }
    let state = responses::state(call.core, record)?;
    let expected = "UNINITIALIZED, INITIALIZED or ACTIVE";
    Err(invalid(text::wrong_state(&record.id, state.as_str(), expected)).into())
}

fn new_hsm(
    call: &Call<'_>,
    input: &CreateHsmRequest,
    cluster: &HsmClusterRecord,
) -> Result<HostedHsmRecord, Refusal> {
    let zone = input.availability_zone.as_str();
    let subnet = subnet(cluster, zone)?;
    let id = ids::new(&call.core.env, IdKind::Hsm);
    let in_use: BTreeSet<&str> = cluster
        .hsms
        .iter()
        .map(|hsm| hsm.address.as_str())
        .collect();
    let address = match &input.ip_address {
        Some(requested) => requested.as_str().to_owned(),
        None => free_address(subnet, &in_use).ok_or_else(|| invalid(text::SUBNET_FULL))?,
    };
    if in_use.contains(address.as_str()) {
        return Err(invalid(text::ADDRESS_IN_USE));
    }
    Ok(HostedHsmRecord {
        zone: zone.to_owned(),
        subnet: subnet.1.id.clone(),
        interface: responses::ec2_id("eni", &[&id]),
        address,
        stage: HsmStage::New,
        node: None,
        id,
    })
}

/// Returns the cluster's subnet in a zone, and its index.
fn subnet<'c>(
    cluster: &'c HsmClusterRecord,
    zone: &str,
) -> Result<(usize, &'c SubnetRecord), Refusal> {
    let mut subnets = cluster.subnets.iter().enumerate();
    let subnet = subnets.find(|(_, subnet)| subnet.zone == zone);
    subnet.ok_or_else(|| invalid(text::unknown_zone(zone, &cluster.id)))
}

fn free_address((number, _): (usize, &SubnetRecord), in_use: &BTreeSet<&str>) -> Option<String> {
    let mut addresses = ADDRESSES.map(|last| format!("10.0.{number}.{last}"));
    addresses.find(|address| !in_use.contains(address.as_str()))
}

/// AWS CloudHSM API, DeleteHsm. The cluster is backed up first, so that deleting its last HSM loses
/// no key.
pub(crate) struct DeleteHsm;

impl Operation for DeleteHsm {
    type Input = DeleteHsmRequest;
    type Output = DeleteHsmResponse;

    fn targets(input: &DeleteHsmRequest) -> Vec<Target<'_>> {
        cluster_target(&input.cluster_id)
    }

    fn check(input: &DeleteHsmRequest) -> Result<(), Refusal> {
        match selectors(input).into_iter().flatten().count() {
            1 => Ok(()),
            _ => Err(invalid(text::ONE_NAME)),
        }
    }

    async fn run(request: Authorized<'_, Self>) -> Result<DeleteHsmResponse, Failure> {
        let (_guard, request) = lock_clusters(request).await?;
        let (call, input) = (request.call(), request.input());
        let mut stored = cluster(call, input.cluster_id.as_str())?;
        let expected = selectors(input);
        let is_match = |hsm: &&mut HostedHsmRecord| {
            let own = [&hsm.id, &hsm.interface, &hsm.address].map(|name| Some(name.as_str()));
            own.iter()
                .zip(expected)
                .any(|(own, expected)| *own == expected)
        };
        let hsm = stored.record.hsms.iter_mut().find(is_match);
        let name = expected.into_iter().flatten().next().unwrap_or_default();
        let hsm = hsm.ok_or_else(|| not_found("HSM", name))?;
        hsm.stage = HsmStage::Deleting;
        let response = DeleteHsmResponse {
            hsm_id: Some(hsm.id.as_str().into()),
        };
        let changes =
            Changes::default().put_hsm_cluster(Expect::At(stored.version), &stored.record);
        call.note_response(recorded::output(&response));
        request.commit(changes).await?;
        HsmRegistry::of(call.core).request_reconcile();
        Ok(response)
    }
}

/// Returns the parameters that can select an HSM: HsmId, EniId and EniIp.
fn selectors(input: &DeleteHsmRequest) -> [Option<&str>; 3] {
    [
        input.hsm_id.as_ref().map(|id| id.as_str()),
        input.eni_id.as_ref().map(|id| id.as_str()),
        input.eni_ip.as_ref().map(|address| address.as_str()),
    ]
}
