//! HSMs for applications as operators see them: how each is, and the secrets that unseal those that wait for people.

use serde::{Deserialize, Serialize};
use strongroom_base::hex;
use strongroom_hsm_api::command::{Unseal, UnsealProgress};
use strongroom_hsm_api::status::{Phase, Status};

use crate::server::Server;
use crate::services::cloudhsm::registry::{Condition, HsmRegistry};

/// An HSM.
#[derive(Serialize, Deserialize)]
pub struct HsmAnswer {
    /// `hsm-…`.
    pub id: String,
    /// `idle`, `starting`, `sealed`, `uninitialized`, `serving`, `failing` or `zeroized`;
    /// `standby` if it is unsealed and the server is not open yet.
    pub state: String,
    /// The key to which unseal secrets must be sealed, in hexadecimal, if it waits for some.
    pub exchange_key: Option<String>,
}

/// Lists the HSMs. A sealed server starts them first, so that they can receive unseal secrets.
pub(super) async fn all(server: &Server) -> Vec<HsmAnswer> {
    let standby = match server.kms() {
        Some(_) => Vec::new(),
        None => server.start_standby_hsms().await,
    };
    let Some(kms) = server.kms() else {
        return standby.into_iter().map(describe_standby).collect();
    };
    let all = HsmRegistry::of(&kms).all().into_iter();
    all.map(|(id, hsm)| HsmAnswer {
        id,
        state: hsm.condition.name().to_owned(),
        exchange_key: hsm
            .condition
            .recipient()
            .map(|to| hex::encode(&to.exchange_key)),
    })
    .collect()
}

fn describe_standby((id, status): (String, Status)) -> HsmAnswer {
    let (state, exchange_key) = match status.phase {
        Phase::Sealed => ("sealed", Some(hex::encode(&status.exchange_key))),
        Phase::Open => ("standby", None),
        Phase::Empty | Phase::Failed => ("failing", None),
    };
    let state = state.to_owned();
    HsmAnswer {
        id,
        state,
        exchange_key,
    }
}

/// Passes an encrypted unseal secret to an HSM. An error is a message for the operator.
pub(super) async fn unseal(
    server: &Server,
    id: &str,
    boxed: Vec<u8>,
) -> Result<UnsealProgress, String> {
    let condition = || HsmRegistry::of(&*server.kms()?).condition(id);
    let recipient = condition().and_then(|condition| condition.recipient().cloned());
    let reply = match (recipient, server.standby_hsms.client(id)) {
        (Some(recipient), _) => recipient.offer(boxed).await,
        (None, Some(client)) => Some(client.call(&Unseal { secret: &boxed }).await),
        (None, None) => None,
    };
    let reply = reply.ok_or_else(|| match condition() {
        Some(Condition::Failing(explanation)) => format!("{id}: {explanation}"),
        _ => format!("{id} does not wait for an unseal secret; check `strongroom status`"),
    })?;
    reply.map_err(|error| std::fmt::from_fn(|out| error.describe(id, out)).to_string())
}
