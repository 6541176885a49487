//! The bounds of a permission over all requests, computed by the evaluator of requests.

use std::cell::RefCell;
use std::collections::BTreeSet;

use strongroom_core::call::Call;
use strongroom_policy::{
    Case, Context, GrantMatch, OpenConditions, Undetermined, Values, is_always_allowed,
    is_possibly_allowed,
};

/// The last second of the year 9999.
const END_OF_TIME: i64 = 253_402_300_799;

/// Returns the values of a condition key, if no request in question can change them.
pub(crate) type Known<'k> = &'k dyn Fn(&str) -> Option<Values<'static>>;
/// The first and the last second at which those requests are made.
pub(crate) type Period = [i64; 2];

/// Which requests of a subject are allowed.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Level {
    Never,
    /// With the condition keys and other unknowns that decide.
    Conditional(BTreeSet<String>),
    Always,
}

/// Supplies the condition keys that no request can change, and notes the others that are tested.
struct FixedKeys<'f> {
    period: Period,
    known: Known<'f>,
    subject: &'f dyn Context,
    open: RefCell<BTreeSet<String>>,
}

impl Level {
    /// Evaluates `case`, of whose grants the `unconstrained` ones apply to every request.
    pub(crate) fn of<'f>(
        case: &Case<'f>,
        unconstrained: &[GrantMatch],
        period: Period,
        known: Known<'f>,
    ) -> Self {
        let context = FixedKeys::new(period, known, case.context);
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
        Self::Conditional(context.open.take())
    }

    /// Returns the requests for which `is_denied` does not hold.
    pub(crate) fn unless<'f>(
        case: &Case<'f>,
        period: Period,
        known: Known<'f>,
        is_denied: impl Fn(&Case<'_>) -> Result<bool, Undetermined>,
    ) -> Self {
        let context = FixedKeys::new(period, known, case.context);
        match is_denied(&Case {
            context: &context,
            ..*case
        }) {
            Ok(false) => Self::Always,
            Ok(true) => Self::Never,
            Err(Undetermined) => Self::Conditional(context.open.take()),
        }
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
    fn new(period: Period, known: Known<'f>, subject: &'f dyn Context) -> Self {
        Self {
            period,
            known,
            subject,
            open: RefCell::default(),
        }
    }
}

impl Context for FixedKeys<'_> {
    fn values(&self, key: &str) -> Result<Values<'_>, Undetermined> {
        let values = match (self.known)(key) {
            Some(values) => Ok(values),
            None => self.subject.values(key),
        };
        if values.is_err() {
            self.open.borrow_mut().insert(key.to_owned());
        }
        values
    }

    fn period(&self) -> Option<[i64; 2]> {
        Some(self.period)
    }
}

/// Returns the conditions on which `case` depends, for a comparison with another.
pub(crate) fn open_conditions<'f>(
    case: &Case<'f>,
    period: Period,
    known: Known<'f>,
) -> OpenConditions {
    let context = FixedKeys::new(period, known, case.context);
    OpenConditions::of(&Case {
        context: &context,
        ..*case
    })
}

/// Returns the period of all requests that are yet to be made.
pub(crate) fn from_now(call: &Call<'_>) -> Period {
    [call.core.access_time().seconds(), END_OF_TIME]
}

pub(crate) fn one<'v>(value: impl Into<String>) -> Values<'v> {
    Values::One(value.into().into())
}

pub(crate) fn owned(values: Values<'_>) -> Values<'static> {
    match values {
        Values::Absent => Values::Absent,
        Values::One(value) => one(value),
        Values::Many(all) => {
            Values::Many(all.into_iter().map(|it| it.into_owned().into()).collect())
        }
        Values::Spellings(all) => {
            Values::Spellings(all.into_iter().map(|(key, it)| (key, owned(it))).collect())
        }
    }
}
