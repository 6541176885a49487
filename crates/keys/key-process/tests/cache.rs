//! Tests the cache of unwrapped keys inside an arena, as a key process has it. The cache only estimates each key's
//! memory, and an exhausted arena ends the process. So this test fills the cache with every kind of key, and checks how
//! much of the arena stays free. It is a separate test program, because it needs its own global allocator.
#![allow(clippy::unwrap_used, reason = "helpers of tests fail as tests do")]

use std::iter;
use std::sync::Arc;

use strongroom_base::env::{SystemClock, SystemRandom};
use strongroom_crypto::exchange::{Recipient, seal_to};
use strongroom_key_process::arena::{self, Arena, Heap, Source};
use strongroom_key_process::engine::{KeyEngine, NoMemory, Setup};
use strongroom_key_protocol::command::{
    Command, Confirm, Encapsulate, Encrypt, GenerateKey, GenerateMac, GetStatus, Initialize,
    PURPOSE_UNSEAL, Rewrap, Sign,
};
use strongroom_key_protocol::frame::{ReplyFrame, RequestFrame};
use strongroom_key_protocol::key::{Attributes, Origin, Spec, State, Usage};
use strongroom_key_protocol::scheme::{EncryptionScheme, SignatureInput, SignatureScheme};
use strongroom_key_protocol::status::SealKind;
use strongroom_key_protocol::wire::{decode, encode};

#[global_allocator]
static HEAP: Heap = Heap::new();

const PAGE_BYTES: usize = 4096;
const MIB: usize = 1 << 20;
const CACHE_BYTES: usize = 3 * MIB;
/// Sized as in a key process: the cache gets three quarters of the memory for keys, and 3 MiB are for everything else.
const ARENA_BYTES: usize = CACHE_BYTES / 3 * 4 + 3 * MIB;

fn call<'a, C: Command<'a>>(engine: &KeyEngine, command: &C) -> C::Reply {
    let request = RequestFrame {
        id: 7,
        session: 0,
        command: C::NUMBER,
        body: &encode(command),
    };
    let mut out = Vec::new();
    engine.handle(&request, &mut out);
    let reply: ReplyFrame<'_> = decode(&out).unwrap();
    decode(reply.body).unwrap()
}

fn open_engine() -> KeyEngine {
    let engine = KeyEngine::new(Setup {
        random: Arc::new(SystemRandom),
        clock: Arc::new(SystemClock),
        working_memory: Box::new(NoMemory),
        key_cache_bytes: CACHE_BYTES,
        protections: Box::new(Vec::new),
        self_tests_passed: Some(1),
    });
    let status = call(&engine, &GetStatus {});
    let secret = seal_to(&status.exchange_key, PURPOSE_UNSEAL, &[9; 32]).unwrap();
    let initialize = Initialize {
        kind: SealKind::KeyFile,
        threshold: 0,
        shares: 0,
        secret: &secret,
        recipient: Recipient::generate().public(),
    };
    let version = call(&engine, &initialize).version;
    call(&engine, &Confirm { version });
    engine
}

/// Uses a key according to its usage, so that the crypto library allocates all the state that it keeps with a key.
fn use_key(engine: &KeyEngine, (spec, usage): (Spec, Usage), token: &[u8]) {
    match usage {
        Usage::EncryptDecrypt => {
            let (scheme, context, plaintext) = (EncryptionScheme::Symmetric, &[], &[1]);
            let encrypt = Encrypt {
                token,
                scheme,
                context,
                plaintext,
            };
            drop(call(engine, &encrypt));
        }
        Usage::GenerateVerifyMac => drop(call(
            engine,
            &GenerateMac {
                token,
                message: &[1],
            },
        )),
        Usage::EncapsulateDecapsulate => drop(call(engine, &Encapsulate { token })),
        _ => {
            let scheme = match spec {
                Spec::Rsa2048 => SignatureScheme::RsaPssSha256,
                Spec::EccP256 => SignatureScheme::EcdsaSha256,
                Spec::EccP521 => SignatureScheme::EcdsaSha512,
                Spec::Ed25519 => SignatureScheme::Ed25519,
                Spec::Sm2 => SignatureScheme::Sm2,
                _ => SignatureScheme::MlDsa,
            };
            let (input, message) = (SignatureInput::Message, &[1]);
            drop(call(
                engine,
                &Sign {
                    token,
                    scheme,
                    input,
                    message,
                },
            ));
        }
    }
}

/// Returns how many MiB of the arena are still free, by allocating pages until that fails.
fn free_mib() -> usize {
    let mut pages: Vec<Vec<u8>> = Vec::with_capacity(ARENA_BYTES / PAGE_BYTES);
    let one_more = || {
        let mut page = Vec::new();
        page.try_reserve_exact(PAGE_BYTES).ok().map(|()| page)
    };
    pages.extend(iter::from_fn(one_more));
    pages.len() * PAGE_BYTES / MIB
}

#[test]
fn keys_of_every_kind_fit_the_arena_and_use_it() {
    let arena = Arena::create(ARENA_BYTES, &Source::Anonymous).unwrap();
    HEAP.enter_arena(arena).unwrap();
    arena::shelter_crypto_library().unwrap();
    let engine = open_engine();
    for (spec, usage, opened) in [
        (Spec::Symmetric, Usage::EncryptDecrypt, 4_000),
        (Spec::Hmac512, Usage::GenerateVerifyMac, 2_300),
        (Spec::EccP256, Usage::SignVerify, 3_300),
        (Spec::EccP521, Usage::SignVerify, 2_800),
        (Spec::Ed25519, Usage::SignVerify, 3_300),
        (Spec::Sm2, Usage::SignVerify, 3_300),
        (Spec::Rsa2048, Usage::SignVerify, 450),
        (Spec::MlDsa87, Usage::SignVerify, 300),
        (Spec::MlKem1024, Usage::EncapsulateDecapsulate, 500),
    ] {
        let attributes = Attributes {
            identity: b"000000000000/us-east-1/mrk-0123456789abcdef0123456789abcdef",
            placement: b"us-east-1",
            owner: 0,
            spec,
            usage,
            origin: Origin::Generated,
            state: State::Enabled,
            version: 1,
            wrapping: None,
        };
        let token = call(&engine, &GenerateKey { attributes }).token;
        for _ in 0..opened {
            // Rewrapping gives a new token (encrypted form), which the cache treats as another key.
            let token = call(&engine, &Rewrap { token: &token }).token;
            use_key(&engine, (spec, usage), &token);
        }
        let free = free_mib();
        println!("{spec:?}: {free} MiB free of {}", ARENA_BYTES / MIB);
        assert!((2..=4).contains(&free), "{spec:?}: {free} MiB");
    }
}
