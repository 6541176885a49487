//! A key process for targets: a real engine without a process. Its domain, its keys and one ciphertext are made once, from
//! counted bytes; an engine that is opened with them is as every other, so an input does the same whenever it comes.

use std::sync::{Arc, LazyLock, Mutex, PoisonError};
use std::time::Duration;

use strongroom_base::{Clock, Instant, Random, Secret, UnixMillis};
use strongroom_crypto::exchange;
use strongroom_key_process::engine::{KeyEngine, NoMemory, Setup};
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::*;
use strongroom_key_protocol::frame::{ReplyFrame, RequestFrame};
use strongroom_key_protocol::key::{Attributes, Origin, Spec, State, Usage};
use strongroom_key_protocol::scheme::EncryptionScheme;
use strongroom_key_protocol::status::SealKind;
use strongroom_key_protocol::wire::{decode, encode};

/// The key file of the domain.
pub(crate) const KEY_FILE: [u8; 32] = [9; 32];
/// What the ciphertext was made of.
pub(crate) const CONTEXT: &[u8] = b"\0\0\0\x01a\0\0\0\x01b";
pub(crate) const PLAINTEXT: &[u8] = b"attack at dawn";
/// 2026-11-22T12:00:00Z
pub(crate) const NOW: UnixMillis = UnixMillis(1_795_348_800_000);

/// Where engines begin to count that did not make the domain: what they draw is none of its keys.
const AFTER: u64 = 1 << 32;
/// The root of a store without rows.
const EMPTY_ROOT: [u8; 32] = [0; 32];

/// The keys that the domain has, each with a usage that fits.
const KEYS: &[(Spec, Usage)] = &[
    (Spec::Symmetric, Usage::EncryptDecrypt),
    (Spec::Hmac256, Usage::GenerateVerifyMac),
    (Spec::EccP256, Usage::SignVerify),
    (Spec::Ed25519, Usage::SignVerify),
    (Spec::MlDsa44, Usage::SignVerify),
    (Spec::MlKem512, Usage::EncapsulateDecapsulate),
    (Spec::EccP256, Usage::KeyAgreement),
    (Spec::Ed25519, Usage::SignAudit),
];

/// Counts up: every run is the same, and no two draws are.
pub(crate) struct Counting(Mutex<u64>);

impl Counting {
    /// Counts from here. Two that begin at one place draw the same.
    pub(crate) fn from(start: u64) -> Self {
        Self(Mutex::new(start))
    }
}

impl Random for Counting {
    fn fill(&self, out: &mut [u8]) {
        let mut count = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for chunk in out.chunks_mut(8) {
            *count += 1;
            let bytes = count.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_le_bytes();
            chunk.copy_from_slice(&bytes[..chunk.len()]);
        }
    }
}

/// One moment, for ever.
pub(crate) struct Frozen;

impl Clock for Frozen {
    fn now(&self) -> UnixMillis {
        NOW
    }

    fn monotonic(&self) -> Instant {
        Instant(Duration::ZERO)
    }
}

/// What was made in the domain.
pub(crate) struct Known {
    /// The bytes of `hsm.seal`.
    pub(crate) seal: Vec<u8>,
    /// The first statement: that of an empty store.
    pub(crate) statement: Vec<u8>,
    /// The tokens, in the order of [`KEYS`].
    pub(crate) tokens: Vec<Vec<u8>>,
    /// The plaintext under the first key.
    pub(crate) ciphertext: Vec<u8>,
    /// What no reply may hold: the domain's keys, and key material of which no part is public.
    secrets: Vec<Secret<Vec<u8>>>,
}

pub(crate) static KNOWN: LazyLock<Known> = LazyLock::new(make);

/// An engine without a domain.
pub(crate) fn empty() -> KeyEngine {
    engine(Counting::from(AFTER))
}

fn engine(random: Counting) -> KeyEngine {
    KeyEngine::new(Setup {
        random: Arc::new(random),
        clock: Arc::new(Frozen),
        // One try of a passphrase would take longer than a thousand inputs.
        working_memory: Box::new(NoMemory),
        key_cache_bytes: 1 << 18,
        protections: Box::new(Vec::new),
        self_tests_passed: Some(1),
    })
}

/// An engine with this seal, unless it is none.
pub(crate) fn sealed(seal: &[u8]) -> Result<KeyEngine, Code> {
    let engine = empty();
    call(&engine, &LoadSeal { seal })?;
    Ok(engine)
}

