//! The bounds of a permission over all requests, computed by the evaluator of requests.

use std::cell::RefCell;
use std::collections::BTreeSet;

use strongroom_policy::{
    Case, Context, GrantMatch, Undetermined, Values, is_always_allowed, is_possibly_allowed,
};

/// Returns the values of a condition key, if all requests in question share them.
pub(crate) type Fixed<'f> = &'f dyn Fn(&str) -> Option<Values<'f>>;

/// Which requests of a subject are allowed.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Level {
    Never,
    /// With the condition keys and other unknowns that decide.
    Conditional(BTreeSet<String>),
    Always,
}

/// Supplies the condition keys that no request can change, and notes the others that are tested.
pub(crate) struct FixedKeys<'f> {
    fixed: Fixed<'f>,
    subject: &'f dyn Context,
    open: RefCell<BTreeSet<String>>,
}

impl Level {
    /// Evaluates `case`, of whose grants the `unconstrained` ones apply to every request.
    pub(crate) fn of<'f>(case: &Case<'f>, unconstrained: &[GrantMatch], fixed: Fixed<'f>) -> Self {
        let context = FixedKeys::new(fixed, case.context);
        let case = Case {
            context: &context,
            ..*case
        };
        if !is_possibly_allowed(&case) {
            return Self::Never;
        }
        if case.grants != unconstrained {
            context
                .open
                .borrow_mut()
                .insert("grant constraints".to_owned());
        }
        let is_exact = context.open.borrow().is_empty();
        if is_exact
            || is_always_allowed(&Case {
                grants: unconstrained,
                ..case
            })
        {
            return Self::Always;
        }
        context.conditional()
    }

    pub(crate) fn depending_on(unknown: &str) -> Self {
        Self::Conditional([unknown.to_owned()].into())
    }

    /// Returns the level of a call that needs both permissions.
    pub(crate) fn and(self, other: Self) -> Self {
        match (self, other) {
            (Self::Never, _) | (_, Self::Never) => Self::Never,
            (Self::Always, level) | (level, Self::Always) => level,
            (Self::Conditional(one), Self::Conditional(other)) => Self::Conditional(&one | &other),
        }
    }

    /// Returns the level of a call that needs either permission.
    pub(crate) fn or(self, other: Self) -> Self {
        match (self, other) {
            (Self::Always, _) | (_, Self::Always) => Self::Always,
            (Self::Never, level) | (level, Self::Never) => level,
            (one, other) => one.and(other),
        }
    }

    /// Returns the level on two parts of a resource, of which a request selects one by `choice`.
    pub(crate) fn beside(self, other: Self, choice: &str) -> Self {
        if self == other {
            return self;
        }
        [self, other]
            .into_iter()
            .filter(|level| *level != Self::Never)
            .fold(Self::depending_on(choice), Self::and)
    }
}

impl<'f> FixedKeys<'f> {
    pub(crate) fn new(fixed: Fixed<'f>, subject: &'f dyn Context) -> Self {
        Self {
            fixed,
            subject,
            open: RefCell::default(),
        }
    }

    /// Returns the level that depends on the open keys so far.
    pub(crate) fn conditional(&self) -> Level {
        Level::Conditional(self.open.take())
    }
}

impl Context for FixedKeys<'_> {
    fn values(&self, key: &str) -> Result<Values<'_>, Undetermined> {
        let values = match (self.fixed)(key) {
            Some(values) => Ok(values),
            None => self.subject.values(key),
        };
        if values.is_err() {
            self.open.borrow_mut().insert(key.to_owned());
        }
        values
    }
}

pub(crate) fn one<'v>(value: impl Into<String>) -> Values<'v> {
    Values::One(value.into().into())
}
