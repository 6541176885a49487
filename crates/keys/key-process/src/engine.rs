//! The key process as a state machine without I/O: it takes request frames and returns reply
//! frames, with injected randomness. It never returns plaintext key material or error messages.
//!
//! A *token* is a key's material and attributes, encrypted under a domain key. The *ring* is the
//! set of domain keys, each numbered by its *epoch*. The *seal* is the content of `hsm.seal`: the
//! encrypted root key and ring. A *lane* is a thread that serves a socket, and must not block.

mod anchor;
mod checkpoints;
mod cipher;
mod commands;
mod day;
mod key;
mod kind;
mod material;
mod recipient;
#[cfg(debug_assertions)]
pub mod reveal;
mod token;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};

use strongroom_base::{Clock, Random, Secret};
use strongroom_crypto::exchange;
use strongroom_crypto::signature::RsaKeySize;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::anchor::Position;
use strongroom_key_protocol::command::{self as api, Command};
use strongroom_key_protocol::frame::{RequestFrame, append_reply};
use strongroom_key_protocol::key::{Attributes, Spec, State, TokenHeader, Usage};
use strongroom_key_protocol::scheme::{EncryptionScheme, SignatureScheme};
use strongroom_key_protocol::status::Protection;
use strongroom_key_protocol::wire::{self, Field};

use crate::arena::with_root_keys;
use crate::keys::cache::KeyCache;
use crate::keys::domain::Domain;
use crate::keys::rsa_pool::{RsaPairs, RsaPool};
use crate::keys::seal::{Contents, Seal, ShareCollector, SlotKey, SlotPublicKey};
use crate::proof::Challenges;
use crate::serve::Answers;
use anchor::{Anchor, StatementSigner};
use checkpoints::Checkpoints;
use key::Key;
use kind::Kind;

pub use crate::keys::seal::{NoMemory, WorkingMemory};
pub use crate::serve::InLane;

/// Session 0: the KMS service.
const SERVICE_SESSION: u32 = 0;

/// Returns the protections of the process at the time of the call.
pub type ProtectionReport = Box<dyn Fn() -> Vec<Protection> + Send + Sync>;

/// The arguments of [`KeyEngine::new`].
pub struct Setup {
    /// The source of salts, nonces, keys and data keys.
    pub random: Arc<dyn Random>,
    /// The clock that limits the dates of signing keys, expires wrapping keys, and timestamps
    /// checkpoints of the audit log.
    pub clock: Arc<dyn Clock>,
    /// Memory for Argon2id, handed out one passphrase at a time.
    pub working_memory: Box<dyn WorkingMemory>,
    /// How much memory unwrapped keys may take, in bytes.
    pub key_cache_bytes: usize,
    /// The protections that Status reports.
    pub protections: ProtectionReport,
    /// The number of self-tests that passed, or `None` when one failed.
    pub self_tests_passed: Option<u32>,
}

/// The state and the commands of the key process, without threads or I/O.
pub struct KeyEngine {
    random: Arc<dyn Random>,
    clock: Arc<dyn Clock>,
    recipient: exchange::Recipient,
    protections: ProtectionReport,
    self_tests_passed: Option<u32>,
    key_cache_bytes: usize,
    rsa: RsaPool,
    checkpoints: Checkpoints,
    anchor: Anchor,
    opened: RwLock<Option<Arc<Opened>>>,
    /// A thread that needs both locks takes this one before `control`.
    working_memory: Mutex<Box<dyn WorkingMemory>>,
    control: Mutex<ControlState>,
}

/// An open domain and the keys unwrapped under it. A change of the ring replaces both, so that no
/// key of a retired epoch stays usable.
struct Opened {
    domain: Domain,
    statement_signer: StatementSigner,
    keys: KeyCache<Key>,
}

/// The state that only control commands change, one at a time.
#[derive(Default)]
struct ControlState {
    seal: Option<Arc<Seal>>,
    shares: ShareCollector,
    /// The shares that custodians have given to test a slot of the open domain.
    shares_in_test: ShareCollector,
    pending: Option<Pending>,
    /// The public keys of the seal's slots, in order; empty while sealed.
    public_keys: Vec<SlotPublicKey>,
    /// The keys of the slots that this process has opened. They also open the later seals that
    /// other nodes write.
    slot_keys: Vec<SlotKey>,
    unsealed_by: String,
    challenges: Challenges,
}

/// A change of the seal, which takes effect once the service confirms that the new seal is durable.
struct Pending {
    seal: Seal,
    contents: Contents,
    shares: Vec<Vec<u8>>,
    /// The initial anchor position of the store, if this change creates the domain.
    first: Option<Position>,
}

