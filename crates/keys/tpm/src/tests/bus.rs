//! What an observer or a faulty TPM can achieve on the bus.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::TestRunner;
use strongroom_base::{Clock, Env, Instant, UnixMillis, hex};

use super::formats::seeded;
use super::proxy::{Request, exchange, intercept, refusal};
use super::swtpm::Swtpm;
use super::{AUTH_VALUE, PIN, SECRET, seal, unseal};
use crate::Error;
use crate::connection::{CALL_TIME_MAX, RESENDS_MAX};
use crate::object::POLICY_RESTARTS_MAX;
use crate::wire::{Command, HEADER_BYTES};

#[test]
fn a_recording_contains_neither_the_secret_nor_the_pin() {
    let Some(tpm) = Swtpm::start() else { return };
    for pin in [None, Some(PIN)] {
        let mut recording = Vec::<u8>::new();
        let record = |mut request: Request<'_>| {
            // Without a salt, the recording would yield the session key.
            if request.is(Command::StartAuthSession) {
                assert_eq!(request.bytes[HEADER_BYTES], 0x80);
            }
            let response = request.forward();
            recording.extend(request.bytes.iter().chain(&response));
            Some(response)
        };
        // This unseals too.
        let sealed = intercept(&tpm, record, |device| seal(device, "7", pin)).unwrap();
        let shows = |bytes: &[u8]| {
            let mut pieces = bytes.windows(8);
            pieces.any(|piece| recording.windows(8).any(|seen| seen == piece))
        };
        assert!(shows(&sealed.private));
        for hidden in [&SECRET, PIN.as_bytes(), &hex::decode(AUTH_VALUE).unwrap()] {
            assert!(!shows(hidden));
        }
    }
}

#[test]
fn a_substituted_storage_key_is_refused_although_the_right_name_is_reported() {
    let (Some(tpm), Some(other)) = (Swtpm::start(), Swtpm::start()) else {
        return;
    };
    let sealed = seal(&tpm.socket, "none", Some(PIN)).unwrap();
    let other_name = seal(&other.socket, "none", None).unwrap().storage_key;
    let impersonate = |mut request: Request<'_>| {
        let mut response = request.forward();
        if !request.is(Command::FlushContext) {
            assert!(request.is(Command::CreatePrimary));
            let at = response.windows(34).position(|name| name == other_name);
            response[at.unwrap()..][..34].copy_from_slice(&sealed.storage_key);
        }
        Some(response)
    };
    let outcome = intercept(&other, impersonate, |device| {
        unseal(device, &sealed, Some(PIN))
    });
    assert_fails!(outcome, Error::OtherTpm);
}

#[test]
fn every_byte_of_the_unsealed_response_is_authenticated() {
    let Some(tpm) = Swtpm::start() else { return };
    let sealed = seal(&tpm.socket, "none", None).unwrap();
    // The parameters' size, the secret, the nonce, the attributes and the HMAC.
    let length = HEADER_BYTES + 4 + 34 + 34 + 1 + 34;
    for position in HEADER_BYTES..length {
        let alter = |mut request: Request<'_>| {
            let mut response = request.forward();
            if request.is(Command::Unseal) {
                assert_eq!(response.len(), length);
                response[position] ^= 1;
            }
            Some(response)
        };
        let outcome = intercept(&tpm, alter, |device| unseal(device, &sealed, None));
        assert_fails!(outcome, Error::Unauthentic | Error::InvalidResponse);
    }
    assert_eq!(tpm.handles(), "");
}

#[test]
fn a_replayed_response_is_refused() {
    let Some(tpm) = Swtpm::start() else { return };
    for command in [Command::Create, Command::Unseal] {
        let mut first = None;
        let mut replay = |mut request: Request<'_>| {
            let response = request.forward();
            if request.is(command) {
                return Some(first.get_or_insert(response).clone());
            }
            Some(response)
        };
        intercept(&tpm, &mut replay, |device| seal(device, "none", None)).unwrap();
        let outcome = intercept(&tpm, &mut replay, |device| seal(device, "none", None));
        assert_fails!(outcome, Error::Unauthentic);
    }
    assert_eq!(tpm.handles(), "");
}

