//! Operator commands for HSMs: list their states, and pass unseal secrets to them.

use serde::{Deserialize, Serialize};
use strongroom_base::hex;
use strongroom_key_protocol::command::{Unseal, UnsealProgress};
use strongroom_key_protocol::status::{Phase, Status};
use strongroom_service_cloudhsm::registry::{HsmRegistry, RunState};

use strongroom_server::server::Server;

/// An HSM.
#[derive(Serialize, Deserialize)]
pub struct HsmAnswer {
    /// `hsm-…`.
    pub id: String,
    /// `idle`, `starting`, `sealed`, `uninitialized`, `serving`, `failing` or `zeroized`;
    /// `standby` if it is unsealed and the server is not open yet.
    pub state: String,
    /// The key to encrypt unseal secrets to, in hexadecimal, if the HSM is waiting for them.
    pub exchange_key: Option<String>,
}

/// Lists the HSMs. A sealed server starts them first, so that they can receive unseal secrets.
pub(super) async fn all(server: &Server) -> Vec<HsmAnswer> {
    let standby = match server.core() {
        Some(_) => Vec::new(),
        None => server.start_standby_hsms().await,
    };
    let Some(core) = server.core() else {
        return standby.into_iter().map(describe_standby).collect();
    };
    let all = HsmRegistry::of(&core).all().into_iter();
    all.map(|(id, hsm)| HsmAnswer {
        id,
        state: hsm.state.name().to_owned(),
        exchange_key: hsm
            .state
            .unseal_endpoint()
            .map(|endpoint| hex::encode(&endpoint.exchange_key)),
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
    secret: Vec<u8>,
) -> Result<UnsealProgress, String> {
    let state = || HsmRegistry::of(&*server.core()?).state(id);
    let endpoint = state().and_then(|state| state.unseal_endpoint().cloned());
    let reply = match (endpoint, server.standby_hsms.client(id)) {
        (Some(endpoint), _) => endpoint.submit(secret).await,
        (None, Some(client)) => Some(client.call(&Unseal { secret: &secret }).await),
        (None, None) => None,
    };
    let reply = reply.ok_or_else(|| match state() {
        Some(RunState::Failing(explanation)) => format!("{id}: {explanation}"),
        _ => format!("{id} is not waiting for an unseal secret; check `strongroom status`"),
    })?;
    if let Ok(progress) = &reply {
        server.record_hsm_secret(id, progress).await;
    }
    reply.map_err(|error| std::fmt::from_fn(|out| error.describe(id, out)).to_string())
}