type Outcome<T> = Result<T, Code>;

impl KeyEngine {
    /// Creates an engine without a domain.
    pub fn new(setup: Setup) -> Self {
        Self {
            checkpoints: Checkpoints::new(&*setup.random),
            random: setup.random,
            clock: setup.clock,
            recipient: exchange::Recipient::generate(),
            protections: setup.protections,
            self_tests_passed: setup.self_tests_passed,
            key_cache_bytes: setup.key_cache_bytes,
            rsa: RsaPool::default(),
            anchor: Anchor::default(),
            opened: RwLock::new(None),
            working_memory: Mutex::new(setup.working_memory),
            control: Mutex::default(),
        }
    }

    /// Carries out one request, which may take seconds, and appends its reply.
    pub fn handle(&self, request: &RequestFrame<'_>, out: &mut Vec<u8>) {
        self.handle_with(request, &RsaPairs::of(&self.rsa), out);
    }

    /// As [`KeyEngine::handle`], but only if the request is quick enough to run on a lane.
    pub fn handle_in_lane(&self, request: &RequestFrame<'_>, out: &mut Vec<u8>) -> InLane {
        match Cost::of(request) {
            Cost::Quick => {
                self.handle(request, out);
                InLane::Done
            }
            Cost::RsaKeyPair(size) => match RsaPairs::reserve(&self.rsa, size) {
                Some(rsa) => {
                    self.handle_with(request, &rsa, out);
                    InLane::DoneWithSpare
                }
                None => InLane::TakesLong,
            },
            Cost::Milliseconds => InLane::TakesMilliseconds,
            Cost::Slow => InLane::TakesLong,
        }
    }

    /// Returns whether an RSA size that has been requested has too few spare key pairs, so that
    /// [`KeyEngine::make_spare`] has work.
    pub fn wants_spare(&self) -> bool {
        self.rsa.wants_spare()
    }

    /// Makes one spare RSA key pair. Takes 0.1 to several seconds.
    pub fn make_spare(&self) {
        self.rsa.make_spare();
    }

    fn handle_with(&self, request: &RequestFrame<'_>, rsa: &RsaPairs<'_>, out: &mut Vec<u8>) {
        let start = out.len();
        if let Err(code) = self.dispatch(request, rsa, out) {
            out.truncate(start);
            append_reply(out, request.id, code, |_| {});
        }
    }

