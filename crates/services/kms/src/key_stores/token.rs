//! KMS as a client of `strongroom-token`, the program that serves a PKCS#11 token. Each node uses
//! its own instance of that program.
//!
//! A store stays connected while its token is unavailable: each call fails, and the next call tries
//! again.
//!
//! Accounts share a token fairly: a request first waits for its account's *turn*
//! (docs/design/fairness.md).

mod errors;
mod link;
mod queue;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use strongroom_base::Secret;
use strongroom_base::id::AccountId;
use strongroom_core::threads::log_limit::LogLimit;
use strongroom_core::threads::queue::{Queue as Turns, Resource};
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::{Core, TokenSocket};
use strongroom_key_protocol::key::Spec;
use strongroom_key_protocol::scheme::SignatureScheme;
use strongroom_key_protocol::wire::Field;
use strongroom_token_api::protocol::{
    self as api, Ciphertext, Command, DataKey, KeyName, OfferedKey, append_request, decode_reply,
};
use strongroom_workers::BoxFuture;
use tokio::time::timeout;

pub(super) use errors::TokenError;
use link::Link;
use queue::Queue;

use crate::queries::KeyStore;
use crate::records::TokenSettings;

/// The time for one operation, from the start of its turn.
const CALL_TIME_MAX: Duration = Duration::from_secs(10);
/// The time for generating a key. The AWS SDKs wait 60 seconds for a response.
const GENERATION_TIME_MAX: Duration = Duration::from_secs(50);
/// The most connections for one kind of operation, shared out among the workers.
const LINKS_MAX: usize = 64;
/// The most workers with queues of their own.
const WORKERS_MAX: usize = 32;
/// A token logs at most one failure in this time.
const LOG_INTERVAL_SECONDS: u64 = 5;

type Reply<'t, R> = BoxFuture<'t, Result<R, TokenError>>;

/// The connections to one `strongroom-token`, which all its stores share.
pub(super) struct Token {
    cluster: String,
    socket: Arc<Path>,
    /// The queues, indexed by worker number so that a request stays on its thread.
    queues: Box<[Queues]>,
    cipher_turns: Turns,
    ecdsa_turns: Turns,
    rsa_turns: Turns,
    generation_turns: Turns,
    failures: LogLimit<LOG_INTERVAL_SECONDS>,
}

/// Operations of different speeds have different queues, so that a fast operation never waits in a
/// batch of slow ones.
struct Queues {
    symmetric: Arc<Queue>,
    ecdsa: Arc<Queue>,
    rsa: Arc<Queue>,
}

/// The tokens in use, by cluster ID.
#[derive(Default)]
struct Tokens(Mutex<BTreeMap<String, Arc<Token>>>);

/// Returns the token that has this cluster ID for an account.
pub(super) fn configured<'k>(
    core: &'k Core,
    account: AccountId,
    cluster: &str,
) -> Option<&'k TokenSocket> {
    let mut tokens = core.settings.tokens.iter();
    tokens.find(|token| token.cluster == cluster && token.account.is_none_or(|own| own == account))
}

impl Token {
    pub(super) fn of(
        core: &Core,
        store: &KeyStore,
        settings: &TokenSettings,
    ) -> Result<Arc<Self>, TokenError> {
        let shared = || {
            let configured = configured(core, store.name.account, &settings.cluster)?;
            let tokens = core.extensions.get::<Tokens>();
            let mut tokens = locked(&tokens.0);
            let token = tokens.entry(configured.cluster.clone());
            Some(Arc::clone(
                token.or_insert_with(|| Arc::new(Self::new(configured))),
            ))
        };
        let token = store.clients.get_or_insert_with(shared);
        Option::clone(&token).ok_or(TokenError::NotConfigured)
    }

