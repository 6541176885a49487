//! Reads the data that each node keeps locally: metrics and recent uses. In a cluster, these reads
//! ask every present node. An absent node's data appears when that node returns.

mod metrics;
mod uses;

use std::sync::Arc;

use strongroom_aws::error::Exception;
use strongroom_aws::text;

pub use metrics::{samples, series};
pub use uses::{access_key_use, check_standbys, key_use};

use crate::failure::{Failure, refuse_with};
use crate::unsealed::{Core, standbys};

/// Registers the handlers that answer these reads for other nodes.
pub fn register(core: &Arc<Core>) {
    metrics::register(core);
    uses::register(core);
    standbys::register(core);
}

/// Returns the failure of a read that another node did not answer. `exception` is the service's
/// server error, which clients retry.
fn silent_node(exception: impl Into<Exception>) -> Failure {
    refuse_with(exception, text::SILENT_NODE)
}
