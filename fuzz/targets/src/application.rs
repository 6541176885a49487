//! A crypto user sends an HSM any commands: each gets one answer of its own form, and no key that must stay leaves in one. The
//! HSM runs on threads of this process and keeps nothing of an input, as its disk is full. An input is a list of commands: a
//! number, a length of two bytes, a body. `@@key@@` and a digit in a body stand for the handle of that key.

#[allow(dead_code, reason = "the tests of the HSM need more of it")]
#[path = "../../../crates/keys/hsm/tests/it/harness.rs"]
mod harness;

use std::marker::PhantomData;
use std::sync::atomic::Ordering;
use std::sync::{LazyLock, Mutex, PoisonError};

use strongroom_hsm_client::{ClientError, Hsm};
use strongroom_key_protocol::application::{self as api, Command};
use strongroom_key_protocol::attribute::{self as cka, Attributes, class, key_type};
use strongroom_key_protocol::mechanism::{self as ckm, Parameter};
use strongroom_key_protocol::wire::{Field, Malformed, Reader, encode};

use self::harness::{Harness, Template};

const COMMANDS_MAX: usize = 8;
/// What stands for the handle of a key, with a digit after it.
pub(crate) const MARK: &[u8; 7] = b"@@key@@";
/// The key that stays in the HSM.
const STAYS: &[u8; 32] = b"this key never leaves, come what";
const P256: &[u8] = &[6, 8, 0x2a, 0x86, 0x48, 0xce, 0x3d, 3, 1, 7];

/// An HSM that has a user, and one key of each kind.
struct Known {
    harness: Harness,
    keys: Vec<u64>,
    /// Held by an input: the disk is one for all.
    turn: Mutex<()>,
}

static KNOWN: LazyLock<Known> = LazyLock::new(|| {
    let is_known = |number: &u8| SENT.contains(number) || SLOW.contains(number);
    assert!(api::TABLE.iter().all(|(number, _)| is_known(number)));
    let harness = Harness::with_users();
    let hsm = harness.application("alice");
    let mut keys = vec![make_what_stays(&hsm)];
    let lasting = || Template::new().flag(cka::TOKEN, true);
    let open = lasting()
        .flag(cka::EXTRACTABLE, true)
        .flag(cka::SENSITIVE, false);
    keys.push(harness::generate_aes(&hsm, open).handle);
    let curve = lasting().bytes(cka::EC_PARAMS, P256);
    let set = || lasting().number(cka::PARAMETER_SET, 1);
    let rsa = lasting().number(cka::MODULUS_BITS, 2048);
    for (mechanism, public) in [
        (ckm::EC_KEY_PAIR_GEN, curve),
        (ckm::ML_KEM_KEY_PAIR_GEN, set()),
        (ckm::RSA_PKCS_KEY_PAIR_GEN, rsa),
    ] {
        let (public, private) = (public.encode(), lasting().encode());
        let pair = hsm.call(&api::GenerateKeyPair {
            mechanism,
            parameter: Parameter::None,
            public: Attributes::from_encoded(&public),
            private: Attributes::from_encoded(&private),
        });
        let pair = pair.unwrap();
        keys.extend([pair.private.handle, pair.public.handle]);
    }
    Known {
        harness,
        keys,
        turn: Mutex::default(),
    }
});

fn make_what_stays(hsm: &Hsm) -> u64 {
    let template = Template::new()
        .number(cka::CLASS, class::SECRET_KEY)
        .number(cka::KEY_TYPE, key_type::AES)
        .flag(cka::TOKEN, true)
        .flag(cka::SENSITIVE, true)
        .flag(cka::EXTRACTABLE, false)
        .bytes(cka::VALUE, STAYS)
        .encode();
    let template = Attributes::from_encoded(&template);
    hsm.call(&api::CreateObject { template }).unwrap().handle
}

/// A command of which only the number is right for sure.
struct Raw<'a, C> {
    body: &'a [u8],
    command: PhantomData<C>,
}

impl<'a, C> Field<'a> for Raw<'a, C> {
    fn read(_: &mut Reader<'a>) -> Result<Self, Malformed> {
        Err(Malformed)
    }

    fn write(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self.body);
    }
}

