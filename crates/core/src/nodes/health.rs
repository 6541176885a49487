//! The health conditions of a node.

use strongroom_health::Finding;

use super::Nodes;

impl Nodes {
    /// Returns what needs an operator in this node, its peers and the shared store.
    pub fn health(&self) -> Vec<Finding> {
        self.options.shared.health()
    }
}
