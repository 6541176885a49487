//! Unlocks encrypted disks at boot: the protocol of Tang, with a KMS key for each machine.
//!
//! Nobody authenticates. A request is served if it comes from a network that the key's tag names,
//! and the key policy allows [`PRINCIPAL`]. Clients blind their points, so the server never learns
//! the key of a disk. The service has no records of its own, and any node answers.

mod advertisement;
mod calls;
pub mod dependents;
mod exchange;
mod jwk;
mod machine;
mod refusals;
mod route;

use std::pin::pin;
use std::time::Duration;

use http::StatusCode;
use strongroom_core::call::Source;
use strongroom_core::failure::{Failure, log_failure};
use strongroom_core::threads::queue::Party;
use strongroom_core::threads::scope;
use strongroom_core::unsealed::Core;
use tokio::time::Instant;

pub use jwk::Point;
pub use machine::{ALIAS_PREFIX, NAME_TAG, NETWORKS_TAG, is_name};
pub use route::{Action, BODY_BYTES_MAX, Route};
pub use strongroom_base::network::Network;

use calls::Request;
use machine::Machine;

/// The service principal that a key policy must allow, so that a tag alone exposes no key.
pub const PRINCIPAL: &str = "disks.strongroom.aws.internal";
/// The alias of the key that signs the advertisements of an account in a Region.
pub const SIGNING_ALIAS: &str = "alias/disk-signing";

/// A refusal is sent this long after its request arrived, to hide the time of looking up a machine.
const REFUSAL_TIME: Duration = Duration::from_millis(20);

/// The content of a successful response.
pub struct Document {
    /// The media type.
    pub content_type: &'static str,
    /// The JSON text.
    pub body: String,
}

/// Answers a request.
///
/// # Errors
/// 404 for every refusal, whether or not the machine exists, and 503 for a fault of the server.
pub async fn answer(
    core: &Core,
    route: &Route,
    source: Source,
    request_id: &str,
) -> Result<Document, StatusCode> {
    let arrived = Instant::now();
    let dispatching = pin!(dispatch(core, route, source, request_id));
    match scope::run(Party::Anonymous, dispatching).await {
        Ok(document) => Ok(document),
        Err(Failure::Refused(_)) => {
            tokio::time::sleep_until(arrived + REFUSAL_TIME).await;
            Err(StatusCode::NOT_FOUND)
        }
        Err(failure) => {
            log_failure(&failure, request_id, "Tang");
            Err(StatusCode::SERVICE_UNAVAILABLE)
        }
    }
}

async fn dispatch(
    core: &Core,
    route: &Route,
    source: Source,
    id: &str,
) -> Result<Document, Failure> {
    core.queues.workers.here().wait(None).await?;
    let machine = Machine::find(core, route)?;
    let request = Request {
        core,
        route,
        source,
        id,
    };
    match &route.action {
        Action::Advertise(signer) => {
            advertisement::advertise(&request, &machine, signer.as_deref()).await
        }
        Action::Recover(thumbprint, point) => {
            exchange::recover(&request, &machine, thumbprint, point).await
        }
    }
}
