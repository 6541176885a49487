//! Status, Encrypt and Decrypt of KMS v2, and the probe that finds the health and `key_id` of the
//! KMS key.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use strongroom_base::hex;
use strongroom_crypto::digest::sha256;

use crate::grpc::{Code, Status};
use crate::kms::{Decrypted, Keys, Kms, NewClient};
use crate::messages::{
    DecryptRequest, DecryptResponse, EncryptRequest, EncryptResponse, StatusResponse,
};

const VERSION: &str = "v2";
const PROBE_PLAINTEXT: &[u8] = b"strongroom kubernetes probe";
/// The longest wait after a failed probe. The API server is not ready until one succeeds.
const PROBE_RETRY_INTERVAL_MAX: Duration = Duration::from_secs(5);
/// KMS API, Encrypt.
const PLAINTEXT_BYTES_MAX: usize = 4096;
/// KMS API, Decrypt.
const CIPHERTEXT_BYTES_MAX: usize = 6144;

/// The state of the plugin.
pub struct Plugin {
    kms: Kms,
    probe_interval: Duration,
    /// The current `key_id`, or the reason why the key cannot be used.
    health: Mutex<Result<String, String>>,
    /// Orders the updates of `health`, so that a slow probe cannot bring back an old `key_id`.
    updating: tokio::sync::Mutex<()>,
}

impl Plugin {
    /// Creates the plugin and runs its first probe. If that fails, the plugin starts unhealthy.
    pub async fn start(keys: Keys, new_client: NewClient, probe_interval: Duration) -> Self {
        let plugin = Self {
            kms: Kms::new(keys, new_client),
            probe_interval,
            health: Mutex::new(Err("the key has not been probed".to_owned())),
            updating: tokio::sync::Mutex::default(),
        };
        plugin.probe().await;
        plugin
    }

    /// Never returns. Checks the previous keys once, as soon as the current key is usable.
    pub(crate) async fn keep_probing(&self) {
        let mut are_previous_keys_checked = false;
        loop {
            let is_healthy = self.health().is_ok();
            if is_healthy && !std::mem::replace(&mut are_previous_keys_checked, true) {
                // They do not affect the health, because it may be that no Secret needs them.
                for (key, status) in self.kms.unusable_previous_keys().await {
                    tracing::warn!(key, reason = status.message, "a previous key is not usable");
                }
            }
            let interval = match is_healthy {
                true => self.probe_interval,
                false => self.probe_interval.min(PROBE_RETRY_INTERVAL_MAX),
            };
            tokio::time::sleep(interval).await;
            self.kms.close_idle();
            self.probe().await;
        }
    }

    pub(crate) fn status(&self) -> StatusResponse {
        // As long as it gets a `key_id`, the API server keeps writing, even under a disabled key.
        let (healthz, key_id) = match self.health().clone() {
            Ok(key_id) => ("ok".to_owned(), key_id),
            Err(reason) => (reason, String::new()),
        };
        StatusResponse {
            version: VERSION.to_owned(),
            healthz,
            key_id,
        }
    }

    pub(crate) async fn encrypt(
        &self,
        request: &EncryptRequest,
    ) -> Result<EncryptResponse, Status> {
        require_length("plaintext", &request.plaintext, PLAINTEXT_BYTES_MAX)?;
        let _updating = self.updating.lock().await;
        let response = self.round_trip(&request.plaintext).await?;
        match self.set_health(Ok(response.key_id.clone())) {
            // The API server would discard a `key_id` that Status has not reported to it.
            Ok(reported) if reported != response.key_id => {
                let text = "the key was rotated; call Status and try again";
                Err(Status::new(Code::Aborted, text))
            }
            _ => Ok(response),
        }
    }

    pub(crate) async fn decrypt(
        &self,
        request: &DecryptRequest,
    ) -> Result<DecryptResponse, Status> {
        // Only its form is checked: a replica of a multi-Region key decrypts under another `key_id`.
        if hex::decode_lower::<32>(&request.key_id).is_none() || !request.annotations.is_empty() {
            let text = "another plugin encrypted this data; keep its provider in the configuration";
            return Err(Status::new(Code::InvalidArgument, text));
        }
        require_length("ciphertext", &request.ciphertext, CIPHERTEXT_BYTES_MAX)?;
        let plaintext = self.kms.decrypt(&request.ciphertext).await?.plaintext;
        Ok(DecryptResponse { plaintext })
    }

    async fn probe(&self) {
        let _updating = self.updating.lock().await;
        let result = self.round_trip(PROBE_PLAINTEXT).await;
        let health = result.map(|it| it.key_id).map_err(|status| status.message);
        drop(self.set_health(health));
    }

    /// Encrypts and decrypts again. Only Decrypt names the key material, and it proves that the
    /// API server will be able to read what it writes.
    async fn round_trip(&self, plaintext: &[u8]) -> Result<EncryptResponse, Status> {
        let ciphertext = self.kms.encrypt(plaintext).await?;
        let decrypted = self.kms.decrypt(&ciphertext).await?;
        if sha256(&[&decrypted.plaintext]) != sha256(&[plaintext]) {
            return Err(Status::new(
                Code::Internal,
                "KMS returned a different plaintext",
            ));
        }
        let key_id = key_id(&decrypted);
        Ok(EncryptResponse { ciphertext, key_id })
    }

    /// Logs a change, and returns the previous value.
    fn set_health(&self, health: Result<String, String>) -> Result<String, String> {
        let previous = std::mem::replace(&mut *self.health(), health.clone());
        match health {
            _ if health == previous => {}
            Ok(key_id) => tracing::info!(key_id, "the KMS key is usable"),
            Err(reason) => tracing::error!(reason, "the KMS key is not usable"),
        }
        previous
    }

    fn health(&self) -> MutexGuard<'_, Result<String, String>> {
        self.health.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Changes with each rotation, and is the same on all control plane nodes. It is stored in etcd:
/// another formula would mark every Secret as stale.
fn key_id(decrypted: &Decrypted) -> String {
    let (arn, material_id) = (&decrypted.key_arn, &decrypted.material_id);
    hex::encode(&sha256(&[arn.as_bytes(), b"\n", material_id.as_bytes()]))
}

fn require_length(name: &str, bytes: &[u8], bytes_max: usize) -> Result<(), Status> {
    if (1..=bytes_max).contains(&bytes.len()) {
        return Ok(());
    }
    let text = format!("the {name} must have 1 to {bytes_max} bytes");
    Err(Status::new(Code::InvalidArgument, text))
}
