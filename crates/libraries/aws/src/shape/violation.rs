//! Constraint violations and how AWS words them.

use std::fmt;

use super::model::{Bounds, Pattern};
use crate::text;

/// Where in a request a value stands; shown as `tags.1.member.tagKey`.
pub enum Path<'a> {
    /// The request itself.
    Root,
    /// A member of the structure at a path, by its name on the wire.
    Member(&'a Path<'a>, &'static str),
    /// An item of the list at a path, counted from 0.
    Item(&'a Path<'a>, usize),
}

impl Path<'_> {
    /// The name of the parameter that the Query protocol has for what stands here.
    fn in_query(&self) -> String {
        match self {
            Self::Root => String::new(),
            Self::Member(Path::Root, name) => (*name).to_owned(),
            Self::Member(parent, name) => format!("{}.{name}", parent.in_query()),
            Self::Item(parent, index) => format!("{}.member.{}", parent.in_query(), index + 1),
        }
    }
}

impl fmt::Display for Path<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Root => Ok(()),
            Self::Member(Path::Root, name) => lower_camel(name, out),
            Self::Member(parent, name) => {
                write!(out, "{parent}.")?;
                lower_camel(name, out)
            }
            Self::Item(parent, index) => write!(out, "{parent}.{}.member", index + 1),
        }
    }
}

fn lower_camel(name: &str, out: &mut fmt::Formatter<'_>) -> fmt::Result {
    let mut letters = name.chars();
    let first = letters.next().map(|letter| letter.to_ascii_lowercase());
    write!(out, "{}{}", first.unwrap_or_default(), letters.as_str())
}

/// What a value must satisfy.
#[derive(Clone, Debug)]
pub enum Constraint {
    /// Be there.
    NotNull,
    /// Be at least so long.
    LengthMin(i64),
    /// Be at most so long.
    LengthMax(i64),
    /// Be at least so great.
    ValueMin(i64),
    /// Be at most so great.
    ValueMax(i64),
    /// Be neither NaN nor infinite.
    Finite,
    /// Be one of these.
    OneOf(&'static [&'static str]),
    /// Match this expression.
    Pattern(&'static str),
    /// Every item of a list of scalars must satisfy all these.
    Items(Vec<Constraint>),
    /// Every value of a map must satisfy all these.
    Values(Vec<Constraint>),
}

impl fmt::Display for Constraint {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        text::constraint(self, out)
    }
}

/// A constraint that does not hold.
#[derive(Debug)]
pub struct Violation {
    path: String,
    parameter: String,
    value: Shown,
    constraint: Constraint,
}

/// What messages show of a value.
#[derive(Debug)]
enum Shown {
    Null,
    Hidden,
    Whole(String),
}

impl Violation {
    /// Where, as in `tags.1.member.key`.
    pub fn path(&self) -> &str {
        &self.path
    }

    /// Returns the path as Query writes it, such as `Tags.member.1.Key`.
    pub fn parameter(&self) -> &str {
        &self.parameter
    }

    /// Returns the value, unless it is null or secret.
    pub fn value(&self) -> Option<&str> {
        match &self.value {
            Shown::Whole(value) => Some(value),
            Shown::Null | Shown::Hidden => None,
        }
    }

    /// What does not hold.
    pub fn constraint(&self) -> &Constraint {
        &self.constraint
    }

    /// Whether the value is an empty text.
    pub fn is_of_nothing(&self) -> bool {
        matches!(&self.value, Shown::Whole(value) if value.is_empty())
    }

    /// What is told where messages show no values at all.
    pub fn without_value(&self) -> String {
        text::hidden_violation(&self.path, &self.constraint)
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&match &self.value {
            Shown::Null => text::null_violation(&self.path),
            Shown::Hidden => self.without_value(),
            Shown::Whole(value) => text::violation(&self.path, value, &self.constraint),
        })
    }
}

/// The most violations that are told of one request.
const VIOLATIONS_MAX: usize = 100;

/// The violations of one request, in the order they were found.
#[derive(Debug, Default)]
pub struct Violations {
    shape: &'static str,
    found: Vec<Violation>,
    /// How many there are beyond those.
    more: usize,
    first_absent: Option<String>,
}

impl Violations {
    /// Returns an empty list for a request of the shape with this name.
    pub(super) fn of_shape(shape: &'static str) -> Self {
        Self {
            shape,
            ..Self::default()
        }
    }

    /// Returns the name of the request's shape.
    pub fn shape(&self) -> &'static str {
        self.shape
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.found.is_empty()
    }

    /// How many there are.
    pub fn count(&self) -> usize {
        self.found.len().saturating_add(self.more)
    }

    /// The first of them.
    pub fn all(&self) -> &[Violation] {
        &self.found
    }

    /// The path of the first member that is null or absent, as Query would write it: `Dimensions.member.1.Name`.
    pub fn first_absent(&self) -> Option<&str> {
        self.first_absent.as_deref()
    }

    /// Notes that the member at `path` is null or absent.
    pub fn null(&mut self, path: &Path<'_>) {
        self.first_absent.get_or_insert_with(|| path.in_query());
        self.push(path, Shown::Null, &Constraint::NotNull);
    }

    /// Notes that `value` at `path` violates `constraint`.
    pub fn add(&mut self, path: &Path<'_>, value: impl fmt::Display, constraint: &Constraint) {
        self.push(path, Shown::Whole(value.to_string()), constraint);
    }

    /// Notes that a value at `path`, which messages must not show, violates `constraint`.
    pub fn add_hidden(&mut self, path: &Path<'_>, constraint: &Constraint) {
        self.push(path, Shown::Hidden, constraint);
    }

    fn push(&mut self, path: &Path<'_>, value: Shown, constraint: &Constraint) {
        if self.found.len() >= VIOLATIONS_MAX {
            self.more = self.more.saturating_add(1);
            return;
        }
        self.found.push(Violation {
            path: path.to_string(),
            parameter: path.in_query(),
            value,
            constraint: constraint.clone(),
        });
    }
}

impl fmt::Display for Violations {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let texts: Vec<String> = self.found.iter().map(Violation::to_string).collect();
        out.write_str(&text::violations(&texts))
    }
}

/// The length constraint that `length` violates.
pub(super) fn length_violated(length: usize, bounds: Option<Bounds>) -> Option<Constraint> {
    let length = i64::try_from(length).unwrap_or(i64::MAX);
    match bounds? {
        Bounds { max, .. } if length > max => Some(Constraint::LengthMax(max)),
        Bounds { min, .. } if length < min => Some(Constraint::LengthMin(min)),
        _ => None,
    }
}

/// The value constraint that `value` violates.
pub(super) fn value_violated(value: i64, bounds: Option<Bounds>) -> Option<Constraint> {
    match bounds? {
        Bounds { max, .. } if value > max => Some(Constraint::ValueMax(max)),
        Bounds { min, .. } if value < min => Some(Constraint::ValueMin(min)),
        _ => None,
    }
}

/// The pattern constraint that `text` violates.
pub(super) fn pattern_violated(text: &str, pattern: Option<Pattern>) -> Option<Constraint> {
    pattern
        .filter(|pattern| !(pattern.matches)(text))
        .map(|pattern| Constraint::Pattern(pattern.text))
}
