//! Caches the values of condition keys during one decision. The statements of a long policy tend to
//! test the same few keys, so each of those is looked up only once.

use std::cell::OnceCell;

use crate::context::{Context, Undetermined, Values};

/// The number of keys that are cached. Further keys are looked up on every use.
const REMEMBERED: usize = 4;

/// The condition values that the statements of one decision have looked up.
pub(crate) struct ContextCache<'a> {
    context: &'a dyn Context,
    given: [OnceCell<(&'a str, Result<Values<'a>, Undetermined>)>; REMEMBERED],
}

impl<'a> ContextCache<'a> {
    pub(crate) fn of(context: &'a dyn Context) -> Self {
        Self {
            context,
            given: [const { OnceCell::new() }; REMEMBERED],
        }
    }

    pub(crate) fn context(&self) -> &'a dyn Context {
        self.context
    }

    /// Applies `test` to the values of `key`, which must be case-folded. Fails if the values cannot
    /// be determined.
    pub(crate) fn test(
        &self,
        key: &'a str,
        test: impl FnOnce(&Values<'a>) -> Result<bool, Undetermined>,
    ) -> Result<bool, Undetermined> {
        for place in &self.given {
            let (given, values) = place.get_or_init(|| (key, self.context.values(key)));
            if *given == key {
                return test(values.as_ref().map_err(|undetermined| *undetermined)?);
            }
        }
        test(&self.context.values(key)?)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::{ContextCache, REMEMBERED};
    use crate::context::{Context, Undetermined, Values};

    /// A context that records the keys that are looked up. Each key's value is its own name, except
    /// that `broken` is undetermined.
    #[derive(Default)]
    struct Asked(RefCell<Vec<String>>);

    impl Context for Asked {
        fn values(&self, key: &str) -> Result<Values<'_>, Undetermined> {
            self.0.borrow_mut().push(key.to_owned());
            match key {
                "broken" => Err(Undetermined),
                key => Ok(Values::One(key.to_owned().into())),
            }
        }
    }

    #[test]
    fn each_key_has_its_own_answer_and_the_first_are_asked_for_once() {
        let context = Asked::default();
        let context_cache = ContextCache::of(&context);
        let keys = ["a", "broken", "c", "d", "e", "f"];
        for _ in 0..2 {
            for key in keys {
                let found =
                    context_cache.test(key, |values| Ok(*values == Values::One(key.into())));
                let wanted = if key == "broken" {
                    Err(Undetermined)
                } else {
                    Ok(true)
                };
                assert_eq!(found, wanted, "{key}");
            }
        }
        let again = keys.get(REMEMBERED..).unwrap();
        assert_eq!(*context.0.borrow(), [&keys, again].concat());
    }
}