    /// Checks that the token is present and accepts the PIN.
    pub(super) fn check(&self) -> Reply<'_, ()> {
        self.call(|queues| &queues.symmetric, &api::Check {})
    }

    /// Generates a key in the token. Returns its `SubjectPublicKeyInfo`, or nothing if it is
    /// symmetric.
    ///
    /// The request has a connection of its own. If that connection closes before the reply, as when
    /// this future is dropped, `strongroom-token` destroys the key.
    pub(super) async fn generate_key(
        &self,
        key: KeyName,
        spec: Spec,
        arn: &str,
    ) -> Result<Vec<u8>, TokenError> {
        let label = arn.as_bytes();
        let request = encode(&api::GenerateKey { key, spec, label });
        let exchange = async {
            let mut link = Link::open(&self.socket).await?;
            link.send(request.expose()).await?;
            link.receive().await
        };
        let exchange = in_turn(&self.generation_turns, Box::pin(exchange));
        self.finish(timeout(GENERATION_TIME_MAX, exchange).await.ok())
    }

    pub(super) fn adopt_key(&self, offer: &str) -> Reply<'_, OfferedKey> {
        let offer = offer.as_bytes();
        self.call(|queues| &queues.rsa, &api::AdoptKey { offer })
    }

    /// Returns whether `uri` names the key that the operator has offered for adoption as `offer`.
    pub(super) fn is_offered(&self, offer: &str, uri: &str) -> Reply<'_, bool> {
        let (offer, uri) = (offer.as_bytes(), uri.as_bytes());
        self.call(|queues| &queues.rsa, &api::IsOffered { offer, uri })
    }

    pub(super) fn has_key(&self, key: KeyName) -> Reply<'_, bool> {
        self.call(|queues| &queues.rsa, &api::HasKey { key })
    }

    /// Destroys a key in the token, and returns whether it existed.
    pub(super) fn destroy_key(&self, key: KeyName) -> Reply<'_, bool> {
        self.call(|queues| &queues.rsa, &api::DestroyKey { key })
    }

    pub(super) fn encrypt(
        &self,
        key: KeyName,
        aad: &[u8],
        plaintext: &[u8],
    ) -> Reply<'_, Ciphertext> {
        in_turn(
            &self.cipher_turns,
            self.call(
                |queues| &queues.symmetric,
                &api::Encrypt {
                    key,
                    aad,
                    plaintext,
                },
            ),
        )
    }

    pub(super) fn decrypt(
        &self,
        key: KeyName,
        aad: &[u8],
        (iv, data): (&[u8], &[u8]),
    ) -> Reply<'_, Secret<Vec<u8>>> {
        in_turn(
            &self.cipher_turns,
            self.call(
                |queues| &queues.symmetric,
                &api::Decrypt { key, aad, iv, data },
            ),
        )
    }

    pub(super) fn generate_data_key(
        &self,
        key: KeyName,
        aad: &[u8],
        length: u16,
    ) -> Reply<'_, DataKey> {
        in_turn(
            &self.cipher_turns,
            self.call(
                |queues| &queues.symmetric,
                &api::GenerateDataKey { key, aad, length },
            ),
        )
    }

    pub(super) fn generate_random(&self, length: u16) -> Reply<'_, Secret<Vec<u8>>> {
        in_turn(
            &self.cipher_turns,
            self.call(|queues| &queues.symmetric, &api::GenerateRandom { length }),
        )
    }

    pub(super) fn sign(
        &self,
        key: KeyName,
        scheme: SignatureScheme,
        digest: &[u8],
    ) -> Reply<'_, Vec<u8>> {
        use SignatureScheme::{EcdsaSha256, EcdsaSha384, EcdsaSha512};
        let command = api::Sign {
            key,
            scheme,
            digest,
        };
        match scheme {
            EcdsaSha256 | EcdsaSha384 | EcdsaSha512 => in_turn(
                &self.ecdsa_turns,
                self.call(|queues| &queues.ecdsa, &command),
            ),
            _ => in_turn(&self.rsa_turns, self.call(|queues| &queues.rsa, &command)),
        }
    }

    fn new(configured: &TokenSocket) -> Self {
        let socket: Arc<Path> = configured.socket.as_path().into();
        let workers = strongroom_workers::processors().min(WORKERS_MAX);
        let queue = || Arc::new(Queue::new(Arc::clone(&socket), LINKS_MAX / workers.max(2)));
        let queues = (0..=workers).map(|_| Queues {
            symmetric: queue(),
            ecdsa: queue(),
            rsa: queue(),
        });
        Self {
            cluster: configured.cluster.clone(),
            queues: queues.collect(),
            socket,
            cipher_turns: Turns::new(Resource::TokenCiphers),
            ecdsa_turns: Turns::new(Resource::TokenSignatures),
            rsa_turns: Turns::new(Resource::TokenSignatures),
            generation_turns: Turns::new(Resource::TokenGeneration),
            failures: LogLimit::default(),
        }
    }

    /// Sends a command that is safe to send twice. The future does not borrow `command`, which
    /// keeps the future `Send`.
    fn call<'a, C: Command<'a>>(
        &self,
        choose: fn(&Queues) -> &Arc<Queue>,
        command: &C,
    ) -> Reply<'_, C::Reply>
    where
        C::Reply: 'static,
    {
        Box::pin(self.send(choose, encode(command)))
    }

    async fn send<R: for<'b> Field<'b>>(
        &self,
        choose: fn(&Queues) -> &Arc<Queue>,
        request: Secret<Vec<u8>>,
    ) -> Result<R, TokenError> {
        let queues = self
            .queues
            .get(strongroom_workers::number() % self.queues.len());
        let queue = choose(queues.ok_or(TokenError::NotConfigured)?);
        self.finish(timeout(CALL_TIME_MAX, queue.exchange(request)).await.ok())
    }

    /// Decodes a reply, which is `None` after a timeout, and logs a failure with its details.
    fn finish<R: for<'b> Field<'b>>(
        &self,
        reply: Option<Result<Secret<Vec<u8>>, TokenError>>,
    ) -> Result<R, TokenError> {
        let body = reply.unwrap_or(Err(TokenError::TimedOut));
        let result =
            body.and_then(|body| decode_reply(body.expose())?.map_err(TokenError::Refused));
        if let Err(error) = &result
            && !error.is_invalid_ciphertext()
            && self.failures.allows()
        {
            let (cluster, socket, detail) = (&self.cluster, &self.socket, error.detail());
            tracing::warn!(cluster, ?socket, ?detail, "cannot use a token: {error}");
        }
        result
    }
}

/// Runs `call` in its account's turn. Health checks and the clean-up of keys bypass this function,
/// so an account's full queue never refuses them.
fn in_turn<'t, R: 't>(turns: &'t Turns, call: Reply<'t, R>) -> Reply<'t, R> {
    Box::pin(async move { turns.run(call).await? })
}

/// Encodes a request frame. A plaintext is the last field of its command, so no reallocation of the
/// buffer leaves a copy of it behind.
fn encode<'a>(command: &impl Command<'a>) -> Secret<Vec<u8>> {
    let mut frame = Secret::new(Vec::with_capacity(192));
    append_request(frame.expose_mut(), command);
    frame
}