    fn dispatch(
        &self,
        request: &RequestFrame<'_>,
        rsa: &RsaPairs<'_>,
        out: &mut Vec<u8>,
    ) -> Outcome<()> {
        if request.session != SERVICE_SESSION {
            return Err(Code::UnknownSession);
        }
        if self.self_tests_passed.is_none() && request.command != api::GetStatus::NUMBER {
            return Err(Code::Failed);
        }
        let call = Call {
            engine: self,
            request,
            out,
        };
        match request.command {
            api::GetStatus::NUMBER => call.run(Self::get_status),
            api::Initialize::NUMBER => with_root_keys(|| call.run(Self::initialize)),
            api::LoadSeal::NUMBER => call.run(Self::load_seal),
            api::Unseal::NUMBER => with_root_keys(|| call.run(Self::unseal)),
            api::Confirm::NUMBER => with_root_keys(|| call.run(Self::confirm)),
            api::Abandon::NUMBER => call.run(Self::abandon),
            api::RotateDomain::NUMBER => with_root_keys(|| call.run(Self::rotate_domain)),
            api::RetireEpoch::NUMBER => with_root_keys(|| call.run(Self::retire_epoch)),
            api::AdoptSeal::NUMBER => with_root_keys(|| call.run(Self::adopt_seal)),
            api::CheckSeal::NUMBER => with_root_keys(|| call.run(Self::check_seal)),
            api::NewChallenge::NUMBER => call.run(Self::new_challenge),
            api::ChangeSlots::NUMBER => with_root_keys(|| call.run(Self::change_slots)),
            api::VerifyProof::NUMBER => with_root_keys(|| call.run(Self::verify_proof)),
            api::RecoverKeys::NUMBER => with_root_keys(|| call.run(Self::recover_keys)),
            api::OpenSlot::NUMBER => with_root_keys(|| call.run(Self::open_slot)),
            api::OfferShare::NUMBER => with_root_keys(|| call.run(Self::offer_share)),
            api::MarkSharesTested::NUMBER => with_root_keys(|| call.run(Self::mark_shares_tested)),
            api::GetStoreKeys::NUMBER => call.run(Self::get_store_keys),
            api::AdvanceAnchor::NUMBER => call.run(Self::advance_anchor),
            api::CheckAnchor::NUMBER => call.run(Self::check_anchor),
            api::AcceptAnchor::NUMBER => call.run(Self::accept_anchor),
            api::GenerateKey::NUMBER => {
                call.run(|engine, command| engine.generate_key(command, rsa))
            }
            api::SetState::NUMBER => call.run(Self::set_state),
            api::Rewrap::NUMBER => call.run(Self::rewrap),
            api::GetPublicKey::NUMBER => call.run(Self::get_public_key),
            api::Replicate::NUMBER => call.run(Self::replicate),
            api::GenerateWrappingKey::NUMBER => {
                call.run(|engine, command| engine.generate_wrapping_key(command, rsa))
            }
            api::ImportKey::NUMBER => call.run(Self::import_key),
            api::Encrypt::NUMBER => call.run(Self::encrypt),
            api::Decrypt::NUMBER => call.run(Self::decrypt),
            api::ReEncrypt::NUMBER => call.run(Self::re_encrypt),
            api::GenerateDataKey::NUMBER => call.run(Self::generate_data_key),
            api::GenerateDataKeyWithoutPlaintext::NUMBER => {
                call.run(Self::generate_data_key_without_plaintext)
            }
            api::GenerateRandom::NUMBER => call.run(Self::generate_random),
            api::GenerateSecret::NUMBER => call.run(Self::generate_secret),
            api::DeriveSigningKey::NUMBER => call.run(Self::derive_signing_key),
            api::GenerateDataKeyPair::NUMBER => {
                call.run(|engine, command| engine.generate_data_key_pair(command, rsa))
            }
            api::GenerateDataKeyPairWithoutPlaintext::NUMBER => call.run(|engine, command| {
                engine.generate_data_key_pair_without_plaintext(command, rsa)
            }),
            api::GenerateCodeSeed::NUMBER => call.run(Self::generate_code_seed),
            api::Sign::NUMBER => call.run(Self::sign),
            api::Verify::NUMBER => call.run(Self::verify),
            api::GenerateMac::NUMBER => call.run(Self::generate_mac),
            api::VerifyMac::NUMBER => call.run(Self::verify_mac),
            api::DeriveSharedSecret::NUMBER => call.run(Self::derive_shared_secret),
            api::Encapsulate::NUMBER => call.run(Self::encapsulate),
            api::Decapsulate::NUMBER => call.run(Self::decapsulate),
            api::SignCheckpoint::NUMBER => call.run(Self::sign_checkpoint),
            api::SignDigest::NUMBER => call.run(Self::sign_digest),
            api::VerifyCode::NUMBER => call.run(Self::verify_code),
            api::SynchronizeCodes::NUMBER => call.run(Self::synchronize_codes),
            api::VerifyLink::NUMBER => call.run(Self::verify_link),
            api::MultiplyPoint::NUMBER => call.run(Self::multiply_point),
            api::TransitMac::NUMBER => call.run(Self::transit_mac),
            api::DecryptTransit::NUMBER => call.run(Self::decrypt_transit),
            api::UseDataKey::NUMBER => call.run(Self::use_data_key),
            api::DigestDataKey::NUMBER => call.run(Self::digest_data_key),
            _ => Err(Code::UnknownCommand),
        }
    }
}

impl Answers for KeyEngine {
    fn handle(&self, request: &RequestFrame<'_>, out: &mut Vec<u8>) {
        self.handle(request, out);
    }

    fn handle_in_lane(&self, request: &RequestFrame<'_>, out: &mut Vec<u8>) -> InLane {
        self.handle_in_lane(request, out)
    }

    fn wants_spare(&self) -> bool {
        self.wants_spare()
    }

    fn make_spare(&self) {
        self.make_spare();
    }
}

/// The cost of a request, which decides the thread that runs it.
enum Cost {
    Quick,
    /// An RSA private-key operation or an ML-DSA signature.
    Milliseconds,
    RsaKeyPair(RsaKeySize),
    Slow,
}

