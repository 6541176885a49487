//! Encrypt and Decrypt of the KMS API over a pool of connections, with their errors as gRPC
//! statuses. Both operations are safe to repeat.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use strongroom_http_client::{KmsClient, RequestError};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::grpc::{Code, Status};

const CONNECTIONS_MAX: usize = 16;
/// Limits a call, including its wait for a connection and its retries.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);

/// KMS API, DryRun: the error of a request that would have succeeded.
const DRY_RUN_SUCCEEDED: &str = "DryRunOperationException";

/// Creates a client that has no connection yet.
pub type NewClient = Box<dyn Fn() -> KmsClient + Send + Sync>;

/// The KMS keys of a cluster.
pub struct Keys {
    /// The ARN of the key that encrypts.
    pub current: String,
    /// The ARNs of keys that only decrypt.
    pub previous: Vec<String>,
    /// The encryption context of every call.
    pub context: BTreeMap<String, String>,
}

pub(crate) struct Kms {
    keys: Keys,
    new_client: NewClient,
    idle: Mutex<Vec<KmsClient>>,
    permits: Semaphore,
}

/// The result of Decrypt.
pub(crate) struct Decrypted {
    pub plaintext: Vec<u8>,
    pub key_arn: String,
    /// Empty if KMS does not report it, as for keys in custom key stores.
    pub material_id: String,
}

impl Kms {
    pub(crate) fn new(keys: Keys, new_client: NewClient) -> Self {
        Self {
            keys,
            new_client,
            idle: Mutex::default(),
            permits: Semaphore::new(CONNECTIONS_MAX),
        }
    }

    pub(crate) async fn encrypt(&self, plaintext: &[u8]) -> Result<Vec<u8>, Status> {
        let input = json!({
            "KeyId": self.keys.current,
            "Plaintext": STANDARD.encode(plaintext),
            "EncryptionContext": self.keys.context,
        });
        blob(&self.call("Encrypt", &input).await?, "CiphertextBlob")
    }

    /// Fails for a ciphertext of any key that is not configured, even if the caller may use it.
    pub(crate) async fn decrypt(&self, ciphertext: &[u8]) -> Result<Decrypted, Status> {
        let Keys {
            current,
            previous,
            context,
        } = &self.keys;
        let mut input = json!({
            "CiphertextBlob": STANDARD.encode(ciphertext),
            "EncryptionContext": context,
        });
        // With several keys, KMS must find the right one from the ciphertext.
        if let Some(input) = input.as_object_mut().filter(|_| previous.is_empty()) {
            input.insert("KeyId".to_owned(), current.as_str().into());
        }
        let output = self.call("Decrypt", &input).await?;
        let key_arn = text(&output, "KeyId")?.to_owned();
        if key_arn != *current && !previous.contains(&key_arn) {
            let text = format!("the ciphertext belongs to {key_arn}; add it with --previous-key");
            return Err(Status::new(Code::InvalidArgument, text));
        }
        Ok(Decrypted {
            plaintext: blob(&output, "Plaintext")?,
            key_arn,
            material_id: text(&output, "KeyMaterialId")
                .unwrap_or_default()
                .to_owned(),
        })
    }

    /// Returns each previous key that would not decrypt, with the reason.
    pub(crate) async fn unusable_previous_keys(&self) -> Vec<(&str, Status)> {
        let mut unusable = Vec::new();
        for arn in &self.keys.previous {
            let input = json!({
                "KeyId": arn,
                "EncryptionContext": self.keys.context,
                "DryRun": true,
                "DryRunModifiers": ["IGNORE_CIPHERTEXT"],
            });
            if let Err(status) = self.call("Decrypt", &input).await {
                unusable.push((arn.as_str(), status));
            }
        }
        unusable
    }

    /// Closes the unused connections, whose buffers still hold plaintexts.
    pub(crate) fn close_idle(&self) {
        self.idle().clear();
    }

    async fn call(&self, operation: &str, input: &Value) -> Result<Value, Status> {
        let input = input.to_string();
        let Ok(result) = timeout(CALL_TIMEOUT, self.send(operation, input.as_bytes())).await else {
            let text = format!("KMS did not answer {operation} within {CALL_TIMEOUT:?}");
            return Err(Status::new(Code::Unavailable, text));
        };
        let failed = |error| {
            let text = format!("KMS {operation} failed: {error}{}", remedy_of(&error));
            Status::new(code_of(&error), text)
        };
        Ok(serde_json::from_slice(&result.map_err(failed)?).unwrap_or_default())
    }

    async fn send(&self, operation: &str, input: &[u8]) -> Result<bytes::Bytes, RequestError> {
        let _permit = self.permits.acquire().await;
        let idle = self.idle().pop();
        let mut client = idle.unwrap_or_else(|| (self.new_client)().for_kubernetes());
        let result = client.call(operation, input).await;
        self.idle().push(client);
        match result {
            Err(RequestError::Refused { code, .. }) if code == DRY_RUN_SUCCEEDED => {
                Ok(bytes::Bytes::new())
            }
            result => result,
        }
    }

    fn idle(&self) -> MutexGuard<'_, Vec<KmsClient>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn code_of(error: &RequestError) -> Code {
    let exception = match error {
        RequestError::Unreachable(_) => return Code::Unavailable,
        RequestError::Credentials => return Code::Unauthenticated,
        RequestError::Refused { code, .. } => code.as_str(),
    };
    match exception {
        "AccessDeniedException" => Code::PermissionDenied,
        "DisabledException"
        | "InvalidKeyUsageException"
        | "KMSInvalidStateException"
        | "NotFoundException" => Code::FailedPrecondition,
        "IncorrectKeyException" | "InvalidCiphertextException" | "ValidationException" => {
            Code::InvalidArgument
        }
        "ExpiredTokenException"
        | "IncompleteSignatureException"
        | "InvalidSignatureException"
        | "UnrecognizedClientException" => Code::Unauthenticated,
        "ThrottlingException" => Code::ResourceExhausted,
        _ => Code::Unavailable,
    }
}

fn remedy_of(error: &RequestError) -> &'static str {
    match error {
        RequestError::Refused { code, .. } if code == "IncorrectKeyException" => {
            " If the key was replaced, add the old one with --previous-key."
        }
        _ => "",
    }
}

fn text<'v>(output: &'v Value, member: &str) -> Result<&'v str, Status> {
    let found = output.get(member).and_then(Value::as_str);
    found.ok_or_else(|| missing(member))
}

fn blob(output: &Value, member: &str) -> Result<Vec<u8>, Status> {
    let decoded = STANDARD.decode(text(output, member)?);
    decoded.map_err(|_| missing(member))
}

fn missing(member: &str) -> Status {
    let text = format!("the response has no valid {member}; check that the endpoint is a KMS");
    Status::new(Code::Internal, text)
}