#[test]
fn a_forged_pcr_value_fails_the_trial_unseal() {
    let Some(tpm) = Swtpm::start() else { return };
    let forge = |mut request: Request<'_>| {
        let mut response = request.forward();
        if request.is(Command::PcrRead) {
            *response.last_mut().unwrap() ^= 1;
        }
        Some(response)
    };
    let outcome = intercept(&tpm, forge, |device| seal(device, "7", None));
    assert_fails!(outcome, Error::PcrsChanged);
}

#[test]
fn damaged_responses_cause_no_panic_and_no_unusable_object() {
    let Some(tpm) = Swtpm::start() else { return };
    // Sealing with one PCR takes nine commands before it flushes.
    let damage = (0..9, any::<Index>(), proptest::option::of(1..=u8::MAX));
    let check = |(target, position, mask): (i32, Index, Option<u8>)| {
        let mut step = -1;
        let damage = |mut request: Request<'_>| {
            let mut response = request.forward();
            step += 1;
            if step == target {
                // A larger size would only make the client wait for its deadline.
                let position = 6 + position.index(response.len() - 6);
                match mask {
                    Some(mask) => response[position] ^= mask,
                    None => response.truncate(position.max(HEADER_BYTES)),
                }
                let size = u32::try_from(response.len()).unwrap();
                response[2..6].copy_from_slice(&size.to_be_bytes());
            }
            Some(response)
        };
        if let Ok(sealed) = intercept(&tpm, damage, |device| seal(device, "7", None)) {
            unseal(&tpm.socket, &sealed, None).unwrap();
        }
        Ok(())
    };
    TestRunner::new(seeded(128)).run(&damage, check).unwrap();
}

#[test]
fn garbage_is_an_error() {
    let Some(tpm) = Swtpm::start() else { return };
    for garbage in [
        &b"HTTP/1.1 400 Bad Request\r\n\r\n"[..],
        &[0; 10],
        &[0x80, 1, 0, 0, 0x10, 1, 0, 0, 0, 0],
        &[0x80, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0xff],
        &[0x12, 0x34, 0, 0, 0, 10, 0, 0, 0, 0],
        &refusal(0),
    ] {
        let answer = |_: Request<'_>| Some(garbage.to_vec());
        let outcome = intercept(&tpm, answer, |device| seal(device, "none", None));
        assert_fails!(outcome, Error::InvalidResponse);
    }
}

#[test]
fn a_refusal_at_any_step_leaks_no_handle() {
    let Some(tpm) = Swtpm::start() else { return };
    for target in 1..=9 {
        let mut step = 0;
        let refuse = |mut request: Request<'_>| {
            step += 1;
            Some(if step == target {
                refusal(0x923)
            } else {
                request.forward()
            })
        };
        let outcome = intercept(&tpm, refuse, |device| seal(device, "7", Some(PIN)));
        assert_fails!(outcome, Error::Refused { code: 0x923, .. });
        assert_eq!(tpm.handles(), "");
    }
    assert!(tpm.run("tpm2_rc_decode 0x923").contains("NV"));
}

#[test]
fn connections_that_break_at_any_step_do_not_block_the_tpm() {
    let Some(tpm) = Swtpm::start() else { return };
    let sealed = seal(&tpm.socket, "7", None).unwrap();
    for last in [
        Command::CreatePrimary,
        Command::StartAuthSession,
        Command::Create,
        Command::Load,
        Command::Unseal,
    ] {
        // Enough to fill the TPM, which has room for three objects and three sessions.
        for _ in 0..3 {
            let hang_up = |mut request: Request<'_>| {
                let response = request.forward();
                let has_run = request.is(last) && response[6..HEADER_BYTES] == [0; 4];
                (!has_run).then_some(response)
            };
            let outcome = intercept(&tpm, hang_up, |device| seal(device, "7", None));
            assert_fails!(outcome, Error::Closed);
        }
        assert_ne!(tpm.handles(), "");
        unseal(&tpm.socket, &sealed, None).unwrap();
    }
}