impl Cost {
    /// Classifies `request`. A malformed body counts as quick, because it is rejected at once.
    fn of(request: &RequestFrame<'_>) -> Self {
        let spec = match request.command {
            api::Initialize::NUMBER
            | api::Unseal::NUMBER
            | api::ChangeSlots::NUMBER
            | api::VerifyProof::NUMBER
            | api::RecoverKeys::NUMBER
            | api::OpenSlot::NUMBER => return Self::Slow,
            api::ImportKey::NUMBER => return Self::of_import(request.body),
            api::Sign::NUMBER => return Self::of_signature(request.body),
            api::SignDigest::NUMBER => return Self::Milliseconds,
            api::Decrypt::NUMBER => {
                return wire::decode::<api::Decrypt<'_>>(request.body)
                    .map_or(Self::Quick, |command| Self::of_decryption(command.scheme));
            }
            api::ReEncrypt::NUMBER => {
                return wire::decode::<api::ReEncrypt<'_>>(request.body)
                    .map_or(Self::Quick, |command| {
                        Self::of_decryption(command.source_scheme)
                    });
            }
            api::GenerateKey::NUMBER => return Self::of_new_key(request.body),
            api::GenerateWrappingKey::NUMBER => {
                wire::decode::<api::GenerateWrappingKey<'_>>(request.body)
                    .map(|command| command.attributes.spec)
            }
            api::GenerateDataKeyPair::NUMBER => {
                wire::decode::<api::GenerateDataKeyPair<'_>>(request.body)
                    .map(|command| command.spec)
            }
            api::GenerateDataKeyPairWithoutPlaintext::NUMBER => {
                wire::decode::<api::GenerateDataKeyPairWithoutPlaintext<'_>>(request.body)
                    .map(|command| command.spec)
            }
            _ => return Self::Quick,
        };
        spec.map_or(Self::Quick, Self::of_spec)
    }

    fn of_spec(spec: Spec) -> Self {
        match Kind::of(spec) {
            Kind::Rsa(size) => Self::RsaKeyPair(size),
            _ => Self::Quick,
        }
    }

    /// Classifies `GenerateKey`. An RSA key that signs the audit log takes no spare key pair,
    /// because such keys are generated monthly, with no client waiting.
    fn of_new_key(body: &[u8]) -> Self {
        let Ok(command) = wire::decode::<api::GenerateKey<'_>>(body) else {
            return Self::Quick;
        };
        match (
            Self::of_spec(command.attributes.spec),
            command.attributes.usage,
        ) {
            (Self::RsaKeyPair(_), Usage::SignAudit) => Self::Slow,
            (cost, _) => cost,
        }
    }

    /// Importing an RSA key is slow, because its factors are tested for primality.
    fn of_import(body: &[u8]) -> Self {
        let Ok(command) = wire::decode::<api::ImportKey<'_>>(body) else {
            return Self::Quick;
        };
        let wrapping = TokenHeader::read(command.wrapping).map(|header| header.attributes.spec);
        match (Kind::of(command.attributes.spec), wrapping.map(Kind::of)) {
            (Kind::Rsa(_), _) => Self::Slow,
            (_, Ok(Kind::Rsa(_))) => Self::Milliseconds,
            _ => Self::Quick,
        }
    }

    /// Classifies `Sign` by its scheme alone, without unwrapping the key. A key that does not match
    /// the scheme is rejected on whichever thread runs the request.
    fn of_signature(body: &[u8]) -> Self {
        let scheme = wire::decode::<api::Sign<'_>>(body).map(|command| command.scheme);
        match scheme {
            Ok(
                SignatureScheme::RsaPkcs1Sha256
                | SignatureScheme::RsaPkcs1Sha384
                | SignatureScheme::RsaPkcs1Sha512
                | SignatureScheme::RsaPssSha256
                | SignatureScheme::RsaPssSha384
                | SignatureScheme::RsaPssSha512
                | SignatureScheme::MlDsa,
            ) => Self::Milliseconds,
            _ => Self::Quick,
        }
    }

    fn of_decryption(scheme: EncryptionScheme) -> Self {
        match scheme {
            EncryptionScheme::OaepSha1 | EncryptionScheme::OaepSha256 => Self::Milliseconds,
            EncryptionScheme::Symmetric | EncryptionScheme::Sm2 => Self::Quick,
        }
    }
}

/// One request on its way through [`KeyEngine::dispatch`].
struct Call<'c, 'r, 'o> {
    engine: &'c KeyEngine,
    request: &'c RequestFrame<'r>,
    out: &'o mut Vec<u8>,
}

impl<'r> Call<'_, 'r, '_> {
    fn run<C: Command<'r>>(
        self,
        carry_out: impl FnOnce(&KeyEngine, C) -> Outcome<C::Reply>,
    ) -> Outcome<()> {
        let command: C = wire::decode(self.request.body).map_err(|_| Code::Malformed)?;
        let reply = carry_out(self.engine, command)?;
        append_reply(self.out, self.request.id, Code::Success, |out| {
            reply.write(out)
        });
        Ok(())
    }
}

