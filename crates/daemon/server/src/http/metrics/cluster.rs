//! The gauges of a node of a cluster.

use std::fmt;

use strongroom_core::nodes::{MemberState, Nodes};

use super::Families;

/// The cluster as one node sees it.
pub(super) struct Cluster {
    is_serving: bool,
    is_leader: bool,
    nodes: usize,
    present: usize,
    used_ratio: Option<f64>,
}

impl Cluster {
    pub(super) fn of(nodes: &Nodes) -> Self {
        let members = nodes.members();
        let present = members.iter().filter(|it| it.state == MemberState::Present);
        Self {
            is_serving: nodes.check_lease(),
            is_leader: nodes.lead().is_some(),
            nodes: members.len(),
            present: present.count(),
            used_ratio: (nodes.usage()).map(|it| it.used_bytes as f64 / it.quota_bytes as f64),
        }
    }

    pub(super) fn tell(&self, families: &mut Families<'_>) -> fmt::Result {
        families.gauge(
            "cluster_serving",
            "1 while this node holds a lease, else 0.",
            Some(u32::from(self.is_serving)),
        )?;
        families.gauge(
            "cluster_leader",
            "1 while this node is the leader, else 0.",
            Some(u32::from(self.is_leader)),
        )?;
        families.gauge(
            "cluster_nodes",
            "Nodes that have joined and were not removed.",
            Some(self.nodes),
        )?;
        families.gauge(
            "cluster_nodes_present",
            "Nodes that are up to date with the leader.",
            Some(self.present),
        )?;
        families.gauge(
            "cluster_store_used_ratio",
            "Fraction of etcd's quota in use. Changes are refused at 0.8 and above.",
            self.used_ratio,
        )
    }
}