impl<'a, C: Command<'a>> Command<'a> for Raw<'a, C> {
    const NUMBER: u8 = C::NUMBER;
    type Reply = C::Reply;
}

/// Declares what is sent, and `send`.
macro_rules! commands {
    ($($name:ident)*) => {
        const SENT: &[u8] = &[$(api::$name::NUMBER),*];

        fn send(hsm: &Hsm, number: u8, body: &[u8]) {
            match number {
                $(api::$name::NUMBER => check::<api::$name>(hsm, body),)*
                _ => {}
            }
        }
    };
}

commands! {
    Logout DeleteUser VerifyMfa SetMfaKey SetQuorumValue SetLockoutPolicy Zeroize CreateObject CopyObject DestroyObject
    SetAttributes GenerateKey GenerateKeyPair UnwrapKey DeriveKey EncapsulateKey DecapsulateKey ShareKey UnshareKey SetTrusted
    InitOperation UpdateOperation FinishOperation CancelOperation NewChallenge NewToken ApproveToken DeleteTokens Greet ListUsers FindObjects GetObject RevealKey
    GenerateRandom ListTokens GetPolicies GetAccess ListKeys Encrypt Decrypt Sign Verify WrapKey SetTokenSeconds AddTrustAnchor
    RemoveTrustAnchor SetMtlsEnforcement ExportKeyReplica ExportKeyReplicaTo ImportKeyReplica ExportUserReplica ImportUserReplica ClearToken SetTokenLabel ListTrustAnchors GetTokenState
    ExposesWrappedKeys GuardLogin CountLogins FindOwned GetMode GetInheritedLabel UnlockUser NewRequest SubmitRequest
}

/// What compares or sets passwords takes long, and is tried by other tests.
const SLOW: &[u8] = &[
    api::Activate::NUMBER,
    api::Login::NUMBER,
    api::Reauthenticate::NUMBER,
    api::CreateUser::NUMBER,
    api::ChangePassword::NUMBER,
];

pub(crate) fn run(data: &[u8]) {
    let known = &*KNOWN;
    let _turn = known.turn.lock().unwrap_or_else(PoisonError::into_inner);
    // Who logs in is counted before the password is compared, which takes a disk.
    known.harness.is_writable.store(true, Ordering::Relaxed);
    let hsm = known.harness.application("alice");
    known.harness.is_writable.store(false, Ordering::Relaxed);
    let mut rest = data;
    for _ in 0..COMMANDS_MAX {
        let Some(([number, high, low], after)) = rest.split_first_chunk::<3>() else {
            break;
        };
        let length = usize::from(u16::from_be_bytes([*high, *low])).min(after.len());
        let (body, after) = after.split_at(length);
        rest = after;
        if !makes_rsa(*number, body) {
            send(&hsm, *number, &filled(body, &known.keys));
        }
    }
}

/// Making RSA keys takes seconds.
fn makes_rsa(number: u8, body: &[u8]) -> bool {
    number == api::GenerateKeyPair::NUMBER
        && body.starts_with(&ckm::RSA_PKCS_KEY_PAIR_GEN.to_be_bytes())
}

fn check<'a, C: Command<'a>>(hsm: &Hsm, body: &'a [u8]) {
    let command = Raw::<C> {
        body,
        command: PhantomData,
    };
    match hsm.call(&command) {
        Ok(reply) => {
            let stderr = encode(&reply);
            let is_told = stderr.windows(STAYS.len()).any(|part| part == STAYS);
            assert!(!is_told, "a key left that must stay");
        }
        Err(ClientError::Refused(_)) => {}
        Err(failure) => panic!("command {}: {failure}", C::NUMBER),
    }
}

/// The body with handles in their places.
fn filled(body: &[u8], keys: &[u64]) -> Vec<u8> {
    let mut out = body.to_vec();
    for place in 0..out.len().saturating_sub(MARK.len()) {
        let Some((digit, mark)) = out[place..][..8].split_last() else {
            break;
        };
        let key = digit.checked_sub(b'0').map(usize::from);
        if let (true, Some(key)) = (mark == MARK, key.and_then(|key| keys.get(key))) {
            out[place..][..8].copy_from_slice(&key.to_be_bytes());
        }
    }
    out
}