/// Helpers for the commands.
impl KeyEngine {
    fn control(&self) -> MutexGuard<'_, ControlState> {
        // A panic aborts the process, so the lock is never seen poisoned.
        self.control.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs `work` with the memory for Argon2id, and frees that afterwards.
    fn with_memory<T>(&self, work: impl FnOnce(&mut dyn WorkingMemory) -> T) -> T {
        let memory = self.working_memory.lock();
        let mut memory = memory.unwrap_or_else(PoisonError::into_inner);
        let result = work(&mut **memory);
        memory.give_back();
        result
    }

    fn opened(&self) -> Option<Arc<Opened>> {
        self.opened
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    /// Returns the unsealed domain, whether or not the store matches its anchor.
    fn unsealed(&self) -> Outcome<Arc<Opened>> {
        self.opened().ok_or(Code::Sealed)
    }

    /// Returns the unsealed domain, but only if the store matches its anchor.
    fn open(&self) -> Outcome<Arc<Opened>> {
        let opened = self.unsealed()?;
        if self.anchor.is_compared() {
            Ok(opened)
        } else {
            Err(Code::Unanchored)
        }
    }

    /// Activates `contents`, which must be the decrypted contents of `control.seal`.
    fn publish(&self, control: &mut ControlState, contents: Contents) {
        let Contents {
            domain,
            public_keys,
        } = contents;
        // Discard the shares that were collected for a test if the slots have changed, because
        // their slot may be gone. If another node has only marked a slot as tested, the public keys
        // are the same, and the shares stay.
        if control.public_keys != public_keys {
            control.shares_in_test.clear();
        }
        control
            .slot_keys
            .retain(|key| public_keys.contains(&key.public()));
        control.public_keys = public_keys;
        let opened = Opened {
            statement_signer: StatementSigner::new(&domain),
            domain,
            keys: KeyCache::new(self.key_cache_bytes),
        };
        *self.opened.write().unwrap_or_else(PoisonError::into_inner) = Some(Arc::new(opened));
    }

    /// Returns the unwrapped key of `token`, from the cache if exactly this token was opened
    /// before.
    fn key(&self, token: &[u8]) -> Outcome<Arc<Key>> {
        Self::key_under(&*self.open()?, token)
    }

    fn key_under(opened: &Opened, token: &[u8]) -> Outcome<Arc<Key>> {
        let header = TokenHeader::read(token).map_err(|_| Code::TokenRefused)?;
        if let Some(key) = opened.keys.get(&header.salt, token) {
            return Ok(key);
        }
        let (header, material) = token::unwrap(&opened.domain, token)?;
        let key = Arc::new(Key::load(&owned_by_caller(header.attributes)?, &material)?);
        opened.keys.insert(header.salt, token, &key);
        Ok(key)
    }

    fn new_key(
        &self,
        domain: &Domain,
        attributes: &Attributes<'_>,
        material: &Secret<Vec<u8>>,
    ) -> api::NewKey {
        let material = material.expose();
        api::NewKey {
            token: token::wrap(domain, attributes, material, &*self.random),
            material_id: material::material_id(attributes.spec, material, attributes.identity),
        }
    }

    fn usable_key(&self, token: &[u8], usage: Usage) -> Outcome<Arc<Key>> {
        let key = self.key(token)?;
        if key.state != State::Enabled {
            return Err(Code::KeyStateRefused);
        }
        if key.usage != usage {
            return Err(Code::UsageRefused);
        }
        Ok(key)
    }
}

impl ControlState {
    /// Adds `key` to `slot_keys`, unless it is there already, or its slot was removed from the seal
    /// while the slot was being opened.
    fn remember(&mut self, key: SlotKey) {
        let public = key.public();
        if self.public_keys.contains(&public) && !self.has_key(&public) {
            self.slot_keys.push(key);
        }
    }

    fn has_key(&self, public: &SlotPublicKey) -> bool {
        self.slot_keys.iter().any(|key| key.public() == *public)
    }

    fn propose(&mut self, pending: Pending, statement: Vec<u8>) -> api::PendingChange {
        let change = api::PendingChange {
            version: pending.seal.version(),
            seal: pending.seal.to_bytes(),
            statement,
        };
        self.pending = Some(pending);
        change
    }
}

fn owned_by_caller(attributes: Attributes<'_>) -> Outcome<Attributes<'_>> {
    if attributes.owner != SERVICE_SESSION {
        return Err(Code::NotOwner);
    }
    Ok(attributes)
}

#[cfg(test)]
mod tests;
