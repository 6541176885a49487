//! Time-based one-time codes for MFA devices. A seed is revealed only when it is generated, and
//! codes are verified against this process's own clock. The service stores the last accepted time
//! step, because this process has no disk.

use std::ops::RangeInclusive;

use strongroom_crypto::one_time_codes::{OneTimeCodes, STEP_SECONDS};
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command as api;
use strongroom_key_protocol::key::Usage;

use super::signing_secret::of_new_secret;
use crate::engine::key::{Form, Key};
use crate::engine::{KeyEngine, Outcome, material, token};

/// The allowance for clock skew and typing delay, in time steps (RFC 6238 §5.2).
const TOLERANCE: i64 = 1;

impl KeyEngine {
    pub(in crate::engine) fn generate_code_seed(
        &self,
        command: api::GenerateCodeSeed<'_>,
    ) -> Outcome<api::NewSecret> {
        let opened = self.open()?;
        let attributes = of_new_secret(command.attributes, Usage::VerifyCode)?;
        let secret = material::random_bytes(&*self.random, api::CODE_SEED_LENGTH);
        Ok(api::NewSecret {
            token: token::wrap(&opened.domain, &attributes, secret.expose(), &*self.random),
            secret,
        })
    }

    pub(in crate::engine) fn verify_code(
        &self,
        command: api::VerifyCode<'_>,
    ) -> Outcome<api::CountedCode> {
        let key = self.usable_key(command.token, Usage::VerifyCode)?;
        let codes = codes(&key)?;
        // The service supplies the device's clock drift. It is limited, because a compromised
        // service could otherwise brute-force the codes of another day.
        if !(-api::STEPS_AHEAD_MAX..=api::STEPS_AHEAD_MAX).contains(&command.ahead) {
            return Err(Code::Malformed);
        }
        let now = self.step().saturating_add(command.ahead);
        let shown = |step| codes.at(step).matches(command.code);
        let step = latest(around(now, TOLERANCE), command.last, shown)?;
        Ok(api::CountedCode { step })
    }

    pub(in crate::engine) fn synchronize_codes(
        &self,
        command: api::SynchronizeCodes<'_>,
    ) -> Outcome<api::SynchronizedCodes> {
        let key = self.usable_key(command.token, Usage::VerifyCode)?;
        let codes = codes(&key)?;
        let now = self.step();
        let shown = |step: u64| {
            let first = codes.at(step.wrapping_sub(1)).matches(command.first);
            let second = codes.at(step).matches(command.second);
            first && second
        };
        let step = latest(around(now, api::STEPS_AHEAD_MAX), command.last, shown)?;
        let ahead = i64::try_from(step).map_or(0, |step| step.saturating_sub(now));
        Ok(api::SynchronizedCodes {
            step,
            // An offset within the tolerance may be typing delay, so it is not recorded as drift.
            ahead: if ahead.abs() <= TOLERANCE { 0 } else { ahead },
        })
    }

    fn step(&self) -> i64 {
        self.clock.now().seconds().div_euclid(STEP_SECONDS)
    }
}

fn codes(key: &Key) -> Outcome<&OneTimeCodes> {
    match &key.form {
        Form::Codes(codes) => Ok(codes),
        _ => Err(Code::UsageRefused),
    }
}

fn around(step: i64, tolerance: i64) -> RangeInclusive<i64> {
    step.saturating_sub(tolerance)..=step.saturating_add(tolerance)
}

/// Returns the latest time step in `steps` whose code matches, according to `is_shown`. The step
/// must be later than `last`, the last accepted step. Every step is checked, so that timing does
/// not reveal which one matched.
fn latest(steps: RangeInclusive<i64>, last: u64, is_shown: impl Fn(u64) -> bool) -> Outcome<u64> {
    let mut found = None;
    for step in steps.filter_map(|step| u64::try_from(step).ok()) {
        if is_shown(step) && step > last {
            found = Some(step);
        }
    }
    found.ok_or(Code::OneTimeCodeRefused)
}
