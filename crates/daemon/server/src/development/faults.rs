//! Fault injection. Rules select the calls that fail or are delayed. They apply only after a call's
//! caller and keys are known and it is authorized, so a fault reveals no more than the call would.

mod rule;

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use strongroom_base::Env;
use strongroom_core::failure::Failure;
use strongroom_core::request::Running;
use strongroom_core::unsealed::FaultSubject;
use strongroom_core::usage::quotas::Quotas;
use strongroom_crypto::digest::sha256;

use super::consistency::{self, Consistency};
use super::{ControlRequest, invalid};
use crate::services::quotas;

use rule::Rule;

const RULES_MAX: usize = 100;

/// The fault configuration, as TOML in a file or JSON for the control.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Written {
    /// The seed for random decisions, which makes them reproducible. The default is random.
    #[serde(default)]
    seed: Option<u32>,
    /// The rules, in the order in which they apply.
    #[serde(default)]
    fault: Vec<rule::Written>,
    /// The quotas of this server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    quotas: Option<quotas::Written>,
    /// The delays of eventual consistency.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    consistency: Option<consistency::Written>,
}

/// A validated fault configuration, with the counters of its rules.
pub(crate) struct Faults {
    written: Written,
    seed: u32,
    rules: Vec<Rule>,
    /// The quotas in force.
    pub quotas: Option<Arc<Quotas>>,
    pub(super) consistency: Consistency,
}

impl Faults {
    /// Validates `written`. The error describes the problem.
    pub(super) fn new(env: &Env, written: &Written) -> Result<Self, String> {
        if written.fault.len() > RULES_MAX {
            return Err(format!("there are more than {RULES_MAX} rules"));
        }
        let rules = written.fault.iter().zip(1..).map(|(rule, number)| {
            let rule = Rule::new(rule);
            rule.map_err(|reason| format!("fault {number}: {reason}"))
        });
        let quotas = written.quotas.as_ref();
        let quotas = quotas.map(quotas::Written::validate).transpose()?;
        let drawn = || u32::from_le_bytes(env.random_bytes());
        Ok(Self {
            seed: written.seed.unwrap_or_else(drawn),
            rules: rules.collect::<Result<_, _>>()?,
            quotas: quotas.map(Arc::new),
            consistency: Consistency::new(&written.consistency.clone().unwrap_or_default())?,
            written: written.clone(),
        })
    }

    pub(crate) fn has_rules(&self) -> bool {
        !self.rules.is_empty()
    }

    /// Applies the matching rules to `call`, in order. Returns the error of the first rule that
    /// fails it.
    pub(crate) async fn inject_faults(&self, call: &FaultSubject<'_>) -> Result<(), Failure> {
        for (rule, number) in self.rules.iter().zip(0_u32..) {
            if !rule.matches_call(call)? {
                continue;
            }
            let met = rule.count_match();
            // The random values depend only on the seed, the rule and its call count, not on other
            // rules or threads.
            let drawn = sha256(&[
                &self.seed.to_le_bytes(),
                &number.to_le_bytes(),
                &met.to_le_bytes(),
            ]);
            if rule.triggers(met, chance(&drawn, 0)) {
                rule.apply(call, chance(&drawn, 4)).await?;
            }
        }
        Ok(())
    }

    /// Returns the configuration with its seed, and the numbers of calls that each rule has matched
    /// and affected.
    fn to_json(&self) -> Value {
        let mut told = json!(self.written);
        if let Some(seed) = told.get_mut("seed") {
            *seed = self.seed.into();
        }
        let rules = told.get_mut("fault").and_then(Value::as_array_mut);
        for (told, rule) in rules.into_iter().flatten().zip(&self.rules) {
            if let Some(told) = told.as_object_mut() {
                told.extend(
                    rule.counts()
                        .map(|(name, count)| (name.to_owned(), count.into())),
                );
            }
        }
        told
    }
}

/// Converts the four random bytes of `drawn` at offset `place` to a number in `[0, 1)`.
fn chance(drawn: &[u8], place: usize) -> f64 {
    let bytes = drawn.get(place..).and_then(<[u8]>::first_chunk);
    let number = u32::from_le_bytes(bytes.copied().unwrap_or_default());
    f64::from(number) / (f64::from(u32::MAX) + 1.0)
}

/// `GET faults`: returns the configuration and its counters.
pub(crate) fn show<'r>(request: &'r ControlRequest<'r>) -> Running<'r> {
    Box::pin(async move {
        let faults = request.development.faults();
        let told = faults.map_or_else(|| json!({ "fault": [] }), |faults| faults.to_json());
        Ok(told.to_string().into_bytes())
    })
}

/// `PUT faults`: replaces the configuration. After a ValidationException, the previous
/// configuration remains.
pub(crate) fn replace<'r>(request: &'r ControlRequest<'r>) -> Running<'r> {
    Box::pin(async move {
        let written: Written = request.input()?;
        let faults = Faults::new(&request.core.env, &written).map_err(invalid)?;
        let told = faults.to_json().to_string().into_bytes();
        request.development.faults.store(Some(Arc::new(faults)));
        Ok(told)
    })
}

#[cfg(test)]
mod tests;
