//! Tags, encryption context and claims whose names differ only in case share one condition key.
//!
//! Each of those names is a *spelling* of the key. A test in a Deny passes if it passes for any
//! spelling, so a caller cannot lift a Deny by adding a spelling. A test in an Allow reads the
//! spelling that the policy uses. If the request lacks that spelling, the test must pass for all of
//! them.

use crate::context::{Context, Undetermined, Values, folded};
use crate::document::Effect;

/// The most combinations of spellings that one test tries. If there are more, the test passes in a
/// Deny and fails in an Allow.
const COMBINATIONS_MAX: usize = 256;

/// A context in which each key has only one of its spellings.
struct Combination<'c> {
    context: &'c dyn Context,
    candidates: &'c [(String, Vec<Values<'c>>)],
    /// Selects one spelling of each key. It is a mixed-radix number with one digit for each key,
    /// whose base is the number of that key's candidates.
    number: usize,
}

/// Repeats a `test` that was undetermined, once for each combination of the spellings of `keys`.
/// `keys` must be in the letter case that the policy uses. Fails if no key has several spellings.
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
