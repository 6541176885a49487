//! Reads of what each node keeps for itself: events, metrics and recent uses. In a cluster they ask
//! every present node; what an absent node has appears when it returns.

mod events;
mod metrics;
mod uses;

use std::sync::Arc;

pub(super) use events::{Places, events};
pub(super) use metrics::{samples, series};
pub(super) use uses::{access_key_use, key_use};

use crate::kms::Kms;

/// Has `kms` answer these reads for other nodes.
pub(crate) fn register(kms: &Arc<Kms>) {
    events::register(kms);
    metrics::register(kms);
    uses::register(kms);
}