#[test]
fn postponed_commands_are_resent_a_limited_number_of_times() {
    let Some(tpm) = Swtpm::start() else { return };
    // TPM_RC_RETRY, TPM_RC_YIELDED and TPM_RC_TESTING before every command.
    let mut codes = [Some(0x922), Some(0x908), Some(0x90a), None]
        .into_iter()
        .cycle();
    let postpone =
        |mut request: Request<'_>| Some(codes.next()?.map_or_else(|| request.forward(), refusal));
    intercept(&tpm, postpone, |device| seal(device, "7", Some(PIN))).unwrap();
    assert_eq!((tpm.lockout_counter(), tpm.handles().as_str()), (0, ""));

    let mut sent = 0;
    let postpone = |_: Request<'_>| {
        sent += 1;
        Some(refusal(0x922))
    };
    let outcome = intercept(&tpm, postpone, |device| seal(device, "none", None));
    assert_fails!(outcome, Error::Busy);
    assert_eq!(sent, 1 + RESENDS_MAX);
}

#[test]
fn the_policy_restarts_when_another_pcr_is_extended_meanwhile() {
    let Some(tpm) = Swtpm::start() else { return };
    let sealed = seal(&tpm.socket, "7", Some(PIN)).unwrap();
    // TPM2_PCR_Extend of PCR 10, with an empty password.
    let header = "800200000041000001820000000a0000000940000009000000000000000001000b";
    let extend = [hex::decode(header).unwrap(), vec![1; 32]].concat();
    let unseal_despite = |extensions: usize, pin| {
        let mut extensions = 0..extensions;
        let interfere = |mut request: Request<'_>| {
            if request.is(Command::Unseal) && extensions.next().is_some() {
                assert_eq!(exchange(request.tpm, &extend)[6..HEADER_BYTES], [0; 4]);
            }
            Some(request.forward())
        };
        intercept(&tpm, interfere, |device| unseal(device, &sealed, Some(pin)))
    };
    unseal_despite(POLICY_RESTARTS_MAX, PIN).unwrap();
    assert_fails!(unseal_despite(usize::MAX, PIN), Error::PcrsUnstable);
    assert_fails!(unseal_despite(2, "wrong"), Error::WrongPin);
    assert_eq!((tpm.lockout_counter(), tpm.handles().as_str()), (1, ""));
}

/// Stands still until it jumps to a millisecond before the deadline.
#[derive(Default)]
struct JumpingClock(AtomicBool);

impl Clock for JumpingClock {
    fn now(&self) -> UnixMillis {
        UnixMillis(0)
    }

    fn monotonic(&self) -> Instant {
        let late = CALL_TIME_MAX - Duration::from_millis(1);
        Instant(late * u32::from(self.0.load(Ordering::SeqCst)))
    }
}

#[test]
fn a_silent_tpm_times_out() {
    let Some(tpm) = Swtpm::start() else { return };
    let sealed = seal(&tpm.socket, "none", None).unwrap();
    let clock = Arc::new(JumpingClock::default());
    let env = Env {
        clock: clock.clone(),
        ..Env::system()
    };
    let (finished, hang) = std::sync::mpsc::channel::<()>();
    let answer_once = move |mut request: Request<'_>| {
        if clock.0.swap(true, Ordering::SeqCst) {
            hang.recv().ok()?;
        }
        Some(request.forward())
    };
    let outcome = intercept(&tpm, answer_once, |device| {
        let outcome = crate::unseal(device, &env, &sealed, None);
        drop(finished);
        outcome
    });
    assert_fails!(outcome, Error::TimedOut);
}
