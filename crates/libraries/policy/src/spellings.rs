//! Tags, encryption context and claims whose names differ only in case share one condition key.
//!
//! A test in a Deny passes if it does for any spelling, so adding one never lifts a Deny. A test in
//! an Allow reads the spelling that the policy uses, and otherwise must pass for all of them.

use crate::context::{Context, Undetermined, Values, folded};
use crate::document::Effect;

/// With more combinations of spellings in one test, it passes in a Deny and fails in an Allow.
const COMBINATIONS_MAX: usize = 256;

/// A context in which each key has only one of its spellings.
struct Combination<'c> {
    context: &'c dyn Context,
    candidates: &'c [(String, Vec<Values<'c>>)],
    /// Has one digit for each key, whose base is the number of its candidates.
    number: usize,
}

/// Repeats an undetermined `test` for the spellings of `keys`, which are as the policy writes them.
#[cold]
pub(crate) fn test_each<'k>(
    effect: Effect,
    keys: impl Iterator<Item = &'k str>,
    context: &dyn Context,
    test: &dyn Fn(&dyn Context) -> Result<bool, Undetermined>,
) -> Result<bool, Undetermined> {
    let is_deny = effect == Effect::Deny;
    let mut candidates: Vec<(String, Vec<Values<'_>>)> = Vec::new();
    let mut combinations = 1_usize;
    for written in keys {
        let key = folded(written);
        if candidates.iter().all(|(known, _)| *known != key)
            && let Ok(Values::Spellings(mut spellings)) = context.values(&key)
        {
            if !is_deny && spellings.iter().any(|(name, _)| written.ends_with(name)) {
                spellings.retain(|(name, _)| written.ends_with(name));
            }
            combinations = combinations.saturating_mul(spellings.len());
            candidates.push((
                key,
                spellings.into_iter().map(|(_, values)| values).collect(),
            ));
        }
    }
    if candidates.is_empty() {
        return Err(Undetermined);
    }
    if !(1..=COMBINATIONS_MAX).contains(&combinations) {
        return Ok(is_deny);
    }
    for number in 0..combinations {
        let combination = Combination {
            context,
            candidates: &candidates,
            number,
        };
        if test(&combination)? == is_deny {
            return Ok(is_deny);
        }
    }
    Ok(!is_deny)
}

impl Context for Combination<'_> {
    fn values(&self, key: &str) -> Result<Values<'_>, Undetermined> {
        let mut number = self.number;
        for (known, values) in self.candidates {
            if known == key {
                return values
                    .get(number % values.len())
                    .cloned()
                    .ok_or(Undetermined);
            }
            number /= values.len();
        }
        self.context.values(key)
    }
}
