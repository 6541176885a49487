//! SSE-S3 wrapping keys, encrypted under a key that S3 itself owns. That key appears in no
//! account's listings, and is usable only through the gateway's socket.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use minicbor::{Decode, Encode};
use strongroom_aws::s3::PRINCIPAL;
use strongroom_aws::s3::admission::OwnedKey;
use strongroom_core::failure::Failure;
use strongroom_core::key_process::CallError;
use strongroom_core::nodes::Message;
use strongroom_core::request::ATTEMPTS_MAX;
use strongroom_core::storage::records::ServiceKeyRecord;
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::Code as HsmCode;
use strongroom_key_protocol::command::{Decrypt, GenerateDataKey, GenerateKey};
use strongroom_key_protocol::context::canonical;
use strongroom_key_protocol::key::{Attributes, Origin, Spec, State as TokenState, Usage};
use strongroom_key_protocol::scheme::EncryptionScheme;
use strongroom_store::Expect;

/// The identity of the service's key in the key process.
const IDENTITY: &[u8] = b"service/s3.amazonaws.com";
/// The encryption context key that binds a wrapping key to its bucket ID.
const BUCKET: &str = "strongroom:s3:bucket";
const WRAPPING_KEY_BYTES: u16 = 32;

/// Asks the leader to create the service's key.
#[derive(Encode, Decode)]
struct CreateKey;

impl Message for CreateKey {
    const KIND: &'static str = "s3.create-key";
    /// Whether the key exists. All nodes then have it.
    type Reply = Option<bool>;
}

/// Creates the service's key for other nodes while this node leads.
pub(super) fn serve(core: &Arc<Core>) {
    core.handle(|core, CreateKey| async move {
        let _lead = core.lead()?;
        let created = create_key(&core).await;
        core.nodes()?.settle().await;
        let log = |failure: &Failure| tracing::warn!(%failure, "cannot create the SSE-S3 key");
        Some(created.inspect_err(log).is_ok())
    });
}

/// Creates the service's key if S3 is configured, so that even a backup from before the first
/// object can open SSE-S3 objects. Otherwise the key is created on first use.
pub(crate) async fn prepare(core: &Core) -> Result<(), Failure> {
    if core.hooks().is_none()
        && core.services.iter().any(|it| it == PRINCIPAL)
        && let Some(_lead) = core.lead()
    {
        create_key(core).await?;
    }
    Ok(())
}

/// Generates a wrapping key for the bucket with this ID.
pub(super) async fn generate(core: &Core, bucket: &str) -> Result<OwnedKey, Failure> {
    let context = &context(bucket);
    let generate = |token: Vec<u8>| async move {
        let command = GenerateDataKey {
            token: &token,
            context,
            length: WRAPPING_KEY_BYTES,
            recipient: &[],
        };
        let generated = core.key_process.call(&command).await?;
        Ok(OwnedKey {
            plaintext: STANDARD.encode(generated.plaintext.expose()),
            sealed: STANDARD.encode(&generated.ciphertext),
        })
    };
    with_token(core, generate).await
}

/// Unwraps a wrapping key. Returns `None` unless it was generated for the bucket with this ID.
pub(super) async fn unwrap(
    core: &Core,
    bucket: &str,
    sealed: &str,
) -> Result<Option<OwnedKey>, Failure> {
    let Ok(ciphertext) = STANDARD.decode(sealed) else {
        return Ok(None);
    };
    let (context, ciphertext) = (&context(bucket), &ciphertext);
    let decrypt = |token: Vec<u8>| async move {
        let command = Decrypt {
            token: &token,
            scheme: EncryptionScheme::Symmetric,
            context,
            ciphertext,
            recipient: &[],
        };
        match core.key_process.call(&command).await {
            Ok(opened) => Ok(Some(OwnedKey {
                plaintext: STANDARD.encode(opened.plaintext.expose()),
                sealed: sealed.to_owned(),
            })),
            Err(CallError::Refused(HsmCode::CiphertextRefused)) => Ok(None),
            Err(error) => Err(error.into()),
        }
    };
    with_token(core, decrypt).await
}

/// Calls `work` with the token of the service's key, and retries if a domain key rotation has made
/// the token stale.
async fn with_token<T, F: Future<Output = Result<T, Failure>>>(
    core: &Core,
    work: impl Fn(Vec<u8>) -> F,
) -> Result<T, Failure> {
    let mut error = Failure::Conflict;
    for _ in 0..ATTEMPTS_MAX {
        match work(token(core).await?).await {
            Err(stale @ Failure::Stale(_)) => error = stale,
            done => return done,
        }
    }
    Err(error)
}

fn context(bucket: &str) -> Vec<u8> {
    canonical([(BUCKET, bucket)].into_iter())
}

/// Returns the token of the service's key, and creates the key on first use.
async fn token(core: &Core) -> Result<Vec<u8>, Failure> {
    let Some(nodes) = core.nodes() else {
        return create_key(core).await;
    };
    let mut known = core.records.service_key(PRINCIPAL)?;
    if known.is_none() && matches!(nodes.ask_leader(&CreateKey).await, Ok(true)) {
        known = core.records.service_key(PRINCIPAL)?;
    }
    Ok(known.ok_or(Failure::Conflict)?.record.token)
}

/// Creates the service's key unless it exists, and returns its token.
async fn create_key(core: &Core) -> Result<Vec<u8>, Failure> {
    if let Some(known) = core.records.service_key(PRINCIPAL)? {
        return Ok(known.record.token);
    }
    let _making = core.making_token();
    let command = GenerateKey {
        attributes: Attributes {
            identity: IDENTITY,
            placement: b"",
            owner: 0,
            spec: Spec::Symmetric,
            usage: Usage::EncryptDecrypt,
            origin: Origin::Generated,
            state: TokenState::Enabled,
            version: 1,
            wrapping: None,
        },
    };
    let record = ServiceKeyRecord {
        principal: PRINCIPAL.to_owned(),
        token: core.key_process.call(&command).await?.token,
    };
    let changes = Changes::default().put_service_key(Expect::Absent, &record);
    match core.records.commit(changes).await {
        Ok(()) => Ok(record.token),
        // A concurrent request created the key first, so use that one.
        Err(Failure::Conflict) => {
            let known = core.records.service_key(PRINCIPAL)?;
            known
                .map(|known| known.record.token)
                .ok_or(Failure::Conflict)
        }
        Err(other) => Err(other),
    }
}
