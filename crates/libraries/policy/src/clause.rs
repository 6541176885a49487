//! Conditions compiled for evaluation. An unparsable value matches nothing, and a multivalued key
//! is never treated as a single-valued one.

use std::net::IpAddr;

use strongroom_base::network::Network;

use crate::context::{Context, Undetermined, Values, folded};
use crate::context_cache::ContextCache;
use crate::document::{Comparison, Condition, Effect, SetOperator, Version};
use crate::pattern::{Symbol, matches};
use crate::resource::split_arn;
use crate::spellings;
use crate::template::{Resolved, Template, symbols_fit};
use crate::value::{Decimal, is_base64, parse_block, parse_bool, parse_date, same_bytes};

/// One key of a condition block.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Clause {
    /// The case-folded key.
    key: Box<str>,
    written_key: Box<str>,
    set: Option<SetOperator>,
    if_exists: bool,
    polarity: Polarity,
    test: Test,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Polarity {
    /// The condition holds if any policy value matches.
    Positive,
    /// The condition holds if no policy value matches.
    Negated,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Test {
    /// The `Null` operator: `true` accepts an absent key, and `false` a present one.
    Null(Box<[bool]>),
    Text(Box<[Template]>),
    /// A case-insensitive comparison. Values without variables are case-folded in advance.
    FoldedText(Box<[Template]>),
    Pattern(Box<[Template]>),
    Arn(Box<[Template]>),
    Number(Relation, Box<[Decimal]>),
    Date(Relation, Box<[Decimal]>),
    Bool(Box<[bool]>),
    Binary(Box<[Box<str>]>),
    Ip(Box<[Network]>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Relation {
    Equals,
    Less,
    LessOrEquals,
    Greater,
    GreaterOrEquals,
}

/// Returns whether `value` is a valid policy value for `comparison`.
pub(crate) fn is_readable(comparison: Comparison, value: &str, version: Version) -> bool {
    use Comparison as C;
    let template = || Template::parse(value, version);
    match comparison {
        C::StringEquals
        | C::StringNotEquals
        | C::StringEqualsIgnoreCase
        | C::StringNotEqualsIgnoreCase
        | C::StringLike
        | C::StringNotLike => template().is_ok(),
        C::ArnEquals | C::ArnLike | C::ArnNotEquals | C::ArnNotLike => match template() {
            Ok(Template::Plain(text)) => split_arn(&text).is_some(),
            Ok(Template::Pieces(_)) => true,
            Err(_) => false,
        },
        C::NumericEquals
        | C::NumericNotEquals
        | C::NumericLessThan
        | C::NumericLessThanEquals
        | C::NumericGreaterThan
        | C::NumericGreaterThanEquals => Decimal::parse(value).is_some(),
        C::DateEquals
        | C::DateNotEquals
        | C::DateLessThan
        | C::DateLessThanEquals
        | C::DateGreaterThan
        | C::DateGreaterThanEquals => parse_date(value).is_some(),
        C::Bool | C::Null => parse_bool(value).is_some(),
        C::BinaryEquals => is_base64(value),
        C::IpAddress | C::NotIpAddress => parse_block(value).is_some(),
    }
}

impl Clause {
    pub(crate) fn new(condition: &Condition, version: Version) -> Self {
        let operator = condition.operator;
        Self {
            written_key: condition.key.as_str().into(),
            key: folded(&condition.key).into(),
            set: operator.set,
            if_exists: operator.if_exists,
            polarity: polarity(operator.comparison),
            test: Test::new(operator.comparison, &condition.values, version),
        }
    }

    /// Tests the clause in a statement with this `effect`.
    pub(crate) fn holds<'a>(
        &'a self,
        effect: Effect,
        context_cache: &ContextCache<'a>,
    ) -> Result<bool, Undetermined> {
        if let Test::Date(relation, _) | Test::Number(relation, _) = &self.test
            && let Some(period) = context_cache.context().period()
            && let Some(holds) = self.holds_throughout(*relation, period, context_cache.context())
        {
            return Ok(holds);
        }
        context_cache
            .test(&self.key, |values| {
                self.holds_of_values(values, context_cache.context())
            })
            .or_else(|Undetermined| {
                let variables = self.test.templates().iter().flat_map(Template::variables);
                let keys = std::iter::once(&*self.written_key).chain(variables);
                spellings::test_each(effect, keys, context_cache.context(), &|context| {
                    self.holds_of_values(&context.values(&self.key)?, context)
                })
            })
    }

    /// Returns whether `weak` holds whenever this clause does. In doubt it returns false.
    pub(crate) fn implies(&self, weak: &Self) -> bool {
        (&self.key, self.set, self.if_exists) == (&weak.key, weak.set, weak.if_exists)
            && match (self.polarity, weak.polarity) {
                (Polarity::Positive, Polarity::Positive) => weak.test.includes(&self.test),
                (Polarity::Negated, Polarity::Negated) => self.test.includes(&weak.test),
                _ => false,
            }
    }

    /// Returns the key and a list of literal prefixes, if the clause can hold only for a single
    /// value that starts with one of them.
    pub(crate) fn required_prefixes(&self) -> Option<(&str, Vec<&str>)> {
        let (Test::Pattern(patterns), Polarity::Positive, None, false) =
            (&self.test, self.polarity, self.set, self.if_exists)
        else {
            return None;
        };
        let prefixes = patterns.iter().map(Template::literal_prefix);
        Some((&self.key, prefixes.collect::<Option<_>>()?))
    }

    /// Evaluates a "before" or "after" test of the request's time, when only its `period` is known.
    /// Returns `None` for any other test, or if the result differs between the two ends of
    /// `period`.
    #[cold]
    fn holds_throughout(
        &self,
        relation: Relation,
        period: [i64; 2],
        context: &dyn Context,
    ) -> Option<bool> {
        let is_time = matches!(
            (&*self.key, &self.test),
            ("aws:currenttime", Test::Date(..)) | ("aws:epochtime", _)
        );
        if !is_time || relation == Relation::Equals {
            return None;
        }
        let [first, last] = period.map(|seconds| self.holds_of(&seconds.to_string(), context).ok());
        first.filter(|_| first == last)
    }

    fn holds_of_values(
        &self,
        values: &Values<'_>,
        context: &dyn Context,
    ) -> Result<bool, Undetermined> {
        // A key whose value is the empty string is present, as AWS's policy simulator shows.
        let is_absent = match values {
            Values::Absent => true,
            Values::One(_) => false,
            Values::Many(values) => values.is_empty(),
            Values::Spellings(_) => return Err(Undetermined),
        };
        if let Test::Null(accepted) = &self.test {
            return Ok(accepted.contains(&is_absent));
        }
        if is_absent {
            return Ok(self.holds_of_absent());
        }
        match (self.set, values) {
            (_, Values::One(value)) => self.holds_of(value, context),
            (Some(set), Values::Many(values)) => {
                self.holds_of_set(set, values.iter().map(AsRef::as_ref), context)
            }
            _ => Ok(false),
        }
    }

    fn holds_of_absent(&self) -> bool {
        match self.set {
            _ if self.if_exists => true,
            Some(SetOperator::ForAllValues) => true,
            Some(SetOperator::ForAnyValue) => false,
            None => self.polarity == Polarity::Negated,
        }
    }

    fn holds_of_set<'v>(
        &self,
        set: SetOperator,
        values: impl Iterator<Item = &'v str>,
        context: &dyn Context,
    ) -> Result<bool, Undetermined> {
        let all = set == SetOperator::ForAllValues;
        for value in values {
            if self.holds_of(value, context)? != all {
                return Ok(!all);
            }
        }
        Ok(all)
    }

    fn holds_of(&self, value: &str, context: &dyn Context) -> Result<bool, Undetermined> {
        let fits = self.test.fits(value, context)?;
        Ok(fits == (self.polarity == Polarity::Positive))
    }
}

fn polarity(comparison: Comparison) -> Polarity {
    use Comparison as C;
    match comparison {
        C::StringNotEquals
        | C::StringNotEqualsIgnoreCase
        | C::StringNotLike
        | C::NumericNotEquals
        | C::DateNotEquals
        | C::NotIpAddress
        | C::ArnNotEquals
        | C::ArnNotLike => Polarity::Negated,
        C::StringEquals
        | C::StringEqualsIgnoreCase
        | C::StringLike
        | C::NumericEquals
        | C::NumericLessThan
        | C::NumericLessThanEquals
        | C::NumericGreaterThan
        | C::NumericGreaterThanEquals
        | C::DateEquals
        | C::DateLessThan
        | C::DateLessThanEquals
        | C::DateGreaterThan
        | C::DateGreaterThanEquals
        | C::Bool
        | C::BinaryEquals
        | C::IpAddress
        | C::ArnEquals
        | C::ArnLike
        | C::Null => Polarity::Positive,
    }
}

impl Test {
    fn new(comparison: Comparison, values: &[String], version: Version) -> Self {
        use Comparison as C;
        let templates = || read(values, |value| Template::parse(value, version).ok());
        let numbers = || read(values, Decimal::parse);
        let dates = || read(values, parse_date);
        match comparison {
            C::StringEquals | C::StringNotEquals => Self::Text(templates()),
            C::StringEqualsIgnoreCase | C::StringNotEqualsIgnoreCase => {
                Self::FoldedText(read(values, |value| folded_template(value, version)))
            }
            C::StringLike | C::StringNotLike => Self::Pattern(templates()),
            C::ArnEquals | C::ArnLike | C::ArnNotEquals | C::ArnNotLike => Self::Arn(templates()),
            C::NumericEquals | C::NumericNotEquals => Self::Number(Relation::Equals, numbers()),
            C::NumericLessThan => Self::Number(Relation::Less, numbers()),
            C::NumericLessThanEquals => Self::Number(Relation::LessOrEquals, numbers()),
            C::NumericGreaterThan => Self::Number(Relation::Greater, numbers()),
            C::NumericGreaterThanEquals => Self::Number(Relation::GreaterOrEquals, numbers()),
            C::DateEquals | C::DateNotEquals => Self::Date(Relation::Equals, dates()),
            C::DateLessThan => Self::Date(Relation::Less, dates()),
            C::DateLessThanEquals => Self::Date(Relation::LessOrEquals, dates()),
            C::DateGreaterThan => Self::Date(Relation::Greater, dates()),
            C::DateGreaterThanEquals => Self::Date(Relation::GreaterOrEquals, dates()),
            C::Bool => Self::Bool(read(values, parse_bool)),
            C::Null => Self::Null(read(values, parse_bool)),
            C::BinaryEquals => Self::Binary(read(values, base64)),
            C::IpAddress | C::NotIpAddress => Self::Ip(read(values, parse_block)),
        }
    }

    fn templates(&self) -> &[Template] {
        match self {
            Self::Text(all) | Self::FoldedText(all) | Self::Pattern(all) | Self::Arn(all) => all,
            _ => &[],
        }
    }

    /// Returns whether every value that fits `narrow` fits this test. In doubt it returns false.
    fn includes(&self, narrow: &Self) -> bool {
        match (self, narrow) {
            (Self::Text(wide), Self::Text(narrow))
            | (Self::FoldedText(wide), Self::FoldedText(narrow))
            | (Self::Arn(wide), Self::Arn(narrow)) => covers(wide, narrow, Template::eq),
            (Self::Pattern(wide), Self::Text(narrow)) => covers(wide, narrow, matches_text),
            // A `?` would match a `*` of the narrow pattern, although that `*` covers more.
            (Self::Pattern(wide), Self::Pattern(narrow)) => covers(wide, narrow, |wide, narrow| {
                let has_any_one = matches!(wide, Template::Plain(text) if text.contains('?'));
                wide == narrow || !has_any_one && matches_text(wide, narrow)
            }),
            (Self::Text(wide), Self::Pattern(narrow)) => covers(wide, narrow, |wide, narrow| {
                wide == narrow
                    && matches!(wide, Template::Plain(text) if !text.contains(['*', '?']))
            }),
            (Self::Number(relation, wide), Self::Number(other, narrow))
            | (Self::Date(relation, wide), Self::Date(other, narrow)) => {
                let is_within = |wide: &Decimal, narrow: &Decimal| {
                    wide == narrow || relation.is_met(narrow, wide)
                };
                relation == other && covers(wide, narrow, is_within)
            }
            (Self::Ip(wide), Self::Ip(narrow)) => covers(wide, narrow, Network::eq),
            _ => self == narrow,
        }
    }

    /// Returns whether any policy value matches the request's `value`.
    fn fits(&self, value: &str, context: &dyn Context) -> Result<bool, Undetermined> {
        Ok(match self {
            Self::Null(_) => false,
            Self::Text(texts) => return any(texts, |text| equals(text, value, context)),
            Self::FoldedText(texts) => {
                return any(texts, |text| equals_folded(text, value, context));
            }
            Self::Pattern(patterns) => {
                return any(patterns, |pattern| is_like(pattern, value, context));
            }
            Self::Arn(patterns) => {
                return any(patterns, |pattern| is_arn_like(pattern, value, context));
            }
            Self::Number(relation, bounds) => relation.to_some(bounds, Decimal::parse(value)),
            Self::Date(relation, bounds) => relation.to_some(bounds, parse_date(value)),
            Self::Bool(wanted) => parse_bool(value).is_some_and(|value| wanted.contains(&value)),
            Self::Binary(wanted) => wanted.iter().any(|wanted| same_bytes(wanted, value)),
            Self::Ip(blocks) => {
                let address: Option<IpAddr> = value.parse().ok();
                address.is_some_and(|address| blocks.iter().any(|block| block.contains(address)))
            }
        })
    }
}

impl Relation {
    fn to_some(self, bounds: &[Decimal], value: Option<Decimal>) -> bool {
        value.is_some_and(|value| bounds.iter().any(|bound| self.is_met(&value, bound)))
    }

    fn is_met(self, value: &Decimal, bound: &Decimal) -> bool {
        let order = value.cmp(bound);
        match self {
            Self::Equals => order.is_eq(),
            Self::Less => order.is_lt(),
            Self::LessOrEquals => order.is_le(),
            Self::Greater => order.is_gt(),
            Self::GreaterOrEquals => order.is_ge(),
        }
    }
}

/// Returns whether each of the `narrow` policy values is included in one of the `wide` ones.
fn covers<T>(wide: &[T], narrow: &[T], includes: impl Fn(&T, &T) -> bool) -> bool {
    let mut narrow = narrow.iter();
    narrow.all(|narrow| wide.iter().any(|wide| includes(wide, narrow)))
}

/// Returns whether `pattern` matches the characters of `text`, unless either has variables.
fn matches_text(pattern: &Template, text: &Template) -> bool {
    match (pattern, text) {
        (Template::Plain(pattern), Template::Plain(text)) => matches(pattern, text),
        _ => false,
    }
}

fn read<T>(values: &[String], parse: impl Fn(&str) -> Option<T>) -> Box<[T]> {
    values.iter().filter_map(|value| parse(value)).collect()
}

fn base64(text: &str) -> Option<Box<str>> {
    is_base64(text).then(|| text.into())
}

fn folded_template(value: &str, version: Version) -> Option<Template> {
    match Template::parse(value, version).ok()? {
        Template::Plain(text) => Some(Template::Plain(folded(&text).into())),
        pieces @ Template::Pieces(_) => Some(pieces),
    }
}

fn any<T>(
    items: &[T],
    mut test: impl FnMut(&T) -> Result<bool, Undetermined>,
) -> Result<bool, Undetermined> {
    for item in items {
        if test(item)? {
            return Ok(true);
        }
    }
    Ok(false)
}

fn equals(wanted: &Template, value: &str, context: &dyn Context) -> Result<bool, Undetermined> {
    let text = wanted.text(context, value.len())?;
    Ok(text.is_some_and(|text| text == value))
}

fn equals_folded(
    wanted: &Template,
    value: &str,
    context: &dyn Context,
) -> Result<bool, Undetermined> {
    let room = value.len().saturating_mul(FOLDING_GROWTH_MAX);
    let text = wanted.text(context, room)?;
    Ok(text.is_some_and(|text| same_folded(&text, value)))
}

/// An upper bound on the ratio of the byte lengths of two strings with the same lower-case form.
/// Folding shrinks U+212A from three bytes to one, and at most grows a character from two bytes to
/// three. The ratio is therefore at most 3 × 1.5.
const FOLDING_GROWTH_MAX: usize = 5;

fn same_folded(one: &str, other: &str) -> bool {
    if one.is_ascii() && other.is_ascii() {
        return one.eq_ignore_ascii_case(other);
    }
    folded(one) == folded(other)
}

fn is_like(pattern: &Template, value: &str, context: &dyn Context) -> Result<bool, Undetermined> {
    let pattern = pattern.pattern(context, value.len())?;
    Ok(pattern.is_some_and(|pattern| pattern.fits(value)))
}

fn is_arn_like(
    pattern: &Template,
    value: &str,
    context: &dyn Context,
) -> Result<bool, Undetermined> {
    let Some(parts) = split_arn(value) else {
        return Ok(false);
    };
    Ok(match pattern.pattern(context, value.len())? {
        None => false,
        Some(Resolved::Plain(text)) => split_arn(text).is_some_and(|patterns| {
            let mut pairs = patterns.iter().zip(parts);
            pairs.all(|(pattern, part)| matches(pattern, part))
        }),
        Some(Resolved::Symbols(symbols)) => symbols_fit_parts(&symbols, parts),
    })
}

/// Matches an ARN part by part. The pattern is split at its first five colons, as [`split_arn`]
/// splits an ARN.
fn symbols_fit_parts(symbols: &[Symbol], parts: [&str; 6]) -> bool {
    let mut patterns = symbols.splitn(6, |symbol| *symbol == Symbol::Char(':'));
    parts.iter().all(|part| {
        let pattern = patterns.next();
        pattern.is_some_and(|pattern| symbols_fit(pattern, part))
    })
}

#[cfg(test)]
mod tests;
