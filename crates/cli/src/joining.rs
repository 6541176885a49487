//! Nodes that join without an operator. Every node listens on a join port, where holders of the
//! join credential can ask for an invitation. See `docs/design/cluster.md`.

mod answering;
mod asking;
pub(crate) mod credential;
pub(crate) mod invitations;
mod protocol;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use serde::Deserialize;

use crate::Failed;
use crate::cluster::identity::is_address;
use crate::config_paths::place_file;
use crate::input::fields;
pub(crate) use answering::JoinPort;
pub(crate) use asking::{is_founder, join};

/// As many as a cluster can have.
const NODES_MAX: usize = 32;

/// The table `[cluster.join]`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Configured {
    #[serde(deserialize_with = "fields::listen")]
    listen: SocketAddr,
    /// The join ports of all nodes.
    #[serde(deserialize_with = "fields::trimmed_list")]
    nodes: Vec<String>,
    pub(crate) credential_file: PathBuf,
}

impl Configured {
    /// Checks the values, and resolves paths relative to `folder`.
    pub(crate) fn place(&mut self, folder: &Path) -> Result<(), Failed> {
        if !(1..=NODES_MAX).contains(&self.nodes.len()) {
            return Err(
                format!("[cluster.join] nodes must list 1 to {NODES_MAX} addresses").into(),
            );
        }
        if let Some(address) = self.nodes.iter().find(|it| !is_address(it)) {
            return Err(format!(
                "[cluster.join] nodes: {address:?} is not an address; enter each node's HOST:PORT, \
                 with the port of [cluster.join] listen"
            )
            .into());
        }
        place_file(
            folder,
            "[cluster.join] credential_file",
            &mut self.credential_file,
        )
    }
}
