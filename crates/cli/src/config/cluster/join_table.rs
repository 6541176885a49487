//! The table `[cluster.join]` of a configuration.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use serde::Deserialize;

use super::identity::is_address;
use crate::BoxError;
use crate::config::paths::place_file;
use crate::input::fields;

/// As many as a cluster can have.
const NODES_MAX: usize = 32;

/// The table as written.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct JoinTable {
    #[serde(deserialize_with = "fields::listen")]
    pub(crate) listen: SocketAddr,
    /// The join ports of all nodes.
    #[serde(deserialize_with = "fields::trimmed_list")]
    pub(crate) nodes: Vec<String>,
    pub(crate) credential_file: PathBuf,
}

impl JoinTable {
    /// Checks the values, and resolves paths relative to `folder`.
    pub(super) fn place(&mut self, folder: &Path) -> Result<(), BoxError> {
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
