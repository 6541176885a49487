//! HSMs for applications as operators see them: how each is, and the secrets that unseal those that wait for people.

use serde::{Deserialize, Serialize};
use strongroom_base::hex;
use strongroom_hsm_api::command::UnsealProgress;

use crate::key_process::CallError;
use crate::key_process::hsms::Condition;
use crate::kms::Kms;

/// An HSM.
#[derive(Serialize, Deserialize)]
pub struct HsmAnswer {
    /// `hsm-…`.
    pub id: String,
    /// `idle`, `starting`, `sealed`, `uninitialized`, `serving`, `failing` or `zeroized`.
    pub state: String,
    /// The key to which unseal secrets must be sealed, in hexadecimal, if it waits for some.
    pub exchange_key: Option<String>,
}

/// How all HSMs are that run here.
pub(super) fn all(kms: &Kms) -> Vec<HsmAnswer> {
    let all = kms.hsms.all().into_iter();
    all.map(|(id, hsm)| {
        let exchange_key = match &hsm.condition {
            Condition::Sealed(recipient) => Some(hex::encode(&recipient.exchange_key)),
            _ => None,
        };
        HsmAnswer {
            id,
            state: hsm.condition.name().to_owned(),
            exchange_key,
        }
    })
    .collect()
}

/// Gives an HSM an unseal secret, in a box to it. `None` when it does not wait for one.
pub(super) async fn unseal(
    kms: &Kms,
    id: &str,
    boxed: Vec<u8>,
) -> Option<Result<UnsealProgress, CallError>> {
    match kms.hsms.condition(id)? {
        Condition::Sealed(recipient) => recipient.offer(boxed).await,
        _ => None,
    }
}
