//! Tests of the seeds and one-time codes of MFA devices. The clock of these tests is frozen.

use strongroom_crypto::one_time_codes::OneTimeCodes;

use super::*;

/// The 30-second time step of the frozen clock.
const NOW: i64 = 1_795_348_800 / 30;

fn new_seed(engine: &KeyEngine) -> NewSecret {
    let attributes = attributes(Spec::CodeSeed, Usage::VerifyCode);
    call(engine, &GenerateCodeSeed { attributes }).unwrap()
}

fn step(ahead: i64) -> u64 {
    u64::try_from(NOW + ahead).unwrap()
}

/// Returns the code that the device shows `ahead` time steps from now.
fn shown(seed: &NewSecret, ahead: i64) -> Vec<u8> {
    let code = OneTimeCodes::new(seed.secret.expose()).at(step(ahead));
    code.expose().to_vec()
}

fn verify(
    engine: &KeyEngine,
    token: &[u8],
    code: &[u8],
    ahead: i64,
    last: u64,
) -> Result<u64, Code> {
    let command = VerifyCode {
        token,
        code,
        ahead,
        last,
    };
    call(engine, &command).map(|counted| counted.step)
}

#[test]
fn a_code_is_valid_in_its_time_step_and_the_adjacent_ones() {
    let (engine, _) = open_engine();
    let seed = new_seed(&engine);
    assert_eq!(seed.secret.expose().len(), CODE_SEED_LENGTH);
    for clock in -STEPS_AHEAD_MAX..=STEPS_AHEAD_MAX {
        for ahead in clock - 3..=clock + 3 {
            let found = verify(&engine, &seed.token, &shown(&seed, ahead), clock, 0);
            let expected = match (clock - 1..=clock + 1).contains(&ahead) {
                true => Ok(step(ahead)),
                false => Err(Code::OneTimeCodeRefused),
            };
            assert_eq!(found, expected, "{ahead} of a clock {clock} ahead");
        }
    }
    for clock in [
        -STEPS_AHEAD_MAX - 1,
        STEPS_AHEAD_MAX + 1,
        i64::MIN,
        i64::MAX,
    ] {
        let code = shown(&seed, 0);
        let found = verify(&engine, &seed.token, &code, clock, 0);
        assert_eq!(found, Err(Code::Malformed), "{clock}");
    }
}

#[test]
fn a_used_code_and_all_earlier_codes_are_refused() {
    let (engine, _) = open_engine();
    let seed = new_seed(&engine);
    for last in -3..=3 {
        for ahead in -1..=1 {
            let found = verify(&engine, &seed.token, &shown(&seed, ahead), 0, step(last));
            let refused = Err(Code::OneTimeCodeRefused);
            let expected = if ahead > last {
                Ok(step(ahead))
            } else {
                refused
            };
            assert_eq!(found, expected, "{ahead} after {last}");
        }
    }
}

#[test]
fn wrong_and_malformed_codes_are_refused() {
    let (engine, _) = open_engine();
    let (seed, other) = (new_seed(&engine), new_seed(&engine));
    let code = shown(&seed, 0);
    assert!(!seed.secret.matches(other.secret.expose()));
    let mut altered = code.clone();
    altered[5] = b'0' + (altered[5] - b'0' + 1) % 10;
    let long = [&code[..], b"0"].concat();
    for wrong in [
        &altered,
        &long,
        &code[..5],
        &code[1..],
        b"",
        &shown(&other, 0),
    ] {
        let found = verify(&engine, &seed.token, wrong, 0, 0);
        assert_eq!(found, Err(Code::OneTimeCodeRefused), "{wrong:?}");
    }
}

#[test]
fn two_consecutive_codes_determine_the_drift_of_a_clock() {
    let (engine, _) = open_engine();
    let seed = new_seed(&engine);
    let synchronize = |first: i64, second: i64, last: u64| {
        let command = SynchronizeCodes {
            token: &seed.token,
            first: &shown(&seed, first),
            second: &shown(&seed, second),
            last,
        };
        call(&engine, &command).map(|found| (found.step, found.ahead))
    };
    let refused = Err(Code::OneTimeCodeRefused);
    for ahead in -STEPS_AHEAD_MAX - 2..=STEPS_AHEAD_MAX + 2 {
        let found = synchronize(ahead - 1, ahead, 0);
        let expected = match ahead.abs() {
            0..=1 => Ok((step(ahead), 0)),
            2..=STEPS_AHEAD_MAX => Ok((step(ahead), ahead)),
            _ => refused,
        };
        assert_eq!(found, expected, "{ahead}");
    }
    assert_eq!(synchronize(0, 0, 0), refused, "the same twice");
    assert_eq!(synchronize(1, 0, 0), refused, "in another order");
    assert_eq!(synchronize(-2, 0, 0), refused, "one left out");
    assert_eq!(synchronize(-1, 0, step(0)), refused, "it counted before");
    assert_eq!(synchronize(-1, 0, step(-1)), Ok((step(0), 0)));
}

#[test]
fn only_the_command_for_seeds_generates_a_seed() {
    let (engine, _) = open_engine();
    let seed = attributes(Spec::CodeSeed, Usage::VerifyCode);
    let key = GenerateKey {
        attributes: seed.clone(),
    };
    assert_eq!(call(&engine, &key).err(), Some(Code::UsageRefused));
    let secret = GenerateSecret {
        attributes: seed.clone(),
    };
    assert_eq!(call(&engine, &secret).err(), Some(Code::UsageRefused));
    for (attributes, expected) in [
        (
            Attributes {
                origin: Origin::Imported,
                ..seed.clone()
            },
            Code::Malformed,
        ),
        (
            attributes(Spec::SigningSecret, Usage::DeriveSigningKey),
            Code::UsageRefused,
        ),
        (
            attributes(Spec::Hmac256, Usage::VerifyCode),
            Code::UsageRefused,
        ),
    ] {
        let refused = call(&engine, &GenerateCodeSeed { attributes }).err();
        assert_eq!(refused, Some(expected));
    }
}

#[test]
fn a_seed_stays_valid_after_a_restart_and_rewrapping() {
    let (engine, seal) = open_engine();
    let seed = new_seed(&engine);
    let later = reopened(&seal);
    let again = call(&later, &Rewrap { token: &seed.token }).unwrap().token;
    assert_ne!(again, seed.token);
    assert_eq!(verify(&later, &again, &shown(&seed, 0), 0, 0), Ok(step(0)));
}