/// An engine with the domain, open.
pub(crate) fn open() -> KeyEngine {
    let engine = sealed(&KNOWN.seal).expect("our own seal");
    assert!(unseal(&engine), "our own key file");
    let found = Found {
        root: EMPTY_ROOT,
        store: &[],
        first: &KNOWN.statement,
        second: &[],
    };
    let checked = call(&engine, &CheckAnchor { found }).expect("compared");
    assert_eq!(checked.fit, Fit::Fits);
    engine
}

/// Whether the key file opens the engine's seal.
pub(crate) fn unseal(engine: &KeyEngine) -> bool {
    let secret = boxed(engine);
    call(engine, &Unseal { secret: &secret })
        .is_ok_and(|told| told.outcome == UnsealOutcome::Opened)
}

/// Sends a command, and takes its reply apart.
pub(crate) fn call<'a, C: Command<'a>>(engine: &KeyEngine, command: &C) -> Result<C::Reply, Code> {
    let mut out = Vec::new();
    let body = encode(command);
    let request = RequestFrame {
        id: 7,
        session: 0,
        command: C::NUMBER,
        body: &body,
    };
    engine.handle(&request, &mut out);
    let reply: ReplyFrame<'_> = decode(&out).expect("a reply");
    match decode::<Code>(&reply.status.to_be_bytes()).expect("a code") {
        Code::Success => Ok(decode(reply.body).expect("the reply of this command")),
        code => Err(code),
    }
}

/// Panics when `reply` holds half of a secret. One that `request` holds too, the fuzzer has found by watching this very
/// comparison, and what the request names may come back.
pub(crate) fn check_no_secret(request: &[u8], reply: &[u8]) {
    let holds = |bytes: &[u8], half: &[u8]| bytes.windows(half.len()).any(|window| window == half);
    for secret in &KNOWN.secrets {
        let half = &secret.expose()[..16];
        assert!(
            !holds(reply, half) || holds(request, half),
            "a reply holds a key"
        );
    }
}

/// The keys of an open engine are those of the domain.
pub(crate) fn has_the_domain(engine: &KeyEngine) -> bool {
    let keys = engine.danger_reveal_domain();
    keys.is_ok_and(|keys| KNOWN.secrets[0].matches(keys.root.expose()))
}

fn boxed(engine: &KeyEngine) -> Vec<u8> {
    let status = call(engine, &GetStatus {}).expect("a status");
    exchange::seal_to(&status.exchange_key, PURPOSE_UNSEAL, &KEY_FILE)
        .unwrap_or_else(|_| panic!("a box"))
}

fn make() -> Known {
    let engine = self::engine(Counting::from(0));
    let secret = boxed(&engine);
    let initialize = Initialize {
        kind: SealKind::KeyFile,
        threshold: 0,
        shares: 0,
        secret: &secret,
        recipient: [0; 32],
    };
    let change = call(&engine, &initialize).expect("a new domain");
    call(
        &engine,
        &Confirm {
            version: change.version,
        },
    )
    .expect("confirmed");
    let tokens: Vec<Vec<u8>> = KEYS
        .iter()
        .map(|(spec, usage)| new_key(&engine, *spec, *usage))
        .collect();
    let encrypt = Encrypt {
        token: &tokens[0],
        scheme: EncryptionScheme::Symmetric,
        context: CONTEXT,
        plaintext: PLAINTEXT,
    };
    let ciphertext = call(&engine, &encrypt).expect("a ciphertext").ciphertext;
    let domain = engine.danger_reveal_domain().expect("an open domain");
    let own = [domain.root, domain.ring].into_iter().chain(domain.epochs);
    let mut secrets: Vec<Secret<Vec<u8>>> =
        own.map(|key| Secret::new(key.expose().to_vec())).collect();
    // The material of the others begins with what is public: the form of PKCS#8.
    for token in &tokens[..2] {
        secrets.push(
            engine
                .danger_reveal_token(token)
                .expect("our own token")
                .material,
        );
    }
    Known {
        seal: change.seal,
        statement: change.statement,
        tokens,
        ciphertext,
        secrets,
    }
}

fn new_key(engine: &KeyEngine, spec: Spec, usage: Usage) -> Vec<u8> {
    let attributes = Attributes {
        identity: b"000000000000/key-1",
        placement: b"us-east-1",
        owner: 0,
        spec,
        usage,
        origin: Origin::Generated,
        state: State::Enabled,
        version: 1,
        wrapping: None,
    };
    call(engine, &GenerateKey { attributes })
        .expect("a new key")
        .token
}
