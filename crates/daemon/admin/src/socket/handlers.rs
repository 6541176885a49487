//! The handlers of the requests, which [`super::request`] lists.

pub(super) mod accounts;
pub(super) mod audit;
pub(super) mod cluster;
pub(super) mod resources;
pub(super) mod seal;
pub(super) mod status;
pub(super) mod takeover;

use std::sync::Arc;

use strongroom_base::hex;
use strongroom_core::nodes::NodeId;
use strongroom_core::unsealed::Core;
use strongroom_server::server::Server;
use strongroom_store::Cursor;

use super::Refusal;
use crate::upgrade;

type Outcome<T> = Result<T, Refusal>;

/// Where a request is handled.
pub(super) struct Context<'a> {
    pub(super) server: &'a Arc<Server>,
    /// In a cluster, the node whose socket the operator uses.
    pub(super) asking: NodeId,
}

impl Context<'_> {
    fn core(&self) -> Outcome<Arc<Core>> {
        unsealed(self.server)
    }
}

fn unsealed(server: &Server) -> Outcome<Arc<Core>> {
    let sealed = || Refusal::because("the server is sealed");
    let core = server.core().ok_or_else(sealed)?;
    upgrade::require_migrated(&core).map_err(Refusal::because)?;
    Ok(core)
}

fn parse_cursor(text: Option<&str>) -> Option<Cursor> {
    Some(Cursor::from_bytes(&hex::decode(text?)?))
}

fn format_cursor(cursor: Cursor) -> String {
    hex::encode(cursor.as_bytes())
}
