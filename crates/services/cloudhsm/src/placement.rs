//! Assigns HSMs to nodes by Availability Zone. On a single machine, every HSM is local.

use strongroom_core::failure::Failure;
use strongroom_core::nodes::{Member, MemberState, Nodes};
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::Readable;
use strongroom_core::unsealed::Core;

use super::records::{HostedHsmRecord, HsmClusterRecord};
use crate::queries::HsmQueries;

/// A node that could run a new HSM.
pub(crate) struct Candidate {
    name: String,
    zone: Option<String>,
    is_present: bool,
}

/// Returns all nodes, for [`choose`].
pub(crate) fn candidates(nodes: &Nodes) -> Vec<Candidate> {
    let candidate = |member: Member| Candidate {
        is_present: member.state == MemberState::Present,
        name: member.name,
        zone: member.zone,
    };
    nodes.members().into_iter().map(candidate).collect()
}

/// Returns the node that runs an HSM, or `None` if that node was removed. HSMs that a single
/// machine created belong to the first node, which is that machine.
pub(crate) fn node_of(nodes: &Nodes, hsm: &HostedHsmRecord) -> Option<Member> {
    let members = nodes.members().into_iter();
    members
        .filter(|member| hsm.node.as_ref().is_none_or(|node| *node == member.name))
        .min_by_key(|member| member.id)
}

/// Returns whether an HSM runs on this machine.
pub(crate) fn is_local(core: &Core, hsm: &HostedHsmRecord) -> bool {
    core.nodes()
        .is_none_or(|nodes| node_of(nodes, hsm).is_some_and(|node| node.id == nodes.id()))
}

/// Returns all clusters, each with only the HSMs of this machine. Never store the result.
pub(crate) fn local_clusters(core: &Core) -> Result<Readable<HsmClusterRecord>, Failure> {
    let mut clusters = core.records.all_hsm_clusters()?;
    for cluster in &mut clusters.records {
        cluster.record.hsms.retain(|hsm| is_local(core, hsm));
    }
    Ok(clusters)
}

/// Chooses the node for an HSM of `cluster` in an Availability Zone such as `us-east-1a`. `all` are
/// the clusters of all accounts.
///
/// It prefers a node with fewer than `hsms_max` HSMs, then one that is present, then the fewest
/// HSMs of this cluster, and then the fewest in total. If no node has a zone, any node qualifies.
pub(crate) fn choose(
    members: &[Candidate],
    (all, hsms_max): (&[Stored<HsmClusterRecord>], usize),
    cluster: &HsmClusterRecord,
    zone: &str,
) -> Option<String> {
    let has_zones = members.iter().any(|member| member.zone.is_some());
    let names = [Some(zone), zone.strip_prefix(cluster.region.as_str())];
    let is_in_zone = |member: &&Candidate| match member.zone.as_deref() {
        Some(own) => names.contains(&Some(own)),
        None => !has_zones,
    };
    let rank = |member: &&Candidate| {
        let total = count_on(all, Some(&member.name));
        let own = cluster.hsms.iter().filter(|hsm| is_on(hsm, &member.name));
        (total >= hsms_max, !member.is_present, own.count(), total)
    };
    let chosen = members.iter().filter(is_in_zone).min_by_key(rank);
    chosen.map(|member| member.name.clone())
}

/// Chooses the node for an HSM whose node was removed. A node that is full does not qualify, nor
/// does one with another HSM of the cluster, which would hide the loss of redundancy.
pub(crate) fn choose_replacement(
    mut members: Vec<Candidate>,
    (all, hsms_max): (&[Stored<HsmClusterRecord>], usize),
    cluster: &HsmClusterRecord,
    zone: &str,
) -> Option<String> {
    let has_zones = members.iter().any(|member| member.zone.is_some());
    members.retain(|member| {
        member.zone.is_some() == has_zones
            && count_on(all, Some(&member.name)) < hsms_max
            && !cluster.hsms.iter().any(|hsm| is_on(hsm, &member.name))
    });
    choose(&members, (all, hsms_max), cluster, zone)
}

fn is_on(hsm: &HostedHsmRecord, node: &str) -> bool {
    hsm.node.as_deref() == Some(node)
}

/// Counts the HSMs on a node, or all of them on a single machine.
pub(crate) fn count_on(all: &[Stored<HsmClusterRecord>], node: Option<&str>) -> usize {
    let hsms = all.iter().flat_map(|stored| &stored.record.hsms);
    hsms.filter(|hsm| node.is_none_or(|node| is_on(hsm, node)))
        .count()
}

#[cfg(test)]
mod tests;
